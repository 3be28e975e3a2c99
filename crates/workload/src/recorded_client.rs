//! An SQS client that records each request and its result.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::sleep;
use zonemq_history::event::{Accepted, Delivery, NewMessage, Operation, Outcome, Settings};
use zonemq_world::Network;

use crate::Phase;
use crate::client::{CallError, Client};
use crate::recorder::Recorder;
use crate::topic::unwrap_envelope;

/// How long a client waits for a response, unless its scenario sets that.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(8);
const RECEIVE_WAIT_SECONDS: u64 = 1;
const PADDING: &str = "_";

/// A client whose requests are recorded.
pub struct RecordedClient<N: Network, C> {
    /// The connection to the cluster.
    pub client: Client<N>,
    /// The client's name in the history.
    pub name: String,
    /// Records the client's calls.
    pub recorder: Recorder,
    /// The source of the client's random decisions.
    pub random: C,
    /// Names of queues in requests.
    pub names: Names,
    /// Decides which calls the client makes.
    pub permits: CallFilter,
    /// Shorter bodies are filled up to this size in requests. The history has them without the padding.
    pub body_bytes: usize,
    /// The response to the last call that was refused.
    pub refusal: String,
    /// How long the client waits for the response to an SQS request or a publish.
    pub timeout: Duration,
}

/// Translates names of queues from the history to requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Names {
    /// The account in URLs and ARNs.
    pub account: String,
    /// The region in ARNs.
    pub region: String,
    /// A prefix for the names of queues, which avoids conflicts with other queues.
    pub prefix: String,
}

impl Default for Names {
    fn default() -> Self {
        Names { account: "000000000000".to_owned(), region: "us-east-1".to_owned(), prefix: String::new() }
    }
}

impl Names {
    /// The queue's name in requests.
    pub fn name(&self, queue: &str) -> String {
        format!("{}{queue}", self.prefix)
    }

    /// The queue's URL.
    pub fn url(&self, queue: &str) -> String {
        format!("http://zonemq/{}/{}", self.account, self.name(queue))
    }

    /// The queue's Amazon Resource Name.
    pub fn arn(&self, queue: &str) -> String {
        let Names { account, region, .. } = self;
        format!("arn:aws:sqs:{region}:{account}:{}", self.name(queue))
    }

    /// The topic's Amazon Resource Name.
    pub fn topic_arn(&self, topic: &str) -> String {
        let Names { account, region, .. } = self;
        format!("arn:aws:sns:{region}:{account}:{}", self.name(topic))
    }

    /// The input of `CreateQueue`.
    pub fn creation_of(&self, queue: &str, settings: &Settings) -> Value {
        let seconds = |millis: u64| (millis / 1000).to_string();
        let mut attributes = json!({
            "VisibilityTimeout": seconds(settings.visibility_millis),
            "DelaySeconds": seconds(settings.delay_millis),
        });
        if settings.fifo {
            attributes["FifoQueue"] = json!("true");
        }
        if settings.deduplicates_by_group {
            attributes["DeduplicationScope"] = json!("messageGroup");
            attributes["FifoThroughputLimit"] = json!("perMessageGroupId");
        }
        if let Some(retention) = settings.retention_millis {
            attributes["MessageRetentionPeriod"] = json!(seconds(retention));
        }
        if let Some(dead_letters) = &settings.dead_letters {
            let policy = json!({
                "deadLetterTargetArn": self.arn(&dead_letters.queue),
                "maxReceiveCount": dead_letters.max_receives,
            });
            attributes["RedrivePolicy"] = json!(policy.to_string());
        }
        json!({ "QueueName": self.name(queue), "Attributes": attributes })
    }

    /// The queue's name in the history, from its ARN.
    fn queue_of(&self, arn: &str) -> String {
        let name = arn.rsplit(':').next().unwrap_or_default();
        name.trim_prefix(&self.prefix).to_owned()
    }
}

/// A filter for the calls of a client. To minimize a failing run, the simulator repeats it with only some of the calls,
/// each at its original time. Calls that create or drain queues are always made. Clones count their calls together.
#[derive(Clone)]
pub struct CallFilter {
    /// The numbers of the calls that are made, each with its time. `None` allows all calls.
    kept: Option<Arc<BTreeMap<u64, Duration>>>,
    phases: watch::Receiver<Phase>,
    number: Arc<AtomicU64>,
}

impl CallFilter {
    /// Allows all calls, or only the given numbers with their times in milliseconds.
    pub fn new(kept: Option<Vec<(u64, u64)>>, phases: watch::Receiver<Phase>) -> CallFilter {
        let timed = |(number, millis)| (number, Duration::from_millis(millis));
        CallFilter {
            kept: kept.map(|kept| Arc::new(kept.into_iter().map(timed).collect())),
            phases,
            number: Arc::default(),
        }
    }

    /// Returns whether the next call may be made, after waiting for its time if it has one.
    pub(crate) async fn next(&self, operation: &Operation, recorder: &Recorder) -> bool {
        if matches!(operation, Operation::CreateQueue { .. }) {
            return true;
        }
        let number = self.number.fetch_add(1, Ordering::Relaxed) + 1;
        let Some(kept) = &self.kept else {
            return true;
        };
        match kept.get(&number) {
            Some(time) => {
                sleep(time.saturating_sub(recorder.elapsed())).await;
                true
            }
            None => *self.phases.borrow() != Phase::Work,
        }
    }
}

/// The options of a receive.
pub(crate) struct Poll {
    pub(crate) max_messages: usize,
    pub(crate) wait_seconds: u64,
    pub(crate) attempt: Option<String>,
}

/// The result of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallResult {
    /// The call succeeded.
    Done,
    /// The call had no effect.
    Refused,
    /// The call may or may not have had an effect.
    Unknown,
}

impl<N: Network, C> RecordedClient<N, C> {
    /// A copy of this client with a connection of its own, for concurrent calls.
    pub(crate) fn sibling(&self) -> Self
    where
        C: Clone,
    {
        let mut client = self.client.sibling();
        client.prefer_first_node();
        RecordedClient {
            client,
            name: self.name.clone(),
            recorder: self.recorder.clone(),
            random: self.random.clone(),
            names: self.names.clone(),
            permits: self.permits.clone(),
            refusal: String::new(),
            ..*self
        }
    }

    /// Makes a call and records it. `read` extracts the outcome from the response.
    pub(crate) async fn call(
        &mut self,
        operation: Operation,
        name: &str,
        input: Value,
        read: impl FnOnce(&Value) -> Outcome,
    ) -> (CallResult, Option<Outcome>) {
        self.refusal.clear();
        if !self.permits.next(&operation, &self.recorder).await {
            return (CallResult::Refused, None);
        }
        let call = self.recorder.invoke(&self.name, operation);
        match self.client.call(name, &input, self.timeout).await {
            Ok(answer) => {
                let outcome = read(&answer);
                self.recorder.ok(call, outcome.clone());
                (CallResult::Done, Some(outcome))
            }
            Err(CallError::Failed(why)) => {
                tracing::debug!(client = self.name, name, why, "failed");
                self.refusal.clone_from(&why);
                self.recorder.failed(call, why);
                (CallResult::Refused, None)
            }
            Err(CallError::Unknown(why)) => {
                tracing::debug!(client = self.name, name, why, "unknown");
                self.recorder.unknown(call, why);
                (CallResult::Unknown, None)
            }
        }
    }

    /// Creates a queue, if it does not exist.
    pub async fn create_queue(&mut self, queue: &str, settings: &Settings) -> CallResult {
        let operation = Operation::CreateQueue { queue: queue.to_owned(), settings: settings.clone() };
        let input = self.names.creation_of(queue, settings);
        self.call(operation, "CreateQueue", input, |_| Outcome::Done).await.0
    }

    /// Sends one message, or several in a batch.
    pub async fn send(&mut self, queue: &str, messages: Vec<NewMessage>) -> CallResult {
        let operation = Operation::Send { queue: queue.to_owned(), messages: messages.clone() };
        if let [message] = messages.as_slice() {
            let mut input = send_input(message, self.body_bytes);
            input["QueueUrl"] = json!(self.names.url(queue));
            let read = |answer: &Value| Outcome::Sent { messages: vec![Ok(accepted(answer))] };
            return self.call(operation, "SendMessage", input, read).await.0;
        }
        let entries = messages.iter().enumerate().map(|(number, message)| {
            let mut entry = send_input(message, self.body_bytes);
            entry["Id"] = json!(number.to_string());
            entry
        });
        let input = json!({ "QueueUrl": self.names.url(queue), "Entries": entries.collect::<Vec<_>>() });
        let read = |answer: &Value| Outcome::Sent {
            messages: (0..messages.len())
                .map(|number| match entry(answer, "Successful", number) {
                    Some(sent) => Ok(accepted(sent)),
                    None => Err(text(entry(answer, "Failed", number).unwrap_or(&Value::Null), "Code")),
                })
                .collect(),
        };
        self.call(operation, "SendMessageBatch", input, read).await.0
    }

    /// Receives at most this many messages. Returns none if the call fails.
    pub async fn receive(&mut self, queue: &str, max_messages: usize) -> (CallResult, Vec<Delivery>) {
        let poll = Poll { max_messages, wait_seconds: RECEIVE_WAIT_SECONDS, attempt: None };
        self.poll(queue, &poll, |it| unwrap_envelope(queue, it)).await
    }

    /// Like [`receive`](Self::receive), with more options. `convert` converts each delivery to its form in the history.
    pub(crate) async fn poll(
        &mut self,
        queue: &str,
        poll: &Poll,
        convert: impl Fn(Delivery) -> Delivery,
    ) -> (CallResult, Vec<Delivery>) {
        let operation = Operation::Receive {
            queue: queue.to_owned(),
            visibility_millis: None,
            attempt: poll.attempt.clone(),
            wait_millis: Some(1000 * poll.wait_seconds),
        };
        let mut input = json!({
            "QueueUrl": self.names.url(queue),
            "MaxNumberOfMessages": poll.max_messages,
            "WaitTimeSeconds": poll.wait_seconds,
            "AttributeNames": ["All"],
        });
        if let Some(id) = &poll.attempt {
            input["ReceiveRequestAttemptId"] = json!(id);
        }
        let names = self.names.clone();
        let delivery = |message: &Value| convert(delivery(message, &names));
        let read = |answer: &Value| Outcome::Received {
            messages: answer["Messages"].as_array().map_or_default(|messages| messages.iter().map(delivery).collect()),
        };
        match self.call(operation, "ReceiveMessage", input, read).await {
            (result, Some(Outcome::Received { messages })) => (result, messages),
            (result, _) => (result, Vec::new()),
        }
    }

    /// Deletes messages by their receipt handles, several in a batch.
    pub async fn delete(&mut self, queue: &str, handles: Vec<String>) -> CallResult {
        let operation = Operation::Delete { queue: queue.to_owned(), handles: handles.clone() };
        if let [handle] = handles.as_slice() {
            let input = json!({ "QueueUrl": self.names.url(queue), "ReceiptHandle": handle });
            let read = |_: &Value| Outcome::Deleted { refusals: vec![None] };
            return self.call(operation, "DeleteMessage", input, read).await.0;
        }
        let entries = handles
            .iter()
            .enumerate()
            .map(|(number, handle)| json!({ "Id": number.to_string(), "ReceiptHandle": handle }));
        let input = json!({ "QueueUrl": self.names.url(queue), "Entries": entries.collect::<Vec<_>>() });
        let read = |answer: &Value| Outcome::Deleted {
            refusals: (0..handles.len())
                .map(|number| entry(answer, "Failed", number).map(|failed| text(failed, "Code")))
                .collect(),
        };
        self.call(operation, "DeleteMessageBatch", input, read).await.0
    }

    /// Changes the visibility timeout of a message.
    pub async fn change_visibility(&mut self, queue: &str, handle: &str, seconds: u64) -> CallResult {
        let operation = Operation::ChangeVisibility {
            queue: queue.to_owned(),
            handle: handle.to_owned(),
            visibility_millis: seconds * 1000,
        };
        let input = json!({
            "QueueUrl": self.names.url(queue),
            "ReceiptHandle": handle,
            "VisibilityTimeout": seconds,
        });
        let read = |_: &Value| Outcome::Done;
        self.call(operation, "ChangeMessageVisibility", input, read).await.0
    }

    /// Deletes all messages of the queue.
    pub async fn purge(&mut self, queue: &str) -> CallResult {
        let operation = Operation::Purge { queue: queue.to_owned() };
        let input = json!({ "QueueUrl": self.names.url(queue) });
        self.call(operation, "PurgeQueue", input, |_| Outcome::Done).await.0
    }

    /// Starts moving messages from a dead-letter queue.
    pub async fn start_move(&mut self, source: &str, destination: &str) -> CallResult {
        let operation = Operation::StartMove { source: source.to_owned(), destination: Some(destination.to_owned()) };
        let input = json!({ "SourceArn": self.names.arn(source), "DestinationArn": self.names.arn(destination) });
        let read = |_: &Value| Outcome::Done;
        self.call(operation, "StartMessageMoveTask", input, read).await.0
    }

    /// Advances the queue time with the operator API.
    pub async fn advance_clock(&mut self, millis: u64) {
        let operation = Operation::AdvanceClock { millis };
        if !self.permits.next(&operation, &self.recorder).await {
            return;
        }
        let call = self.recorder.invoke(&self.name, operation);
        match self.client.advance_clock(millis, CALL_TIMEOUT).await {
            Ok(_) => self.recorder.ok(call, Outcome::Done),
            Err(CallError::Failed(why)) => self.recorder.failed(call, why),
            Err(CallError::Unknown(why)) => self.recorder.unknown(call, why),
        }
    }
}

/// The body in a request.
pub(crate) fn padded(body: &str, bytes: usize) -> String {
    body.to_owned() + &PADDING.repeat(bytes.saturating_sub(body.len()))
}

/// The body in the history.
pub(crate) fn unpadded(body: &str) -> &str {
    body.trim_end_matches(PADDING)
}

fn send_input(message: &NewMessage, body_bytes: usize) -> Value {
    let mut input = json!({ "MessageBody": padded(&message.body, body_bytes) });
    if let Some(group) = &message.group {
        input["MessageGroupId"] = json!(group);
    }
    if let Some(id) = &message.deduplication_id {
        input["MessageDeduplicationId"] = json!(id);
    }
    if let Some(delay) = message.delay_millis {
        input["DelaySeconds"] = json!(delay / 1000);
    }
    input
}

fn text(object: &Value, member: &str) -> String {
    object[member].as_str().unwrap_or_default().to_owned()
}

fn optional_text(object: &Value, member: &str) -> Option<String> {
    object[member].as_str().map(str::to_owned)
}

/// The entry of a batch response whose id is `number`.
fn entry<'a>(answer: &'a Value, list: &str, number: usize) -> Option<&'a Value> {
    let id = number.to_string();
    answer[list].as_array()?.iter().find(|entry| entry["Id"] == id.as_str())
}

pub(crate) fn accepted(answer: &Value) -> Accepted {
    Accepted { message_id: text(answer, "MessageId"), sequence_number: optional_text(answer, "SequenceNumber") }
}

pub(crate) fn delivery(message: &Value, names: &Names) -> Delivery {
    let attributes = &message["Attributes"];
    let count = attributes["ApproximateReceiveCount"].as_str();
    let source = attributes["DeadLetterQueueSourceArn"].as_str();
    Delivery {
        message_id: text(message, "MessageId"),
        handle: text(message, "ReceiptHandle"),
        body: unpadded(message["Body"].as_str().unwrap_or_default()).to_owned(),
        receive_count: count.and_then(|count| count.parse().ok()).unwrap_or(0),
        group: optional_text(attributes, "MessageGroupId"),
        sequence_number: optional_text(attributes, "SequenceNumber"),
        dead_letter_source: source.map(|arn| names.queue_of(arn)),
    }
}
