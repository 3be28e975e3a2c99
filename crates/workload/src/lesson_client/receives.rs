//! The workers of a lesson: the ways in which they receive, extend and delete messages.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;
use zonemq_history::event::{Delivery, Operation, Outcome};
use zonemq_lessons::{Asked, Change, ChangeKind, Queue, Receive, Received};
use zonemq_world::Network;

use super::{Contacts, LABEL, LessonClient, MAX_BATCH, TIMEOUT};
use crate::recorded_client::delivery;
use crate::{CallError, Names};

/// How often a slow consumer extends the visibility timeout.
const EXTENSIONS: u32 = 4;
const EXTENSION_PAUSE: Duration = Duration::from_secs(1);

impl<N: Network> LessonClient<N> {
    /// Receives messages. If only the last part of the step is to be timed, returns the time at which that part began.
    pub(super) async fn receive(
        &mut self,
        receive: &Receive,
        contacts: Contacts,
    ) -> Result<Option<Duration>, CallError> {
        self.notes.received.clear();
        self.notes.received_by_second.clear();
        match *receive {
            Receive::One { queue, wait_seconds } => {
                self.notes.received = self.receive_once(queue, 1, wait_seconds, contacts).await?;
            }
            Receive::AfterTimeout { queue, wait_seconds } => {
                self.receive_once(queue, 1, wait_seconds, contacts).await?;
                let began = self.stopwatch.elapsed();
                self.notes.received = self.receive_and_delete(queue, 1, wait_seconds, contacts).await?;
                return Ok(Some(began));
            }
            Receive::Competing { queue } => {
                self.notes.received = self.receive_once(queue, 1, 1, contacts).await?;
                self.notes.received_by_second = self.receive_once(queue, 1, 0, contacts).await?;
            }
            Receive::Extended { queue } => self.receive_slowly(queue, contacts).await?,
            Receive::All { queue } => {
                let first_index = self.notes.asked.len();
                loop {
                    let received = self.receive_and_delete(queue, MAX_BATCH, 1, contacts).await?;
                    if received.is_empty() {
                        break;
                    }
                    self.notes.received.extend(received);
                }
                self.merge_receives(first_index);
            }
        }
        Ok(None)
    }

    /// Merges the recorded receives from index `first` on into one, which ends with the last message. The lesson shows
    /// "receive all messages" as a single request.
    fn merge_receives(&mut self, first: usize) {
        let asked = self.notes.asked.split_off(first);
        let with_messages = asked.iter().filter(|asked| !asked.bodies.is_empty());
        let last = with_messages.clone().next_back().or(asked.last());
        if let (Some(first), Some(last)) = (asked.first(), last) {
            self.notes.asked.push(Asked {
                queue: first.queue.clone(),
                failed: false,
                through: first.through,
                bodies: with_messages.flat_map(|asked| asked.bodies.clone()).collect(),
                began: first.began,
                ended: last.ended,
            });
        }
    }

    /// Receives a message, extends its visibility timeout again and again, and deletes it.
    async fn receive_slowly(&mut self, queue: Queue, contacts: Contacts) -> Result<(), CallError> {
        self.notes.received = self.receive_once(queue, 1, 1, contacts).await?;
        let bodies: Vec<String> = self.notes.received.iter().map(|it| it.body.clone()).collect();
        for _ in 0..EXTENSIONS {
            sleep(EXTENSION_PAUSE).await;
            for body in &bodies {
                self.extend(queue, body, contacts).await?;
            }
            let second = self.receive_once(queue, 1, 0, contacts).await?;
            self.notes.received_by_second.extend(second);
        }
        for body in &bodies {
            self.delete(queue, body, contacts).await?;
        }
        Ok(())
    }

    /// Receives once.
    async fn receive_once(
        &mut self,
        queue: Queue,
        max_messages: u64,
        wait_seconds: u64,
        contacts: Contacts,
    ) -> Result<Vec<Received>, CallError> {
        let input = json!({
            "QueueUrl": self.names.url(queue.name()),
            "MaxNumberOfMessages": max_messages,
            "WaitTimeSeconds": wait_seconds,
            "AttributeNames": ["All"],
            "MessageAttributeNames": [LABEL],
        });
        let (through, address) = contacts.other;
        let timeout = TIMEOUT + Duration::from_secs(wait_seconds);
        let began = self.stopwatch.elapsed();
        let operation = Operation::Receive {
            queue: queue.name().to_owned(),
            visibility_millis: None,
            attempt: None,
            wait_millis: None,
        };
        let read = |answer: &Value| Outcome::Received { messages: messages(answer).map(labelled).collect() };
        let answer = self.call(address, ("ReceiveMessage", &input, timeout), operation, read).await;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let mut received = Vec::new();
        for message in answer.iter().flat_map(messages) {
            let body = text(&message["Body"]);
            let times = text(&message["Attributes"]["ApproximateReceiveCount"]);
            let handle = text(&message["ReceiptHandle"]);
            self.handles.entry(body.clone()).or_default().push(handle);
            received.push(Received { body, times: times.parse().unwrap_or(0) });
        }
        self.notes.asked.push(Asked {
            queue: self.names.name(queue.name()),
            failed: answer.is_err(),
            through,
            bodies: received.iter().map(|received| received.body.clone()).collect(),
            began,
            ended: self.stopwatch.elapsed(),
        });
        answer.map(|_| received)
    }

    /// Receives once, and deletes what was received.
    pub(super) async fn receive_and_delete(
        &mut self,
        queue: Queue,
        max_messages: u64,
        wait_seconds: u64,
        contacts: Contacts,
    ) -> Result<Vec<Received>, CallError> {
        let received = self.receive_once(queue, max_messages, wait_seconds, contacts).await?;
        for message in &received {
            self.delete(queue, &message.body, contacts).await?;
        }
        Ok(received)
    }

    pub(super) async fn delete(&mut self, queue: Queue, body: &str, contacts: Contacts) -> Result<(), CallError> {
        let handle = self.handles.get_mut(body).and_then(Vec::pop);
        let handle = handle.ok_or_else(|| CallError::Failed(format!("{body:?} was not received")))?;
        let url = self.names.url(queue.name());
        let input = json!({ "QueueUrl": url, "ReceiptHandle": handle });
        let operation = Operation::Delete { queue: queue.name().to_owned(), handles: vec![handle] };
        let read = |_: &Value| Outcome::Deleted { refusals: vec![None] };
        self.call(contacts.other.1, ("DeleteMessage", &input, TIMEOUT), operation, read).await?;
        self.note_change(ChangeKind::Delete, queue, body);
        Ok(())
    }

    async fn extend(&mut self, queue: Queue, body: &str, contacts: Contacts) -> Result<(), CallError> {
        let handle = self.handles.get(body).and_then(|all| all.last()).cloned().unwrap_or_default();
        let seconds = queue.visibility_seconds();
        let input =
            json!({ "QueueUrl": self.names.url(queue.name()), "ReceiptHandle": handle, "VisibilityTimeout": seconds });
        let operation =
            Operation::ChangeVisibility { queue: queue.name().to_owned(), handle, visibility_millis: seconds * 1000 };
        let request = ("ChangeMessageVisibility", &input, TIMEOUT);
        self.call(contacts.other.1, request, operation, |_| Outcome::Done).await?;
        self.note_change(ChangeKind::Extend, queue, body);
        Ok(())
    }

    fn note_change(&mut self, kind: ChangeKind, queue: Queue, body: &str) {
        self.notes.changes.push(Change {
            kind,
            queue: self.names.name(queue.name()),
            body: body.to_owned(),
            ended: self.stopwatch.elapsed(),
        });
    }
}

fn messages(answer: &Value) -> impl Iterator<Item = &Value> {
    answer["Messages"].as_array().into_iter().flatten()
}

/// A received message for the history, with its label as the body.
fn labelled(message: &Value) -> Delivery {
    let label = message["MessageAttributes"][LABEL]["StringValue"].as_str();
    Delivery {
        body: label.or(message["Body"].as_str()).unwrap_or_default().to_owned(),
        ..delivery(message, &Names::default())
    }
}
