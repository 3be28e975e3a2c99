//! The cluster in which faults are injected: its state, and requests that inject and undo faults.

use std::collections::BTreeMap;
use std::time::Duration;

use ::http::{Method, StatusCode};
use anyhow::anyhow;
use serde::Deserialize;
use tokio::task::JoinSet;
use zonemq_admin::prediction::{ClusterView, ClusterViewNode, ProcessState, names};
use zonemq_admin::responses::{FaultList, QueueGroup};
use zonemq_faults::{Effect, Fault};

use crate::client::status::{self, ClusterStatus, best_node};
use crate::client::view::{Process, View, ViewedNode};
use crate::failure::Failure;
use crate::files::lock::Held;
use crate::http::{Client, Response, UntrustedCertificate};
use crate::local::cluster::DataFolder;
use crate::local::processes::Processes;
use crate::local::stopped_nodes::{self, Stopped};
use crate::options::{ClusterArgs, DataArgs};

const FAULTS: &str = "/admin/faults";
/// The default timeout of nodes, which do not report theirs.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The cluster in which faults are injected.
#[derive(Clone, Debug)]
pub(super) enum TargetCluster {
    /// A local cluster, whose processes can be stopped, too.
    Local(Box<Processes>),
    /// Any other cluster, which is reached only through requests.
    Remote(View),
}

#[derive(Clone, Debug)]
pub(super) struct ClusterState {
    pub(super) topology: ClusterView,
    /// The Raft group whose voters, leader and term are shown.
    pub(super) group: u32,
    pub(super) term: Option<u64>,
    pub(super) queue_groups: Vec<QueueGroup>,
    /// Active faults by their numbers.
    pub(super) active: BTreeMap<u64, ActiveFault>,
    /// Whether all nodes that respond hand over their leadership if they are slow.
    pub(super) leaves_slow_zones: bool,
    pub(super) takes_detours: bool,
    /// Why a node rejects faults.
    refusal: Option<String>,
}

/// An active fault, and the nodes that have it.
#[derive(Clone, Debug)]
pub(super) struct ActiveFault {
    pub(super) fault: Fault,
    pub(super) nodes: Vec<u64>,
}

/// The field of `/admin/queues/NAME` that is needed.
#[derive(Debug, Deserialize)]
struct Queue {
    /// The queue's Raft group.
    group: u32,
}

impl TargetCluster {
    /// The cluster in the data folder, or at the endpoint.
    pub(super) async fn of(args: &ClusterArgs) -> Result<TargetCluster, Failure> {
        if args.at.endpoint.is_none() {
            return TargetCluster::local(&args.at.data);
        }
        Ok(Self::Remote(View::of(args).await?))
    }

    pub(super) fn local(data: &DataArgs) -> Result<TargetCluster, Failure> {
        let (folder, cluster) = DataFolder::existing(&data.data)?;
        Ok(Self::Local(Box::new(Processes { folder, cluster })))
    }

    /// Its processes, if it is a local cluster.
    pub(super) fn processes(&self) -> Result<&Processes, Failure> {
        match self {
            Self::Local(processes) => Ok(processes),
            Self::Remote(_) => Err(Failure::usage(
                "processes cannot be stopped or started with --endpoint: do this on the machine of the node",
            )),
        }
    }

    /// The nodes with the current state of their processes.
    pub(super) fn view(&self) -> anyhow::Result<View> {
        match self {
            Self::Local(processes) => View::local(&processes.folder, &processes.cluster),
            Self::Remote(view) => Ok(view.clone()),
        }
    }

    pub(super) async fn status(&self) -> anyhow::Result<ClusterStatus> {
        status::ask_reachable(&self.view()?).await
    }

    /// The number of the Raft group that holds a queue.
    pub(super) async fn group_of(&self, queue: &str) -> Result<u32, Failure> {
        let view = self.view()?;
        let node = best_node(&view).await?;
        let path = format!("/admin/queues/{queue}");
        Ok(serde_json::from_str::<Queue>(&view.get_text(node, &path).await?)?.group)
    }

    /// While this value exists, no other command on this machine injects or undoes faults in this cluster.
    pub(super) async fn lock_for_change(&self) -> anyhow::Result<Option<Held>> {
        match self {
            Self::Local(processes) => stopped_nodes::lock_for_change(&processes.folder).await.map(Some),
            Self::Remote(_) => Ok(None),
        }
    }

    /// Processes that were stopped by a fault.
    pub(super) fn stopped(&self) -> Vec<Stopped> {
        match self {
            Self::Local(processes) => stopped_nodes::read(&processes.folder).stopped,
            Self::Remote(_) => Vec::new(),
        }
    }

    /// An unused number for a new fault.
    pub(super) async fn next_number(&self, state: &ClusterState) -> anyhow::Result<u64> {
        match self {
            Self::Local(processes) => {
                let least = state.last_number();
                stopped_nodes::change(&processes.folder, |record| record.next_number(least)).await
            }
            Self::Remote(_) => Ok(state.last_number() + 1),
        }
    }

    pub(super) fn request_timeout(&self) -> Duration {
        match self {
            Self::Local(processes) => processes.cluster.service.request_timeout.0,
            Self::Remote(_) => REQUEST_TIMEOUT,
        }
    }

    /// Asks all nodes for their state and their faults.
    pub(super) async fn state(&self) -> Result<ClusterState, Failure> {
        let (status, lists) = tokio::join!(self.status(), self.lists());
        let status = status?;
        let mut active: BTreeMap<u64, ActiveFault> = BTreeMap::new();
        let mut refusal = None;
        for (id, list) in lists? {
            match list {
                Ok(faults) => {
                    for fault in faults {
                        let known =
                            active.entry(fault.number).or_insert_with(|| ActiveFault { fault, nodes: Vec::new() });
                        known.nodes.push(id);
                    }
                }
                Err(NotApplied::Refused(sentence)) => refusal = Some(format!("n{id}: {sentence}")),
                Err(NotApplied::NoAnswer | NotApplied::Unsupported) => {}
            }
        }
        let leader = status.leader();
        let nodes = status.nodes.iter().map(|node| ClusterViewNode {
            id: node.id,
            zone: node.zone.clone(),
            state: match (node.alive, &node.role) {
                (_, Some(_)) => ProcessState::Running,
                (true, None) => ProcessState::Paused,
                (false, None) => ProcessState::Down,
            },
            votes: node.votes(),
            has_old_log: false,
        });
        let mut topology = ClusterView { nodes: nodes.collect(), leader, effects: effects(&active) };
        let logs = status.nodes.iter().filter_map(|it| Some((it.id, it.last_log_index?, it.committed_index?)));
        topology.note_logs(&logs.collect::<Vec<_>>());

        Ok(ClusterState {
            group: 0,
            term: status.leading().and_then(|node| node.term),
            topology,
            takes_detours: status.takes_detours,
            leaves_slow_zones: status.leaves_slow_zones,
            queue_groups: status.queue_groups,
            active,
            refusal,
        })
    }

    async fn lists(&self) -> anyhow::Result<Vec<(u64, Result<Vec<Fault>, NotApplied>)>> {
        let ids: Vec<u64> = self.reachable()?.iter().map(|node| node.id).collect();
        let faults = |response: Response| {
            let listed: FaultList = response.json().map_err(|_| NotApplied::NoAnswer)?;
            Ok(listed.faults)
        };
        let responses = self.on_each_node(&ids, Method::GET, FAULTS, "").await?;
        let mut lists: Vec<_> = responses.into_iter().map(|(id, response)| (id, response.and_then(faults))).collect();
        lists.sort_by_key(|(id, _)| *id);
        Ok(lists)
    }

    /// Nodes whose processes may be running.
    pub(super) fn reachable(&self) -> anyhow::Result<Vec<ViewedNode>> {
        let mut nodes = self.view()?.nodes;
        nodes.retain(|node| node.process != Process::Ended);
        Ok(nodes)
    }

    /// Sends a fault to nodes in parallel. Returns those that did not respond. If one rejects the fault, it is undone
    /// everywhere.
    pub(super) async fn inject(&self, fault: &Fault, ids: &[u64]) -> Result<Vec<u64>, Failure> {
        let json = serde_json::to_string(fault)?;
        let done = self.on_each_node(ids, Method::POST, FAULTS, &json).await?;
        if let Some((id, sentence)) = done.iter().find_map(|(id, done)| match done {
            Err(NotApplied::Refused(sentence)) => Some((*id, sentence.clone())),
            Err(NotApplied::Unsupported) => Some((*id, "its release does not support faults".to_owned())),
            _ => None,
        }) {
            self.undo(fault.number, ids).await?;
            return Err(Failure::Usage(format!("n{id}: {sentence}")));
        }
        Ok(without_response(&done))
    }

    /// Undoes a fault on these nodes. Returns those that did not respond.
    pub(super) async fn undo(&self, number: u64, ids: &[u64]) -> anyhow::Result<Vec<u64>> {
        let path = format!("{FAULTS}/{number}");
        Ok(without_response(&self.on_each_node(ids, Method::DELETE, &path, "").await?))
    }

    /// Undoes all faults on these nodes. Returns those that did not respond.
    pub(super) async fn undo_all(&self, ids: &[u64]) -> anyhow::Result<Vec<u64>> {
        Ok(without_response(&self.on_each_node(ids, Method::DELETE, FAULTS, "").await?))
    }

    async fn on_each_node(
        &self,
        ids: &[u64],
        method: Method,
        path: &str,
        json: &str,
    ) -> anyhow::Result<Vec<(u64, Result<Response, NotApplied>)>> {
        let mut requests = JoinSet::new();
        let view = self.view()?;
        for node in view.nodes {
            if ids.contains(&node.id) {
                let request = send_request(view.client.clone(), method.clone(), node.url(path), json.to_owned());
                requests.spawn(async move { (node.id, request.await) });
            }
        }
        Ok(requests.join_all().await)
    }

    /// Brings the faults of nodes that were away up to date with those of the other nodes.
    pub(super) async fn catch_up(&self, resumed: &[u64]) -> Result<(), Failure> {
        if !self.processes()?.wait_for_answers(resumed).await {
            let resumed = names(resumed);
            return Err(
                anyhow!("{resumed} was resumed, but does not respond: `zonemq fault status` shows its faults").into()
            );
        }
        let state = self.state().await?;
        let present = |id: &u64| !resumed.contains(id);
        let has_running_peer = state.topology.ids().any(|id| present(&id) && state.topology.runs(id));
        for (number, active) in &state.active {
            let missing_on: Vec<u64> = resumed.iter().copied().filter(|id| !active.nodes.contains(id)).collect();
            if active.nodes.iter().any(present) {
                if !missing_on.is_empty() {
                    self.inject(&active.fault, &missing_on).await?;
                }
            } else if has_running_peer {
                // The fault was undone while these nodes were away.
                self.undo(*number, resumed).await?;
            }
        }
        Ok(())
    }
}

impl ClusterState {
    /// This state with the voters, the leader and the term of a queue group. Group 0 is the cluster's own, and changes
    /// nothing.
    pub(super) fn of_group(mut self, group: u32) -> ClusterState {
        if let Some(found) = self.queue_groups.iter().find(|it| it.group == group) {
            self.topology = status::queue_groups::topology(found).seen_in(&self.topology);
            self.group = group;
            self.term = found.leader.map(|_| found.term);
        }
        self
    }

    /// Fails if a node does not allow faults.
    pub(super) fn allows_faults(&self) -> Result<(), Failure> {
        match &self.refusal {
            Some(sentence) => Err(Failure::Usage(sentence.clone())),
            None => Ok(()),
        }
    }

    /// The nodes that respond.
    pub(super) fn running(&self) -> Result<Vec<u64>, Failure> {
        let topology = &self.topology;
        let running: Vec<u64> = topology.ids().filter(|id| topology.runs(*id)).collect();
        if running.is_empty() {
            return Err(anyhow!("no node responds; `zonemq fault heal` resumes and restarts all nodes").into());
        }
        Ok(running)
    }

    /// The highest number of an active fault.
    pub(super) fn last_number(&self) -> u64 {
        self.active.keys().next_back().copied().unwrap_or(0)
    }

    pub(super) fn faults(&self) -> Vec<Fault> {
        let active = self.active.values();
        active.map(|active| active.fault.clone()).collect()
    }
}

pub(super) fn effects(active: &BTreeMap<u64, ActiveFault>) -> Vec<Effect> {
    let faults = active.values();
    faults.flat_map(|active| active.fault.effects.clone()).collect()
}

/// The reason for which a node did not apply a request.
#[derive(Clone, Debug)]
enum NotApplied {
    /// The node did not respond.
    NoAnswer,
    /// The node's release does not support the request.
    Unsupported,
    /// The node rejected the request, with this reason.
    Refused(String),
}

fn without_response(done: &[(u64, Result<Response, NotApplied>)]) -> Vec<u64> {
    let silent = done.iter().filter(|(_, done)| matches!(done, Err(NotApplied::NoAnswer)));
    silent.map(|(id, _)| *id).collect()
}

async fn send_request(client: Client, method: Method, url: String, json: String) -> Result<Response, NotApplied> {
    match client.send(method, &url, json).await {
        Ok(response) if response.status.is_success() => Ok(response),
        Ok(response) if response.status == StatusCode::NOT_FOUND => Err(NotApplied::Unsupported),
        Ok(response) => Err(NotApplied::Refused(response.message())),
        Err(error) if error.is::<UntrustedCertificate>() => Err(NotApplied::Refused(error.to_string())),
        Err(_) => Err(NotApplied::NoAnswer),
    }
}
