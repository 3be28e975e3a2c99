//! The cluster in which a scenario runs: a temporary one, or the user's own.

use std::ffi::OsString;
use std::path::Path;

use zonemq_scenario::{ClusterNames, Member, Size};

use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::stopped_nodes;
use crate::local::temporary_cluster::TemporaryCluster;
use crate::options::DataArgs;
use crate::terminal::stop_signal::StopSignal;

/// The request timeout of the nodes. It is shorter than the timeout of clients, so that they receive the error.
const REQUEST_TIMEOUT: &str = "5s";

pub(crate) struct TestCluster {
    pub(crate) data: DataArgs,
    pub(crate) folder: DataFolder,
    pub(crate) cluster: Cluster,
    temporary: Option<TemporaryCluster>,
}

impl TestCluster {
    /// The options of `zonemq up` for the cluster of a scenario.
    pub(crate) fn options(size: Size, queue_groups: Option<u32>) -> impl Iterator<Item = OsString> {
        let groups = queue_groups.map(|count| format!("--queue-groups={count}"));
        let spreading = (groups.is_some() && size.spreads_busy_queues).then(|| "--spread-queues=busy".to_owned());
        arguments(size).into_iter().chain(groups).chain(spreading).map(OsString::from)
    }

    /// Starts a temporary cluster on free ports, with these options of `zonemq up`. If this fails or is interrupted, the
    /// cluster is removed.
    pub(crate) async fn start(
        arguments: impl IntoIterator<Item = OsString>,
        stop: &mut StopSignal,
    ) -> Result<TestCluster, Failure> {
        let (temporary, cluster) = TemporaryCluster::start(arguments, stop).await?;
        let data = temporary.data().to_owned();
        Ok(TestCluster { folder: DataFolder::at(&data)?, data: DataArgs { data }, cluster, temporary: Some(temporary) })
    }

    /// Uses a running cluster.
    pub(crate) fn existing(data: &Path) -> Result<TestCluster, Failure> {
        let (folder, cluster) = DataFolder::existing(data)?;
        if folder.living(&cluster.nodes)?.is_empty() {
            return Err(Failure::Usage(format!(
                "the cluster in {} is not running: start it with `zonemq up`",
                folder.path().display()
            )));
        }
        Ok(TestCluster { data: DataArgs { data: data.to_owned() }, folder, cluster, temporary: None })
    }

    /// Whether the cluster exists only for this run.
    pub(crate) fn is_temporary(&self) -> bool {
        self.temporary.is_some()
    }

    pub(crate) fn members(&self) -> Vec<Member> {
        let nodes = self.cluster.nodes.iter();
        let member = nodes.map(|node| Member { id: node.id, zone: node.zone.clone(), runs: true });
        member.collect()
    }

    /// The names of its nodes and zones.
    pub(crate) fn places(&self) -> ClusterNames {
        let nodes = self.cluster.nodes.iter();
        ClusterNames {
            nodes: nodes.clone().map(|node| format!("n{}", node.id)).collect(),
            zones: nodes.map(|node| node.zone.clone()).collect(),
        }
    }

    /// Nodes that have ended without being stopped.
    pub(crate) fn crashed_nodes(&self) -> anyhow::Result<Vec<String>> {
        let stopped = stopped_nodes::stopped_nodes(&self.folder);
        let mut crashed = Vec::new();
        for node in &self.cluster.nodes {
            if self.folder.node_pid(node)?.is_none() && !stopped.contains(&node.id) {
                crashed.push(node.name());
            }
        }
        Ok(crashed)
    }

    /// Stops and removes a temporary cluster.
    pub(crate) async fn close(self) -> Result<(), Failure> {
        match self.temporary {
            Some(temporary) => Ok(temporary.end().await?),
            None => Ok(()),
        }
    }
}

fn arguments(size: Size) -> [String; 9] {
    let zones: Vec<String> =
        (b'a'..=b'z').take(size.zones.into()).map(|letter| char::from(letter).to_string()).collect();
    let switch = |is_on| if is_on { "on" } else { "off" };
    [
        format!("--leave-slow-zones={}", switch(size.leaves_slow_zones)),
        format!("--sync-end-mark={}", switch(size.sync_end_mark)),
        "--measured".to_owned(),
        "--request-timeout".to_owned(),
        REQUEST_TIMEOUT.to_owned(),
        "--zones".to_owned(),
        zones.join(","),
        "--nodes-per-zone".to_owned(),
        size.nodes_per_zone.to_string(),
    ]
}
