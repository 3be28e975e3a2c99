//! One group fills segment after segment, and a quiet one adds a small message to each. The log must stay small, and
//! the quiet group must keep its messages.

use std::time::Duration;

use rand::RngExt;
use serde_json::json;
use zonemq_raft::GroupId;
use zonemq_scenario::{Size, Store};

use super::operator::Operator;
use crate::cluster::Crash;
use crate::cluster::software::Layout;
use crate::script::Scripted;
use crate::world::SimRandom;

const SEGMENT_BYTES: usize = 64 << 10;
/// How many segments the busy group fills.
const WRITTEN_SEGMENTS: usize = 80;
/// The live messages fit into one segment. The other segments are the newest ones, and those that wait for a snapshot.
const MAX_SEGMENTS: usize = 24;

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let store = Store { segment_bytes: SEGMENT_BYTES as u64, ..Store::default() };
    let layout = Layout { queue_groups: 3, ..store.into() };
    let mut operator = Operator::start(seed, Size::default(), layout)?;
    let random = SimRandom::new(seed, "quiet group");
    let busy = operator.name_in(GroupId(1))?;
    let quiet = operator.name_in(GroupId(2))?;
    for queue in [&busy, &quiet] {
        operator.sqs("CreateQueue", queue, json!({}))?;
    }
    let sent: Vec<String> = (0..WRITTEN_SEGMENTS).map(|number| format!("{number:03}")).collect();
    for body in &sent {
        operator.sqs("SendMessage", &quiet, json!({"MessageBody": body}))?;
        for _ in 0..2 {
            let body = "x".repeat(SEGMENT_BYTES * 2 / 5);
            operator.sqs("SendMessage", &busy, json!({"MessageBody": body}))?;
        }
        operator.sqs("PurgeQueue", &busy, json!({}))?;
        operator.pass(Duration::from_millis(random.draw(|rng| rng.random_range(200..600))))?;
    }

    let mut violations = Vec::new();
    for host in operator.cluster.indexes() {
        let bytes = operator.stored_bytes(host);
        if bytes > MAX_SEGMENTS * SEGMENT_BYTES {
            violations.push(format!(
                "size of the log: {} stores {bytes} bytes for {} small messages",
                operator.cluster.host(host).name,
                sent.len()
            ));
        }
    }
    for host in operator.cluster.indexes() {
        operator.cluster.crash(host, Crash::Process);
        operator.cluster.restart(host);
    }
    operator.settle()?;
    let received = operator.receive_all(&quiet)?;
    violations.extend(operator.invariants.take_violations());
    if received != sent {
        violations.push(format!("durability: of {} messages, the quiet queue has {received:?}", sent.len()));
    }
    Ok(violations)
}
