//! Fetches the RPCs between the nodes of a run, for its report.

use std::time::Duration;

use anyhow::Context;
use zonemq_recording::{Recording, Rpc, micros};
use zonemq_workload::Recorder;

use crate::http::{self, Client};
use crate::local::cluster::LocalNode;

/// A minute under load has tens of thousands of events, which come from all nodes.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Asks the nodes for all messages of the last minute. Times are those of the run, and nodes are indexes of `nodes`.
pub(crate) async fn recorded(nodes: &[LocalNode], recorder: &Recorder) -> anyhow::Result<Vec<Rpc>> {
    let source = nodes.first().context("there is no node")?;
    let groups = Client::default().with_timeout(TIMEOUT).status(source.api).await?.queue_groups.len();
    let mut all = Vec::new();
    for group in 0..=groups {
        all.extend(group_rpcs(source, group, nodes, recorder).await?);
    }
    all.sort_by_key(|rpc| rpc.sent);
    Ok(all)
}

async fn group_rpcs(
    source: &LocalNode,
    group: usize,
    nodes: &[LocalNode],
    recorder: &Recorder,
) -> anyhow::Result<Vec<Rpc>> {
    let now = micros(recorder.elapsed());
    let client = Client::default().with_timeout(TIMEOUT);
    let url = http::url(source.api, &format!("/console/recording?group={group}"));
    let recording: Recording = client.get(&url).await?.json()?;
    let indexes: Vec<Option<usize>> =
        recording.nodes.iter().map(|node| nodes.iter().position(|known| known.name() == node.name)).collect();
    // The recording ends when it was asked for, and may begin before the run.
    let time = |at: u64| (at + now).checked_sub(recording.end);
    let rpcs = recording.rpcs.into_iter().filter_map(|rpc| {
        Some(Rpc {
            from: indexes[rpc.from]?,
            to: indexes[rpc.to]?,
            sent: time(rpc.sent)?,
            received: rpc.received.and_then(time),
            words: if group == 0 { rpc.words } else { format!("queue group {group}: {}", rpc.words) },
            // A report shows only the words.
            says: None,
            answers: None,
            ..rpc
        })
    });
    Ok(rpcs.collect())
}
