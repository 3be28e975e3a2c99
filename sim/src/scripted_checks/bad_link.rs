//! Without queue groups, a follower serves its clients over a slow, a narrow and a cut link to the leader. A request
//! that the follower has answered with 503 is not executed when the cut ends.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use zonemq_faults::{LinkRule, Passage};
use zonemq_scenario::{Size, Store};

use super::operator::{Operator, sqs};
use crate::cluster::HostIndex;
use crate::cluster::software::Layout;
use crate::script::Scripted;

const SECOND: Duration = Duration::from_secs(1);
const QUEUE: &str = "q";

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let store = Store { segment_bytes: 4 << 20, ..Store::default() };
    let mut operator = Operator::start(seed, Size::default(), Layout { takes_detours: true, ..store.into() })?;
    let leader = operator.cluster.leader().context("there is no leader")?;
    operator.contact = operator.cluster.others(leader)[0];
    operator.create_queue(QUEUE, &json!({}))?;
    let slow = LinkRule { latency_millis: 600, ..LinkRule::default() };
    let narrow = LinkRule { bytes_per_second: Some(200_000), ..LinkRule::default() };
    let result = check_late_request(&mut operator, leader)
        .context("late requests")
        .and_then(|()| check_serving(&mut operator, leader, slow, 1).context("slow link"))
        .and_then(|()| check_serving(&mut operator, leader, narrow, 200_000).context("narrow link"))
        .and_then(|()| long_transfer(&mut operator, leader, narrow).context("long transfer"))
        .and_then(|()| check_serving(&mut operator, leader, LinkRule::passing(Passage::Held), 1).context("cut link"));
    Ok(operator.violations(result))
}

fn check_late_request(operator: &mut Operator, leader: HostIndex) -> anyhow::Result<()> {
    let follower = operator.contact;
    operator.set_links(&[follower], LinkRule::passing(Passage::Held));
    ensure!(operator.sqs("PurgeQueue", QUEUE, json!({})).is_err(), "an isolated node has served a purge");
    operator.pass(5 * SECOND)?;
    operator.ask(leader, sqs("SendMessage", QUEUE, json!({"MessageBody": "new"})))??;
    operator.set_links(&[follower], LinkRule::default());
    operator.pass(2 * SECOND)?;
    ensure!(operator.receive_all(QUEUE)? == ["new"], "a purge that had got 503 has removed a later message");
    Ok(())
}

/// One request is under way for longer than a peer may be silent, and than a lease lasts.
fn long_transfer(operator: &mut Operator, leader: HostIndex, rule: LinkRule) -> anyhow::Result<()> {
    let [from, to] = [operator.contact, leader].map(|it| operator.cluster.host(it).ip);
    operator.cluster.fabric.set(from, to, rule);
    operator.sqs("SendMessage", QUEUE, json!({"MessageBody": "x".repeat(850_000)}))?;
    operator.sqs("PurgeQueue", QUEUE, json!({})).map(drop)
}

/// A receiver waits for longer than a lease, and gets one of four messages that are sent at once.
fn check_serving(operator: &mut Operator, leader: HostIndex, rule: LinkRule, bytes: usize) -> anyhow::Result<()> {
    let follower = operator.contact;
    let [one, other] = [leader, follower].map(|it| operator.cluster.host(it).ip);
    operator.cluster.fabric.set(one, other, rule);
    operator.cluster.fabric.set(other, one, rule);
    let receiver = operator.begin(follower, sqs("ReceiveMessage", QUEUE, json!({"WaitTimeSeconds": 20})));
    operator.pass(6 * SECOND)?;
    let body = "x".repeat(bytes);
    for send in [(); 4].map(|()| operator.begin(follower, sqs("SendMessage", QUEUE, json!({"MessageBody": body})))) {
        operator.finish(send)??;
    }
    ensure!(operator.finish(receiver)??["Messages"][0]["Body"] == body, "the receiver has got no message");
    operator.set_links(&[follower], LinkRule::default());
    operator.settle()?;
    operator.sqs("PurgeQueue", QUEUE, json!({})).map(drop)
}
