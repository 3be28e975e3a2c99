//! Creates the queues of a run, and their topic if there is one, and deletes them afterwards.

use bytes::Bytes;
use serde_json::json;

use crate::connection::{Action, CallError, Connection};
use crate::load::BenchError;
use crate::options::{Options, QueueKind, Workload};
use crate::response_body::{queue_arn, queue_url, start_of};

/// How often a request is tried. During an election, a cluster rejects requests for a moment.
const TRIES: usize = 5;

/// The queues of a run.
pub(crate) struct Queues {
    connection: Connection,
    urls: Vec<String>,
    /// The name of the topic to which the queues are subscribed.
    topic: Option<String>,
}

impl Queues {
    /// Creates the queues. If one fails, the others are deleted.
    pub(crate) async fn create(options: &Options) -> Result<Queues, BenchError> {
        all_endpoints_answer(options).await?;
        let mut queues = Queues { connection: Connection::of_client(options, 0), urls: Vec::new(), topic: None };
        let created = queues.create_all(options).await;
        if created.is_err() {
            queues.delete().await;
        }
        created.map(|()| queues)
    }

    async fn create_all(&mut self, options: &Options) -> Result<(), BenchError> {
        for number in 0..options.queues {
            let url = self.create_one(options, number).await?;
            self.urls.push(url);
        }
        if options.workload == Workload::Publish {
            self.create_topic(options).await?;
        }
        Ok(())
    }

    /// The target of senders: queues, or their topic.
    pub(crate) fn targets(&self) -> &[String] {
        match &self.topic {
            Some(topic) => std::slice::from_ref(topic),
            None => &self.urls,
        }
    }

    async fn create_topic(&mut self, options: &Options) -> Result<(), BenchError> {
        let name = format!("zonemq-bench-{}", options.run);
        let create = match options.kind {
            QueueKind::Standard => format!("CreateTopic&Name={name}"),
            QueueKind::Fifo { .. } => {
                format!("CreateTopic&Name={name}.fifo&Attributes.entry.1.key=FifoTopic&Attributes.entry.1.value=true")
            }
        };
        let answer = self.ask_topics(&create).await?;
        let text = String::from_utf8_lossy(&answer);
        let mut words = text.split(['<', '>']).skip_while(|word| *word != "TopicArn");
        let topic = words.nth(1).map(str::to_owned);
        let topic = topic.ok_or_else(|| BenchError::NoSqs { answer: start_of(&answer) })?;
        self.topic = Some(topic.clone());
        for url in self.urls.clone() {
            let question = json!({ "QueueUrl": url, "AttributeNames": ["QueueArn"] });
            let question = Bytes::from(question.to_string());
            let answer = self.call_with_tries(Action::GetQueueAttributes, &question);
            let answer = answer.await?;
            let queue = queue_arn(&answer).ok_or_else(|| BenchError::NoSqs { answer: start_of(&answer) })?;
            let subscribe = format!("Subscribe&TopicArn={topic}&Protocol=sqs&Endpoint={queue}");
            self.ask_topics(&subscribe).await?;
        }
        Ok(())
    }

    async fn ask_topics(&mut self, question: &str) -> Result<Bytes, CallError> {
        let form = Bytes::from(format!("Version=2010-03-31&Action={question}"));
        self.call_with_tries(Action::Topics, &form).await
    }

    async fn create_one(&mut self, options: &Options, number: usize) -> Result<String, BenchError> {
        let name = format!("zonemq-bench-{}-{number}", options.run);
        let question = match options.kind {
            QueueKind::Standard => json!({ "QueueName": name }),
            QueueKind::Fifo { .. } => json!({
                "QueueName": format!("{name}.fifo"),
                "Attributes": { "FifoQueue": "true" },
            }),
        };
        let body = Bytes::from(question.to_string());
        let answer = self.call_with_tries(Action::CreateQueue, &body).await?;
        queue_url(&answer).ok_or_else(|| BenchError::NoSqs { answer: start_of(&answer) })
    }

    /// Deletes all queues, and returns those that could not be deleted.
    pub(crate) async fn delete(&mut self) -> Vec<String> {
        let mut left_behind = Vec::new();
        if let Some(topic) = self.topic.take() {
            let delete = format!("DeleteTopic&TopicArn={topic}");
            if self.ask_topics(&delete).await.is_err() {
                left_behind.push(topic);
            }
        }
        for url in std::mem::take(&mut self.urls) {
            let body = Bytes::from(json!({ "QueueUrl": url }).to_string());
            let deleted = self.call_with_tries(Action::DeleteQueue, &body).await;
            if deleted.is_err() {
                left_behind.push(url);
            }
        }
        left_behind
    }

    async fn call_with_tries(&mut self, action: Action, body: &Bytes) -> Result<Bytes, CallError> {
        let mut tries = 1;
        loop {
            match self.connection.call(action, body.clone()).await {
                Ok(answer) => return Ok(answer),
                Err(CallError::Refused { status, .. }) if !status.is_client_error() => {}
                Err(CallError::BrokenOff { .. }) => {}
                Err(error) => return Err(error),
            }
            if tries == TRIES {
                return self.connection.call(action, body.clone()).await;
            }
            tries += 1;
        }
    }
}

/// All endpoints must be available, because results with fewer would not be comparable.
async fn all_endpoints_answer(options: &Options) -> Result<(), BenchError> {
    for client in 0..options.endpoints.len() {
        Connection::of_client(options, client).open().await?;
    }
    Ok(())
}
