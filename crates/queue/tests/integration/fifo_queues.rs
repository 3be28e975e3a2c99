//! Random commands on a FIFO queue with a dead-letter queue give the same results as a naive model, which scans one
//! list in the order of sending.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, CommandError, Outcome};
use zonemq_queue::message::{Content, NewMessage, ReceivedMessage, SentMessage};
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::queues::attributes::{AttributeChanges, Change, RedrivePolicy};
use zonemq_queue::testing::{self, LoggedState, queue_key};
use zonemq_queue::time::Seconds;

const VISIBILITY_SECONDS: u64 = 10;
const MAX_RECEIVES: u32 = 3;
/// The last rules under which the delay of a message is fixed when it is sent.
const BEFORE_NEW_DELAYS: RulesVersion = RulesVersion(7);

#[derive(Clone, Debug)]
enum Step {
    /// Sends to one of a few groups, with one of a few deduplication ids.
    Send {
        group: u8,
        id: u16,
    },
    Receive {
        max: u8,
    },
    /// Index of the delivery, counted from the latest.
    Delete {
        latest: usize,
    },
    ChangeVisibility {
        latest: usize,
        seconds: u32,
    },
    SetDelay {
        seconds: u32,
    },
    Pass {
        millis: u64,
    },
    /// Takes and restores a snapshot.
    Snapshot,
    /// Upgrades the cluster: new delays now apply to messages that are already delayed.
    RaiseRules,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (0..3_u8, 0..60_u16).prop_map(|(group, id)| Step::Send { group, id }),
        6 => (1..=10_u8).prop_map(|max| Step::Receive { max }),
        4 => (0..8_usize).prop_map(|latest| Step::Delete { latest }),
        2 => (0..8_usize, 0..30_u32)
            .prop_map(|(latest, seconds)| Step::ChangeVisibility { latest, seconds }),
        1 => (0..4_u32).prop_map(|seconds| Step::SetDelay { seconds }),
        1 => Just(Step::Snapshot),
        1 => Just(Step::RaiseRules),
        4 => prop_oneof![0..3_000_u64, 0..12_000_u64, Just(300_000_u64)]
            .prop_map(|millis| Step::Pass { millis }),
    ]
}

#[derive(Clone, Copy, PartialEq)]
enum Hidden {
    No,
    DelayedUntil(u64),
    /// The message is delayed by the current delay of the queue.
    Delayed,
    InFlightUntil(u64),
}

struct Message {
    body: String,
    sent_at: u64,
    group: u8,
    hidden: Hidden,
    receive_count: u32,
    /// The position in the queue: when it was sent, or when it last became visible again.
    rank: u64,
}

#[derive(Default)]
struct Model {
    messages: Vec<Message>,
    dead_letters: Vec<String>,
    /// Deduplication id, time and reply.
    accepted: Vec<(u16, u64, SentMessage)>,
    delay_seconds: u32,
    applies_new_delays: bool,
    ranks: u64,
}

impl Model {
    fn touch(&mut self, now: u64) {
        let mut back = Vec::new();
        let delay_millis = u64::from(self.delay_seconds) * 1000;
        for (at, message) in self.messages.iter_mut().enumerate() {
            if self.applies_new_delays && matches!(message.hidden, Hidden::DelayedUntil(_)) {
                message.hidden = Hidden::Delayed;
            }
            match message.hidden {
                Hidden::Delayed if message.sent_at + delay_millis <= now => {
                    message.hidden = Hidden::No;
                }
                Hidden::DelayedUntil(until) if until <= now => message.hidden = Hidden::No,
                Hidden::InFlightUntil(until) if until <= now => back.push((until, at)),
                _ => {}
            }
        }
        back.sort_unstable();
        for (_, at) in back {
            self.comes_back(at);
        }
    }

    fn comes_back(&mut self, at: usize) {
        self.messages[at].hidden = Hidden::No;
        self.messages[at].rank = self.next_rank();
    }

    fn next_rank(&mut self) -> u64 {
        self.ranks += 1;
        self.ranks
    }

    fn receive(&mut self, now: u64, max: u8) -> Vec<(String, u32)> {
        self.touch(now);
        let mut received = Vec::new();
        let mut locked = BTreeSet::new();
        let mut expected_letters = BTreeSet::new();
        // Groups by the position of their first message, each as far as its line is visible.
        let mut seen = BTreeSet::new();
        let is_in_line = |message: &&mut Message| !matches!(message.hidden, Hidden::DelayedUntil(_) | Hidden::Delayed);
        let in_line = self.messages.iter_mut().filter(is_in_line);
        let mut by_group: BTreeMap<u8, Vec<&mut Message>> = BTreeMap::new();
        let mut turns = Vec::new();
        for message in in_line {
            if seen.insert(message.group) {
                turns.push((message.rank, message.group));
            }
            by_group.entry(message.group).or_default().push(message);
        }
        turns.sort_unstable();
        for (_, group) in turns {
            for message in by_group.remove(&group).into_iter().flatten() {
                if received.len() == usize::from(max) || message.hidden != Hidden::No {
                    locked.insert(group);
                }
                if locked.contains(&group) {
                    continue;
                }
                if message.receive_count >= MAX_RECEIVES {
                    expected_letters.insert(message.body.clone());
                    continue;
                }
                message.receive_count += 1;
                message.hidden = Hidden::InFlightUntil(now + VISIBILITY_SECONDS * 1000);
                received.push((message.body.clone(), message.receive_count));
            }
        }
        for message in &self.messages {
            if expected_letters.contains(&message.body) {
                self.dead_letters.push(message.body.clone());
            }
        }
        self.messages.retain(|message| !expected_letters.contains(&message.body));
        received
    }

    fn find(&mut self, body: &str) -> Option<usize> {
        self.messages.iter().position(|message| message.body == body)
    }

    fn delete(&mut self, now: u64, body: &str, count: u32) -> Result<(), CommandError> {
        self.touch(now);
        let Some(at) = self.find(body) else {
            return Ok(());
        };
        let message = &self.messages[at];
        if message.receive_count != count || message.hidden == Hidden::No {
            return Err(CommandError::ReceiptHandleHasExpired);
        }
        self.messages.remove(at);
        Ok(())
    }

    fn change_visibility(&mut self, now: u64, body: &str, count: u32, seconds: u32) -> Result<(), CommandError> {
        self.touch(now);
        let at = self.find(body).ok_or(CommandError::MessageDoesNotExist)?;
        let message = &mut self.messages[at];
        if message.receive_count != count || message.hidden == Hidden::No {
            return Err(CommandError::MessageDoesNotExist);
        }
        if seconds == 0 {
            self.comes_back(at);
        } else {
            message.hidden = Hidden::InFlightUntil(now + u64::from(seconds) * 1000);
        }
        Ok(())
    }
}

struct Fixture {
    logged: LoggedState,
    model: Model,
    given: Vec<(ReceiptHandle, String, u32)>,
}

impl Fixture {
    fn new(rules: RulesVersion) -> Fixture {
        let mut fixture = Fixture {
            logged: LoggedState::new(rules),
            model: Model { applies_new_delays: rules > BEFORE_NEW_DELAYS, ..Model::default() },
            given: Vec::new(),
        };
        let create = |queue, redrive_policy| {
            testing::create_queue_with(
                queue,
                AttributeChanges {
                    visibility_timeout: Some(Seconds(10)),
                    redrive_policy,
                    ..AttributeChanges::default()
                },
            )
        };
        let policy = RedrivePolicy { dead_letter_queue: queue_key("graves.fifo"), max_receive_count: MAX_RECEIVES };
        fixture.logged.execute(create(queue_key("graves.fifo"), None)).expect("created");
        let with_redrive = create(queue_key("orders.fifo"), Some(Change::Set(policy)));
        fixture.logged.execute(with_redrive).expect("created");
        fixture
    }

    fn take(&mut self, step: &Step) {
        match step {
            Step::Send { group, id } => self.send(*group, *id),
            Step::Receive { max } => {
                let expected = self.model.receive(self.logged.now.0, *max);
                let received = self.receive("orders.fifo", *max);
                let actual: Vec<(String, u32)> =
                    received.iter().map(|message| (body_of(message), message.receive_count)).collect();
                assert_eq!(actual, expected);
                for message in received {
                    let body = body_of(&message);
                    self.given.push((message.receipt_handle, body, message.receive_count));
                }
            }
            Step::Delete { latest } => {
                let Some((handle, body, count)) = self.given.iter().rev().nth(*latest).cloned() else {
                    return;
                };
                let expected = self.model.delete(self.logged.now.0, &body, count);
                let reply = self
                    .logged
                    .execute(Command::DeleteMessages { queue: queue_key("orders.fifo"), handles: vec![handle] });
                assert_eq!(reply, Ok(Outcome::Each(vec![expected])));
            }
            Step::ChangeVisibility { latest, seconds } => {
                let Some((handle, body, count)) = self.given.iter().rev().nth(*latest).cloned() else {
                    return;
                };
                let now = self.logged.now.0;
                let expected = self.model.change_visibility(now, &body, count, *seconds);
                let reply = self.logged.execute(Command::ChangeMessageVisibilities {
                    queue: queue_key("orders.fifo"),
                    changes: vec![(handle, Seconds(*seconds))],
                });
                assert_eq!(reply, Ok(Outcome::Each(vec![expected])));
            }
            Step::SetDelay { seconds } => {
                self.model.touch(self.logged.now.0);
                self.model.delay_seconds = *seconds;
                self.model.touch(self.logged.now.0);
                let reply = self.logged.execute(Command::SetQueueAttributes {
                    queue: queue_key("orders.fifo"),
                    changes: Box::new(AttributeChanges {
                        delay: Some(Seconds(*seconds)),
                        ..AttributeChanges::default()
                    }),
                });
                assert_eq!(reply, Ok(Outcome::Done));
            }
            Step::Snapshot => self.logged.restore_from_snapshot(),
            Step::RaiseRules => {
                let to = BEFORE_NEW_DELAYS.next();
                assert_eq!(self.logged.execute(Command::RaiseRules { to }), Ok(Outcome::Done));
                self.model.applies_new_delays = true;
            }
            Step::Pass { millis } => self.logged.now.0 += millis,
        }
    }

    fn send(&mut self, group: u8, id: u16) {
        let body = format!("{group}/{id}@{}", self.logged.now.0);
        let message = NewMessage {
            content: Content { deduplication_id: Some(id.to_string()), ..testing::content(body.clone()) },
            delay: None,
            message_group: Some(group.to_string()),
        };
        let reply =
            self.logged.execute(Command::SendMessages { queue: queue_key("orders.fifo"), messages: vec![message] });
        let Ok(Outcome::Sent(mut sent)) = reply else {
            panic!("a send is answered by what was sent");
        };
        let sent = sent.remove(0).expect("accepted");
        let now = self.logged.now.0;
        self.model.touch(now);
        self.model.accepted.retain(|(_, at, _)| at + 300_000 > now);
        let original = self.model.accepted.iter().find(|(known, _, _)| *known == id);
        if let Some((_, _, original)) = original {
            assert_eq!(&sent, original, "a duplicate is answered as its original");
            return;
        }
        self.model.accepted.push((id, now, sent));
        let rank = self.model.next_rank();
        self.model.messages.push(Message {
            rank,
            body,
            sent_at: now,
            group,
            hidden: match self.model.delay_seconds {
                0 => Hidden::No,
                _ if self.model.applies_new_delays => Hidden::Delayed,
                seconds => Hidden::DelayedUntil(now + u64::from(seconds) * 1000),
            },
            receive_count: 0,
        });
    }

    fn receive(&mut self, queue: &str, max: u8) -> Vec<ReceivedMessage> {
        let reply = self.logged.execute(testing::receive(queue_key(queue), max));
        match reply {
            Ok(Outcome::Received(received)) => received,
            other => panic!("a receive is answered by what was received: {other:?}"),
        }
    }

    /// Each dead letter is in the dead-letter queue exactly once, in the order of its group.
    fn drain_dead_letters(&mut self) -> Vec<String> {
        let mut found = Vec::new();
        loop {
            let received = self.receive("graves.fifo", 10);
            if received.is_empty() {
                return found;
            }
            for message in &received {
                found.push(body_of(message));
            }
            let handles = received.iter().map(|message| message.receipt_handle);
            let delete = Command::DeleteMessages { queue: queue_key("graves.fifo"), handles: handles.collect() };
            self.logged.execute(delete).expect("deleted");
        }
    }
}

fn body_of(message: &ReceivedMessage) -> String {
    String::from_utf8_lossy(&message.content.body).into_owned()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn fifo_queue_agrees_with_a_reference_model(
        rules in prop_oneof![3 => Just(RulesVersion::NEWEST), 1 => Just(BEFORE_NEW_DELAYS)],
        steps in prop::collection::vec(step(), 1..100),
    ) {
        let mut fixture = Fixture::new(rules);
        for step in &steps {
            fixture.take(step);
        }
        let mut expected_letters = fixture.model.dead_letters.clone();
        let mut found = fixture.drain_dead_letters();
        expected_letters.sort();
        found.sort();
        prop_assert_eq!(found, expected_letters);
    }
}
