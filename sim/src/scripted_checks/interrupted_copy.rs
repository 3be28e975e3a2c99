//! A new node gets its copy over a slow link, while the leader changes ten times. The copy must end, and take little
//! more space than the data.

use std::time::Duration;

use anyhow::Context;
use serde_json::json;
use zonemq_faults::LinkRule;
use zonemq_raft::GroupId;

use super::operator::Operator;
use crate::cluster::HostIndex;
use crate::script::Scripted;

const MESSAGES: usize = 400;
const BODY_BYTES: usize = 32 << 10;
const BYTES_PER_SECOND: u64 = 1_500_000;

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 1, 0)?;
    let queue = operator.name_in(GroupId::CLUSTER)?;
    operator.sqs("CreateQueue", &queue, json!({}))?;
    for _ in 0..MESSAGES {
        operator.sqs("SendMessage", &queue, json!({"MessageBody": "x".repeat(BODY_BYTES)}))?;
    }
    operator.pass(Duration::from_secs(3))?;
    let original_bytes = operator.stored_bytes(HostIndex(0));

    let new = operator.add_node("d")?;
    operator.set_links(&[new], LinkRule { bytes_per_second: Some(BYTES_PER_SECOND), ..LinkRule::default() });
    let mut peak_bytes = 0;
    for _ in 0..10 {
        let goal = operator.stored_bytes(new) + original_bytes / 5;
        operator.wait_for("the copy goes on", |it| {
            let is_due = it.now().as_millis().is_multiple_of(200);
            is_due && (it.stored_bytes(new) > goal || it.is_settled())
        })?;
        let leader = operator.cluster.leader().context("there is no leader")?;
        operator.restart(&[leader], Duration::from_millis(500))?;
        peak_bytes = peak_bytes.max(operator.stored_bytes(new));
    }
    operator.settle()?;
    peak_bytes = peak_bytes.max(operator.stored_bytes(new));

    let mut violations = operator.invariants.take_violations();
    if 2 * peak_bytes > 3 * original_bytes {
        violations.push(format!("size of a copy: it took {peak_bytes} bytes, and the original {original_bytes}"));
    }
    Ok(violations)
}
