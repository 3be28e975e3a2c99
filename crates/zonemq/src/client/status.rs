//! The status of all nodes, which are asked in parallel, and advice that follows from it.

mod clocks;
mod disks;
pub(crate) mod faults;
mod memory;
pub(crate) mod queue_groups;
pub(crate) mod queue_names;
mod rules;
pub(crate) mod scale;
pub(crate) mod second_try;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use tokio::task::JoinSet;
use zonemq_admin::diagnosis::{Diagnosis, GroupState, diagnose};
use zonemq_admin::memory::MemoryUse;
use zonemq_admin::responses::{
    DiskSpace, HandOver, MemberStanding, QueueGroup, ReplicaCopy, Role, SpreadQueues, Status, StatusMember,
};

use crate::client::view::{Process, View, ViewedNode};
use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};
use crate::terminal::style::WITHOUT_MAJORITY;

/// How long to wait for a node that asks all others. That node itself waits a second for silent ones.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(2);

/// The output of `zonemq status --json`, which is a stable format.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ClusterStatus {
    pub(crate) cluster: String,
    pub(crate) nodes: Vec<NodeStatus>,
    /// Empty unless the cluster has queue groups. The nodes then show its own group.
    pub(crate) queue_groups: Vec<QueueGroup>,
    /// Absent unless the cluster has queue groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) spread: Option<SpreadQueues>,
    pub(crate) diagnosis: Diagnosis,
    /// In a restored cluster: the number of HTTP endpoints of the original that it does not call yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) paused_webhooks: Option<usize>,
    /// Whether all nodes that respond hand over their leadership if they are slow.
    #[serde(skip)]
    pub(crate) leaves_slow_zones: bool,
    /// Whether all nodes that respond take detours without queue groups.
    #[serde(skip)]
    pub(crate) takes_detours: bool,
    /// The current leaders that have taken over from a slow one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) hand_overs: Vec<HandOver>,
    /// The nodes that responded only through the one at `--endpoint`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) unreachable: Vec<u64>,
}

/// One node, with the status that it reports if it responds.
#[derive(Debug, Default, Serialize)]
pub(crate) struct NodeStatus {
    pub(crate) id: u64,
    pub(crate) zone: String,
    pub(crate) pid: Option<i32>,
    pub(crate) api: String,
    /// Whether the node's process exists, even if it is paused.
    pub(crate) alive: bool,
    pub(crate) role: Option<Role>,
    pub(crate) term: Option<u64>,
    /// Only for a leader. Without a majority it cannot accept requests.
    pub(crate) hears_majority: Option<bool>,
    /// The state of its data: `whole`, `empty` or `filling`.
    pub(crate) copy: Option<ReplicaCopy>,
    /// While it receives missing data: the entry from which on it can vote without restrictions.
    pub(crate) filled_at_index: Option<u64>,
    pub(crate) last_log_index: Option<u64>,
    pub(crate) committed_index: Option<u64>,
    pub(crate) applied_index: Option<u64>,
    pub(crate) release: Option<String>,
    /// The newest rules version that this release supports.
    pub(crate) knows_rules: Option<u16>,
    /// The active rules version, as far as this node has applied the log.
    pub(crate) rules: Option<u16>,
    /// Its membership according to the leader: `voter`, `incoming`, `outgoing` or `learner`.
    pub(crate) standing: Option<MemberStanding>,
    /// Free space on the disk of its data folder.
    pub(crate) disk: Option<DiskSpace>,
    /// Only for a leader: whether it rejects sends for lack of space.
    pub(crate) refuses_sends: Option<bool>,
    pub(crate) memory: Option<MemoryUse>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) queue_time_lag_seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) queue_time_lead_seconds: Option<u64>,
}

/// Asks all nodes of a local cluster.
pub(crate) async fn collect(folder: &DataFolder, cluster: &Cluster) -> anyhow::Result<ClusterStatus> {
    ask_all(&View::local(folder, cluster)?).await
}

/// Asks all nodes. Those that this command does not reach are asked by the node at `--endpoint`: behind a port forward,
/// their own addresses lead nowhere.
pub(crate) async fn ask_all(view: &View) -> anyhow::Result<ClusterStatus> {
    let mut statuses = ask_directly(view).await?;
    let is_missing = |id| statuses.iter().all(|status| status.id != id);
    let mut relayed = Vec::new();
    if let Some(named) = view.named().filter(|_| view.nodes.iter().any(|node| is_missing(node.id))) {
        relayed = ask_through(view, named).await;
        relayed.retain(|status| is_missing(status.id));
    }
    let unreachable = relayed.iter().map(|status| status.id);
    let unreachable = unreachable.filter(|id| view.named().is_some_and(|it| it.id != *id)).collect();
    statuses.extend(relayed);
    // An old release does not report its replicas. The diagnosis would take its data for lost, and advise a recovery.
    if let Some(old) = statuses.iter().find(|it| it.replicas.is_none()) {
        anyhow::bail!(
            "n{} runs a release that is too old for this command: use the program of that release, or stop all nodes \
             and start them with this one",
            old.id
        );
    }
    Ok(ClusterStatus { unreachable, ..summarize(view, statuses) })
}

/// Asks all nodes at their own addresses only, which never waits for the node at `--endpoint`.
pub(crate) async fn ask_reachable(view: &View) -> anyhow::Result<ClusterStatus> {
    Ok(summarize(view, ask_directly(view).await?))
}

/// The statuses of the nodes that respond at their own addresses.
pub(crate) async fn ask_directly(view: &View) -> anyhow::Result<Vec<Status>> {
    let mut requests = Vec::new();
    for node in view.nodes.iter().cloned() {
        let client = view.client.clone();
        requests.push(tokio::spawn(async move {
            match node.process {
                Process::Lives(_) | Process::Unknown => client.status(&node.api).await.ok(),
                Process::Ended => None,
            }
        }));
    }
    let mut statuses = Vec::new();
    for (node, request) in view.nodes.iter().zip(requests) {
        // Another node may use its address now.
        statuses.extend(request.await?.filter(|it| it.id == node.id && it.cluster == view.cluster));
    }
    statuses.extend(ask_others(view, &statuses).await);
    Ok(statuses)
}

/// The statuses of a node and of all that it reaches.
async fn ask_through(view: &View, node: &ViewedNode) -> Vec<Status> {
    let client = view.client.with_timeout(SURVEY_TIMEOUT).signing(None);
    let all = client.get(&node.url("/admin/statuses")).await;
    all.and_then(|response| response.json()).unwrap_or_default()
}

fn summarize(view: &View, statuses: Vec<Status>) -> ClusterStatus {
    let status_of = |node: &ViewedNode| statuses.iter().find(|it| it.id == node.id).cloned();
    let mut nodes: Vec<NodeStatus> = view.nodes.iter().map(|node| NodeStatus::new(node, status_of(node))).collect();
    let mut diagnosis = diagnose(&statuses);
    diagnosis.note_running(nodes.iter().filter(|it| it.alive && it.role.is_none()).map(|it| it.id).collect());
    let groups = statuses.iter().flat_map(|it| &it.queue_groups).map(|it| it.report.clone());
    let mut queue_groups = queue_groups::merged(groups.collect());
    for (group, found) in queue_groups.iter_mut().zip(diagnosis.groups.iter().skip(1)) {
        // Trust the diagnosis here, because nodes still name a lost leader for a few seconds.
        if matches!(found.state, GroupState::WithoutMajority | GroupState::Lost) {
            group.leader = found.leader;
        }
    }
    let most_applied = statuses.iter().max_by_key(|status| status.applied_index);
    let spread = most_applied.and_then(|status| status.spread.clone());
    let paused_webhooks = most_applied.and_then(|status| status.paused_webhooks);
    let leaves_slow_zones = !statuses.is_empty() && statuses.iter().all(|it| it.leaves_slow_zones);
    let takes_detours = statuses.iter().all(|it| it.takes_detours);
    let hand_overs = current_hand_overs(&statuses);
    // The node in the latest term has the latest member list.
    let latest = statuses.into_iter().max_by_key(|status| status.term);
    set_standings(&mut nodes, latest.map_or_else(Vec::new, |status| status.members));
    ClusterStatus {
        cluster: view.cluster.clone(),
        nodes,
        queue_groups,
        spread,
        diagnosis,
        paused_webhooks,
        leaves_slow_zones,
        takes_detours,
        hand_overs,
        unreachable: Vec::new(),
    }
}

/// Leaves out the hand-overs that have failed, or were followed by another election.
fn current_hand_overs(statuses: &[Status]) -> Vec<HandOver> {
    let is_current = |hand_over: &&HandOver| {
        let leaders = statuses.iter().filter_map(|status| match hand_over.group {
            0 => Some((status.term, status.leader?)),
            group => {
                let mut reports = status.queue_groups.iter().map(|it| &it.report);
                let report = reports.find(|it| it.group == group)?;
                Some((report.term, report.leader?))
            }
        });
        leaders.max() == Some((hand_over.term, hand_over.to))
    };
    let all = statuses.iter().flat_map(|status| &status.hand_overs);
    all.filter(is_current).copied().collect()
}

/// Asks the nodes that are missing in the view: those that are being removed, and those that its source has not heard of.
async fn ask_others(view: &View, statuses: &[Status]) -> Vec<Status> {
    let named = statuses.iter().flat_map(|it| it.members.iter().chain(&it.leaving));
    let others = named.filter(|member| view.nodes.iter().all(|node| node.id != member.id));
    let others: BTreeMap<u64, &str> = others.map(|member| (member.id, member.api.as_str())).collect();
    let mut requests = JoinSet::new();
    for (id, api) in others {
        let client = view.client.clone();
        let api = api.to_owned();
        requests.spawn(async move { client.status(api).await.ok().filter(|status| status.id == id) });
    }
    requests.join_all().await.into_iter().flatten().collect()
}

/// The node at `--endpoint`. Otherwise the leader, which has the latest state, or any node that responds.
pub(crate) async fn best_node(view: &View) -> Result<&ViewedNode, Failure> {
    if let Some(named) = view.named() {
        return Ok(named);
    }
    let mut status = ask_all(view).await?;
    if status.nodes.iter().all(|node| node.role.is_none()) {
        status = second_try::ask_patiently(view, &[]).await?;
    }
    let answering = status.nodes.iter().find(|node| node.role.is_some());
    let best = status.leader().or(answering.map(|node| node.id));
    let node = view.nodes.iter().find(|node| best == Some(node.id));
    node.ok_or_else(|| {
        Failure::Runtime(anyhow::anyhow!(
            "no node of the cluster responds; `zonemq status` shows which nodes are running"
        ))
    })
}

/// A node that has just joined has no standing until the leader adds it to Raft. It does not vote either.
fn set_standings(nodes: &mut [NodeStatus], members: Vec<StatusMember>) {
    let are_known = members.iter().any(|member| member.standing.is_some());
    for member in members {
        if let Some(node) = nodes.iter_mut().find(|node| node.id == member.id) {
            node.standing = member.standing.or(are_known.then_some(MemberStanding::Learner));
        }
    }
}

impl ClusterStatus {
    /// Reasons why nodes do not accept requests yet, if these will resolve themselves.
    pub(crate) fn temporary_problems(&self) -> Vec<String> {
        let committed = self.nodes.iter().filter_map(|node| node.committed_index);
        let committed = committed.max().unwrap_or(0);
        let unfinished = self.nodes.iter().filter_map(|node| {
            let applied = node.applied_index?;
            let is_behind = applied < committed;
            self.missing_data(node)
                .or_else(|| is_behind.then(|| format!("n{} is catching up: entry {applied} of {committed}.", node.id)))
        });
        unfinished.collect()
    }

    /// Describes the wait of a node that lacks data. A single node waits for no other, so it gets only the diagnosis.
    pub(crate) fn missing_data(&self, node: &NodeStatus) -> Option<String> {
        node.missing_data().filter(|_| self.nodes.len() > 1)
    }

    /// The leader of the latest term. A deposed leader may still consider itself one, in an older term.
    pub(crate) fn leader(&self) -> Option<u64> {
        self.leading().map(|node| node.id)
    }

    pub(crate) fn leading(&self) -> Option<&NodeStatus> {
        let leaders = self.nodes.iter().filter(|node| node.role == Some(Role::Leader));
        leaders.max_by_key(|node| node.term)
    }
}

impl NodeStatus {
    fn new(node: &ViewedNode, status: Option<Status>) -> Self {
        let pid = match node.process {
            Process::Lives(pid) => Some(pid.as_raw()),
            Process::Ended => None,
            Process::Unknown => status.as_ref().map(|it| it.pid.cast_signed()),
        };
        let process = NodeStatus {
            id: node.id,
            zone: node.zone.clone(),
            pid,
            api: node.api.clone(),
            alive: pid.is_some(),
            ..NodeStatus::default()
        };
        let Some(status) = status else {
            return process;
        };
        NodeStatus {
            refuses_sends: status.refuses_sends.filter(|_| status.role == Role::Leader),
            role: Some(status.role),
            term: Some(status.term),
            hears_majority: status.hears_majority,
            copy: status.copy,
            filled_at_index: status.filled_at_index,
            last_log_index: Some(status.last_log_index),
            committed_index: Some(status.committed_index),
            applied_index: Some(status.applied_index),
            release: status.release,
            knows_rules: status.knows_rules,
            rules: status.rules,
            disk: status.disk,
            memory: status.memory,
            queue_time_lag_seconds: status.queue_time_lag_seconds,
            queue_time_lead_seconds: status.queue_time_lead_seconds,
            ..process
        }
    }

    fn missing_data(&self) -> Option<String> {
        let id = self.id;
        match (self.copy?, self.filled_at_index) {
            (ReplicaCopy::Empty | ReplicaCopy::Filling, _) if !self.votes() && self.applied_index == Some(0) => {
                Some(format!(
                    "The copy of n{id} is missing. If it does not arrive, check that the other nodes reach the peer \
                 address of n{id}."
                ))
            }
            (ReplicaCopy::Empty | ReplicaCopy::Filling, _) if !self.votes() => {
                Some(format!("n{id} is receiving a copy of all data."))
            }
            (ReplicaCopy::Empty, _) if self.last_log_index > Some(0) => Some(format!(
                "n{id} has older data than before: its log is damaged, its machine was reset to a snapshot, or its \
                 folder was replaced by an old copy. It waits until the other nodes have elected a leader. If too \
                 many of them are permanently lost, use `zonemq recover`."
            )),
            (ReplicaCopy::Empty, _) => Some(format!(
                "n{id} has no data, and waits until the other nodes have elected a leader. If too many of them \
                 are permanently lost, use `zonemq recover`."
            )),
            (ReplicaCopy::Filling, Some(until)) => Some(format!(
                "n{id} has lost data, and needs a leader to send it: entry {} of {until}. If no other node has the \
                 data, `zonemq recover` continues without it.",
                self.applied_index.unwrap_or(0)
            )),
            _ => None,
        }
    }

    pub(crate) fn votes(&self) -> bool {
        self.standing != Some(MemberStanding::Learner)
    }

    /// The role, or why there is none.
    pub(crate) fn shown_role(&self) -> &str {
        match (&self.role, self.alive) {
            (Some(_), _) if self.hears_majority == Some(false) => WITHOUT_MAJORITY,
            (Some(role), _) => role.as_str(),
            (None, true) => "no answer",
            (None, false) => "down",
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
