//! Receivers wait, some of them leave, and the leader fails while messages are sent. Each receiver that stays must get
//! one message. The judge cannot demand that, because a lost response may hide a message for a while.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use rand::RngExt;
use serde_json::json;
use zonemq_faults::{LinkRule, Passage};
use zonemq_queue::ids::QueueKey;
use zonemq_raft::GroupId;

use super::operator::{Operator, Pending, Request, arn, sqs};
use crate::cluster::HostIndex;
use crate::script::Scripted;
use crate::world::SimRandom;

const ROUNDS: usize = 12;

/// What happens while the messages are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    None,
    LeaderCrashes,
    LeaderIsCutOff,
    /// Another node, with the receiver that has waited longest, was cut off a moment ago.
    ReceiverIsCutOff,
}

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let random = SimRandom::new(seed, "waiting receivers");
    let random_below = |end: usize| random.draw(|rng| rng.random_range(0..end));
    let (nodes_per_zone, queue_groups) = [(1, 0), (1, 0), (1, 3), (2, 3)][random_below(4)];
    let mut operator = Operator::in_three_zones(seed, nodes_per_zone, queue_groups)?;
    let group = operator.groups()[0];
    let queue = operator.name_in(group)?;
    let key = QueueKey::of_arn(&arn("sqs", &queue)).context("the ARN is invalid")?;
    operator.create_queue(&queue, &json!({"VisibilityTimeout": "3600"}))?;
    let publish = operator.subscribe(&queue, &queue)?;

    for round in 0..ROUNDS {
        operator.settle()?;
        // Nodes that were gone connect again.
        operator.pass(Duration::from_secs(2))?;
        let leader = operator.cluster.leader_of(group).context("there is no leader")?;
        let failure = [Failure::None, Failure::LeaderCrashes, Failure::LeaderIsCutOff, Failure::ReceiverIsCutOff]
            [random_below(4)];
        let others = operator.cluster.others(leader);
        let victim = if failure == Failure::ReceiverIsCutOff { others[random_below(others.len())] } else { leader };
        let is_safe = |host: &HostIndex| failure == Failure::None || *host != victim;
        let hosts: Vec<HostIndex> = operator.cluster.indexes().filter(is_safe).collect();
        let any_host = || hosts[random_below(hosts.len())];

        let receive = || sqs("ReceiveMessage", &queue, json!({"WaitTimeSeconds": 20}));
        let cut_off = (victim != leader).then(|| operator.begin(victim, receive()));
        operator.pass(Duration::from_millis(200))?;
        let mut receivers: Vec<Pending> = (0..6).map(|_| operator.begin(any_host(), receive())).collect();
        operator.pass(Duration::from_millis(200))?;
        for _ in 0..random_below(5) {
            receivers.swap_remove(random_below(receivers.len()));
        }
        operator.pass(Duration::from_millis(200))?;
        if cut_off.is_some() {
            operator.set_links(&[victim], LinkRule::passing(Passage::Held));
            operator.pass(Duration::from_millis(2_500))?;
            drop(cut_off);
        }

        let bodies: BTreeSet<String> = (0..receivers.len()).map(|it| format!("{round}-{it}")).collect();
        let sends = bodies.iter().map(|body| {
            let request = match random_below(2) {
                0 => sqs("SendMessage", &queue, json!({"MessageBody": body})),
                _ => Request::Sns(format!("{publish}&Message={body}")),
            };
            operator.begin(any_host(), request)
        });
        let sends: Vec<Pending> = sends.collect();
        let delay = Duration::from_millis(random_below(8) as u64);
        fail_leader(&mut operator, (leader, group), failure, delay)?;
        let mut violations = Vec::new();
        for send in sends {
            operator.finish(send)?.context("a send has failed")?;
        }
        let replica = operator.cluster.replica(leader, group);
        if failure == Failure::None && replica.is_some_and(|it| it.read(|state| state.visible_messages(&key)) > 0) {
            violations.push("second commit: a send is acknowledged, and its receiver still waits".to_owned());
        }
        let mut received = BTreeSet::new();
        for receiver in receivers {
            let response = operator.finish(receiver)?.context("a receive has failed")?;
            received.extend(response["Messages"][0]["Body"].as_str().map(str::to_owned));
        }
        if received != bodies {
            violations.push(format!("hidden message: the receivers got {received:?} of {bodies:?} ({failure:?})"));
        }
        operator.set_links(&[victim], LinkRule::default());
        violations.extend(operator.invariants.take_violations());
        if !violations.is_empty() {
            return Ok(violations);
        }
    }
    Ok(Vec::new())
}

/// Lets the leader fail for a second, this long after it has appended its next entry.
fn fail_leader(
    operator: &mut Operator,
    (leader, group): (HostIndex, GroupId),
    failure: Failure,
    delay: Duration,
) -> anyhow::Result<()> {
    if matches!(failure, Failure::LeaderCrashes | Failure::LeaderIsCutOff) {
        // Aim for the moment at which the entry is in a follower's log, and the client has no response yet.
        let last_index = |it: &Operator| it.cluster.replica(leader, group).map(|it| it.status().last_log_index);
        let before = last_index(operator);
        operator.until(Duration::from_secs(1), |it| last_index(it) != before)?;
        operator.pass(delay)?;
    }
    match failure {
        Failure::None | Failure::ReceiverIsCutOff => {}
        Failure::LeaderCrashes => operator.restart(&[leader], Duration::from_secs(1))?,
        Failure::LeaderIsCutOff => {
            operator.set_links(&[leader], LinkRule::passing(Passage::Held));
            operator.pass(Duration::from_secs(1))?;
            operator.set_links(&[leader], LinkRule::default());
        }
    }
    Ok(())
}
