//! A FIFO message is published while the group of the subscribed queue is down. Its deduplication id is used again five
//! minutes after the publish, but less than five after its arrival. The queue must get both messages.

use std::time::Duration;

use serde_json::json;
use zonemq_raft::GroupId;

use super::operator::Operator;
use crate::script::Scripted;

/// With six nodes, these two groups have no node in common.
const SENDER: GroupId = GroupId(1);
const RECEIVER: GroupId = GroupId(2);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 2, 2)?;
    operator.contact = operator.hosts_of(SENDER)[0];
    let topic = operator.name_in(SENDER)? + ".fifo";
    let queue = operator.name_in(RECEIVER)? + ".fifo";
    operator.create_queue(&queue, &json!({"FifoQueue": "true"}))?;
    let publish = operator.subscribe(&topic, &queue)? + "&MessageGroupId=g&MessageDeduplicationId=same&Message=";

    let down = &operator.hosts_of(RECEIVER)[..2];
    operator.kill(down);
    operator.sns(&format!("{publish}first"))?;
    operator.restart(down, Duration::from_secs(15))?;
    operator.settle()?;
    operator.pass(Duration::from_secs(1))?;
    operator.advance_clock(286)?;
    operator.sns(&format!("{publish}second"))?;

    let received = operator.receive_all(&queue)?;
    let mut violations = operator.invariants.take_violations();
    if received != ["first", "second"] {
        violations.push(format!("deduplication: of two published messages, the queue has {received:?}"));
    }
    Ok(violations)
}
