//! Applies the decisions of `decision.rs`: once a second, transfers the groups that this node leads too slowly. Also tells
//! the placement whether a queue group may return to its wanted leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;
use zonemq_admin::responses::HandOver;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_raft::{Group, GroupId, RecentTimes, time_to_majority};
use zonemq_recording::EventKind;
use zonemq_wal::Stats;
use zonemq_world::millis;

use super::context::SlowZonesContext;
use super::decision::{Leader, NEAR_ROUND_TRIP, Successor, Voters};

/// The pause between two decisions.
const PAUSE: Duration = Duration::from_secs(1);

/// A term in which this node leads a group.
#[derive(Debug)]
struct Term {
    leader: Leader,
    began: Instant,
    /// The bytes that the node had written to its log when the term began.
    written_before: u64,
    /// No transfer begins before this time, so that each decision rests on a whole window of this leader's measurements.
    stays_until: Instant,
    /// The last log index at the previous decision. A successor must have synced at least this much.
    last_log_index: u64,
}

/// Decides once a second about each group that this node leads, until the node stops.
pub(crate) async fn run(node: Arc<SlowZonesContext>, log: Arc<Stats>) {
    let mut terms: BTreeMap<GroupId, Term> = BTreeMap::new();
    loop {
        node.dispatcher.peers.ticks().sleep(PAUSE).await;
        let mut before = std::mem::take(&mut terms);
        let mut chosen: Vec<(Arc<Group>, Successor)> = Vec::new();
        for replica in node.dispatcher.groups.replicas().filter(|_| node.is_on()) {
            let group = &replica.group;
            let Some(number) = group.led_term() else {
                continue;
            };
            let known = before.remove(&group.id()).filter(|it| it.leader.term == number);
            let mut term = known.unwrap_or_else(|| Term::begin(group, number, &log));
            let written = log.written_bytes() - term.written_before;
            term.leader.log_bytes_per_second = written / term.began.elapsed().as_secs().max(1);
            if let Some(successor) = term.successor(&node, group, &chosen) {
                term.stays_until = Instant::now() + RecentTimes::WINDOW;
                chosen.push((group.clone(), successor));
            }
            terms.insert(group.id(), term);
        }
        join_all(chosen.iter().map(|(group, to)| node.hand_over(group, *to))).await;
    }
}

impl Term {
    fn begin(group: &Group, term: u64, log: &Stats) -> Term {
        let began = Instant::now();
        Term {
            leader: Leader { id: group.me(), term, shortest_round_trip: None, log_bytes_per_second: 0 },
            began,
            written_before: log.written_bytes(),
            stays_until: began + RecentTimes::WINDOW,
            last_log_index: 0,
        }
    }

    /// Returns the voter that should take over this group, if any. `chosen` has the successors for other groups in this
    /// round, which count as leading those already.
    fn successor(
        &mut self,
        node: &Arc<SlowZonesContext>,
        group: &Group,
        chosen: &[(Arc<Group>, Successor)],
    ) -> Option<Successor> {
        let now = Instant::now();
        let members = group.members();
        let required = std::mem::replace(&mut self.last_log_index, group.status().last_log_index);
        let peers = &node.dispatcher.peers;
        let round_trip = peers.round_trip_to_majority(&members, |it| it.mean(now));
        let large = time_to_majority(&members, |id| Some(peers.large_round_trip(id)));
        let round_trip = round_trip.map(|it| it.max(large.unwrap_or_default()));
        if now >= self.began + RecentTimes::LATELY - PAUSE {
            let known = self.leader.shortest_round_trip.into_iter();
            self.leader.shortest_round_trip = known.chain(round_trip).min();
        }
        if round_trip.is_some_and(|it| it < NEAR_ROUND_TRIP) {
            return None;
        }
        let mut times = node.survey(&members.all_voters());
        let is_changing_voters = members.voters.len() > 1;
        if now < self.stays_until || is_changing_voters {
            return None;
        }
        for (_, successor) in chosen {
            times.entry(successor.id).and_modify(|it| it.leads += 1);
        }
        let voters = Voters { group: group.id().0, members: &members, times: &times };
        let durable = group.durable_indexes();
        let keeps_up = |id| durable.iter().any(|(it, durable_index)| *it == id && *durable_index >= required);
        voters.successor(self.leader, keeps_up)
    }
}

impl SlowZonesContext {
    async fn hand_over(&self, group: &Group, successor: Successor) {
        if !group.is_reached_by_majority(successor.id).await {
            return;
        }
        let planned = HandOver {
            group: group.id().0,
            from: group.me(),
            to: successor.id,
            term: group.term() + 1,
            commit_millis: millis(successor.before),
            expected_millis: millis(successor.after) + 1,
            seconds_ago: 0,
        };
        let reason = planned.reason();
        tracing::warn!(group = planned.group, successor = planned.to, reason, "leadership leaves a slow zone");
        let description = format!("n{} hands its leadership to n{}: {reason}", planned.from, planned.to);
        let recorder = self.config.recorder.of_group(planned.group);
        recorder.record(EventKind::HandsOver(description.into()));
        // Record the transfer before it is made, since a slow node learns late of its result.
        self.hand_overs.lock().insert(group.id(), (Instant::now(), planned));
        group.hand_over_to(|id| id == successor.id).await;
        // Record the real successor. If the chosen one was told too late, the other voters have held an election.
        let leadership = *group.leadership().borrow();
        if let Some(to) = leadership.leader.filter(|it| *it != planned.from) {
            let completed = HandOver { to, term: leadership.term, ..planned };
            self.hand_overs.lock().insert(group.id(), (Instant::now(), completed));
        }
    }

    /// Whether this leader may hand a queue group to the node that the placement wants. That is allowed if the detection of
    /// slow zones is off, or if that node's release measures nothing. Otherwise the result is false until that node has
    /// reported its latencies, so the caller must ask again. If that node is far away or was slow before, its estimated
    /// commit time must also be close to this leader's.
    pub(crate) fn may_return(self: &Arc<Self>, group: &Group, wanted: u64) -> bool {
        if !self.is_on() || is_injected(Bug::ReturnsToSlowZone) {
            return true;
        }
        let members = group.members();
        let now = Instant::now();
        let voters = Voters { group: group.id().0, members: &members, times: &self.survey(&members.all_voters()) };
        let link = self.dispatcher.peers.round_trips(wanted, |it| it.range(now));
        let is_near =
            link.is_some_and(|it| it.worst.max(self.dispatcher.peers.large_round_trip(wanted)) < NEAR_ROUND_TRIP);
        let was_never_slow = voters.times.get(&wanted).is_some_and(|it| it.hand_overs.is_empty());
        (is_near && was_never_slow) || voters.is_fast_enough(wanted, group.me())
    }
}
