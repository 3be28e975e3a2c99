//! Nodes are restarted in turn, and groups move. Their queue time must not fall behind. Then the wall clocks are set
//! forward, and all nodes are killed at once: a hidden message must not return early. Last, all machines sleep for longer
//! than the retention period: a restart must correct the time, and delete nothing.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use zonemq_queue::state::State;
use zonemq_world::World;

use super::operator::{Operator, sqs};
use crate::run::time_jumps::queue_time_error_millis;
use crate::script::Scripted;

const TOLERANCE_MILLIS: u64 = 200;
const VISIBILITY_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 1, 2)?;
    let groups = operator.groups();
    let queues = groups.iter().map(|group| operator.name_in(*group));
    let queues: Vec<String> = queues.collect::<anyhow::Result<_>>()?;
    for host in operator.cluster.indexes().chain(operator.cluster.indexes()) {
        operator.restart(&[host], Duration::from_secs(1))?;
        operator.settle()?;
        for queue in &queues {
            operator.sqs("CreateQueue", queue, json!({}))?;
        }
    }
    operator.pass(Duration::from_secs(5))?;
    for zone in ["a", "b", "c"] {
        operator.add_node(zone)?;
    }
    let is_new = |it: &Operator, group| it.cluster.leader_of(group).is_some_and(|host| host.0 >= 3);
    operator.wait_for("a new node leads", |it| groups.iter().any(|group| is_new(it, *group)) && it.is_settled())?;

    let mut violations = Vec::new();
    for (group, queue) in groups.iter().zip(&queues) {
        operator.sqs("SendMessage", queue, json!({"MessageBody": "m"}))?;
        let (_, ahead) = queue_time_error_millis(&operator.cluster, *group).context("no leader knows the time")?;
        if ahead.unsigned_abs() > TOLERANCE_MILLIS {
            violations.push(format!("queue time: that of group {} is wrong by {ahead} ms", group.0));
        }
    }

    for host in &operator.cluster.hosts {
        host.world.clock().jump(6_000);
    }
    operator.pass(Duration::from_secs(2))?;
    let queue = &queues[0];
    let hidden_at = operator.now();
    let hide = json!({"VisibilityTimeout": VISIBILITY_TIMEOUT.as_secs(), "WaitTimeSeconds": 20});
    operator.sqs("ReceiveMessage", queue, hide.clone())?;
    operator.restart(&operator.cluster.indexes().collect::<Vec<_>>(), Duration::from_secs(1))?;
    operator.settle()?;
    let response = operator.ask(operator.contact, sqs("ReceiveMessage", queue, hide))??;
    let hidden = operator.now().saturating_sub(hidden_at);
    if !response["Messages"][0].is_object()
        || hidden.abs_diff(VISIBILITY_TIMEOUT) > Duration::from_millis(TOLERANCE_MILLIS)
    {
        violations
            .push(format!("visibility: a message that was hidden for {VISIBILITY_TIMEOUT:?} is back after {hidden:?}"));
    }
    let result = restart_after_sleep(&mut operator, &queues);
    violations.extend(operator.violations(result));
    Ok(violations)
}

fn restart_after_sleep(operator: &mut Operator, queues: &[String]) -> anyhow::Result<()> {
    const DAY_MILLIS: i64 = 86_400_000;
    for (index, host) in operator.cluster.hosts.iter().enumerate() {
        // One wall clock is also wrong.
        host.world.clock().jump(DAY_MILLIS * if index == 1 { 365 } else { 5 });
    }
    operator.pass(Duration::from_secs(2))?;
    for queue in queues {
        operator.sqs("SendMessage", queue, json!({"MessageBody": "new"}))?;
    }
    for _ in 0..2 {
        operator.restart(&operator.cluster.indexes().collect::<Vec<_>>(), Duration::from_secs(1))?;
        operator.settle()?;
    }
    // The client's signatures are out of date now, so the leaders must find expired messages by themselves.
    operator.pass(Duration::from_secs(2))?;
    for group in operator.groups() {
        let leader = operator.cluster.leader_of(group).and_then(|it| operator.cluster.replica(it, group));
        let left = leader.context("there is no leader")?.read(State::messages);
        ensure!(left == 2, "retention: {left} of 2 messages are left after a sleep and a restart");
        let (_, ahead) = queue_time_error_millis(&operator.cluster, group).context("no leader knows the time")?;
        let error = ahead - 5 * DAY_MILLIS;
        ensure!(error.abs() < 60_000, "queue time: it is wrong by {error} ms after a restart");
    }
    Ok(())
}
