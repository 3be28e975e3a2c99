//! Switches a behaviour of chaos on for one run, and collects what the nodes have counted during it.

use anyhow::Context;
use nix::unistd::Pid;
use serde::de::IgnoredAny;
use zonemq_faults::chaos::{Report, Rule};
use zonemq_trigger::Totals;

use crate::client::chaos;
use crate::failure::Failure;
use crate::lab::run::test_cluster::TestCluster;
use crate::local::bridge::Bridge;

#[derive(Debug, Default)]
pub(super) struct ChaosCounts {
    pub(super) report: Report,
    /// Whether the report has all requests. A node that the command has stopped or restarted loses its counts.
    pub(super) is_whole: bool,
    /// Whether the command has ended the behaviour, for example with `zonemq fault heal`.
    pub(super) was_switched_off: bool,
}

/// The state of a cluster before a run.
pub(super) struct Counting<'c> {
    cluster: &'c TestCluster,
    has_behaviour: bool,
    /// The requests of init scripts.
    earlier_requests: u64,
    processes: Vec<Pid>,
}

impl<'c> Counting<'c> {
    pub(super) async fn begin(test_cluster: &'c TestCluster, rule: Option<Rule>) -> Result<Counting<'c>, Failure> {
        let TestCluster { folder, cluster, .. } = test_cluster;
        if !cluster.allows_chaos() {
            return Err(Failure::usage("chaos does not work while clients must sign: unset ZONEMQ_AUTH"));
        }
        let has_behaviour = rule.is_some();
        if let Some(rule) = rule {
            chaos::switch_on(folder, cluster, rule).await?;
        }
        if let Some(bridge) = Bridge::of(folder, cluster)? {
            // With Lambda's pauses between retries, a correct function would exceed the time limit of a run.
            bridge.call::<IgnoredAny>("chaos", &()).await.context("MiniStack has not shortened its pauses")?;
        }
        let earlier_requests = chaos::report(folder, cluster).await.0.requests;
        Ok(Counting { cluster: test_cluster, has_behaviour, earlier_requests, processes: processes(test_cluster)? })
    }

    /// The counts of the run, without the polls of the functions' triggers.
    pub(super) async fn end(self, triggers: &Totals) -> anyhow::Result<ChaosCounts> {
        let TestCluster { folder, cluster, .. } = self.cluster;
        let (mut report, all_respond) = chaos::report(folder, cluster).await;
        // An application may consist of functions alone, so a receive with a message counts as its request.
        let of_triggers = triggers.requests.saturating_sub(triggers.succeeded + triggers.failed);
        report.requests = report.requests.saturating_sub(self.earlier_requests + of_triggers);
        Ok(ChaosCounts {
            report,
            is_whole: all_respond && processes(self.cluster)? == self.processes,
            was_switched_off: self.has_behaviour && chaos::is_off(folder, cluster).await,
        })
    }
}

fn processes(TestCluster { folder, cluster, .. }: &TestCluster) -> anyhow::Result<Vec<Pid>> {
    Ok(folder.living(&cluster.nodes)?.into_iter().map(|(_, pid)| pid).collect())
}
