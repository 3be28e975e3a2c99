//! The advice of `zonemq status` about spread queues, and about nodes that add no capacity. A spread queue has a
//! partition in each queue group.

use tokio::task::JoinSet;
use zonemq_admin::diagnosis::{diagnose, first_names};
use zonemq_admin::responses::Status;
use zonemq_node::Spreading;

use super::{ClusterStatus, best_node};
use crate::client::view::{View, ViewedNode};

/// From this many nodes on, twice the usual number of voters, a cluster is advised to use queue groups.
const LARGE_NODES: usize = 6;

/// Which queues are spread by themselves, in a sentence.
pub(crate) fn spreading_rule(spreading: Spreading, is_large: bool) -> &'static str {
    match spreading {
        Spreading::OnRequest => {
            "Queues are spread only by `zonemq spread`; `zonemq scale` lets busy ones spread by themselves."
        }
        Spreading::Busy if is_large => "Busy queues are spread by themselves.",
        Spreading::Busy => "Busy queues are spread by themselves once there are two nodes in each zone.",
        Spreading::All => "All queues that can be spread are spread by themselves.",
    }
}

/// The advice for a cluster with this many nodes and no queue groups, if it needs any.
pub(crate) fn unused_nodes(nodes: usize) -> Option<&'static str> {
    (nodes >= LARGE_NODES)
        .then_some("Every node stores every message, so more nodes add no capacity. `zonemq scale` changes that.")
}

impl ClusterStatus {
    /// Sentences about how the cluster uses its nodes.
    pub(crate) fn scale_advice(&self) -> Vec<String> {
        let Some(spread) = &self.spread else {
            let advice = unused_nodes(self.nodes.len()).filter(|_| self.queue_groups.is_empty());
            return advice.map(str::to_owned).into_iter().collect();
        };
        let rule = spreading_rule(spread.spread_queues, spread.is_large);
        let shows_rule = spread.is_large || spread.spread_queues != Spreading::OnRequest;
        let queues = (spread.queues > 0).then(|| {
            format!(
                "Spread queues, with a partition in each queue group: {}.",
                first_names(&spread.queue_names, spread.queues as u64)
            )
        });
        queues.into_iter().chain(shows_rule.then(|| rule.to_owned())).collect()
    }

    /// Adds the names of spread queues, which only the operator may read. Without that access, only their number is
    /// shown.
    pub(crate) async fn add_spread_names(&mut self, view: &View) {
        let Some(spread) = self.spread.as_mut().filter(|it| it.queues > 0) else {
            return;
        };
        if let Ok(node) = best_node(view).await
            && let Some(named) = status_with_names(view, node).await.and_then(|it| it.spread)
        {
            *spread = named;
        }
    }

    /// Adds the names of the spread queues in the diagnosis. Each node is asked, because only the home of a queue knows
    /// its pending changes, and the diagnosis of a node can be too old to have them.
    pub(crate) async fn add_names_of_troubled_spread_queues(&mut self, view: &View) {
        let diagnosis = &mut self.diagnosis;
        if diagnosis.unavailable_partitions.is_empty() && diagnosis.pending_changes.is_empty() {
            return;
        }
        let responding = view.nodes.iter().filter(|node| !diagnosis.silent.contains(&node.id));
        let mut requests = JoinSet::new();
        for node in responding {
            let view = view.clone();
            let node = node.clone();
            requests.spawn(async move { status_with_names(&view, &node).await });
        }
        let statuses: Option<Vec<Status>> = requests.join_all().await.into_iter().collect();
        let Some(named) = statuses.map(|all| diagnose(&all)) else {
            return;
        };
        // The numbers stay those of the first diagnosis, so that they agree with its groups.
        for outage in &mut diagnosis.unavailable_partitions {
            let mut all = named.unavailable_partitions.iter();
            if let Some(same) = all.find(|it| it.partitions == outage.partitions) {
                outage.queues = same.queues.clone();
            }
        }
        diagnosis.pending_changes = named.pending_changes;
    }
}

/// A node's status from `/admin/overview`, which unlike `/admin/status` has the names of queues.
async fn status_with_names(view: &View, node: &ViewedNode) -> Option<Status> {
    let overview = view.get_text_if_alive(node, "/admin/overview?queues=none").await;
    serde_json::from_str(&overview.ok()?).ok()
}
