//! The state of one group.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use zonemq_queue::cluster::facts::SAFE_COPIES;

use super::next_step::NextStep;
use super::reports::{Reports, queue_group};
use crate::prediction::names;
use crate::responses::{Contents, GroupMembers, Replica, ReplicaCopy};

/// Whether a group serves requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GroupState {
    /// The group serves requests, and all its voters are up to date.
    Available,
    /// The group serves requests, but tolerates fewer failures than it should, or refuses sends.
    Degraded,
    /// The nodes that respond have data of the group, but no leader that can serve it.
    WithoutMajority,
    /// All nodes respond, and none has data of the group.
    Lost,
    /// The state depends on nodes that do not respond, or are starting.
    Unknown,
}

impl GroupState {
    /// All states.
    pub const ALL: [GroupState; 5] = [
        GroupState::Available,
        GroupState::Degraded,
        GroupState::WithoutMajority,
        GroupState::Lost,
        GroupState::Unknown,
    ];

    /// The name in JSON and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            GroupState::Available => "available",
            GroupState::Degraded => "degraded",
            GroupState::WithoutMajority => "without_majority",
            GroupState::Lost => "lost",
            GroupState::Unknown => "unknown",
        }
    }

    /// Whether the group is known to serve requests.
    pub fn serves(self) -> bool {
        matches!(self, GroupState::Available | GroupState::Degraded)
    }
}

impl fmt::Display for GroupState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            GroupState::WithoutMajority => "without a majority",
            other => other.as_str(),
        })
    }
}

/// The diagnosis of one group. Field names are part of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupDiagnosis {
    /// The group's id. 0 is the cluster's own group.
    pub group: u32,
    /// Whether the group serves requests.
    pub state: GroupState,
    /// Why the group is not available. The text names no queues.
    pub reason: Option<String>,
    /// The node that leads the group with a majority.
    pub leader: Option<u64>,
    /// The group's members, according to the leader or else to the longest log.
    pub members: GroupMembers,
    /// The voters that respond and are up to date, while the group has a leader.
    pub current: BTreeSet<u64>,
    /// The queues and messages that are unavailable, if a node can tell.
    pub affected: Option<Contents>,
    /// The step that the operator should take for this group.
    pub next_step: Option<NextStep>,
    #[serde(skip)]
    pub(super) need: Need,
}

/// The condition under which a group serves again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Need {
    #[default]
    Nothing,
    /// The group needs only time, or working links.
    Time,
    /// The silent nodes must return, or the group must be recovered from another node.
    Recovery,
    /// The silent nodes must return, or a backup must be restored. Otherwise the group can only be abandoned.
    Data,
}

/// The name of a group in a sentence.
pub fn group_name(group: u32) -> String {
    match group {
        0 => "the cluster's own group".to_owned(),
        number => format!("queue group {number}"),
    }
}

/// One line that names no queues.
impl fmt::Display for GroupDiagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state_text = if self.state == GroupState::Unknown {
            "is in an unknown state".to_owned()
        } else {
            format!("is {}", self.state)
        };
        write!(f, "{} {state_text}", group_name(self.group))?;
        self.reason.iter().try_for_each(|reason| write!(f, ": {reason}"))
    }
}

pub(super) fn diagnose_group(reports: &Reports<'_>, group: u32) -> GroupDiagnosis {
    let leaders =
        reports.replicas(group).filter(|(node, it)| it.leader == Some(*node) && it.copy == ReplicaCopy::Whole);
    let leader = leaders.max_by_key(|(_, it)| it.term);
    let best = leader.or_else(|| reports.longest_log(group));
    let members = best.map_or_default(|(_, it)| it.members.clone());
    let mut current = BTreeSet::new();
    let (state, need, reason) = match leader {
        _ if group > 0 && reports.is_bootstrapping() => {
            (GroupState::Unknown, Need::Time, Some("it is being created".to_owned()))
        }
        Some((node, replica)) if replica.waits_for_cluster => {
            let reason = format!("its leader n{node} needs {} first", group_name(0));
            (GroupState::WithoutMajority, Need::Time, Some(reason))
        }
        Some((node, _)) => {
            let voters = Voters::of(reports, group, node, &members);
            let problems = voters.problems();
            let can_store = |node| !voters.silent.contains(&node) && !voters.paused.contains(&node);
            let is_stuck = !voters.paused.is_empty() && !members.is_majority(can_store);
            current = voters.current;
            let state = if is_stuck {
                GroupState::WithoutMajority
            } else if problems.is_some() {
                GroupState::Degraded
            } else {
                GroupState::Available
            };
            (state, Need::Nothing, problems)
        }
        None => {
            let (state, need, reason) = without_leader(reports, group, &members);
            (state, need, Some(reason))
        }
    };
    GroupDiagnosis {
        group,
        state,
        reason,
        leader: leader.map(|(node, _)| node),
        members,
        current,
        affected: best.and_then(|(_, it)| it.contents.clone()),
        next_step: None,
        need,
    }
}

/// The voters of a group, classified by their problems.
#[derive(Default)]
struct Voters {
    silent: Vec<u64>,
    without_data: Vec<u64>,
    damaged: Vec<u64>,
    behind: Vec<u64>,
    /// Voters that answer the leader, but to which the leader sends no entries.
    paused: Vec<u64>,
    current: BTreeSet<u64>,
    /// Further problems of the group.
    others: Vec<String>,
}

impl Voters {
    fn classify(reports: &Reports<'_>, group: u32, members: &GroupMembers, is_behind: impl Fn(u64) -> bool) -> Voters {
        let mut voters = Voters::default();
        for node in members.all_voters() {
            let replica = reports.replica(group, node);
            let is_whole = replica.is_some_and(|it| it.copy == ReplicaCopy::Whole);
            if !reports.responds(node) {
                voters.silent.push(node);
            } else if replica.is_some_and(|it| it.damage.is_some()) {
                voters.damaged.push(node);
            } else if !is_whole {
                voters.without_data.push(node);
            } else if is_behind(node) {
                voters.behind.push(node);
            } else {
                voters.current.insert(node);
            }
        }
        voters
    }

    /// The voters of a group with this leader.
    fn of(reports: &Reports<'_>, group: u32, leader: u64, members: &GroupMembers) -> Voters {
        let status = reports.statuses[&leader];
        let report = queue_group(status, group);
        let is_behind = |node| match report {
            Some(report) => report.behind.contains(&node),
            None => status.members.iter().any(|it| it.id == node && it.answers == Some(false)),
        };
        let mut voters = Voters::classify(reports, group, members, is_behind);
        for node in status.memory.iter().flat_map(|it| &it.paused_nodes) {
            // A node can be paused in only some queue groups of this leader.
            if voters.behind.contains(node) || (status.queue_groups.is_empty() && voters.current.remove(node)) {
                voters.behind.retain(|it| it != node);
                voters.paused.push(*node);
            }
        }
        let voter_count = members.all_voters().len();
        let wanted = reports.wanted(group).len();
        if voter_count < wanted {
            voters.others.push(format!("it has {voter_count} of {wanted} voters"));
        } else if voter_count < SAFE_COPIES && reports.was_replicated() {
            voters.others.push(format!("it has {voter_count} of {SAFE_COPIES} copies"));
        }
        let mut without_key = reports.without_key();
        without_key.retain(|node| members.is_voter(*node));
        if !without_key.is_empty() {
            voters.others.push(format!("{} cannot decrypt its messages", names(&without_key)));
        }
        if report.map_or(status.refuses_sends == Some(true), |it| it.refuses_sends) {
            voters.others.push("it refuses sends, because disks are full".to_owned());
        }
        voters
    }

    /// Lists the problems, if there are any.
    fn problems(&self) -> Option<String> {
        let kinds = [
            (&self.silent, "does not respond", "do not respond"),
            (&self.paused, "has too little memory", "have too little memory"),
            (&self.without_data, "lacks data", "lack data"),
            (&self.damaged, "lacks data, because its log is damaged", "lack data, because their logs are damaged"),
            (&self.behind, "is behind, or cut off from the leader", "are behind, or cut off from the leader"),
        ];
        let kinds = kinds.iter().filter(|(nodes, ..)| !nodes.is_empty());
        let sentences = kinds.map(|(nodes, singular, plural)| {
            format!("{} {}", names(*nodes), if nodes.len() == 1 { singular } else { plural })
        });
        let sentences: Vec<String> = sentences.chain(self.others.clone()).collect();
        (!sentences.is_empty()).then(|| sentences.join("; "))
    }
}

fn without_leader(reports: &Reports<'_>, group: u32, members: &GroupMembers) -> (GroupState, Need, String) {
    let followed = reports.replicas(group).map(|(_, it)| it.leader);
    let mut leaders = followed.chain(reports.heard(group).map(|it| it.leader)).flatten();
    if let Some(leader) = leaders.find(|leader| !reports.responds(*leader)) {
        let reason = format!("n{leader} does not respond, but other nodes have just heard it as the leader");
        return (GroupState::Unknown, Need::Time, reason);
    }
    if let Some((node, _)) = reports.replicas(group).find(|(_, it)| it.copy == ReplicaCopy::Opening) {
        return (GroupState::Unknown, Need::Time, format!("n{node} is reading its data"));
    }
    if reports.longest_log(group).is_none() {
        return if reports.statuses.is_empty() {
            (GroupState::Unknown, Need::Data, "no node responds".to_owned())
        } else if reports.silent().is_empty() {
            (GroupState::Lost, Need::Data, "no node has its data".to_owned())
        } else {
            (GroupState::Unknown, Need::Data, "no node that responds has its data".to_owned())
        };
    }
    if reports.with_data(group).any(|(node, it)| can_be_elected(reports, node, it)) {
        let reason = "enough voters respond, but they have not elected a leader";
        return (GroupState::WithoutMajority, Need::Time, reason.to_owned());
    }
    let problems = Voters::classify(reports, group, members, |_| false).problems();
    let reason = format!(
        "its voters are {}, and {}",
        names(&members.all_voters()),
        problems.as_deref().unwrap_or("none of them can be elected")
    );
    (GroupState::WithoutMajority, Need::Recovery, reason)
}

/// Whether a majority would vote for this replica, if the links between the nodes that respond work.
fn can_be_elected(reports: &Reports<'_>, node: u64, candidate: &Replica) -> bool {
    let would_vote = |voter| {
        reports.replica(candidate.group, voter).is_some_and(|it| {
            let may_vote = match it.copy {
                ReplicaCopy::Whole => true,
                ReplicaCopy::Filling => it.missing_until <= Some(candidate.last_log),
                ReplicaCopy::Empty | ReplicaCopy::Opening | ReplicaCopy::RolledBack => false,
            };
            may_vote && it.last_log <= candidate.last_log
        })
    };
    candidate.copy == ReplicaCopy::Whole
        && candidate.may_lead
        && candidate.members.is_majority(|voter| voter == node || would_vote(voter))
}
