//! The injected faults that are active in a cluster.

use std::collections::BTreeMap;

use tokio::task::JoinSet;
use zonemq_admin::responses::FaultList;

use crate::client::view::{Process, View};
use crate::local::cluster::DataFolder;
use crate::local::stopped_nodes;

/// The descriptions of the active faults, oldest first. Stopped processes are listed only for a local cluster, whose
/// folder records them. Nodes that do not respond, or do not allow faults, add nothing.
pub(crate) async fn active(view: &View, folder: Option<&DataFolder>) -> Vec<String> {
    let nodes = view.nodes.iter().filter(|it| it.process != Process::Ended);
    let lists = nodes.map(|node| {
        let client = view.client.clone();
        let url = node.url("/admin/faults");
        async move { client.get(&url).await.ok()?.json::<FaultList>().ok() }
    });
    let lists = lists.collect::<JoinSet<_>>().join_all().await;
    let injected = lists.into_iter().flatten().flat_map(|list| list.faults);
    let stopped = folder.into_iter().flat_map(|it| stopped_nodes::read(it).stopped);
    let all: BTreeMap<u64, String> =
        injected.map(|it| (it.number, it.words)).chain(stopped.map(|it| (it.number, it.words))).collect();
    all.into_values().collect()
}
