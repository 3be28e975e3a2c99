//! Watches the leader while a fault is injected, and reports what happened.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::Serialize;
use tokio::task::JoinSet;
use zonemq_admin::prediction::{ClusterView, Leadership};
use zonemq_admin::responses::{Role, Status};

use super::target_cluster::{ClusterState, TargetCluster};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A node's response counts for this long, so that a silent node is not taken for the leader.
const MAX_RESPONSE_AGE: Duration = Duration::from_millis(250);
/// A leader that has led for this time is stable.
const STABLE_AFTER: Duration = Duration::from_millis(700);
/// After this time, which is several election timeouts, no new leader is expected any more.
const NO_LEADER_TIMEOUT: Duration = Duration::from_millis(1500);
/// The longest watch. It covers the time after which an unreachable leader has given way.
const MAX_DURATION: Duration = Duration::from_secs(9);

/// The leaders before and after a fault, compared with the prediction.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Observation {
    before: Leader,
    after: Leader,
    /// Time without a leader that reaches a majority.
    leaderless_millis: u64,
    watched_millis: u64,
    as_expected: bool,
    /// Whether the fault ended before it had an effect on the leader.
    ended_early: bool,
}

/// The leader at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Leader {
    leader: Option<u64>,
    term: Option<u64>,
}

/// The term in which a node leads a group with a majority, according to its own status.
fn led_term(status: &Status, node: u64, group: u32) -> Option<u64> {
    if group == 0 {
        let leads = status.role == Role::Leader && status.hears_majority != Some(false);
        return leads.then_some(status.term);
    }
    let group = &status.queue_groups.iter().find(|it| it.report.group == group)?.report;
    (group.leader == Some(node)).then_some(group.term)
}

/// For each node: when it was asked, and the term in which it leads.
type Answers = Arc<Mutex<BTreeMap<u64, (Instant, Option<u64>)>>>;

/// Polls all nodes in parallel, so that a paused node does not delay the others.
#[derive(Debug)]
pub(super) struct Watch {
    answers: Answers,
    began: Instant,
    _pollers: JoinSet<()>,
}

impl Watch {
    pub(super) fn begin(target: &TargetCluster, group: u32) -> anyhow::Result<Watch> {
        let answers = Answers::default();
        let mut pollers = JoinSet::new();
        let view = target.view()?;
        for node in view.nodes {
            let answers = answers.clone();
            let client = view.client.clone();
            pollers.spawn(async move {
                loop {
                    let asked_at = Instant::now();
                    if let Ok(status) = client.status(&node.api).await {
                        let mut answers = answers.lock();
                        answers.insert(node.id, (asked_at, led_term(&status, node.id, group)));
                    }
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            });
        }
        Ok(Watch { answers, began: Instant::now(), _pollers: pollers })
    }

    /// The current leader: the one in the latest term that reaches a majority. Some nodes cannot lead during the fault.
    fn current_leader(&self, during: Option<&ClusterView>) -> Leader {
        let answers = self.answers.lock();
        let leads = answers
            .iter()
            .filter(|(id, (asked_at, _))| {
                asked_at.elapsed() < MAX_RESPONSE_AGE && during.is_none_or(|topology| topology.can_lead(**id))
            })
            .filter_map(|(id, (_, term))| Some(((*term)?, *id)));
        let (term, leader) = leads.max().unzip();
        Leader { leader, term }
    }

    /// Runs `injection`, which injects the fault, and watches until its effect is clear. `lasts` is the time after which
    /// the fault ends by itself.
    pub(super) async fn watch_during<T>(
        self,
        before: &ClusterState,
        after: &ClusterView,
        expected: &Leadership,
        lasts: Option<Duration>,
        injection: impl Future<Output = Result<T, crate::failure::Failure>>,
    ) -> Result<(T, Observation), crate::failure::Failure> {
        let mut injection = std::pin::pin!(injection);
        let mut done = None;
        let mut injected_at = None;
        let mut leaderless = Duration::ZERO;
        let first = Leader { leader: before.topology.leader, term: before.term };
        let mut current = first;
        let mut since = self.began;
        let mut last_poll = self.began;
        loop {
            tokio::select! {
                result = &mut injection, if injected_at.is_none() => {
                    done = Some(result?);
                    injected_at = Some(Instant::now());
                    continue;
                }
                () = tokio::time::sleep(POLL_INTERVAL) => {}
            }
            let is_over = injected_at
                .is_some_and(|injected_at: Instant| lasts.is_some_and(|lasts| injected_at.elapsed() > lasts));
            let led = self.current_leader((!is_over).then_some(after));
            let polled = Instant::now();
            if current.leader.is_none() {
                leaderless += polled - last_poll;
            }
            last_poll = polled;
            if led != current {
                current = led;
                since = polled;
            }
            let Some(injected_at) = injected_at else {
                continue;
            };
            let steady = polled - since.max(injected_at);
            // A leader notices its full disk after a moment, and hands leadership over.
            let must_step_down =
                |leader: u64| matches!(expected, Leadership::Changes { candidates } if !candidates.contains(&leader));
            let is_clear = match current.leader {
                Some(leader) => steady > STABLE_AFTER && (is_over || !must_step_down(leader)),
                None => steady > NO_LEADER_TIMEOUT && *expected == Leadership::Nobody,
            };
            if is_clear || polled - injected_at > MAX_DURATION {
                break;
            }
        }
        let is_brief = lasts.is_some_and(|lasts| self.began.elapsed() > lasts);
        let ended_early = is_brief && current == first && matches!(expected, Leadership::Changes { .. });
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let observation = Observation {
            before: first,
            after: current,
            leaderless_millis: millis(leaderless),
            watched_millis: millis(self.began.elapsed()),
            ended_early,
            as_expected: ended_early
                || match expected {
                    Leadership::Stays { leader } => current.leader == Some(*leader),
                    Leadership::MayChange { candidates } | Leadership::Changes { candidates } => {
                        current.leader.is_some_and(|leader| candidates.contains(&leader))
                    }
                    Leadership::Nobody => current.leader.is_none(),
                },
        };
        match done {
            Some(done) => Ok((done, observation)),
            // The loop ends only after `injection` is done.
            None => Err(anyhow::anyhow!("the watch ended too early").into()),
        }
    }
}

impl Observation {
    /// Describes the observation.
    pub(super) fn description(&self) -> String {
        #[expect(clippy::cast_precision_loss, reason = "some seconds")]
        let seconds = |millis: u64| format!("{:.2} s", millis as f64 / 1000.0);
        let led = |led: Leader, verb: &str| match (led.leader, led.term) {
            (Some(leader), Some(term)) => format!("n{leader} {verb} in term {term}"),
            _ => format!("nobody {verb}"),
        };
        let gap = match (self.after.leader, self.leaderless_millis) {
            (_, 0) => String::new(),
            (Some(_), millis) => format!("; nobody led for {}", seconds(millis)),
            (None, millis) => format!("; nobody has led for {}", seconds(millis)),
        };
        let outcome = if self.before.leader.is_none() && self.after.leader.is_none() {
            format!("nobody led before, and nobody does now{gap}.")
        } else if self.before == self.after {
            format!("{}, and still does{gap}.", led(self.before, "led"))
        } else {
            let after = led(self.after, "leads");
            format!("{} before; {after} now{gap}.", led(self.before, "led"))
        };
        let judged = if self.ended_early {
            "The fault ended before another node was elected."
        } else if self.as_expected {
            "As expected."
        } else {
            "Not as expected: something else is at work, such as another fault."
        };
        format!("{outcome} {judged}")
    }
}
