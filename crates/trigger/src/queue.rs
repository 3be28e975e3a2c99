//! The requests of a trigger to SQS, in its JSON protocol. After a failure, the next endpoint is asked.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::header::{self, CONTENT_TYPE, HOST};
use http::{Request, StatusCode};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use zonemq_keys::AccessKey;
use zonemq_signature::{Signature, UnixSeconds};

use crate::event::{Message, Record};
use crate::function::cause;
use crate::mapping::{Mapping, SQS_BATCH};
use crate::memory::Memory;

/// The header `User-Agent` of all requests to SQS.
pub const USER_AGENT: &str = "zonemq-trigger";
/// A trigger that stops waits for its open receive, since messages may be on their way. So receives are short.
const WAIT_SECONDS: u32 = 1;
/// The timeout of a request: longer than an election, and short enough to leave a node that hangs within a usual
/// visibility timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(6);
/// How long requests other than receives are repeated.
const RETRY_FOR: Duration = Duration::from_secs(30);
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// How a trigger reaches SQS.
#[derive(Clone, Debug)]
pub struct Service {
    /// The client, which trusts the certificates of the endpoints.
    pub http: reqwest::Client,
    /// URLs without a path, such as `http://127.0.0.1:9324`. The first one is used until it fails.
    pub endpoints: Vec<String>,
    /// The key that signs requests.
    pub key: AccessKey,
    /// The region of the queue.
    pub region: String,
    /// Whether the server ends with the trigger, so that a message which arrives while it stops does not matter.
    pub is_temporary: bool,
    /// The clock for signatures.
    pub now: fn() -> UnixSeconds,
    /// The memory that all triggers of this service share.
    pub memory: Memory,
}

/// A request to SQS that has failed.
#[derive(Debug, thiserror::Error)]
pub enum SqsError {
    /// The queue of this name does not exist.
    #[error("there is no queue {0}")]
    NoQueue(String),
    /// SQS has rejected the request, with this code and message.
    #[error("{0}: {1}")]
    Rejected(String, String),
    /// This endpoint has not answered, or cannot serve the request at the moment, for this reason.
    #[error("{0} is unavailable: {1}")]
    Unavailable(String, String),
}

/// The URL and the attributes of a trigger's queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Description {
    url: String,
    pub(crate) arn: String,
    pub(crate) visibility_timeout: Duration,
}

/// One queue of a service.
#[derive(Debug)]
pub(crate) struct Queue {
    service: Service,
    name: String,
    owner: Option<String>,
    /// How often the endpoint has changed. Modulo the number of endpoints, it is the index of the current one.
    failovers: AtomicUsize,
    requests: AtomicU64,
}

impl Queue {
    pub(crate) fn new(service: Service, mapping: &Mapping) -> Queue {
        Queue {
            service,
            name: mapping.queue.clone(),
            owner: mapping.owner.clone(),
            failovers: AtomicUsize::new(0),
            requests: AtomicU64::new(0),
        }
    }

    /// The number of requests so far, with those that have failed.
    pub(crate) fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }

    pub(crate) async fn describe(&self) -> Result<Description, SqsError> {
        let mut input = json!({ "QueueName": self.name });
        if let Some(owner) = &self.owner {
            input["QueueOwnerAWSAccountId"] = json!(owner);
        }
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let url = text(&self.retry("GetQueueUrl", &input).await?["QueueUrl"]);
        let input = json!({ "QueueUrl": url, "AttributeNames": ["QueueArn", "VisibilityTimeout"] });
        let attributes = &self.retry("GetQueueAttributes", &input).await?["Attributes"];
        let seconds = text(&attributes["VisibilityTimeout"]).parse();
        Ok(Description {
            url,
            arn: text(&attributes["QueueArn"]),
            visibility_timeout: Duration::from_secs(seconds.unwrap_or_default()),
        })
    }

    /// The visibility timeout as it is now, or as it was described if SQS does not answer.
    pub(crate) async fn visibility_timeout(&self, queue: &Description) -> Duration {
        let input = json!({ "QueueUrl": queue.url, "AttributeNames": ["VisibilityTimeout"] });
        let output = self.request("GetQueueAttributes", &input).await.unwrap_or_default();
        let seconds = output["Attributes"]["VisibilityTimeout"].as_str().and_then(|it| it.parse().ok());
        seconds.map_or(queue.visibility_timeout, Duration::from_secs)
    }

    /// Resolves when a stopping trigger may abandon its open receive: the server is temporary, and the queue has no
    /// message that the receive could be returning.
    pub(crate) async fn until_receive_can_be_dropped(&self, queue: &Description) {
        let names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"];
        let input = json!({ "QueueUrl": queue.url, "AttributeNames": names });
        let is_empty = |output: Value| names.iter().all(|it| output["Attributes"][it] == "0");
        if !self.service.is_temporary {
            return std::future::pending().await;
        }
        while !self.request("GetQueueAttributes", &input).await.is_ok_and(is_empty) {
            sleep(RETRY_PAUSE / 2).await;
        }
    }

    /// Waits as long as a long poll for a visible message, without receiving it. Returns whether there is one.
    pub(crate) async fn wait_for_message(&self, queue: &Description) -> Result<bool, SqsError> {
        let name = "ApproximateNumberOfMessages";
        let input = json!({ "QueueUrl": queue.url, "AttributeNames": [name] });
        let began = Instant::now();
        while began.elapsed().as_secs() < WAIT_SECONDS.into() {
            if self.request("GetQueueAttributes", &input).await?["Attributes"][name] != "0" {
                return Ok(true);
            }
            sleep(RETRY_PAUSE).await;
        }
        Ok(false)
    }

    /// Makes one attempt to receive up to `count` messages. `hide_for` replaces the visibility timeout of the queue.
    pub(crate) async fn receive(
        &self,
        queue: &Description,
        count: usize,
        is_long_poll: bool,
        hide_for: Option<Duration>,
    ) -> Result<Vec<Message>, SqsError> {
        let mut input = json!({
            "QueueUrl": queue.url,
            "MaxNumberOfMessages": count.min(SQS_BATCH),
            "WaitTimeSeconds": if is_long_poll { WAIT_SECONDS } else { 0 },
            "MessageSystemAttributeNames": ["All"],
            "MessageAttributeNames": ["All"],
        });
        if let Some(time) = hide_for {
            input["VisibilityTimeout"] = json!(time.as_secs());
        }
        let mut output = self.request("ReceiveMessage", &input).await?;
        let messages = output.get_mut("Messages").map(Value::take);
        let messages = messages.map(serde_json::from_value).transpose();
        let messages =
            messages.map_err(|error| SqsError::Rejected("an invalid response".to_owned(), error.to_string()))?;
        Ok(messages.unwrap_or_default())
    }

    /// Deletes messages, and returns how many deletes came too late: a FIFO queue refuses them once the visibility
    /// timeout has ended.
    pub(crate) async fn delete(&self, queue: &Description, records: &[Record]) -> Result<usize, SqsError> {
        Ok(records.len() - self.send_batches("DeleteMessageBatch", queue, records, &json!({})).await?.len())
    }

    /// Hides messages for this time from now on, and returns those whose receipt handles were still valid.
    pub(crate) async fn hide(
        &self,
        queue: &Description,
        records: &[Record],
        time: Duration,
    ) -> Result<Vec<Record>, SqsError> {
        let change = json!({ "VisibilityTimeout": time.as_secs() });
        let changed = self.send_batches("ChangeMessageVisibilityBatch", queue, records, &change).await?;
        Ok(changed.into_iter().cloned().collect())
    }

    /// Sends batches with an entry for each record, and returns the records whose entries have succeeded.
    async fn send_batches<'r>(
        &self,
        operation: &str,
        queue: &Description,
        records: &'r [Record],
        fields: &Value,
    ) -> Result<Vec<&'r Record>, SqsError> {
        let mut succeeded = Vec::new();
        for batch in records.chunks(SQS_BATCH) {
            // Entries are identified by their position, because a batch can contain a message twice.
            let entries = batch.iter().enumerate().map(|(number, record)| {
                let mut entry = fields.clone();
                entry["Id"] = json!(number.to_string());
                entry["ReceiptHandle"] = json!(record.receipt_handle);
                entry
            });
            let input = json!({ "QueueUrl": queue.url, "Entries": entries.collect::<Value>() });
            let output = self.retry(operation, &input).await?;
            let is_listed = |number: usize| {
                let mut listed = output["Successful"].as_array().into_iter().flatten();
                listed.any(|it| it["Id"].as_str() == Some(&number.to_string()))
            };
            succeeded.extend((0..).zip(batch).filter(|(number, _)| is_listed(*number)).map(|(_, it)| it));
        }
        Ok(succeeded)
    }

    async fn retry(&self, operation: &str, input: &Value) -> Result<Value, SqsError> {
        let began = Instant::now();
        loop {
            match self.request(operation, input).await {
                Err(SqsError::Unavailable(..)) if began.elapsed() < RETRY_FOR => {
                    sleep(RETRY_PAUSE).await;
                }
                result => return result,
            }
        }
    }

    async fn request(&self, operation: &str, input: &Value) -> Result<Value, SqsError> {
        let endpoints = &self.service.endpoints;
        let failovers = self.failovers.load(Ordering::Relaxed);
        let endpoint = endpoints.get(failovers % endpoints.len().max(1)).map_or("", String::as_str);
        self.requests.fetch_add(1, Ordering::Relaxed);
        let reason = match self.post(endpoint, operation, input).await {
            Ok((status, output)) if status.is_success() => return Ok(output),
            Ok((status, output)) => {
                let kind = output["__type"].as_str().unwrap_or(status.as_str());
                let code = kind.rsplit('#').next().unwrap_or_default();
                let message = output["message"].as_str().or(output["Message"].as_str());
                let message = message.or(status.canonical_reason()).unwrap_or_default().to_owned();
                if code == "QueueDoesNotExist" {
                    return Err(SqsError::NoQueue(self.name.clone()));
                } else if status.is_client_error() && !code.contains("Throttl") {
                    return Err(SqsError::Rejected(code.to_owned(), message));
                }
                message
            }
            Err(error) => cause(&*error),
        };
        // With `fetch_max`, concurrent requests that fail at the same endpoint advance the index only once.
        self.failovers.fetch_max(failovers + 1, Ordering::Relaxed);
        Err(SqsError::Unavailable(endpoint.to_owned(), reason))
    }

    async fn post(
        &self,
        endpoint: &str,
        operation: &str,
        input: &Value,
    ) -> Result<(StatusCode, Value), Box<dyn std::error::Error + Send + Sync>> {
        let Service { http, key, region, now, .. } = &self.service;
        let url = reqwest::Url::parse(endpoint)?;
        let host = url.authority().rsplit('@').next().unwrap_or_default();
        let mut request = Request::post(url.path())
            .header(HOST, host)
            .header(header::USER_AGENT, USER_AGENT)
            .header(CONTENT_TYPE, "application/x-amz-json-1.0")
            .header("x-amz-target", format!("AmazonSQS.{operation}"))
            .body(Bytes::from(input.to_string()))?;
        let service = "sqs";
        Signature { key, region, service }.add_to(&mut request, now());
        let (head, body) = request.into_parts();
        let request = http.post(url).headers(head.headers).body(body);
        let response = request.timeout(REQUEST_TIMEOUT).send().await?;
        let status = response.status();
        Ok((status, serde_json::from_slice(&response.bytes().await?).unwrap_or_default()))
    }
}
