//! A state with a log that holds the contents of its messages, as on a node. Here the log is a list in memory.

use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Applied, Batch, Command, Event, Reply, Request};
use zonemq_queue::ids::{RequestId, SessionId};
use zonemq_queue::message::{Content, ContentPlace};
use zonemq_queue::state::State;
use zonemq_queue::state::snapshot::SnapshotAssembly;
use zonemq_queue::time::Millis;

/// A state and its log.
pub(crate) struct Logged {
    pub(crate) state: State,
    entries: Vec<Vec<Content>>,
}

impl Logged {
    /// A new cluster with these rules.
    pub(crate) fn by(rules: RulesVersion) -> Logged {
        let mut logged = Logged {
            state: State::default(),
            entries: Vec::new(),
        };
        for to in 2..=rules.0 {
            let raise = Request {
                id: RequestId {
                    session: SessionId(u64::MAX),
                    sequence: to.into(),
                },
                finished_below: to.into(),
                requester: None,
                command: Command::RaiseRules {
                    to: RulesVersion(to),
                },
            };
            let batch = Batch {
                stamp: Millis(0),
                nonce: to.into(),
                requests: vec![raise],
            };
            logged.apply(&batch);
        }
        logged
    }

    /// Appends a batch to the log, applies it, and adds contents to the replies.
    pub(crate) fn apply(&mut self, batch: &Batch) -> (Vec<Reply>, Vec<Event>) {
        let contents = contents_of(batch);
        let logged = batch.logged_at(places_in(self.entries.len() as u64, &contents));
        self.entries.push(contents);
        let Applied {
            replies, events, ..
        } = self.state.apply(batch, &logged);
        let replies = replies.into_iter().map(|reply| {
            reply.map(|outcome| {
                let places = outcome.content_places();
                let contents = places.into_iter().map(|place| self.read(place));
                let contents = contents.collect();
                outcome.with_contents(contents)
            })
        });
        (replies.collect(), events)
    }

    /// Replaces the state by one that is restored from its snapshot, and checks that both are equal.
    pub(crate) fn restore_from_snapshot(&mut self) {
        let mut assembly = SnapshotAssembly::default();
        for chunk in self.state.clone().into_chunks() {
            assembly.push(chunk).expect("the next chunk");
        }
        let restored = assembly.finish().expect("all chunks");
        assert_eq!(restored, self.state);
        assert_eq!(restored.hash(), self.state.hash());
        self.state = restored;
    }

    pub(crate) fn read(&self, place: ContentPlace) -> Option<Content> {
        let entry = self.entries.get(usize::try_from(place.index).ok()?)?;
        entry.get(usize::try_from(place.offset).ok()?).cloned()
    }
}

fn contents_of(batch: &Batch) -> Vec<Content> {
    let commands = batch.requests.iter().map(|request| &request.command);
    let contents = commands.flat_map(|command| match command {
        Command::SendMessages { messages, .. } => messages
            .iter()
            .map(|message| message.content.clone())
            .collect(),
        Command::Publish { messages, .. } => messages
            .iter()
            .map(|it| it.message.content.clone())
            .collect(),
        Command::Deliver(delivery) => delivery.contents().cloned().collect(),
        _ => Vec::new(),
    });
    contents.collect()
}

/// In this log, an offset is the index of a content.
fn places_in(index: u64, contents: &[Content]) -> impl Iterator<Item = ContentPlace> {
    (0..)
        .zip(contents)
        .map(move |(offset, content)| ContentPlace {
            index,
            offset,
            length: u32::try_from(content.size_bytes()).expect("a message"),
        })
}
