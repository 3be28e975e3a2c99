//! Tests the memory use of a backlog of messages.

use super::*;
use crate::command::{Command, Cooldown, Outcome, Reply};
use crate::message::NewMessage;
use crate::state::State;
use crate::testing;

fn queue() -> QueueKey {
    testing::queue_key("orders")
}

/// A state with one queue.
struct Backlog {
    state: State,
    sequence: u64,
}

impl Backlog {
    fn of(messages: u64) -> Backlog {
        let mut backlog = Backlog { state: State::default(), sequence: 0 };
        let created = backlog.ask(testing::create_queue(queue()));
        created.expect("created");
        let content = testing::content("body");
        let message = NewMessage { content, delay: None, message_group: None };
        for _ in 0..messages {
            let sent = backlog.ask(Command::SendMessages { queue: queue(), messages: vec![message.clone()] });
            sent.expect("sent");
        }
        backlog
    }

    fn ask(&mut self, command: Command) -> Reply<ContentLocation> {
        self.sequence += 1;
        let location = ContentLocation { index: self.sequence, offset: 0, length: 4 };
        let batch = testing::batch(Millis(self.sequence), self.sequence, command);
        let mut applied = self.state.apply(&batch, &batch.logged_at([location]));
        applied.replies.remove(0)
    }

    /// Receives and deletes up to ten messages; returns how many.
    fn take(&mut self) -> usize {
        let received = self.ask(testing::receive(queue(), 10));
        let Ok(Outcome::Received(received)) = received else {
            panic!("a receive is answered by what was received");
        };
        let handles: Vec<_> = received.iter().map(|message| message.receipt_handle).collect();
        let count = handles.len();
        let deleted = self.ask(Command::DeleteMessages { queue: queue(), handles });
        deleted.expect("deleted");
        count
    }

    fn messages(&self) -> &Messages {
        &self.state.partitions.find(&queue()).expect("the queue").messages
    }
}

#[test]
fn clones_of_a_backlog_share_messages_and_do_not_change() {
    let mut backlog = Backlog::of(20_000);
    let before = backlog.state.hash();
    let clone = backlog.state.clone();
    let queue_of = |state: &State| std::ptr::from_ref(state.partitions.find(&queue()).unwrap());
    assert_eq!(queue_of(&clone), queue_of(&backlog.state));
    backlog.take();
    assert!(backlog.messages().by_key.own_parts() <= 2);
    assert_eq!(clone.hash(), before);
    assert_ne!(backlog.state.hash(), before);
}

#[test]
fn a_drained_backlog_frees_its_memory() {
    let mut backlog = Backlog::of(20_000);
    let mut taken = 0;
    loop {
        match backlog.take() {
            0 => break,
            count => taken += count,
        }
    }
    assert_eq!(taken, 20_000);
    assert_eq!(backlog.messages().memory_bytes(), 0);
    assert_eq!(backlog.state.content_locations().count(), 0);
}

#[test]
fn a_purged_backlog_frees_its_memory() {
    let mut backlog = Backlog::of(20_000);
    assert_eq!(backlog.state.content_locations().count(), 20_000);
    let purged = backlog.ask(Command::PurgeQueue { queue: queue(), cooldown: Cooldown::Off });
    purged.expect("purged");
    assert_eq!(backlog.messages().memory_bytes(), 0);
    assert_eq!(backlog.state.content_locations().count(), 0);
}
