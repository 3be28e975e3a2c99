//! Random commands on a standard queue give the same results as a naive model, which scans a list of messages.
//! Replicas that apply the same commands end up in the same state.

use std::assert_matches;

use proptest::prelude::*;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, Cooldown, Outcome, Reply};
use zonemq_queue::ids::{MessageKey, QueueId, QueueKey};
use zonemq_queue::message::NewMessage;
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::queues::attributes::AttributeChanges;
use zonemq_queue::state::Readiness;
use zonemq_queue::testing::{self, LoggedState};
use zonemq_queue::time::{Millis, Seconds};

use crate::standard_model::{self, ExpectedMessage, Model};

/// One step of a random test.
#[derive(Clone, Debug)]
enum Step {
    Send {
        delays: Vec<Option<u32>>,
    },
    Receive {
        max: u8,
        visibility: Option<u32>,
    },
    /// Receipt handles by their index among all issued ones, counted from the latest.
    Delete {
        handles: Vec<usize>,
    },
    ChangeVisibility {
        changes: Vec<(usize, u32)>,
    },
    SetAttributes {
        visibility: u32,
        delay: u32,
        retention: u32,
    },
    Purge,
    Advance {
        seconds: u32,
    },
    Pass {
        millis: u64,
    },
    /// Takes and restores a snapshot.
    Snapshot,
    /// The clock of a new leader is behind that of the old one.
    TurnBack {
        millis: u64,
    },
    /// Repeats the latest request.
    Retry,
}

fn step() -> impl Strategy<Value = Step> {
    let seconds = prop_oneof![Just(0_u32), 1..5_u32, 1..100_u32];
    let handle = prop_oneof![0..4_usize, 0..40_usize];
    prop_oneof![
        4 => prop::collection::vec(prop::option::of(seconds.clone()), 1..4)
            .prop_map(|delays| Step::Send { delays }),
        5 => (1..=10_u8, prop::option::of(seconds.clone()))
            .prop_map(|(max, visibility)| Step::Receive { max, visibility }),
        3 => prop::collection::vec(handle.clone(), 1..4)
            .prop_map(|handles| Step::Delete { handles }),
        2 => prop::collection::vec((handle, prop_oneof![0..20_u32, 43_190..43_201_u32]), 1..4)
            .prop_map(|changes| Step::ChangeVisibility { changes }),
        1 => (seconds.clone(), seconds.clone(), 60..120_u32).prop_map(
            |(visibility, delay, retention)| Step::SetAttributes { visibility, delay, retention }
        ),
        1 => Just(Step::Purge),
        1 => seconds.prop_map(|seconds| Step::Advance { seconds }),
        6 => prop_oneof![0..3_000_u64, 0..40_000_u64].prop_map(|millis| Step::Pass { millis }),
        1 => (0..5_000_u64).prop_map(|millis| Step::TurnBack { millis }),
        1 => Just(Step::Retry),
        1 => Just(Step::Snapshot),
    ]
}

fn queue() -> QueueKey {
    testing::queue_key("orders")
}

/// Applies each step to the real state and to the model.
struct Fixture {
    logged: LoggedState,
    model: Model,
    /// The leader's clock.
    stamp: Millis,
    sequence: u64,
    sent: u64,
    /// Issued receipt handles, each with the handle of the model.
    handles: Vec<(ReceiptHandle, standard_model::Delivery)>,
    batches: Vec<Batch>,
}

impl Fixture {
    fn new() -> Fixture {
        let mut fixture = Fixture {
            logged: LoggedState::new(RulesVersion::NEWEST),
            model: Model::new(1_000_000),
            stamp: Millis(1_000_000),
            sequence: 0,
            sent: 0,
            handles: Vec::new(),
            batches: Vec::new(),
        };
        let reply = fixture.execute(testing::create_queue(queue()));
        assert_eq!(reply, Ok(Outcome::Exists));
        fixture
    }

    fn execute(&mut self, command: Command) -> Reply {
        self.sequence += 1;
        let batch = Batch {
            stamp: self.stamp,
            nonce: u128::from(self.sequence),
            requests: vec![testing::request(7, self.sequence, 0, command)],
        };
        self.batches.push(batch.clone());
        let (mut replies, _) = self.logged.apply(&batch);
        replies.pop().expect("one request, one reply")
    }

    fn handle(&self, latest: usize) -> (ReceiptHandle, Option<standard_model::Delivery>) {
        let given_out = self.handles.len().checked_sub(latest + 1);
        match given_out.map(|at| self.handles[at]) {
            Some((handle, delivery)) => (handle, Some(delivery)),
            None => (FORGED, None),
        }
    }

    fn take(&mut self, step: &Step) {
        match step {
            Step::Send { delays } => self.send(delays),
            Step::Receive { max, visibility } => self.receive(*max, *visibility),
            Step::Delete { handles } => {
                let handles: Vec<_> = handles.iter().map(|at| self.handle(*at)).collect();
                let predicted = self.model.delete(self.stamp.0, &handles.iter().map(|h| h.1).collect::<Vec<_>>());
                let reply = self.execute(Command::DeleteMessages {
                    queue: queue(),
                    handles: handles.iter().map(|h| h.0).collect(),
                });
                assert_eq!(reply, Ok(Outcome::Each(predicted)));
            }
            Step::ChangeVisibility { changes } => {
                let changes: Vec<_> = changes.iter().map(|(at, seconds)| (self.handle(*at), *seconds)).collect();
                let for_model: Vec<_> = changes.iter().map(|((_, d), s)| (*d, *s)).collect();
                let predicted = self.model.change_visibility(self.stamp.0, &for_model);
                let reply = self.execute(Command::ChangeMessageVisibilities {
                    queue: queue(),
                    changes: changes.iter().map(|((h, _), s)| (*h, Seconds(*s))).collect(),
                });
                assert_eq!(reply, Ok(Outcome::Each(predicted)));
            }
            Step::SetAttributes { visibility, delay, retention } => {
                self.model.set(self.stamp.0, *visibility, *delay, *retention);
                let reply = self.execute(Command::SetQueueAttributes {
                    queue: queue(),
                    changes: Box::new(AttributeChanges {
                        visibility_timeout: Some(Seconds(*visibility)),
                        delay: Some(Seconds(*delay)),
                        message_retention_period: Some(Seconds(*retention)),
                        ..AttributeChanges::default()
                    }),
                });
                assert_eq!(reply, Ok(Outcome::Done));
            }
            Step::Purge => {
                self.model.purge();
                let reply = self.execute(Command::PurgeQueue { queue: queue(), cooldown: Cooldown::Off });
                assert_eq!(reply, Ok(Outcome::Done));
            }
            Step::Advance { seconds } => {
                self.model.advance_clock(*seconds);
                let millis = Seconds(*seconds).as_millis();
                let reply = self.execute(Command::AdvanceClock { millis });
                let now = self.model.now(self.stamp.0);
                assert_eq!(reply, Ok(Outcome::ClockAdvanced(Millis(now))));
            }
            Step::Snapshot => self.logged.restore_from_snapshot(),
            Step::Pass { millis } => self.stamp.0 += millis,
            Step::TurnBack { millis } => self.stamp.0 -= millis,
            Step::Retry => self.retry(),
        }
        self.compare();
    }

    fn send(&mut self, delays: &[Option<u32>]) {
        let messages = delays.iter().map(|delay| {
            self.sent += 1;
            (self.sent, *delay)
        });
        let messages: Vec<(u64, Option<u32>)> = messages.collect();
        self.model.send(self.stamp.0, &messages);
        let reply = self.execute(Command::SendMessages {
            queue: queue(),
            messages: messages.iter().map(|(body, delay)| message(*body, *delay)).collect(),
        });
        let Ok(Outcome::Sent(sent)) = reply else {
            panic!("a send is answered by what was sent");
        };
        assert!(sent.iter().all(Result::is_ok));
        assert_eq!(sent.len(), delays.len());
    }

    fn receive(&mut self, max: u8, visibility: Option<u32>) {
        let ready = self.logged.state.readiness(&queue(), self.stamp);
        let expected = self.model.receive(self.stamp.0, max, visibility);
        let reply = self.execute(Command::ReceiveMessages {
            queue: queue(),
            max_messages: max,
            visibility_timeout: visibility.map(Seconds),
            wait_time: None,
            attempt_id: None,
        });
        let Ok(Outcome::Received(received)) = reply else {
            panic!("a receive is answered by what was received");
        };
        let predicted: Vec<ExpectedMessage> = received
            .iter()
            .map(|message| ExpectedMessage {
                body: String::from_utf8_lossy(&message.content.body).parse().expect("a number"),
                sent_at: message.sent_at.0,
                first_received_at: message.first_received_at.0,
                receive_count: message.receive_count,
            })
            .collect();
        assert_eq!(predicted, expected);
        // Readiness ignores retention: it may report a message that has expired, but never misses one that is
        // receivable.
        if !predicted.is_empty() {
            assert_eq!(ready, Readiness::Now);
        }
        for (message, predicted) in received.iter().zip(predicted) {
            let delivery = standard_model::Delivery { body: predicted.body, receive_count: predicted.receive_count };
            self.handles.push((message.receipt_handle, delivery));
        }
    }

    fn retry(&mut self) {
        let Some(latest) = self.batches.last().cloned() else {
            return;
        };
        let retry = Batch { stamp: self.stamp, nonce: latest.nonce + (1 << 64), ..latest };
        let (replies, events) = self.logged.apply(&retry);
        let did_nothing = events.is_empty();
        let found_nothing = replies == [Ok(Outcome::Received(Vec::new()))];
        let is_read = matches!(retry.requests[0].command, Command::GetQueueAttributes { .. });
        assert!(did_nothing || found_nothing || is_read);
        self.model.touch(self.stamp.0);
        self.batches.push(retry);
    }

    /// Compares counts, and the time when the next message becomes visible.
    fn compare(&mut self) {
        let expected = self.model.counts(self.stamp.0);
        let reply = self.execute(Command::GetQueueAttributes { queue: queue() });
        let Ok(Outcome::Described(predicted)) = reply else {
            panic!("the queue exists");
        };
        assert_eq!((predicted.visible, predicted.in_flight, predicted.delayed), expected);
        let readiness = match self.model.next_visible_at(self.stamp.0) {
            _ if expected.0 > 0 => Readiness::Now,
            Some(moment) => Readiness::At(Millis(moment)),
            None => Readiness::Empty,
        };
        assert_eq!(self.logged.state.readiness(&queue(), self.stamp), readiness);
    }
}

const FORGED: ReceiptHandle =
    ReceiptHandle { queue: QueueId(1), message: MessageKey(u64::MAX), receive_count: 1, token: 0 };

fn message(body: u64, delay: Option<u32>) -> NewMessage {
    NewMessage { delay: delay.map(Seconds), ..testing::message(body.to_string()) }
}

proptest! {
    #[test]
    fn standard_queue_agrees_with_a_reference_model(steps in prop::collection::vec(step(), 1..80)) {
        let mut fixture = Fixture::new();
        for step in &steps {
            fixture.take(step);
        }
    }

    #[test]
    fn replicas_with_the_same_log_have_the_same_state(
        steps in prop::collection::vec(step(), 1..40)
    ) {
        let mut fixture = Fixture::new();
        for step in &steps {
            fixture.take(step);
        }
        let mut replica = LoggedState::new(RulesVersion::NEWEST);
        for batch in &fixture.batches {
            replica.apply(batch);
        }
        prop_assert_eq!(replica.state.hash(), fixture.logged.state.hash());
        prop_assert_eq!(replica.state, fixture.logged.state);
    }
}

#[test]
fn at_most_120_000_messages_are_in_flight() {
    const IN_FLIGHT_LIMIT: u32 = 120_000;
    let mut fixture = Fixture::new();
    let receive = |max_messages, wait| Command::ReceiveMessages {
        queue: queue(),
        max_messages,
        visibility_timeout: None,
        wait_time: Some(Seconds(wait)),
        attempt_id: None,
    };
    let send = |count| Command::SendMessages {
        queue: queue(),
        messages: (0..count).map(|body| message(body, None)).collect(),
    };
    // More at a time than SQS allows: the limit counts messages, not receives.
    for _ in 0..IN_FLIGHT_LIMIT / 240 {
        fixture.execute(send(240)).expect("sent");
        let received = fixture.execute(receive(240, 0)).expect("received");
        assert_matches!(received, Outcome::Received(messages) if messages.len() == 240);
    }
    fixture.execute(send(10)).expect("sent");

    // A short poll is refused, a long one waits: for the end of a time-out, or for a delete.
    let refused = fixture.execute(receive(10, 0));
    assert_eq!(refused, Err(zonemq_queue::command::CommandError::OverLimit));
    assert_eq!(fixture.execute(receive(10, 1)), Ok(Outcome::Received(Vec::new())));
    assert_eq!(fixture.logged.state.readiness(&queue(), fixture.stamp), Readiness::At(fixture.stamp + Seconds(30)));
    fixture.stamp = fixture.stamp + Seconds(30);
    let received = fixture.execute(receive(10, 0)).expect("received");
    assert_matches!(received, Outcome::Received(messages) if messages.len() == 10);
}
