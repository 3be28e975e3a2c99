//! Explains why messages wait in a queue, and decides whether the backlog needs attention.

use std::fmt;

use serde::{Deserialize, Serialize};
use zonemq_admin::diagnosis::partitions_unavailable;

use crate::statistics::queue_history::Rates;

/// How old the oldest message must be before a queue that is locked, unread or growing needs attention.
const THRESHOLD_MILLIS: u64 = 30_000;
/// A backlog counts as growing only if sends exceed deletes by this factor, so that fluctuations do not count.
const GROWTH_FACTOR: f64 = 1.05;
/// Rates below this many messages per second count as zero.
const MIN_RATE: f64 = 0.05;

/// The facts about a queue from which the reason for its backlog is derived.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backlog {
    pub(super) visible: u64,
    pub(super) in_flight: u64,
    pub(super) delayed: u64,
    pub(super) oldest_age_millis: u64,
    pub(super) rates: Rates,
    /// How many times the first message has been received.
    pub(super) first_receive_count: u32,
    /// Receivers that wait for a message at this moment.
    pub(super) waiting_receivers: usize,
    /// How long nobody has asked for messages, if that is known.
    pub(super) idle_millis: Option<u64>,
    /// Set if there are visible messages, but all their message groups are locked: the time until one can be received.
    pub(super) locked_millis: Option<u64>,
    /// Whether the queue is the dead-letter queue of other queues.
    pub(super) is_dead_letter_queue: bool,
    /// Whether the queue's Raft group has no leader with a majority.
    pub(super) is_unavailable: bool,
    /// For a spread queue, the partitions in Raft groups other than that of this replica.
    pub(super) other_partitions: Partitions,
}

/// Counts of the partitions of a spread queue, which is a queue that is divided over several Raft groups.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Partitions {
    pub(super) all: usize,
    /// The number of partitions that do not answer, or have no leader.
    pub(super) unavailable: usize,
    /// The number of unavailable partitions whose message counts this node has never seen.
    pub(super) uncounted: usize,
}

/// Why a queue needs attention. Tools read these names, so they must stay stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Condition {
    Unavailable,
    DeadLetters,
    Locked,
    NoConsumer,
    NotDeleted,
    Growing,
    PartitionsUnavailable,
}

impl Condition {
    /// Whether the condition often lasts until a person acts. Such queues are listed first.
    pub(super) fn is_urgent(self) -> bool {
        matches!(self, Condition::Unavailable | Condition::PartitionsUnavailable | Condition::DeadLetters)
    }
}

/// The main reason why messages wait.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Reason {
    /// The queue serves no requests.
    Unavailable,
    /// Some partitions serve no requests.
    PartitionsUnavailable(Partitions),
    /// There are no messages.
    Empty,
    /// The messages are dead letters, which were moved here from other queues.
    DeadLetters,
    /// The message groups of all visible messages are locked for this many more milliseconds.
    Locked(u64),
    /// Nobody has received for this many milliseconds.
    NobodyReceives(u64),
    /// Messages are received, but not deleted.
    NobodyDeletes(Rates),
    /// No messages are deleted, and the first one has been received this many times.
    Redelivered(u32),
    /// More messages arrive than are deleted.
    Grows(Rates),
    /// Consumers delete messages, and the backlog does not need attention.
    Shrinks(Rates),
    /// No message is visible, and this many are in flight.
    WithConsumers(u64),
    /// All messages are delayed. The value is their number.
    Delayed(u64),
    /// The messages have just arrived.
    New,
    /// The messages are old, but no other reason applies, as when this node has not led for long enough to tell.
    Unknown,
}

impl Backlog {
    pub(super) fn reason(&self) -> Reason {
        let Rates { sent, received, deleted } = self.rates;
        let others = self.other_partitions;
        let partitions = Partitions {
            all: others.all + 1,
            unavailable: others.unavailable + usize::from(self.is_unavailable),
            ..others
        };
        if partitions.unavailable == partitions.all {
            return Reason::Unavailable;
        }
        if partitions.unavailable > 0 {
            return Reason::PartitionsUnavailable(partitions);
        }
        if self.visible + self.in_flight + self.delayed == 0 {
            return Reason::Empty;
        }
        if self.is_dead_letter_queue {
            return Reason::DeadLetters;
        }
        // A second receive is a normal retry, so only a third counts.
        let redelivered = (self.first_receive_count > 2 && deleted < MIN_RATE)
            .then_some(Reason::Redelivered(self.first_receive_count));
        if self.visible == 0 {
            return if self.in_flight > 0 {
                redelivered.unwrap_or(Reason::WithConsumers(self.in_flight))
            } else {
                Reason::Delayed(self.delayed)
            };
        }
        if let Some(left) = self.locked_millis {
            return Reason::Locked(left);
        }
        // Idle time counts only since the oldest message arrived. Before that, the queue may not even have existed.
        if let Some(idle) = self.idle_millis.map(|idle| idle.min(self.oldest_age_millis))
            && idle >= THRESHOLD_MILLIS
            && self.waiting_receivers == 0
            && received < MIN_RATE
        {
            return Reason::NobodyReceives(idle);
        }
        if received >= MIN_RATE && deleted < MIN_RATE && self.is_old() {
            return Reason::NobodyDeletes(self.rates);
        }
        if sent > deleted * GROWTH_FACTOR + MIN_RATE && self.is_old() {
            return Reason::Grows(self.rates);
        }
        if deleted >= MIN_RATE {
            return Reason::Shrinks(self.rates);
        }
        redelivered.unwrap_or(if self.is_old() { Reason::Unknown } else { Reason::New })
    }

    fn is_old(&self) -> bool {
        self.oldest_age_millis >= THRESHOLD_MILLIS
    }

    /// Whether somebody should look at the queue.
    pub(super) fn needs_attention(&self) -> bool {
        self.condition().is_some()
    }

    pub(super) fn condition(&self) -> Option<Condition> {
        match self.reason() {
            Reason::Unavailable => Some(Condition::Unavailable),
            Reason::PartitionsUnavailable(_) => Some(Condition::PartitionsUnavailable),
            Reason::DeadLetters => Some(Condition::DeadLetters),
            Reason::Locked(_) => self.is_old().then_some(Condition::Locked),
            Reason::NobodyReceives(_) => Some(Condition::NoConsumer),
            Reason::NobodyDeletes(_) | Reason::Redelivered(_) => Some(Condition::NotDeleted),
            Reason::Grows(_) => Some(Condition::Growing),
            Reason::Empty
            | Reason::Shrinks(_)
            | Reason::WithConsumers(_)
            | Reason::Delayed(_)
            | Reason::New
            | Reason::Unknown => None,
        }
    }
}

impl Reason {
    /// The reason's name for tools, which must stay stable.
    pub(super) fn code(self) -> &'static str {
        match self {
            Reason::Unavailable => "unavailable",
            Reason::PartitionsUnavailable(_) => "partitions_unavailable",
            Reason::Empty => "empty",
            Reason::DeadLetters => "dead_letters",
            Reason::Locked(_) => "locked",
            Reason::NobodyReceives(_) => "no_consumer",
            Reason::NobodyDeletes(_) | Reason::Redelivered(_) => "not_deleted",
            Reason::Grows(_) => "growing",
            Reason::Shrinks(_) => "shrinking",
            Reason::WithConsumers(_) => "in_flight",
            Reason::Delayed(_) => "delayed",
            Reason::New => "new",
            Reason::Unknown => "unknown",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Empty | Reason::Unknown => Ok(()),
            Reason::Unavailable => write!(f, "unavailable: no leader"),
            Reason::PartitionsUnavailable(Partitions { all, unavailable, uncounted }) => {
                let outage = partitions_unavailable(*unavailable, *all);
                let their = if *unavailable == 1 { "its" } else { "their" };
                write!(f, "{outage}: {their} messages wait, and ")?;
                match uncounted {
                    0 => write!(f, "are counted as last seen"),
                    _ if uncounted == unavailable => write!(f, "are missing from the counts"),
                    _ => write!(f, "those of {uncounted} are missing from the counts"),
                }
            }
            Reason::DeadLetters => write!(f, "dead letters"),
            Reason::Locked(left) => write!(f, "locked for {} more by consumers", duration(*left)),
            Reason::NobodyReceives(idle) => {
                write!(f, "nobody has received for {}", duration(*idle))
            }
            Reason::NobodyDeletes(rates) => {
                write!(f, "{} are received per second, but none are deleted, so they return", rate(rates.received))
            }
            Reason::Redelivered(count) => write!(f, "the oldest message was received {count} times, but not deleted"),
            Reason::Grows(rates) => {
                write!(f, "{} arrive per second, {} are deleted", rate(rates.sent), rate(rates.deleted))
            }
            Reason::Shrinks(rates) => write!(f, "{} are deleted per second", rate(rates.deleted)),

            Reason::WithConsumers(count) => write!(f, "{count} in flight"),
            Reason::Delayed(count) => write!(f, "{count} delayed"),
            Reason::New => write!(f, "just arrived"),
        }
    }
}

/// Formats a duration in the largest unit of which it has at least two, such as `90 s` or `3 min`.
pub(super) fn duration(millis: u64) -> String {
    let seconds = millis.div_ceil(1000);
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

fn rate(per_second: f64) -> String {
    if per_second < 10.0 { format!("{per_second:.1}") } else { format!("{per_second:.0}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAITING: Backlog = Backlog {
        other_partitions: Partitions { all: 0, unavailable: 0, uncounted: 0 },
        visible: 260,
        in_flight: 40,
        delayed: 0,
        oldest_age_millis: 1_560_000,
        rates: Rates { sent: 0.0, received: 0.0, deleted: 0.0 },
        first_receive_count: 0,
        waiting_receivers: 0,
        idle_millis: Some(1_500_000),
        locked_millis: None,
        is_dead_letter_queue: false,
        is_unavailable: false,
    };

    fn rates(sent: f64, received: f64, deleted: f64) -> Rates {
        Rates { sent, received, deleted }
    }

    #[test]
    fn backlog_reason_explains_why_messages_wait() {
        let busy = Backlog { idle_millis: Some(10), ..WAITING };
        let cases = [
            (WAITING, "nobody has received for 25 min", true),
            (Backlog { locked_millis: Some(90_000), ..WAITING }, "locked for 90 s more by consumers", true),
            (Backlog { rates: rates(20.0, 5.0, 5.0), ..busy }, "20 arrive per second, 5.0 are deleted", true),
            (
                Backlog { rates: rates(0.0, 12.0, 0.0), ..busy },
                "12 are received per second, but none are deleted, so they return",
                true,
            ),
            (Backlog { rates: rates(5.0, 50.0, 50.0), ..busy }, "50 are deleted per second", false),
            (Backlog { visible: 0, ..WAITING }, "40 in flight", false),
            (Backlog { is_dead_letter_queue: true, ..WAITING }, "dead letters", true),
            (Backlog { is_unavailable: true, ..Backlog::default() }, "unavailable: no leader", true),
            // After a change of leader, old messages have not just arrived.
            (busy, "", false),
            (Backlog { oldest_age_millis: 90_000, ..WAITING }, "nobody has received for 90 s", true),
            (Backlog::default(), "", false),
        ];
        for (backlog, words, needs_attention) in cases {
            assert_eq!(backlog.reason().to_string(), words);
            assert_eq!(backlog.needs_attention(), needs_attention, "{words}");
        }
    }

    #[test]
    fn spread_queue_is_unavailable_only_if_all_its_partitions_are() {
        let of_six = |is_unavailable, unavailable, uncounted| {
            let other_partitions = Partitions { all: 5, unavailable, uncounted };
            Backlog { is_unavailable, other_partitions, ..WAITING }
        };
        let words = |backlog: Backlog| backlog.reason().to_string();
        let three = "3 of 6 partitions are unavailable: their messages wait, and";
        for backlog in [of_six(true, 2, 0), of_six(false, 3, 0)] {
            assert_eq!(backlog.condition(), Some(Condition::PartitionsUnavailable));
            assert_eq!(words(backlog), format!("{three} are counted as last seen"));
        }
        assert_eq!(words(of_six(true, 2, 2)), format!("{three} those of 2 are missing from the counts"));
        assert_eq!(of_six(true, 5, 0).condition(), Some(Condition::Unavailable));
    }

    #[test]
    fn queue_with_waiting_long_polls_is_not_flagged_as_a_backlog() {
        let waiting = Backlog { waiting_receivers: 1, oldest_age_millis: 10, ..WAITING };
        assert_eq!(waiting.reason(), Reason::New);
        assert!(!waiting.needs_attention());
    }
}
