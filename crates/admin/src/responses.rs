//! JSON responses under `/admin` that the command line reads.
//!
//! Field names are part of the API. The command line also reads nodes of the last release, so a new field
//! is an `Option` or has a default.

#![allow(missing_docs)]

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use zonemq_faults::Fault;
use zonemq_queue::cluster::members::NodeRole;
pub use zonemq_queue::cluster::raft_groups::{GroupMembers, MemberStanding};
pub use zonemq_queue::spread::ChangeKind;
use zonemq_queue::spread::Spreading;
pub use zonemq_recording::Role;

use crate::memory::MemoryUse;

/// The number of queue groups that `/admin/scale` creates by default.
pub const DEFAULT_QUEUE_GROUPS: u32 = 12;

/// The response of `/admin/status`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Status {
    pub cluster: String,
    /// Tells apart clusters with the same name, once the node knows which one it belongs to.
    #[serde(default)]
    pub cluster_fingerprint: Option<u32>,
    pub id: u64,
    pub zone: String,
    pub pid: u32,
    pub api: String,
    #[serde(default)]
    pub members: Vec<StatusMember>,
    pub role: Role,
    pub term: u64,
    pub leader: Option<u64>,
    /// Whether the leader hears a majority, without which it acknowledges nothing. Set on the leader only.
    pub hears_majority: Option<bool>,
    /// `whole`, `empty`, or `filling` while data of any of its groups is missing.
    pub copy: Option<ReplicaCopy>,
    /// While the leader fills an empty replica: the index that this node must reach before it votes again.
    pub filled_at_index: Option<u64>,
    pub last_log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    pub release: Option<String>,
    /// The newest rules version that this node supports.
    pub knows_rules: Option<u16>,
    /// The active rules version.
    pub rules: Option<u16>,
    /// The last entry after which the nodes compared their states, and the hash of this node's state.
    pub compared_index: Option<u64>,
    pub compared_hash: Option<String>,
    /// Nodes that are not known to support the next rules version.
    #[serde(default)]
    pub rules_wait_for: Vec<u64>,
    /// The default region, for requests that name none.
    pub region: Option<String>,
    /// Whether this node rejects unsigned requests.
    pub must_sign: Option<bool>,
    pub disk: Option<DiskSpace>,
    /// Nodes with full disks, as reported by the leader.
    #[serde(default)]
    pub full_disks: Vec<u64>,
    /// Whether the leader rejects sends because of full disks.
    pub refuses_sends: Option<bool>,
    pub memory: Option<MemoryUse>,
    /// Empty unless the cluster has queue groups. The fields above describe the cluster's own group.
    #[serde(default)]
    pub queue_groups: Vec<QueueGroupStatus>,
    /// Whether the queue groups are still being created.
    #[serde(default)]
    pub bootstraps_queue_groups: bool,
    /// The spread queues. Absent unless the cluster has queue groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<SpreadQueues>,
    /// The number of changes of the members, as far as this node knows them.
    #[serde(default)]
    pub members_revision: u64,
    /// Nodes that were removed, and still hold data or votes.
    #[serde(default)]
    pub leaving: Vec<StatusMember>,
    /// Whether the cluster was restored from a backup file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_restored: bool,
    /// Whether a recovery has removed voters from a cluster that had three.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_replicated: bool,
    /// Present if no key of this node decrypts the stored data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing_key: Option<MissingKey>,
    /// In a restored cluster: the number of HTTP endpoints of the original that it does not call yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_webhooks: Option<usize>,
    /// Whether this node hands over its leadership if another voter would commit much sooner.
    #[serde(default)]
    pub leaves_slow_zones: bool,
    /// For each group, the last transfer of leadership out of a slow zone since this node started.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hand_overs: Vec<HandOver>,
    /// Whether this node takes a detour around a cut link even without queue groups.
    #[serde(default)]
    pub takes_detours: bool,
    /// The replicas of this node, beginning with the replica of the cluster's own group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<Vec<Replica>>,
    /// The largest lag of a group's queue time behind this node's wall clock. Absent if the lag is at most a minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue_time_lag_seconds: Option<u64>,
    /// How far the queue time is ahead of the wall clock, if that is more than a minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue_time_lead_seconds: Option<u64>,
}

impl Status {
    /// Removes the names of queues, which must not appear on a path that needs no authentication.
    pub fn hide_queue_names(&mut self) {
        if let Some(memory) = &mut self.memory {
            memory.largest_queues.clear();
        }
        for replica in self.replicas.iter_mut().flatten() {
            replica.contents.iter_mut().for_each(|it| it.queue_names.clear());
            replica.pending_changes.changes.iter_mut().for_each(|it| it.queue = None);
        }
        if let Some(spread) = &mut self.spread {
            spread.queue_names.clear();
            spread.in_own_group.iter_mut().for_each(|it| it.queue_names.clear());
        }
    }
}

/// A transfer of leadership out of a slow zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandOver {
    /// The group's id. 0 is the cluster's own group.
    pub group: u32,
    pub from: u64,
    pub to: u64,
    /// The term of the new leader.
    pub term: u64,
    /// The estimated best-case time of a commit on the old leader.
    pub commit_millis: u64,
    /// The estimated worst-case time of a commit on the chosen successor.
    pub expected_millis: u64,
    pub seconds_ago: u64,
}

impl HandOver {
    /// Why leadership has moved, as a part of a sentence.
    pub fn reason(&self) -> String {
        format!(
            "a commit was estimated at {} ms or more on n{}, and at {} ms or less on its successor",
            self.commit_millis, self.from, self.expected_millis
        )
    }
}

/// Free space on the disk of the data folder, as reported to other nodes and tools.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskSpace {
    /// The free space, including the reserve.
    pub free_bytes: u64,
    /// Space that sends may not use.
    pub reserve_bytes: u64,
    /// Whether less than the reserve is free, or the log ran out of space. The latter is the only sign of a disk quota.
    pub is_full: bool,
}

/// The cluster key with which the stored data is encrypted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingKey {
    /// The key's fingerprint. Unknown if only earlier releases have used the data folder with that key.
    pub fingerprint: Option<String>,
}

impl fmt::Display for MissingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.fingerprint {
            Some(fingerprint) => write!(f, "the cluster key with the fingerprint {fingerprint}"),
            None => f.write_str("the cluster key with which the data is encrypted"),
        }
    }
}

/// The queues that have a partition in every queue group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpreadQueues {
    /// Which queues are spread automatically.
    pub spread_queues: Spreading,
    /// Whether the cluster has enough nodes to spread busy queues.
    pub is_large: bool,
    pub queues: usize,
    /// The names of the first few queues. Omitted on paths that need no authentication.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queue_names: Vec<String>,
    /// The spread queues whose home is the cluster's own group. Each of them has an additional partition there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_own_group: Option<SomeQueues>,
}

/// A count of queues, with some of their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SomeQueues {
    pub queues: usize,
    /// The names of the first few queues. Omitted on paths that need no authentication.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queue_names: Vec<String>,
}

/// The changes of spread queues that are stored in their homes, and are overdue in other queue groups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingChanges {
    pub count: usize,
    /// The first few of these changes.
    pub changes: Vec<PendingChange>,
}

impl PendingChanges {
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingChange {
    /// The name of the queue. Omitted on paths that need no authentication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
    pub kind: ChangeKind,
    /// The group that has stored the change.
    pub home: u32,
    /// The queue groups that have not acknowledged the change.
    pub groups: BTreeSet<u32>,
}

/// The response of `/admin/scale`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Scale {
    pub queue_groups: usize,
    pub spread_queues: Spreading,
    /// Whether the cluster has enough nodes to spread busy queues.
    pub is_large: bool,
}

/// The response of `/admin/queues/{name}/spread`.
#[derive(Debug, Serialize, Deserialize)]
pub struct SpreadQueue {
    pub queue: String,
    /// The groups of its partitions, its home first.
    pub groups: Vec<u32>,
}

/// A member in `/admin/status`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StatusMember {
    pub id: u64,
    pub zone: String,
    pub api: String,
    /// Absent until the node gets a replica.
    pub standing: Option<MemberStanding>,
    /// Whether the node answers its leader. Known to the leader only.
    pub answers: Option<bool>,
    pub wanted: Option<WantedRole>,
}

/// A member in `/admin/members`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MemberInfo {
    pub id: u64,
    pub zone: String,
    pub api: String,
    pub peer: String,
    pub wanted: WantedRole,
    /// The member's role in Raft's membership: `voter`, `learner`, or none yet.
    #[serde(rename = "is")]
    pub now: Option<MemberStanding>,
    pub answers: bool,
    /// The last entry that the member has applied, if it responds.
    pub applied_index: Option<u64>,
    /// The last index known to any node that responds.
    pub last_log_index: u64,
    /// The state of the member's replica, if it responds: `whole`, `empty` or `filling`.
    pub copy: Option<ReplicaCopy>,
    /// The queue groups in which the member votes, as their leaders last reported.
    #[serde(default)]
    pub queue_groups: Vec<u32>,
    /// Whether a queue group may still depend on the member.
    #[serde(default)]
    pub is_needed_by_queue_groups: bool,
}

/// The role that a member should have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WantedRole {
    Voter,
    Learner,
    Drained,
    Removed,
}

impl From<NodeRole> for WantedRole {
    fn from(role: NodeRole) -> WantedRole {
        match role {
            NodeRole::Voter => WantedRole::Voter,
            NodeRole::Learner => WantedRole::Learner,
            NodeRole::Drained => WantedRole::Drained,
        }
    }
}

/// A replica, as its own node sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    pub group: u32,
    pub copy: ReplicaCopy,
    pub term: u64,
    /// The term and index of the last entry in the replica's log.
    pub last_log: (u64, u64),
    /// While the replica is `filling`, it votes only for candidates whose logs reach this term and index.
    pub missing_until: Option<(u64, u64)>,
    /// Present only if the replica's log is damaged, and no leader has begun to repair it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damage: Option<LogDamage>,
    /// Whether the replica votes, or did so before a change that may not be committed.
    pub may_lead: bool,
    pub members: GroupMembers,
    /// The replica's own node if it leads with a majority, or else the leader that the replica hears.
    pub leader: Option<u64>,
    /// Whether the replica could serve no request as a leader, because its node lacks data of the cluster's own group.
    pub waits_for_cluster: bool,
    /// The replica's queues and messages. Present only while it has no leader. Absent if it has just started and does
    /// not know which entries are committed.
    pub contents: Option<Contents>,
    /// The overdue changes of spread queues. Reported only while the replica leads or has no leader.
    #[serde(default, skip_serializing_if = "PendingChanges::is_empty")]
    pub pending_changes: PendingChanges,
}

/// The extent of the damage in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogDamage {
    /// The last entry that the log is known to have had.
    pub last_index: u64,
    /// The number of entries that are intact, but useless because they follow a damaged entry.
    pub intact_entries: u64,
    /// The number of messages in the replica's snapshot that have lost their bodies.
    pub missing_bodies: u64,
    /// Whether the log may have had entries after `last_index`.
    pub is_end_unknown: bool,
}

/// How much of its group's data a replica has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplicaCopy {
    /// No data, or data that was given up when the group moved away.
    #[default]
    Empty,
    /// The stored data is still being read.
    Opening,
    /// The replica has less data than it had acknowledged, and follows no leader yet.
    RolledBack,
    /// A leader is sending the missing data.
    Filling,
    Whole,
}

/// The queues and messages of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    pub messages: u64,
    pub queues: u64,
    /// The names of the first few queues, with spread queues last. Omitted on paths that need no authentication.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queue_names: Vec<String>,
    /// How many of the queues are spread, so that the replica holds only a partition of them.
    #[serde(default)]
    pub partitions: u64,
}

impl Contents {
    /// Follows the name of a spread queue in `queue_names`.
    pub const PARTITION_MARK: &str = " (a partition)";
}

/// A queue group, and this node's replica of it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct QueueGroupStatus {
    #[serde(flatten)]
    pub report: QueueGroup,
    /// `None` if this node has no replica.
    pub applied_index: Option<u64>,
}

/// A queue group, as its leader last reported it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueGroup {
    pub group: u32,
    /// The leader. `None` unless it has recently reported that it has a majority.
    pub leader: Option<u64>,
    pub term: u64,
    pub committed_index: u64,
    pub voters: BTreeSet<u64>,
    /// Nodes that are getting a copy, or have just lost their vote.
    pub learners: BTreeSet<u64>,
    /// The voters according to the placement. The first one should lead.
    pub wanted: Vec<u64>,
    /// Members that do not answer the leader, or lag by more than a second.
    pub behind: BTreeSet<u64>,
    pub messages: u64,
    pub refuses_sends: bool,
}

/// The response of `/admin/members` to a node that joins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joined {
    pub id: u64,
    pub cluster: String,
    pub members: Vec<PeerInfo>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerInfo {
    pub id: u64,
    pub zone: String,
    pub api: String,
    pub peer: String,
}

/// The response of `/admin/members` to any other change.
#[derive(Debug, Serialize, Deserialize)]
pub struct AcceptedChange {
    pub voters: BTreeSet<u64>,
    /// Nodes that did not vote before.
    pub new_voters: Vec<u64>,
    /// Whether the node's replicas of queue groups move to other nodes.
    #[serde(default)]
    pub moves_queue_groups: bool,
}

/// An access key in `/admin/keys`.
#[derive(Debug, Serialize, Deserialize)]
pub struct KeyInfo {
    pub id: String,
    pub user: String,
    pub account: String,
    pub status: String,
    #[serde(default)]
    pub created_at_millis: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<String>,
}

/// The response of `/admin/faults`.
#[derive(Debug, Serialize, Deserialize)]
pub struct FaultList {
    pub faults: Vec<Fault>,
}
