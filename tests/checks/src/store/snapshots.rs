//! Detects checkpoints, snapshots and compactions in the metrics of nodes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use zonemq_tests::cluster::TestCluster;
use zonemq_tests::web;

/// Metrics whose names contain one of these change during such work.
const METRIC_NAMES: [&str; 3] = ["snapshot_index", "checkpoint", "compact"];
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Polls until it is dropped, and records each time at which such a metric changed.
pub async fn watch(cluster: &TestCluster, mut seen: impl FnMut(Instant)) {
    let nodes: Vec<SocketAddr> = cluster.status().nodes.iter().map(|it| it.api).collect();
    let http = web::client();
    let mut before = BTreeMap::new();
    loop {
        for node in &nodes {
            let asked = http.get(format!("http://{node}/metrics")).send().await;
            let Ok(answer) = asked else { continue };
            let Ok(text) = answer.text().await else {
                continue;
            };
            let now = relevant_lines(&text);
            if before.insert(*node, now.clone()).is_some_and(|old| old != now) {
                seen(Instant::now());
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The lines of a node's metrics that show such work.
fn relevant_lines(metrics: &str) -> Vec<String> {
    let lines = metrics.lines().filter(|line| {
        let name = line.split(['{', ' ']).next().unwrap_or_default();
        !line.starts_with('#') && METRIC_NAMES.iter().any(|part| name.contains(part))
    });
    lines.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_snapshot_and_compaction_metrics_are_selected() {
        let metrics = "# HELP zonemq_raft_snapshot_index The last\n\
            zonemq_raft_snapshot_index{group=\"0\"} 7\n\
            zonemq_raft_term{group=\"0\"} 1\n\
            zonemq_compacted_bytes_total 5\n";
        let seen = relevant_lines(metrics);
        assert_eq!(seen.len(), 2, "{seen:?}");
    }
}
