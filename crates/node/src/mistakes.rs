//! Collects the mistakes of clients that responses do not show, or do not explain: dropped messages, and names that do not
//! exist. `setup/hints.rs` takes them from here, and writes them to the log as hints.
//!
//! A client can repeat a mistake thousands of times a second, so each [`Limiter`] suppresses the mistakes that it has seen,
//! and limits the rate of new ones with the generic cell rate algorithm (GCRA), which is equivalent to a token bucket. The
//! limiter keeps a clock that each admitted mistake moves one refill interval ahead, starting from now if it is behind. A
//! mistake is admitted only if that leaves the clock at most `burst` intervals ahead of now. With a burst of 10 and a
//! refill of one minute, 10 of 25 simultaneous mistakes are admitted, and the next one a minute later.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use zonemq_queue::ids::{QueueKey, SubscriptionId, TopicKey};
use zonemq_queue::topics::report::Rejection;

/// The `tracing` target of the log lines about mistakes of clients.
pub const HINT_TARGET: &str = "zonemq::hint";
/// The rate limit of log lines. Dropped messages and failed requests are limited separately.
const LINE_RATE: Rate = Rate { burst: 10, refill: Duration::from_mins(1) };
/// The rate limit of the searches for a similar name, which decide whether a failed `GetQueueUrl` is a mistake.
const LOOKUP_RATE: Rate = Rate { burst: 100, refill: Duration::from_secs(2) };
/// How long until a failed lookup is examined again. A queue with a similar name may have been created meanwhile.
const LOOKUP_REPEAT_INTERVAL: Duration = Duration::from_secs(10);
/// How long until the same kind of dropped message is logged again, if hints are off. Such a server runs for months, so a
/// single line would be overlooked.
const DROP_REPEAT_INTERVAL: Duration = Duration::from_mins(10);
/// The maximum number of mistakes that one limiter remembers, and also of those that wait to be logged.
const MAX_MISTAKES: usize = 1_000;
/// Names are cut off after this many characters. No valid name is longer.
const MAX_CHARACTERS: usize = 256;

/// A queue or topic as a client has named it, in a form that is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Named {
    /// `queue` or `topic`.
    pub(crate) kind: &'static str,
    pub(crate) account: String,
    pub(crate) region: String,
    pub(crate) name: String,
}

impl Named {
    pub(crate) fn new(kind: &'static str, parts: [&str; 3]) -> Named {
        let printable = |text: &str| text.escape_debug().take(MAX_CHARACTERS).collect();
        let [account, region, name] = parts.map(printable);
        Named { kind, account, region, name }
    }

    pub(crate) fn queue(key: &QueueKey) -> Named {
        Named::new("queue", [&key.account, &key.region, &key.name])
    }

    pub(crate) fn topic(key: &TopicKey) -> Named {
        Named::new("topic", [&key.account, &key.region, &key.name])
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mistake {
    /// A request has failed, because this queue or topic does not exist.
    Missing(Named),
    /// `GetQueueUrl` has failed for this queue. That is normal for a client that creates its queues on demand, so it is
    /// logged only if a queue with a similar name exists.
    Lookup(Named),
    /// A message of a topic is dropped, because a queue has rejected it.
    Dropped(Arc<TopicKey>, Arc<QueueKey>, Rejection),
    /// A message of a topic is dropped, because it could not be delivered to an HTTP subscription. The text is the reason.
    Undelivered(Arc<TopicKey>, SubscriptionId, String),
    /// An HTTP endpoint of a topic is not called at all. The text is the reason.
    NotCalled(Arc<TopicKey>, String),
    /// An HTTP endpoint of a topic has not accepted a confirmation request. The text describes the failure.
    NotNotified(Arc<TopicKey>, String),
    /// A message is dropped: this queue in another Raft group has refused it, and its source queue was purged or deleted
    /// meanwhile.
    NotReturned(Arc<QueueKey>),
    /// Any other mistake. The text is the whole hint.
    Other(&'static str),
}

/// A rate limit: `burst` events at once, and then one more after each `refill`.
#[derive(Clone, Copy, Debug)]
struct Rate {
    burst: u32,
    refill: Duration,
}

/// Suppresses repetitions of a mistake for `repeat_after`, and limits the rate of new mistakes.
#[derive(Debug)]
struct Limiter {
    rate: Rate,
    repeat_after: Duration,
    /// The rate limiter's clock (the theoretical arrival time of GCRA). Each admitted mistake moves it one refill ahead.
    busy_until: Instant,
    seen: BTreeMap<Mistake, Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Admission {
    New,
    Known,
    TooMany,
}

impl Limiter {
    fn new(rate: Rate, repeat_after: Duration) -> Limiter {
        Limiter { rate, repeat_after, busy_until: Instant::now(), seen: BTreeMap::new() }
    }

    fn check(&self, mistake: &Mistake) -> Admission {
        let now = Instant::now();
        let Rate { burst, refill } = self.rate;
        if self.seen.get(mistake).is_some_and(|at| now - *at < self.repeat_after) {
            Admission::Known
        } else if self.busy_until - now > refill * (burst - 1) {
            Admission::TooMany
        } else {
            Admission::New
        }
    }

    fn admit(&mut self, mistake: &Mistake) -> Admission {
        let admission = self.check(mistake);
        if admission == Admission::New {
            if self.seen.len() == MAX_MISTAKES {
                self.seen.clear();
            }
            let now = Instant::now();
            self.seen.insert(mistake.clone(), now);
            self.busy_until = self.busy_until.max(now) + self.rate.refill;
        }
        admission
    }
}

/// The mistakes that one node has seen.
#[derive(Debug)]
pub(crate) struct Mistakes {
    /// Whether all mistakes are logged. If false, only dropped messages are.
    gives_hints: bool,
    state: Mutex<State>,
    has_waiting: Notify,
}

#[derive(Debug)]
struct State {
    /// Dropped messages have their own limiter, so that a flood of wrong names cannot hide a lost message.
    drops: Limiter,
    requests: Limiter,
    lookups: Limiter,
    has_reported_limit: bool,
    /// The mistakes that wait to be logged, each with the name of its API operation, or an empty name.
    waiting: VecDeque<(Mistake, &'static str)>,
}

impl Mistakes {
    pub(crate) fn new(gives_hints: bool) -> Mistakes {
        let state = State {
            drops: Limiter::new(LINE_RATE, if gives_hints { Duration::MAX } else { DROP_REPEAT_INTERVAL }),
            requests: Limiter::new(LINE_RATE, Duration::MAX),
            lookups: Limiter::new(LOOKUP_RATE, LOOKUP_REPEAT_INTERVAL),
            has_reported_limit: false,
            waiting: VecDeque::new(),
        };
        Mistakes { gives_hints, state: Mutex::new(state), has_waiting: Notify::new() }
    }

    /// Notes a request for a queue or topic that does not exist. Deletes and unsubscribes are ignored, because clients
    /// commonly send them without checking first.
    pub(crate) fn note_missing(&self, operation: &'static str, named: Named) {
        match operation {
            "GetQueueUrl" => self.note_in(operation, Mistake::Lookup(named)),
            _ if operation.starts_with("Delete") || operation == "Unsubscribe" => {}
            _ => self.note_in(operation, Mistake::Missing(named)),
        }
    }

    pub(crate) fn note(&self, mistake: Mistake) {
        self.note_in("", mistake);
    }

    /// Notes that a client creates a queue. An earlier failed `GetQueueUrl` for that queue was then no mistake.
    pub(crate) fn note_creation(&self, queue: &QueueKey) {
        let lookup = Mistake::Lookup(Named::queue(queue));
        self.state.lock().lookups.seen.remove(&lookup);
    }

    /// Whether a client has created the queue through this node since its failed lookup was noted. Also true if that lookup
    /// was forgotten, because the limiter was full.
    pub(crate) fn was_created(&self, queue: &Named) -> bool {
        let lookup = Mistake::Lookup(queue.clone());
        !self.state.lock().lookups.seen.contains_key(&lookup)
    }

    /// Decides whether a failed lookup, for which a similar name was found, is logged. If so, it counts against the rate
    /// limit.
    pub(crate) fn admit_lookup(&self, named: Named) -> bool {
        self.state.lock().requests.admit(&Mistake::Missing(named)) == Admission::New
    }

    fn note_in(&self, operation: &'static str, mistake: Mistake) {
        let mut state = self.state.lock();
        let admission = match &mistake {
            Mistake::Dropped(..) | Mistake::Undelivered(..) | Mistake::NotReturned(_) => state.drops.admit(&mistake),
            _ if !self.gives_hints => return,
            Mistake::Missing(_) | Mistake::NotCalled(..) | Mistake::NotNotified(..) | Mistake::Other(_) => {
                state.requests.admit(&mistake)
            }
            Mistake::Lookup(named) => {
                let may_be_logged = state.requests.check(&Mistake::Missing(named.clone())) == Admission::New;
                if !may_be_logged || state.lookups.admit(&mistake) != Admission::New {
                    return;
                }
                Admission::New
            }
        };
        let to_log = match admission {
            Admission::New => mistake,
            Admission::TooMany if !std::mem::replace(&mut state.has_reported_limit, true) => {
                Mistake::Other("there are more mistakes, of which only one a minute is shown")
            }
            Admission::Known | Admission::TooMany => return,
        };
        if state.waiting.len() < MAX_MISTAKES {
            state.waiting.push_back((to_log, operation));
            self.has_waiting.notify_one();
        }
    }

    /// Waits for the next mistake to log, and returns it with the name of its API operation.
    pub(crate) async fn next(&self) -> (Mistake, &'static str) {
        loop {
            if let Some(next) = self.state.lock().waiting.pop_front() {
                return next;
            }
            self.has_waiting.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;
    use zonemq_queue::testing::queue_key;

    use super::*;

    fn lines(mistakes: &Mistakes, operation: &'static str, names: impl IntoIterator<Item = u32>) -> usize {
        for name in names {
            mistakes.note_missing(operation, Named::queue(&queue_key(&name.to_string())));
        }
        mistakes.state.lock().waiting.drain(..).count()
    }

    #[tokio::test(start_paused = true)]
    async fn each_mistake_is_told_once_and_many_are_told_at_a_bounded_rate() {
        let mistakes = Mistakes::new(true);
        assert_eq!(lines(&mistakes, "DeleteQueue", [0]), 0);
        assert_eq!(lines(&mistakes, "SendMessage", [0; 100]), 1);
        assert_eq!(lines(&mistakes, "ReceiveMessage", 0..10_000), 10);
        assert_eq!(lines(&mistakes, "GetQueueUrl", 0..10_000), 0);
        advance(LINE_RATE.refill).await;
        assert_eq!(lines(&mistakes, "SendMessage", 0..10_000), 1);
        assert_eq!(mistakes.state.lock().requests.seen.len(), 11);
    }

    #[tokio::test(start_paused = true)]
    async fn node_without_hints_tells_only_of_dropped_messages_and_repeats_that() {
        let mistakes = Mistakes::new(false);
        for expected in [1, 0, 1] {
            mistakes.note(Mistake::NotReturned(Arc::new(queue_key("q"))));
            assert_eq!(lines(&mistakes, "SendMessage", [0]), expected);
            advance(DROP_REPEAT_INTERVAL / 2).await;
        }
    }

    #[test]
    fn name_cannot_control_a_terminal_or_begin_another_line() {
        assert_eq!(Named::queue(&queue_key("a\n\u{1b}[2J\u{202e}")).name, r"a\n\u{1b}[2J\u{202e}");
    }

    #[test]
    fn asking_for_a_queue_and_then_creating_it_is_no_mistake() {
        let mistakes = Mistakes::new(true);
        assert_eq!(lines(&mistakes, "GetQueueUrl", [0, 1]), 2);
        mistakes.note_creation(&queue_key("0"));
        let was_created = |name| mistakes.was_created(&Named::queue(&queue_key(name)));
        assert_eq!(["0", "1"].map(was_created), [true, false]);
    }
}
