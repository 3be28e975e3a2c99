//! A leader answers reads and empty receives without waiting for the disks of its followers, but only while it leads.
//! This check deposes the leader in two ways, and queries it after its successor has acknowledged a send.

use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;
use serde_json::{Value, json};
use zonemq_faults::{LinkRule, Passage};
use zonemq_raft::timing::LEADER_LEASE;

use super::operator::{Operator, Request, sqs};
use crate::script::Scripted;
use crate::world::SimRandom;

const SLOW_SYNC: Duration = Duration::from_secs(1);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut violations = after_late_replies(seed)?;
    violations.extend(behind_a_firewall(seed)?);
    Ok(violations)
}

fn receive() -> Request {
    sqs("ReceiveMessage", "empty", json!({"WaitTimeSeconds": 0}))
}

fn count() -> Request {
    let input = json!({"AttributeNames": ["ApproximateNumberOfMessages"]});
    sqs("GetQueueAttributes", "empty", input)
}

/// The violations of the nodes, and those in the responses to counts and to a receive after an acknowledged send.
fn violations_of(
    operator: &mut Operator,
    counts: &[anyhow::Result<Value>],
    received: &anyhow::Result<Value>,
) -> Vec<String> {
    let mut violations = operator.invariants.take_violations();
    let is_stale = |it: &Value| it["Attributes"]["ApproximateNumberOfMessages"] != "1";
    if counts.iter().flatten().any(is_stale) {
        violations.push(format!("stale read: after an acknowledged send, the counts are {counts:?}"));
    }
    if received.as_ref().is_ok_and(|it| !it["Messages"][0].is_object()) {
        violations.push("stale read: a deposed leader says that a queue with a message is empty".to_owned());
    }
    violations
}

/// The leader's connections are refused, so its followers take it for dead, and replace it before their leases would
/// have expired.
fn behind_a_firewall(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 1, 0)?;
    let phase = SimRandom::new(seed, "firewall").draw(|rng| rng.random_range(0..80));
    operator.sqs("CreateQueue", "empty", json!({}))?;
    operator.pass(Duration::from_millis(1_000 + phase))?;
    let old = operator.cluster.leader().context("there is no leader")?;
    operator.ask(old, count())??;
    let began = operator.now();
    operator.set_links(&[old], LinkRule::passing(Passage::Refused));
    operator.contact = operator.cluster.others(old)[0];
    operator.sqs("SendMessage", "empty", json!({"MessageBody": "m"}))?;
    let took = operator.now().saturating_sub(began);
    ensure!(took < LEADER_LEASE.get(), "a leader that refuses connections was replaced only after {took:?}");
    let counting = operator.begin(old, count());
    let receiving = operator.begin(old, receive());
    let counts = [operator.finish(counting)?];
    let received = operator.finish(receiving)?;
    Ok(violations_of(&mut operator, &counts, &received))
}

/// The replies to an append are held back until another node leads. When they arrive, the old leader must not take them
/// for proof that it leads.
fn after_late_replies(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 1, 0)?;
    let random = SimRandom::new(seed, "deposed leader");
    let pause = || Duration::from_millis(random.draw(|rng| rng.random_range(5..50)));
    for queue in ["busy", "empty"] {
        operator.sqs("CreateQueue", queue, json!({}))?;
    }
    operator.pass(Duration::from_secs(1) + pause())?;
    let old = operator.cluster.leader().context("there is no leader")?;
    let followers = operator.cluster.others(old);
    let set_replies = |operator: &Operator, from, passage| {
        let cluster = &operator.cluster;
        cluster.fabric.set_replies(cluster.host(from).ip, cluster.host(old).ip, passage);
    };

    let busy_send = || sqs("SendMessage", "busy", json!({"MessageBody": "m"}));

    operator.set_sync_delay(&followers, SLOW_SYNC);
    let sending = operator.begin(old, busy_send());
    operator.pass(SLOW_SYNC / 3)?;
    let began = operator.now();
    operator.ask(old, receive())??;
    operator.ask(old, count())??;
    let took = operator.now().saturating_sub(began);
    ensure!(took < SLOW_SYNC / 20, "beside a slow send, an empty receive and a read took {took:?}");
    operator.set_sync_delay(&followers, Duration::ZERO);
    operator.finish(sending)??;
    operator.pass(SLOW_SYNC)?;

    for follower in &followers {
        set_replies(&operator, *follower, Passage::Held);
    }
    let _unanswered = operator.begin(old, busy_send());
    operator.pass(pause())?;
    operator.set_links(&[old], LinkRule::passing(Passage::Held));
    operator.contact = followers[0];
    operator.sqs("SendMessage", "empty", json!({"MessageBody": "m"}))?;
    let at_old = operator.begin(old, count());
    let at_other = operator.begin(followers[1], count());
    for follower in &followers {
        set_replies(&operator, *follower, Passage::Open);
        operator.pass(pause())?;
    }

    let response = operator.ask(old, receive())?;
    let counts = [operator.finish(at_old)?, Ok(operator.finish(at_other)??)];
    Ok(violations_of(&mut operator, &counts, &response))
}
