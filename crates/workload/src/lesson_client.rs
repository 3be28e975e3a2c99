//! The client of a lesson: carries out the steps that are requests, and notes the responses.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;
use zonemq_lessons::{
    Action, Answer, Asked, COURSE, ClientNotes, EntryNode, Message, Queue, Receive, Received, Sent,
};
use zonemq_world::Network;

use crate::{CallError, Client, Credentials, Names, Stopwatch};

/// Timeout of a sender.
const SEND_TIMEOUT: Duration = Duration::from_secs(COURSE.sender_waits_seconds);
/// Timeout of other requests, in addition to their wait time.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of messages in an SQS response.
const MAX_BATCH: u64 = 10;
/// How often a slow consumer extends the visibility timeout.
const EXTENSIONS: u32 = 4;
const EXTENSION_PAUSE: Duration = Duration::from_secs(1);

/// The nodes that the client uses in a step, with their ids.
#[derive(Clone, Copy, Debug)]
pub struct Contacts {
    /// The node that was the leader before the last fault.
    pub former: (u64, SocketAddr),
    /// Another node without faults.
    pub other: (u64, SocketAddr),
}

impl Contacts {
    fn of(self, through: EntryNode) -> (u64, SocketAddr) {
        match through {
            EntryNode::FormerLeader => self.former,
            EntryNode::Other => self.other,
        }
    }
}

/// The client of a lesson.
pub struct LessonClient<N: Network> {
    network: N,
    credentials: Option<Credentials>,
    /// A client for each node, which keeps its connection.
    clients: BTreeMap<SocketAddr, Client<N>>,
    /// The names of its queues in requests.
    pub names: Names,
    stopwatch: Stopwatch,
    /// What it has seen.
    pub notes: ClientNotes,
    /// The receipt handles of each message body, the latest one at the end.
    handles: BTreeMap<String, Vec<String>>,
    /// Queues that exist.
    queues: Vec<Queue>,
}

/// Deduplication ids cannot contain spaces.
pub fn deduplication_id(body: &str) -> String {
    body.replace(' ', "-")
}

impl<N: Network> LessonClient<N> {
    /// Creates a client without queues.
    pub fn new(
        network: N,
        credentials: Option<Credentials>,
        names: Names,
        stopwatch: Stopwatch,
    ) -> LessonClient<N> {
        LessonClient {
            network,
            credentials,
            clients: BTreeMap::new(),
            names,
            stopwatch,
            notes: ClientNotes::default(),
            handles: BTreeMap::new(),
            queues: Vec::new(),
        }
    }

    /// Connects to a node, if there is no connection yet.
    pub async fn connect(&mut self, at: SocketAddr) -> Result<(), CallError> {
        self.call(at, "ListQueues", &json!({}), TIMEOUT).await?;
        Ok(())
    }

    async fn call(
        &mut self,
        at: SocketAddr,
        operation: &str,
        input: &Value,
        within: Duration,
    ) -> Result<Value, CallError> {
        let (network, credentials) = (&self.network, &self.credentials);
        let client = self
            .clients
            .entry(at)
            .or_insert_with(|| Client::new(network.clone(), vec![at], 0, credentials.clone()));
        client.call(operation, input, within).await
    }

    /// Creates the queues of a lesson.
    pub async fn create_queues(
        &mut self,
        queues: &[Queue],
        at: SocketAddr,
    ) -> Result<(), CallError> {
        for queue in queues {
            let mut attributes =
                json!({ "VisibilityTimeout": queue.visibility_seconds().to_string() });
            if *queue == Queue::Fifo {
                attributes["FifoQueue"] = json!("true");
            }
            let name = self.names.name(queue.name());
            let input = json!({ "QueueName": name, "Attributes": attributes });
            self.call(at, "CreateQueue", &input, TIMEOUT).await?;
            self.queues.push(*queue);
        }
        Ok(())
    }

    /// Deletes all queues of the lesson.
    pub async fn delete_queues(&mut self, at: SocketAddr) -> Result<(), CallError> {
        while let Some(queue) = self.queues.last() {
            let url = json!({ "QueueUrl": self.names.url(queue.name()) });
            self.call(at, "DeleteQueue", &url, TIMEOUT).await?;
            self.queues.pop();
        }
        Ok(())
    }

    /// Carries out the part of a step that is a request. Sends without a response are no errors.
    pub async fn perform(&mut self, act: &Action, contacts: Contacts) -> Result<(), CallError> {
        let mut began = self.stopwatch.elapsed();
        match act {
            Action::Send(message)
            | Action::Fault {
                send: Some(message),
                ..
            } => self.send(message, contacts).await,
            Action::SendAll { queue, bodies } => {
                for body in *bodies {
                    let message = Message {
                        queue: *queue,
                        body,
                        through: EntryNode::FormerLeader,
                    };
                    self.send(&message, contacts).await;
                }
            }
            Action::Receive(how) => began = self.receive(how, contacts).await?.unwrap_or(began),
            Action::Delete { queue, body } => self.delete(*queue, body, contacts).await?,
            Action::Fault { send: None, .. }
            | Action::Heal
            | Action::AddNode
            | Action::ReplaceNode => {}
        }
        self.notes.took = self.stopwatch.elapsed().saturating_sub(began);
        Ok(())
    }

    async fn send(&mut self, message: &Message, contacts: Contacts) {
        let Message {
            queue,
            body,
            through,
        } = *message;
        let mut input = json!({ "QueueUrl": self.names.url(queue.name()), "MessageBody": body });
        if queue == Queue::Fifo {
            input["MessageGroupId"] = json!(COURSE.message_group);
            input["MessageDeduplicationId"] = json!(deduplication_id(body));
        }
        let (through, at) = contacts.of(through);
        let began = self.stopwatch.elapsed();
        let answer = self.call(at, "SendMessage", &input, SEND_TIMEOUT).await;
        self.notes.sent.push(Sent {
            queue: self.names.name(queue.name()),
            body,
            through,
            answer: match answer {
                Ok(_) => Answer::Acknowledged,
                Err(CallError::Failed(why)) => Answer::Refused(why),
                Err(CallError::Unknown(_)) => Answer::Unknown,
            },
            began,
            ended: self.stopwatch.elapsed(),
        });
    }

    /// Receives messages. Returns when the part began whose time matters, if it is not all of it.
    async fn receive(
        &mut self,
        how: &Receive,
        contacts: Contacts,
    ) -> Result<Option<Duration>, CallError> {
        self.notes.received.clear();
        self.notes.rival.clear();
        match *how {
            Receive::One {
                queue,
                wait_seconds,
            } => self.notes.received = self.ask(queue, 1, wait_seconds, contacts).await?,
            Receive::AfterTimeout {
                queue,
                wait_seconds,
            } => {
                self.ask(queue, 1, wait_seconds, contacts).await?;
                let began = self.stopwatch.elapsed();
                self.notes.received = self.take(queue, 1, wait_seconds, contacts).await?;
                return Ok(Some(began));
            }
            Receive::Competing { queue } => {
                self.notes.received = self.ask(queue, 1, 1, contacts).await?;
                self.notes.rival = self.ask(queue, 1, 0, contacts).await?;
            }
            Receive::Extended { queue } => self.receive_slowly(queue, contacts).await?,
            Receive::All { queue } => {
                let before = self.notes.asked.len();
                loop {
                    let received = self.take(queue, MAX_BATCH, 1, contacts).await?;
                    if received.is_empty() {
                        break;
                    }
                    self.notes.received.extend(received);
                }
                self.join_asked(before);
            }
        }
        Ok(None)
    }

    /// For a person who wants all messages, these are one request, which ends with the last message.
    fn join_asked(&mut self, first: usize) {
        let asked = self.notes.asked.split_off(first);
        let with_messages = asked.iter().filter(|asked| !asked.bodies.is_empty());
        let last = with_messages.clone().next_back().or(asked.last());
        if let (Some(first), Some(last)) = (asked.first(), last) {
            self.notes.asked.push(Asked {
                through: first.through,
                bodies: with_messages
                    .flat_map(|asked| asked.bodies.clone())
                    .collect(),
                began: first.began,
                ended: last.ended,
            });
        }
    }

    /// Receives a message, extends its visibility timeout again and again, and deletes it.
    async fn receive_slowly(&mut self, queue: Queue, contacts: Contacts) -> Result<(), CallError> {
        self.notes.received = self.ask(queue, 1, 1, contacts).await?;
        let bodies: Vec<String> = self
            .notes
            .received
            .iter()
            .map(|it| it.body.clone())
            .collect();
        for _ in 0..EXTENSIONS {
            sleep(EXTENSION_PAUSE).await;
            for body in &bodies {
                let handle = self.handles.get(body).and_then(|all| all.last());
                let input = json!({
                    "QueueUrl": self.names.url(queue.name()),
                    "ReceiptHandle": handle,
                    "VisibilityTimeout": queue.visibility_seconds(),
                });
                let (_, at) = contacts.other;
                self.call(at, "ChangeMessageVisibility", &input, TIMEOUT)
                    .await?;
            }
            let rival = self.ask(queue, 1, 0, contacts).await?;
            self.notes.rival.extend(rival);
        }
        for body in &bodies {
            self.delete(queue, body, contacts).await?;
        }
        Ok(())
    }

    /// Receives once.
    async fn ask(
        &mut self,
        queue: Queue,
        most: u64,
        wait_seconds: u64,
        contacts: Contacts,
    ) -> Result<Vec<Received>, CallError> {
        let input = json!({
            "QueueUrl": self.names.url(queue.name()),
            "MaxNumberOfMessages": most,
            "WaitTimeSeconds": wait_seconds,
            "AttributeNames": ["All"],
        });
        let (through, at) = contacts.other;
        let within = TIMEOUT + Duration::from_secs(wait_seconds);
        let began = self.stopwatch.elapsed();
        let answer = self.call(at, "ReceiveMessage", &input, within).await?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let mut all = Vec::new();
        for message in answer["Messages"].as_array().into_iter().flatten() {
            let body = text(&message["Body"]);
            let times = text(&message["Attributes"]["ApproximateReceiveCount"]);
            let handle = text(&message["ReceiptHandle"]);
            self.handles.entry(body.clone()).or_default().push(handle);
            all.push(Received {
                body,
                times: times.parse().unwrap_or(0),
            });
        }
        self.notes.asked.push(Asked {
            through,
            bodies: all.iter().map(|received| received.body.clone()).collect(),
            began,
            ended: self.stopwatch.elapsed(),
        });
        Ok(all)
    }

    /// Receives once, and deletes what was received.
    async fn take(
        &mut self,
        queue: Queue,
        most: u64,
        wait_seconds: u64,
        contacts: Contacts,
    ) -> Result<Vec<Received>, CallError> {
        let received = self.ask(queue, most, wait_seconds, contacts).await?;
        for message in &received {
            self.delete(queue, &message.body, contacts).await?;
        }
        Ok(received)
    }

    async fn delete(
        &mut self,
        queue: Queue,
        body: &str,
        contacts: Contacts,
    ) -> Result<(), CallError> {
        let handle = self.handles.get_mut(body).and_then(Vec::pop);
        let handle =
            handle.ok_or_else(|| CallError::Failed(format!("{body:?} was not received")))?;
        let url = self.names.url(queue.name());
        let input = json!({ "QueueUrl": url, "ReceiptHandle": handle });
        let (_, at) = contacts.other;
        self.call(at, "DeleteMessage", &input, TIMEOUT).await?;
        Ok(())
    }
}
