//! Slow disks and distant zones are no overload. A burst that fits into the memory, and that full entries would commit within
//! three seconds, must be stored whole.

use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::json;
use zonemq_faults::LinkRule;
use zonemq_scenario::{Size, Store};

use super::operator::{Operator, sqs};
use crate::cluster::HostIndex;
use crate::cluster::software::Layout;
use crate::script::Scripted;
use crate::world::SimRandom;

const QUEUE: &str = "q";
/// The number of sends, and the bytes of each. Each burst fits into three rounds of entries.
const BURSTS: [(usize, usize); 5] = [(40, 250_000), (500, 1_000), (100, 60_000), (8, 1_000_000), (300, 10_000)];

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let store = Store {
        segment_bytes: 16 << 20,
        snapshot_log_bytes: 64 << 20,
        scrub_pause_millis: 3_600_000,
        ..Store::default()
    };
    // The limits of a real node.
    let layout = Layout { request_timeout: Duration::from_secs(10), open_files: Some(4_096), ..store.into() };
    let mut operator = Operator::start(seed, Size::default(), layout)?;
    let random = SimRandom::new(seed, "bursts");
    let draw = |range| random.draw(|rng| rng.random_range(range));
    operator.sqs("CreateQueue", QUEUE, json!({}))?;
    let hosts: Vec<HostIndex> = operator.cluster.indexes().collect();
    let result = [(draw(200..501), 0), (0, draw(50..151))].into_iter().try_for_each(|(sync_millis, latency_millis)| {
        // The write and its sync are each delayed.
        operator.set_sync_delay(&hosts, Duration::from_millis(sync_millis / 2));
        for host in &hosts {
            operator.set_links(&[*host], LinkRule { latency_millis, ..LinkRule::default() });
        }
        // The leader judges the second burst by the capacity that it has measured during the first.
        for _ in 0..2 {
            let drawn = random.draw(|rng| hosts.choose(rng).zip(BURSTS.choose(rng)));
            let (host, sends) = drawn.context("there are no hosts")?;
            burst(&mut operator, *host, *sends)
                .with_context(|| format!("throttling: syncs of {sync_millis} ms, links of {latency_millis} ms"))?;
            operator.pass(Duration::from_millis(draw(0..4_000)))?;
        }
        Ok(())
    });
    Ok(operator.violations(result))
}

fn burst(operator: &mut Operator, host: HostIndex, (sends, bytes): (usize, usize)) -> anyhow::Result<()> {
    let send = || sqs("SendMessage", QUEUE, json!({"MessageBody": "x".repeat(bytes)}));
    let pending: Vec<_> = (0..sends).map(|_| operator.begin(host, send())).collect();
    let mut errors = Vec::new();
    for send in pending {
        errors.extend(operator.finish(send)?.err());
    }
    ensure!(errors.is_empty(), "{} of {sends} sends of {bytes} bytes have failed: {}", errors.len(), errors[0]);
    Ok(())
}
