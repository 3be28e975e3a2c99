//! Fixtures for the tests of this crate and of the crates that use it. The server uses none of them.
//!
//! The [glossary](crate#glossary) explains *rules* and *stamp*.

use bytes::Bytes;

use crate::cluster::rules::RulesVersion;
use crate::command::{Applied, Batch, Command, Cooldown, Event, Reply, Request};
use crate::ids::{QueueKey, RequestId, SessionId, TopicKey};
use crate::message::{Content, ContentLocation, MessageAttributes, NewMessage};
use crate::queues::attributes::{AttributeChanges, Tags};
use crate::state::State;
use crate::state::snapshot::SnapshotAssembly;
use crate::time::Millis;

const ACCOUNT: &str = "000000000000";
const REGION: &str = "us-east-1";

/// A queue in the default account and region.
pub fn queue_key(name: &str) -> QueueKey {
    QueueKey { account: ACCOUNT.to_owned(), region: REGION.to_owned(), name: name.to_owned() }
}

/// A topic in the default account and region.
pub fn topic_key(name: &str) -> TopicKey {
    TopicKey { account: ACCOUNT.to_owned(), region: REGION.to_owned(), name: name.to_owned() }
}

/// A body without attributes.
pub fn content(body: impl Into<Bytes>) -> Content {
    Content {
        body: body.into(),
        attributes: MessageAttributes::new(),
        trace_header: None,
        sender_id: ACCOUNT.to_owned(),
        deduplication_id: None,
    }
}

/// A message without attributes, delay or group.
pub fn message(body: impl Into<Bytes>) -> NewMessage {
    NewMessage { content: content(body), delay: None, message_group: None }
}

/// CreateQueue with default attributes.
pub fn create_queue(queue: QueueKey) -> Command {
    create_queue_with(queue, AttributeChanges::default())
}

/// CreateQueue without tags or a cooldown.
pub fn create_queue_with(queue: QueueKey, attributes: AttributeChanges) -> Command {
    Command::CreateQueue { queue, attributes: Box::new(attributes), tags: Tags::new(), cooldown: Cooldown::Off }
}

/// ReceiveMessage with the timeouts of the queue.
pub fn receive(queue: QueueKey, max_messages: u8) -> Command {
    Command::ReceiveMessages { queue, max_messages, visibility_timeout: None, wait_time: None, attempt_id: None }
}

/// A request that does not name its caller.
pub fn request(session: u64, sequence: u64, finished_below: u64, command: Command) -> Request {
    let session = SessionId(session);
    Request {
        id: RequestId { session, sequence },
        finished_below,
        requester: None,
        max_bytes: None,
        decisions: None,
        command,
    }
}

/// A batch with one request, whose predecessors have all finished.
pub fn batch(stamp: Millis, sequence: u64, command: Command) -> Batch {
    Batch { stamp, nonce: sequence.into(), requests: vec![request(1, sequence, sequence, command)] }
}

/// A state with a log that holds the contents of its messages, as on a node. The log is a list in memory.
pub struct LoggedState {
    /// The state after all entries.
    pub state: State,
    /// The time stamp of the next command.
    pub now: Millis,
    sequence: u64,
    entries: Vec<Vec<Content>>,
}

impl LoggedState {
    /// A new cluster with this rules version.
    pub fn new(rules: RulesVersion) -> LoggedState {
        let mut logged = LoggedState { state: State::default(), now: Millis(0), sequence: 0, entries: Vec::new() };
        for to in (2..=rules.0).map(RulesVersion) {
            let sequence = to.0.into();
            let mut batch = batch(Millis(0), sequence, Command::RaiseRules { to });
            batch.requests[0].id.session = SessionId(u64::MAX);
            logged.apply(&batch);
        }
        logged
    }

    /// The next batch, with one command.
    pub fn next_batch(&mut self, command: Command) -> Batch {
        self.sequence += 1;
        batch(self.now, self.sequence, command)
    }

    /// Applies one command in a batch of its own.
    pub fn execute(&mut self, command: Command) -> Reply {
        let mut batch = self.next_batch(command);
        self.evaluate_filters(&mut batch.requests[0]);
        self.apply(&batch).0.remove(0)
    }

    /// Adds the results of the current filter policies to a publish, as the leader does.
    pub fn evaluate_filters(&self, request: &mut Request) {
        if let Command::Publish { topic, messages } = &request.command
            && let Some(filters) = self.state.filters_of(topic)
            && let Some((results, _)) = filters.evaluate(messages, || false)
        {
            request.decisions.get_or_insert_default().filters = Some(results);
        }
    }

    /// Appends a batch to the log, applies it, and adds contents to the replies. After three of four batches, all
    /// messages are packed into their compressed form, so that tests cover both forms.
    pub fn apply(&mut self, batch: &Batch) -> (Vec<Reply>, Vec<Event>) {
        let contents = contents_of(batch);
        let logged = batch.logged_at(locations_in(self.entries.len() as u64, &contents));
        self.entries.push(contents);
        let Applied { replies, events, .. } = self.state.apply(batch, &logged);
        // Few tests have enough messages for a queue to pack any by itself.
        if !self.entries.len().is_multiple_of(4) {
            let partitions = &mut self.state.partitions;
            partitions.change_each(|it| it.messages.pack_all());
        }
        let replies = replies.into_iter().map(|reply| {
            reply.map(|outcome| {
                let locations = outcome.content_locations();
                let contents = locations.into_iter().map(|location| self.read(location));
                let contents = contents.collect();
                outcome.with_contents(contents)
            })
        });
        (replies.collect(), events)
    }

    /// Replaces the state by one that is restored from its snapshot, and checks that both are equal.
    pub fn restore_from_snapshot(&mut self) {
        let mut assembly = SnapshotAssembly::default();
        for chunk in self.state.clone().into_chunks() {
            assembly.push(chunk).expect("the next chunk");
        }
        let restored = assembly.finish().expect("all chunks");
        assert_eq!(restored, self.state);
        assert_eq!(restored.hash(), self.state.hash());
        self.state = restored;
    }

    /// The content at this position of the log.
    pub fn read(&self, location: ContentLocation) -> Option<Content> {
        let entry = self.entries.get(usize::try_from(location.index).ok()?)?;
        entry.get(usize::try_from(location.offset).ok()?).cloned()
    }
}

fn contents_of(batch: &Batch) -> Vec<Content> {
    let commands = batch.requests.iter().map(|request| &request.command);
    let contents = commands.flat_map(|command| match command {
        Command::SendMessages { messages, .. } => messages.iter().map(|message| message.content.clone()).collect(),
        Command::Publish { messages, .. } => messages.iter().map(|it| it.message.content.clone()).collect(),
        Command::Deliver(delivery) => delivery.contents().cloned().collect(),
        _ => Vec::new(),
    });
    contents.collect()
}

/// The locations of the contents of the entry `index`. In this log, an offset is the position of a content in the entry's
/// list.
fn locations_in(index: u64, contents: &[Content]) -> impl Iterator<Item = ContentLocation> {
    (0..).zip(contents).map(move |(offset, content)| ContentLocation {
        index,
        offset,
        length: u32::try_from(content.size_bytes()).expect("a message"),
    })
}
