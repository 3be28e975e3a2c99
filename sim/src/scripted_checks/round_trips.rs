//! Between distant zones, a request takes no more round trips than it needs. Simulated time has no noise, so the limits are
//! exact.

use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;
use serde_json::json;
use zonemq_faults::LinkRule;

use super::operator::{Operator, sqs};
use crate::cluster::HostIndex;
use crate::script::Scripted;
use crate::world::SimRandom;

const ROUND_TRIP: Duration = Duration::from_millis(100);
/// A round trip, with room for syncs and for the client's connection.
const ONE_COMMIT: Duration = Duration::from_millis(125);
const QUEUE: &str = "q";

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 1, 3)?;
    let random = SimRandom::new(seed, "round trips");
    operator.sqs("CreateQueue", QUEUE, json!({}))?;
    operator.spread(QUEUE)?;
    let rule = LinkRule { latency_millis: u64::try_from(ROUND_TRIP.as_millis() / 2)?, ..LinkRule::default() };
    let hosts: Vec<HostIndex> = operator.cluster.indexes().collect();
    for host in &hosts {
        operator.set_links(&[*host], rule);
    }
    let result = hosts.into_iter().try_for_each(|host| {
        operator.contact = host;
        let pause = Duration::from_millis(random.draw(|rng| rng.random_range(10..30)));
        // The leader measures its round-trip time while it has something to propose.
        for _ in 0..40 {
            operator.sqs("SendMessage", QUEUE, json!({"MessageBody": "m"}))?;
        }
        overlapping_sends(&mut operator, pause).context("overlapping sends")?;
        operator.sqs("PurgeQueue", QUEUE, json!({}))?;
        delivery(&mut operator).context("delivery")
    });
    let mut violations = operator.violations(result);
    drop(operator);
    let mut operator = Operator::in_three_zones(seed, 1, 0)?;
    let pause = Duration::from_millis(random.draw(|rng| rng.random_range(10..30)));
    let result = overlapping_reads(&mut operator, rule, pause).context("overlapping reads");
    violations.extend(operator.violations(result));
    Ok(violations)
}

/// A read at the leader waits neither for the rounds of earlier reads, nor for a regular heartbeat.
fn overlapping_reads(operator: &mut Operator, rule: LinkRule, pause: Duration) -> anyhow::Result<()> {
    operator.sqs("CreateQueue", QUEUE, json!({}))?;
    for host in operator.cluster.indexes() {
        operator.set_links(&[host], rule);
    }
    let leader = operator.cluster.leader().context("there is no leader")?;
    let read = || sqs("ListQueueTags", QUEUE, json!({}));
    (0..5).try_for_each(|_| {
        let _earlier = operator.begin(leader, read());
        operator.pass(pause)?;
        let began = operator.now();
        operator.ask(leader, read())??;
        within_one_commit(operator, began)
    })
}

/// The last of three sends goes to the partition that its node leads, and does not wait for the other two.
fn overlapping_sends(operator: &mut Operator, pause: Duration) -> anyhow::Result<()> {
    let mut earlier = Vec::new();
    let send = || sqs("SendMessage", QUEUE, json!({"MessageBody": "m"}));
    for _ in 0..2 {
        earlier.push(operator.begin(operator.contact, send()));
        operator.pass(pause)?;
    }
    let began = operator.now();
    operator.ask(operator.contact, send())??;
    within_one_commit(operator, began)
}

/// A receiver that waits on the node of the sender has the message after one commit.
fn delivery(operator: &mut Operator) -> anyhow::Result<()> {
    let wait = json!({"WaitTimeSeconds": 20, "VisibilityTimeout": 43_200});
    let receiver = operator.begin(operator.contact, sqs("ReceiveMessage", QUEUE, wait));
    operator.pass(5 * ROUND_TRIP)?;
    let began = operator.now();
    let send = sqs("SendMessage", QUEUE, json!({"MessageBody": "wanted"}));
    let _sender = operator.begin(operator.contact, send);
    let response = operator.finish(receiver)??;
    ensure!(response["Messages"][0]["Body"] == "wanted", "the receiver got {response}");
    within_one_commit(operator, began)
}

fn within_one_commit(operator: &Operator, began: Duration) -> anyhow::Result<()> {
    let took = operator.now().saturating_sub(began);
    ensure!(took <= ONE_COMMIT, "it took {took:?}, with a round trip of {ROUND_TRIP:?}");
    Ok(())
}
