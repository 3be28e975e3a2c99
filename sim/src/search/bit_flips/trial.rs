//! A trial: one bit is flipped on the disk of a node that is down. Then the node is started, and must report and
//! repair the damage without losing data.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use zonemq_history::event::EventKind;
use zonemq_history::{Verdict, judge};
use zonemq_raft::GroupStatus;
use zonemq_world::World;

use super::fixture::Fixture;
use super::setup::{SetupHandle, Step};
use super::stored::BitPosition;
use crate::cluster::Crash;
use crate::run::panics;
use crate::script::Scripted;

/// Maximum time until the node is up to date.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time until the scrub has found and repaired everything.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const DRAIN_TIMEOUT: Duration = Duration::from_mins(1);
/// Maximum number of elections until the node has won one.
const ELECTIONS: usize = 30;

/// When the node reported the damage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum DetectedAt {
    /// Never.
    #[default]
    Never,
    /// Before the node was up to date.
    AtStart,
    /// During the scrub.
    ByScrub,
}

/// Whether a trial ends by receiving all messages through the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Drained,
    NotDrained,
}

/// The result of a trial.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub(super) notice: DetectedAt,
    /// Whether the node failed to report damage that it must report.
    pub(super) is_unreported: bool,
    /// Lost or wrong data.
    pub(super) lost: Vec<String>,
    /// Descriptions of the damage that the node has not repaired.
    pub(super) unrepaired: Vec<String>,
    /// Whether the next start reports the damage again.
    pub(super) is_reported_again: bool,
    pub(super) is_drained: bool,
    /// Warnings of the node.
    pub(super) warnings: Vec<String>,
    /// Why the simulator failed.
    pub(super) failure: Option<String>,
}

/// Flips the bit, if there is one, and runs the trial.
pub(super) fn run(fixture: &mut Fixture, place: Option<&BitPosition>, ending: Ending) -> Outcome {
    let mut trial = Trial { fixture, outcome: Outcome::default() };
    if let Err(error) = trial.continue_trial(place, ending) {
        trial.outcome.failure = Some(format!("{error:#}"));
    }
    let Trial { fixture, mut outcome } = trial;
    outcome.is_unreported = outcome.notice == DetectedAt::Never && place.is_some_and(BitPosition::must_be_reported);
    let panics = panics();
    outcome.lost.extend(panics.iter().map(|panic| format!("panic: {panic}")));
    outcome.lost.extend(fixture.invariants.take_violations());
    outcome
}

struct Trial<'s> {
    fixture: &'s mut Fixture,
    outcome: Outcome,
}

impl Trial<'_> {
    fn continue_trial(&mut self, place: Option<&BitPosition>, ending: Ending) -> anyhow::Result<()> {
        let damaged = self.fixture.damaged;
        if let Some(BitPosition { file, byte, bit, .. }) = place {
            let disk = self.fixture.cluster.host(damaged).world.disk();
            disk.flip(file, *byte, *bit)?;
        }
        self.fixture.take_warnings();
        let first = self.start()?;
        if !self.is_repaired() {
            return Ok(());
        }
        self.note_warnings(DetectedAt::AtStart);
        if let Some(first) = first {
            self.compare_with_before(first);
        }
        self.wait_for_repair()?;
        self.note_warnings(DetectedAt::ByScrub);
        if self.outcome.notice != DetectedAt::Never && self.is_repaired() {
            self.fixture.cluster.crash(damaged, Crash::Process);
            self.start_again()?;
        }
        if ending == Ending::Drained && self.is_repaired() {
            self.drain()?;
        }
        Ok(())
    }

    fn is_repaired(&self) -> bool {
        self.outcome.unrepaired.is_empty()
    }

    fn note_warnings(&mut self, when: DetectedAt) {
        let mut warnings = self.fixture.take_warnings();
        if !warnings.is_empty() && self.outcome.notice == DetectedAt::Never {
            self.outcome.notice = when;
        }
        self.outcome.warnings.append(&mut warnings);
    }

    /// Starts the node and waits until it is up to date and votes. Returns its first Raft status after the start.
    fn start(&mut self) -> anyhow::Result<Option<GroupStatus>> {
        let damaged = self.fixture.damaged;
        self.fixture.cluster.restart(damaged);
        let mut first = None;
        let has_caught_up = self.fixture.until(CATCH_UP_TIMEOUT, |fixture| {
            first = first.or_else(|| fixture.cluster.status(damaged));
            !fixture.refusals.is_empty() || is_up_to_date(fixture)
        })?;
        let fixture = &mut *self.fixture;
        self.outcome.unrepaired.append(&mut fixture.refusals);
        if !has_caught_up {
            let positions = fixture.cluster.describe_positions();
            let votes = fixture.cluster.group(damaged).map(|group| group.may_vote());
            self.outcome
                .unrepaired
                .push(format!("after {CATCH_UP_TIMEOUT:?} it is not up to date: {positions}; votes: {votes:?}"));
            self.outcome.warnings.append(&mut fixture.take_warnings());
        }
        Ok(first)
    }

    /// Checks that acknowledged entries and the vote are present, or reported as lost.
    fn compare_with_before(&mut self, first: GroupStatus) {
        let Some(before) = self.fixture.before else {
            return;
        };
        if first.vote_term < before.vote_term {
            self.outcome
                .lost
                .push(format!("it has voted in term {} and knows of term {} only", before.vote_term, first.vote_term));
        }
        if first.last_log_index < before.last_log_index && self.outcome.notice == DetectedAt::Never {
            self.outcome.lost.push(format!(
                "its log ended at {} and ends at {}, and it tells nobody",
                before.last_log_index, first.last_log_index
            ));
        }
    }

    /// Reads all data on the node's own disk until everything is readable.
    fn wait_for_repair(&mut self) -> anyhow::Result<()> {
        let damaged = self.fixture.damaged;
        let end = self.fixture.cluster.now() + REPAIR_TIMEOUT;
        let found = loop {
            let found = self.fixture.inspect(damaged)?.unwrap_or_default();
            let is_over = self.fixture.cluster.now() > end;
            if is_over || found.problems.is_empty() && found.contents > 0 {
                break found;
            }
            self.fixture.pass(POLL_INTERVAL)?;
        };
        let intact = &self.fixture.intact;
        if !found.problems.is_empty() {
            self.outcome.unrepaired.extend(found.problems);
        } else if (found.contents, found.contents_hash) != (intact.contents, intact.contents_hash) {
            self.outcome.lost.push(format!(
                "it holds the contents of {} messages, which are not those of the {} that are there",
                found.contents, intact.contents
            ));
        }
        Ok(())
    }

    /// Checks that the next start finds nothing to repair.
    fn start_again(&mut self) -> anyhow::Result<()> {
        self.fixture.take_warnings();
        self.start()?;
        if !self.is_repaired() {
            return Ok(());
        }
        let damaged = self.fixture.damaged;
        let found = self.fixture.inspect(damaged)?.unwrap_or_default();
        let after = |what: String| format!("after one more start: {what}");
        let unrepaired = &mut self.outcome.unrepaired;
        unrepaired.extend(found.problems.into_iter().map(after));
        // Repaired damage is reported again at each start, until the segment is deleted.
        let (repeated, new): (Vec<String>, Vec<String>) =
            self.fixture.take_warnings().into_iter().partition(|line| line.contains(zonemq_wal::DAMAGE_FOUND));
        self.outcome.is_reported_again = !repeated.is_empty();
        unrepaired.extend(new.into_iter().map(after));
        Ok(())
    }

    /// Makes the node the leader, receives all messages through it, and judges the history.
    fn drain(&mut self) -> anyhow::Result<()> {
        let fixture = &mut *self.fixture;
        for _ in 0..ELECTIONS {
            if fixture.cluster.leader() == Some(fixture.damaged) {
                break;
            }
            fixture.depose_leader()?;
        }
        if fixture.cluster.leader() != Some(fixture.damaged) {
            self.outcome
                .unrepaired
                .push(format!("it wins none of {ELECTIONS} elections: {}", fixture.cluster.describe_positions()));
            return Ok(());
        }
        fixture.setup.recorder.note(EventKind::Healed);
        fixture.setup.begin(Step::Drain);
        let is_done = |fixture: &Fixture| fixture.setup.is_done(Step::Drain);
        if !fixture.until(DRAIN_TIMEOUT, is_done)? {
            let what = format!("the queues are not drained within {DRAIN_TIMEOUT:?}");
            self.outcome.lost.push(what);
            return Ok(());
        }
        for (queue, _) in SetupHandle::queues() {
            let queue = queue.to_owned();
            fixture.setup.recorder.note(EventKind::Drained { queue });
        }
        fixture.invariants.check_states(&fixture.cluster);
        match judge(&fixture.setup.recorder.history()?) {
            Verdict::Pass(_) => self.outcome.is_drained = true,
            Verdict::Violated(_, broken) => self
                .outcome
                .lost
                .extend(broken.into_iter().map(|broken| format!("{}: {}", broken.invariant.as_str(), broken.story))),
            Verdict::Unknown(why) => anyhow::bail!("the judge cannot say: {why}"),
        }
        Ok(())
    }
}

/// Whether the damaged node follows, votes, and has the same state as the others.
fn is_up_to_date(fixture: &Fixture) -> bool {
    let cluster = &fixture.cluster;
    let Some(group) = cluster.group(fixture.damaged) else {
        return false;
    };
    let leader = cluster.leader().and_then(|leader| cluster.group(leader));
    group.may_vote()
        && cluster.is_settled(&std::collections::BTreeSet::new())
        && leader.is_some_and(|leader| leader.fingerprint() == group.fingerprint())
}
