//! A long poll moves a dead letter to another group, and keeps waiting. It must get the next message at once, and
//! otherwise end with its wait time. Without a majority, it fails after the request timeout. The judge cannot demand
//! that, because it excuses a request without a response. A dead letter must also arrive despite short read errors.

use std::time::Duration;

use anyhow::Context;
use serde_json::{Value, json};
use zonemq_faults::{LinkRule, Passage};
use zonemq_raft::GroupId;

use super::operator::{Operator, arn, sqs};
use crate::cluster::HostIndex;
use crate::cluster::software::REQUEST_TIMEOUT;
use crate::script::Scripted;

const SOURCE: GroupId = GroupId(1);
const DEAD_LETTERS: GroupId = GroupId(2);

const WAIT_SECONDS: u64 = 4;
/// The message in flight has become a dead letter by then.
const NEXT_MESSAGE_AFTER: Duration = Duration::from_secs(2);
/// The allowed delay of a response, which is enough for a few commits.
const TOLERANCE: Duration = Duration::from_millis(100);
/// The log entries that a poll may take: for the dead letter, its delivery, and the next message.
const USUAL_ENTRIES: u64 = 10;
/// The limit on log entries for a poll that never finds the message that it is woken for.
const MAX_ENTRIES: u64 = 120;

/// The message that a poll has returned, its duration, and the number of log entries that it caused.
struct Poll {
    message: Value,
    took: Duration,
    entries: u64,
}

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 1, 3)?;
    let queue = operator.name_in(SOURCE)?;
    let dead = operator.name_in(DEAD_LETTERS)?;
    operator.sqs("CreateQueue", &dead, json!({}))?;
    let policy = json!({"deadLetterTargetArn": arn("sqs", &dead), "maxReceiveCount": 1});
    let attributes = json!({
        "VisibilityTimeout": "1",
        "ReceiveMessageWaitTimeSeconds": WAIT_SECONDS.to_string(),
        "RedrivePolicy": policy.to_string(),
    });
    operator.create_queue(&queue, &attributes)?;

    let wait = Duration::from_secs(WAIT_SECONDS);
    let mut violations = Vec::new();
    let hosts: Vec<HostIndex> = operator.cluster.indexes().collect();
    // Poll through the leader and through its followers, with the wait time of the request and that of the queue.
    let inputs = [json!({"WaitTimeSeconds": WAIT_SECONDS}), json!({})];
    let rounds = hosts.iter().flat_map(|host| [(*host, true), (*host, false)]);
    for (round, (host, sends_next)) in rounds.enumerate() {
        let input = inputs[(round + round / 2) % 2].clone();
        let Poll { message, took, entries } = poll(&mut operator, (host, &queue), input, sends_next)?;
        if took > wait + TOLERANCE || entries > MAX_ENTRIES {
            violations.push(format!("endless poll: it took {took:?} and {entries} entries"));
        }
        if sends_next && message["Body"] != "next" {
            violations.push("hidden message: a poll did not get the next message".to_owned());
            return Ok(violations);
        }
        let due = if sends_next { NEXT_MESSAGE_AFTER } else { wait };
        if !(due..due + TOLERANCE).contains(&took) || entries > USUAL_ENTRIES {
            violations.push(format!("untimely poll: it took {took:?} instead of {due:?}, and {entries} entries"));
        }
        if sends_next {
            let handle = json!({"ReceiptHandle": message["ReceiptHandle"]});
            operator.sqs("DeleteMessage", &queue, handle)?;
        }
        let moved = operator.receive_all(&dead)?;
        if moved != ["poison"] {
            violations.push(format!("dead letters: their queue has {moved:?}"));
        }
    }
    let (left, moved) = move_during_read_errors(&mut operator, &queue, &dead)?;
    if left.get("Messages").is_some() || moved != ["poison"] {
        violations.push(format!("dead letters: after read errors, their source has {left}, and their queue {moved:?}"));
    }
    let began = operator.now();
    let pending = operator.begin(hosts[0], sqs("ReceiveMessage", &queue, json!({})));
    operator.pass(TOLERANCE)?;
    operator.set_links(&hosts[..1], LinkRule::passing(Passage::Held));
    let has_failed = operator.finish(pending)?.is_err();
    let took = operator.now().saturating_sub(began);
    if took > wait + REQUEST_TIMEOUT + TOLERANCE || !has_failed {
        violations.push(format!("endless poll: without a majority, it took {took:?}"));
    }
    violations.extend(operator.invariants.take_violations());
    Ok(violations)
}

/// All disks fail to read for a moment, just when a dead letter is moved. Returns what both queues deliver afterwards.
fn move_during_read_errors(operator: &mut Operator, queue: &str, dead: &str) -> anyhow::Result<(Value, Vec<String>)> {
    let hosts: Vec<HostIndex> = operator.cluster.indexes().collect();
    let set_reads_fail = |operator: &Operator, fail| {
        for host in &hosts {
            operator.disk(*host).set_faults(|it| it.reads_fail = fail);
        }
    };
    let short_poll = json!({"WaitTimeSeconds": 0});
    operator.sqs("SendMessage", queue, json!({"MessageBody": "poison"}))?;
    operator.sqs("ReceiveMessage", queue, json!({}))?;
    // The body is then only on the disks.
    operator.restart(&hosts, Duration::from_secs(1))?;
    operator.settle()?;
    operator.pass(NEXT_MESSAGE_AFTER)?;
    set_reads_fail(operator, true);
    operator.sqs("ReceiveMessage", queue, short_poll.clone())?;
    operator.pass(TOLERANCE)?;
    set_reads_fail(operator, false);
    operator.pass(Duration::from_secs(1))?;
    let left = operator.sqs("ReceiveMessage", queue, short_poll)?;
    Ok((left, operator.receive_all(dead)?))
}

/// Polls while a message in flight becomes a dead letter. If `sends_next`, another message is sent afterwards.
fn poll(
    operator: &mut Operator,
    (host, queue): (HostIndex, &str),
    input: Value,
    sends_next: bool,
) -> anyhow::Result<Poll> {
    let last_index = |it: &Operator| {
        let leader = it.cluster.leader_of(SOURCE);
        let leader = leader.and_then(|leader| it.cluster.replica(leader, SOURCE));
        leader.map(|it| it.applied_index()).context("there is no leader")
    };
    operator.sqs("SendMessage", queue, json!({"MessageBody": "poison"}))?;
    operator.sqs("ReceiveMessage", queue, json!({}))?;
    let began = operator.now();
    let before = last_index(operator)?;
    let pending = operator.begin(host, sqs("ReceiveMessage", queue, input));
    if sends_next {
        operator.pass(NEXT_MESSAGE_AFTER)?;
        operator.sqs("SendMessage", queue, json!({"MessageBody": "next"}))?;
    }
    let mut response = operator.finish(pending)?.unwrap_or_default();
    Ok(Poll {
        message: response.pointer_mut("/Messages/0").map_or_default(Value::take),
        took: operator.now().saturating_sub(began),
        entries: last_index(operator)? - before,
    })
}
