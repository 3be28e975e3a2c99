//! A group loses its majority, and continues from a replica that lacks its last publishes. Its channel then reuses
//! sequence numbers that the receiving group has already seen. Each message must still arrive once.

use anyhow::Context;
use rand::RngExt;
use rand::seq::SliceRandom;
use serde_json::json;
use zonemq_operator::AdminRequest;
use zonemq_raft::GroupId;

use super::operator::Operator;
use crate::cluster::{Crash, HostIndex};
use crate::world::SimRandom;

/// With six nodes, these two groups have no node in common.
const SENDER: GroupId = GroupId(1);
const RECEIVER: GroupId = GroupId(2);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 2, 2)?;
    let random = SimRandom::new(seed, "recovery");
    let hosts_of = |group| -> Vec<HostIndex> {
        let mut hosts = operator.hosts_of(group);
        random.draw(|rng| hosts.shuffle(rng));
        hosts
    };
    let mut lost = hosts_of(SENDER);
    let mut unharmed = hosts_of(RECEIVER);
    let survivor = lost.pop().context("the group has no voters")?;
    operator.contact = unharmed.pop().context("the group has no voters")?;

    let topic = operator.name_in(SENDER)?;
    let queue = operator.name_in(RECEIVER)?;

    operator.sqs("CreateQueue", &queue, json!({}))?;
    let to_topic = operator.subscribe(&topic, &queue)?;
    let mut published = Vec::new();
    let mut publish = |operator: &mut Operator, when: &str| {
        (0..random.draw(|rng| rng.random_range(1..10))).try_for_each(|number| {
            let body = format!("{when}-{number}");
            let form = format!("{to_topic}&Message={body}");
            published.push(body);
            operator.sns(&form)
        })
    };

    operator.settle()?;
    publish(&mut operator, "before")?;
    operator.cluster.crash(survivor, Crash::Process);
    // The topic's group will forget these messages, but the queue has them.
    publish(&mut operator, "during")?;
    for host in &lost {
        operator.cluster.crash(*host, Crash::Process);
        operator.disk(*host).replace();
    }
    operator.emptied.extend(&lost);
    // The loss of committed entries breaks Raft's invariants once, so they begin anew.
    let mut violations = std::mem::take(&mut operator.invariants).take_violations();
    for host in lost.iter().chain([&survivor]) {
        operator.cluster.restart(*host);
    }
    // With the vote of this empty node, the survivor is elected, and sends its data to both empty nodes.
    let from = AdminRequest::recover_from(operator.cluster.host(survivor).id);
    operator.retry_until_ok(lost[0], &from)?;
    operator.settle()?;
    publish(&mut operator, "after")?;

    let received = operator.receive_all(&queue)?;
    published.sort();
    violations.extend(operator.invariants.take_violations());
    if received != published {
        violations.push(format!("recovery: {published:?} were published, and {received:?} have arrived"));
    }
    Ok(violations)
}
