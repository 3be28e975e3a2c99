//! If more maintenance is due than one batch performs, the next batch continues, and clients see no difference.

use std::collections::BTreeMap;

use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, CommandError, Cooldown, Outcome};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::{Content, NewMessage, SentMessage};
use zonemq_queue::queues::attributes::{AttributeChanges, Change, RedrivePolicy};
use zonemq_queue::testing::{self, LoggedState, queue_key};
use zonemq_queue::time::Seconds;

/// A number of maintenance steps that is more than one batch performs, and less than two perform.
const MANY: usize = 30_000;

fn message(name: &str) -> NewMessage {
    NewMessage {
        content: Content { deduplication_id: Some(name.to_owned()), ..testing::content(name.to_owned()) },
        delay: None,
        message_group: None,
    }
}

/// One queue and its clients.
struct Fixture {
    logged: LoggedState,
    queue: QueueKey,
}

impl Fixture {
    fn new(queue: &str, changes: AttributeChanges) -> Fixture {
        let mut fixture = Fixture { logged: LoggedState::new(RulesVersion::NEWEST), queue: queue_key(queue) };
        let created = fixture.logged.execute(testing::create_queue_with(queue_key(queue), changes));
        assert_eq!(created, Ok(Outcome::Exists));
        fixture
    }

    fn send(&mut self, messages: Vec<NewMessage>) -> Vec<SentMessage> {
        let queue = self.queue.clone();
        match self.logged.execute(Command::SendMessages { queue, messages }) {
            Ok(Outcome::Sent(sent)) => sent.into_iter().map(|sent| sent.expect("sent")).collect(),
            reply => panic!("not sent: {reply:?}"),
        }
    }

    fn send_many(&mut self) -> Vec<SentMessage> {
        let numbers = 0..MANY;
        self.send(numbers.map(|number| message(&number.to_string())).collect())
    }

    /// Receives messages and returns their bodies.
    fn receive(&mut self) -> Vec<String> {
        let received = self.logged.execute(testing::receive(self.queue.clone(), 10));
        match received {
            Ok(Outcome::Received(messages)) => {
                let bodies = messages.into_iter().map(|message| message.content.body);
                bodies.map(|body| String::from_utf8(body.into()).expect("text")).collect()
            }
            reply => panic!("not received: {reply:?}"),
        }
    }

    /// The number of visible and delayed messages.
    fn counts(&mut self) -> (u64, u64) {
        let queue = self.queue.clone();
        match self.logged.execute(Command::GetQueueAttributes { queue }) {
            Ok(Outcome::Described(queue)) => (queue.visible, queue.delayed),
            reply => panic!("not described: {reply:?}"),
        }
    }
}

fn kept_for_a_minute() -> AttributeChanges {
    AttributeChanges { message_retention_period: Some(Seconds(60)), ..AttributeChanges::default() }
}

#[test]
fn expired_messages_are_never_received() {
    let mut fixture = Fixture::new("orders", kept_for_a_minute());
    fixture.send_many();
    fixture.logged.now.0 += 59_000;
    fixture.send(vec![message("fresh")]);
    fixture.logged.now.0 += 1_000;
    assert_eq!(fixture.receive(), Vec::<String>::new());
    assert_eq!(fixture.logged.state.messages(), 10_001, "they go in two steps");
    assert_eq!(fixture.receive(), ["fresh"]);
    assert_eq!(fixture.logged.state.messages(), 1);
}

#[test]
fn move_tasks_skip_expired_messages() {
    let mut fixture = Fixture::new("letters", kept_for_a_minute());
    let policy = RedrivePolicy { dead_letter_queue: queue_key("letters"), max_receive_count: 1 };
    for (name, redrive_policy) in [("source", Some(policy)), ("elsewhere", None)] {
        let created = fixture.logged.execute(testing::create_queue_with(
            queue_key(name),
            AttributeChanges { redrive_policy: redrive_policy.map(Change::Set), ..AttributeChanges::default() },
        ));
        assert_eq!(created, Ok(Outcome::Exists));
    }
    fixture.send_many();
    fixture.logged.now.0 += 59_000;
    fixture.send(vec![message("fresh")]);
    let task = fixture.logged.execute(Command::StartMessageMoveTask {
        source: queue_key("letters"),
        destination: Some(queue_key("elsewhere").into()),
        max_per_second: None,
    });
    let Ok(Outcome::MoveTaskStarted(task)) = task else {
        panic!("not started: {task:?}");
    };
    fixture.logged.now.0 += 1_000;
    let step = Command::MoveMessages { source: queue_key("letters"), task };
    let moved = fixture.logged.execute(step.clone());
    assert_eq!(moved, Ok(Outcome::MessagesMoved { count: 0 }));
    let moved = fixture.logged.execute(step);
    assert_eq!(moved, Ok(Outcome::MessagesMoved { count: 1 }));
    fixture.queue = queue_key("elsewhere");
    assert_eq!(fixture.receive(), ["fresh"]);
}

#[test]
fn many_delayed_messages_become_visible_within_a_few_batches() {
    let delayed = AttributeChanges { delay: Some(Seconds(5)), ..AttributeChanges::default() };
    let mut fixture = Fixture::new("orders", delayed);
    fixture.send_many();
    fixture.logged.now.0 += 5_000;
    assert_eq!(fixture.counts(), (20_000, 10_000));
    assert_eq!(fixture.counts(), (30_000, 0));
}

#[test]
fn idle_queue_is_due_for_maintenance_when_a_delay_or_the_retention_ends() {
    let changes = AttributeChanges { delay: Some(Seconds(5)), ..kept_for_a_minute() };
    let mut fixture = Fixture::new("orders", changes);
    fixture.send(vec![message("one")]);
    let is_behind = |fixture: &Fixture| {
        let mut behind = fixture.logged.state.queues_with_due_maintenance(fixture.logged.now);
        behind.next().is_some()
    };
    for (passed, counts) in [(5_000, (1, 0)), (55_000, (0, 0))] {
        fixture.logged.now.0 += passed - 1;
        assert!(!is_behind(&fixture));
        fixture.logged.now.0 += 1;
        assert!(is_behind(&fixture));
        assert_eq!(fixture.counts(), counts);
        assert!(!is_behind(&fixture));
    }
}

#[test]
fn deduplication_ids_expire_before_they_are_removed() {
    let mut fixture = Fixture::new("orders.fifo", AttributeChanges::default());
    let in_a_group = |name: &str| NewMessage { message_group: Some("a".to_owned()), ..message(name) };
    let names = (0..MANY).map(|number| number.to_string());
    let first = fixture.send(names.map(|name| in_a_group(&name)).collect());
    fixture.logged.now.0 += 300_000;
    // Use the last id, which the first batch has no budget left to forget.
    let last = in_a_group(&(MANY - 1).to_string());
    let again = fixture.send(vec![last.clone()]);
    assert_ne!(again[0], first[MANY - 1], "no duplicate");
    assert_eq!(fixture.logged.state.messages(), MANY as u64 + 1);
    fixture.logged.restore_from_snapshot();
    // By now the first message with this id is forgotten, and the second is not.
    for _ in 0..3 {
        assert_eq!(fixture.send(vec![last.clone()]), again, "a duplicate");
    }
    assert_eq!(fixture.logged.state.messages(), MANY as u64 + 1);
}

#[test]
fn names_of_deleted_queues_expire_before_they_are_removed() {
    let mut fixture = Fixture::new("orders", AttributeChanges::default());
    // Delete more queues than one command can forget.
    let names: Vec<String> = (0..250).map(|number| format!("gone-{number}")).collect();
    let create = |name: &str| Command::CreateQueue {
        queue: queue_key(name),
        attributes: Box::default(),
        tags: BTreeMap::new(),
        cooldown: Cooldown::Minute,
    };
    for name in &names {
        assert_eq!(fixture.logged.execute(create(name)), Ok(Outcome::Exists));
        let deleted = fixture.logged.execute(Command::DeleteQueue { queue: queue_key(name) });
        assert_eq!(deleted, Ok(Outcome::Done));
    }
    fixture.logged.now.0 += 59_999;
    fixture.logged.restore_from_snapshot();
    for name in &names {
        let too_early = Err(CommandError::QueueDeletedRecently);
        assert_eq!(fixture.logged.execute(create(name)), too_early);
    }
    fixture.logged.now.0 += 1;
    // Begin with the last name, because it is forgotten last.
    for name in names.iter().rev() {
        assert_eq!(fixture.logged.execute(create(name)), Ok(Outcome::Exists));
    }
}

#[test]
fn purge_and_delete_queue_hand_their_messages_to_the_caller_to_free() {
    let purge = |queue| Command::PurgeQueue { queue, cooldown: Cooldown::Off };
    let delete = |queue| Command::DeleteQueue { queue };
    for command in [purge(queue_key("orders")), delete(queue_key("orders"))] {
        let mut fixture = Fixture::new("orders", AttributeChanges::default());
        fixture.send_many();
        let batch = fixture.logged.next_batch(command);
        let applied = fixture.logged.state.apply(&batch, &[]);
        assert_eq!(applied.replies, [Ok(Outcome::Done)]);
        assert_eq!(applied.garbage.messages(), MANY as u64);
        assert_eq!(fixture.logged.state.messages(), 0);
    }
}
