//! The client of a lesson: carries out the steps that are requests, and notes the responses.

mod receives;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use zonemq_history::event::{EventKind, NewMessage, Operation, Outcome, Settings};
use zonemq_lessons::{
    Action, Answer, ClientNotes, EntryNode, MESSAGE_GROUP, Message, NodeView, Queue, SENDER_WAITS_SECONDS, Sent,
};
use zonemq_world::Network;

use crate::recorded_client::accepted;
use crate::{CallError, Client, Credentials, Names, Recorder, Stopwatch};

/// Timeout of a sender.
const SEND_TIMEOUT: Duration = Duration::from_secs(SENDER_WAITS_SECONDS);
/// Timeout of other requests, in addition to their wait time.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of messages in an SQS response.
const MAX_BATCH: u64 = 10;
/// The name under which the history records the client's calls.
const CLIENT: &str = "a client";
/// The name of the message attribute that holds a message's label, if the label differs from the body.
const LABEL: &str = "label";

/// The nodes that the client uses in a step, with their ids.
#[derive(Clone, Copy, Debug)]
pub struct Contacts {
    /// The node that was the leader when the step began.
    pub former: (u64, SocketAddr),
    /// Another node without faults.
    pub other: (u64, SocketAddr),
}

impl Contacts {
    /// Chooses the former leader, and the first other node in `nodes` that responds. If only one of the two has an
    /// address, that node is used for both.
    pub fn choose(former: u64, nodes: &[NodeView], address: impl Fn(u64) -> Option<SocketAddr>) -> Option<Contacts> {
        let contact = |id| Some((id, address(id)?));
        // A node that does not respond is shown without a role.
        let responds = |node: &NodeView| !node.role.is_empty();
        let is_other = |node: &&NodeView| responds(node) && node.id != former;
        let other = nodes.iter().find(is_other).and_then(|node| contact(node.id));
        let former = contact(former).or(other)?;
        let other = other.unwrap_or(former);
        Some(Contacts { former, other })
    }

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
    /// The names of the lesson's queues in requests.
    pub names: Names,
    stopwatch: Stopwatch,
    /// The responses that the client has seen.
    pub notes: ClientNotes,
    /// The client's requests, for the judge.
    pub history: Recorder,
    /// The label of each message, with its queue and body. The judge tells messages apart by these labels, because
    /// a lesson may send the same body twice.
    labels: Vec<(Queue, String, String)>,
    /// The receipt handles of each message body, the latest one at the end.
    handles: BTreeMap<String, Vec<String>>,
    /// Queues that exist.
    queues: Vec<Queue>,
}

/// The deduplication id for a body. Spaces are replaced, because ids cannot contain them.
pub fn deduplication_id(body: &str) -> String {
    body.replace(' ', "-")
}

impl<N: Network> LessonClient<N> {
    /// Creates a client without queues.
    pub fn new(network: N, credentials: Option<Credentials>, names: Names, stopwatch: Stopwatch) -> LessonClient<N> {
        LessonClient {
            network,
            credentials,
            clients: BTreeMap::new(),
            names,
            history: Recorder::new(stopwatch.clone()),
            labels: Vec::new(),
            stopwatch,
            notes: ClientNotes::default(),
            handles: BTreeMap::new(),
            queues: Vec::new(),
        }
    }

    /// Connects to a node, if there is no connection yet.
    pub async fn connect(&mut self, address: SocketAddr) -> Result<(), CallError> {
        self.client(address).call("ListQueues", &json!({}), TIMEOUT).await?;
        Ok(())
    }

    fn client(&mut self, address: SocketAddr) -> &mut Client<N> {
        let network = &self.network;
        let credentials = &self.credentials;
        self.clients
            .entry(address)
            .or_insert_with(|| Client::new(network.clone(), vec![address], 0, credentials.clone()))
    }

    /// Makes a call at a node, and adds it to the history. `read` extracts the outcome from the response.
    async fn call(
        &mut self,
        address: SocketAddr,
        (name, input, timeout): (&str, &Value, Duration),
        operation: Operation,
        read: impl FnOnce(&Value) -> Outcome,
    ) -> Result<Value, CallError> {
        let number = self.history.invoke(CLIENT, operation);
        let result = self.client(address).call(name, input, timeout).await;
        self.history.end(number, &result, read);
        result
    }

    /// Creates the queues of a lesson.
    pub async fn create_queues(&mut self, queues: &[Queue], address: SocketAddr) -> Result<(), CallError> {
        for queue in queues {
            let mut attributes = json!({ "VisibilityTimeout": queue.visibility_seconds().to_string() });
            if *queue == Queue::Fifo {
                attributes["FifoQueue"] = json!("true");
            }
            let name = self.names.name(queue.name());
            let input = json!({ "QueueName": name, "Attributes": attributes });
            let settings = Settings {
                fifo: *queue == Queue::Fifo,
                visibility_millis: queue.visibility_seconds() * 1000,
                ..Settings::default()
            };
            let operation = Operation::CreateQueue { queue: queue.name().to_owned(), settings };
            self.call(address, ("CreateQueue", &input, TIMEOUT), operation, |_| Outcome::Done).await?;
            self.queues.push(*queue);
        }
        Ok(())
    }

    /// Deletes all queues of the lesson.
    pub async fn delete_queues(&mut self, address: SocketAddr) -> Result<(), CallError> {
        while let Some(queue) = self.queues.last() {
            let url = json!({ "QueueUrl": self.names.url(queue.name()) });
            self.client(address).call("DeleteQueue", &url, TIMEOUT).await?;
            self.queues.pop();
        }
        Ok(())
    }

    /// Receives and deletes all messages, so that the judge knows which ones are lost. It advances the clock of the
    /// cluster past all visibility timeouts, so it is only for simulated clusters.
    pub async fn drain(&mut self, contacts: Contacts) -> Result<(), CallError> {
        self.history.note(EventKind::Healed);
        // A receive that a cut link has held back can hide a message during the first round.
        for _ in 0..2 {
            let millis = (Queue::Fifo.visibility_seconds() + 1) * 1000;
            let number = self.history.invoke(CLIENT, Operation::AdvanceClock { millis });
            let result = self.client(contacts.other.1).advance_clock(millis, TIMEOUT).await;
            self.history.end(number, &result, |_| Outcome::Done);
            result?;
            for queue in self.queues.clone() {
                while !self.receive_and_delete(queue, MAX_BATCH, 0, contacts).await?.is_empty() {}
            }
        }
        for queue in &self.queues {
            self.history.note(EventKind::Drained { queue: queue.name().to_owned() });
        }
        Ok(())
    }

    /// Carries out the part of a step that is a request. A send without a response does not count as an error.
    pub async fn perform(&mut self, action: &Action, contacts: Contacts) -> Result<(), CallError> {
        let mut began = self.stopwatch.elapsed();
        for message in action.messages() {
            self.send(message, contacts).await;
        }
        match action {
            Action::Receive(receive) => began = self.receive(receive, contacts).await?.unwrap_or(began),
            Action::Delete { queue, body } => self.delete(*queue, body, contacts).await?,
            _ => {}
        }
        self.notes.took = self.stopwatch.elapsed().saturating_sub(began);
        Ok(())
    }

    /// The label of a new message. In a FIFO queue, the same body is the same message.
    fn label(&mut self, queue: Queue, body: &str) -> String {
        let same = self.labels.iter().find(|(known, sent, _)| (*known, sent.as_str()) == (Queue::Fifo, body));
        if let Some((.., label)) = same.filter(|_| queue == Queue::Fifo) {
            return label.clone();
        }
        let mut label = body.to_owned();
        while self.labels.iter().any(|(.., known)| *known == label) {
            label.push('\'');
        }
        self.labels.push((queue, body.to_owned(), label.clone()));
        label
    }

    async fn send(&mut self, message: Message, contacts: Contacts) {
        let Message { queue, body, through } = message;
        let mut new = NewMessage { body: self.label(queue, &body), ..NewMessage::default() };
        let mut input = json!({ "QueueUrl": self.names.url(queue.name()), "MessageBody": body });
        if new.body != body {
            input["MessageAttributes"] = json!({ LABEL: { "DataType": "String", "StringValue": new.body } });
        }
        if queue == Queue::Fifo {
            new.group = Some(MESSAGE_GROUP.to_owned());
            new.deduplication_id = Some(deduplication_id(&body));
            input["MessageGroupId"] = json!(new.group);
            input["MessageDeduplicationId"] = json!(new.deduplication_id);
        }
        let (through, address) = contacts.of(through);
        let began = self.stopwatch.elapsed();
        let operation = Operation::Send { queue: queue.name().to_owned(), messages: vec![new] };
        let read = |answer: &Value| Outcome::Sent { messages: vec![Ok(accepted(answer))] };
        let answer = self.call(address, ("SendMessage", &input, SEND_TIMEOUT), operation, read).await;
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
}
