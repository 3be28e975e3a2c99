//! Detects permitted jumps of queue time.
//!
//! After most nodes have restarted, no node may know the queue time any more. It is then set from the wall clocks and
//! its earlier lag behind them, and can jump forward: slightly, or by any time if wall clocks were changed. The judge
//! sees this like an operator who advances the time. Other jumps are not permitted. Each group has a time of its own;
//! the judge counts the jumps of all of them for every queue.

use zonemq_history::event::{Operation, Outcome};
use zonemq_raft::GroupId;
use zonemq_workload::Recorder;
use zonemq_world::World;

use crate::cluster::{Cluster, HostIndex};
use crate::world::EPOCH;

/// The client in the history that advances the time.
const WALL_CLOCKS: &str = "wall clocks";

/// The largest jump if no wall clock was changed. The stored lag is inexact, because a follower measures it, possibly
/// under the previous leader.
const MAX_JUMP_MILLIS: u64 = 200;

/// Observes the queue time of a group's leader.
#[derive(Debug)]
pub(crate) struct TimeJumps {
    group: GroupId,
    /// How far the queue time is ahead of the correct time.
    lead_millis: Option<i64>,
    /// The leader's term. Leaders of earlier terms are ignored: they can be isolated, and not know that there is a
    /// new one.
    term: u64,
    /// Whether the next leader may use wall clocks.
    may_jump: bool,
}

impl TimeJumps {
    pub(crate) fn of(group: GroupId) -> TimeJumps {
        TimeJumps { group, lead_millis: None, term: 0, may_jump: false }
    }

    /// Records a jump of queue time, if it is permitted now.
    pub(crate) fn observe(&mut self, cluster: &Cluster, recorder: &Recorder) {
        let has_just_started = |index: &HostIndex| {
            let group = cluster.replica(*index, self.group);
            cluster.host(*index).is_up && !group.is_some_and(|group| group.time().is_known())
        };
        let just_started: Vec<HostIndex> = cluster.indexes().filter(has_just_started).collect();
        let time_may_be_unknown = !just_started.is_empty() && {
            let voters = cluster.voters_of(self.group);
            let started = just_started.iter().map(|index| cluster.host(*index).id);
            2 * started.filter(|id| voters.contains(id)).count() > voters.len()
        };
        self.may_jump |= time_may_be_unknown;
        let Some((term, lead)) = queue_time_error_millis(cluster, self.group).filter(|(term, _)| *term >= self.term)
        else {
            return;
        };
        self.term = term;
        let jump = self.lead_millis.map_or(0, |before| lead - before);
        if let Ok(millis @ 1..) = u64::try_from(jump)
            && self.may_jump
            && (millis <= MAX_JUMP_MILLIS || cluster.hosts.iter().any(|host| host.world.clock().was_changed()))
        {
            cluster.coverage.add("clock: jumps of the queues' time", 1);
            let call = recorder.invoke(WALL_CLOCKS, Operation::AdvanceClock { millis });
            recorder.ok(call, Outcome::Done);
        }
        self.lead_millis = Some(lead);
        self.may_jump = time_may_be_unknown;
    }
}

/// The term of the latest leader, and how far its queue time is ahead of the correct time. `None` while that leader
/// does not know the time.
pub(crate) fn queue_time_error_millis(cluster: &Cluster, group: GroupId) -> Option<(u64, i64)> {
    let group = cluster.replica(cluster.leader_of(group)?, group)?;
    let time = group.time().is_known().then(|| group.time().now().0)?;
    let correct = (EPOCH + cluster.now()).as_millis();
    let lead = i64::try_from(time).ok()? - i64::try_from(correct).ok()?;
    Some((group.led_term()?, lead))
}
