//! A FIFO topic feeds a spread queue while the cluster leaves rules 12, under which the home forwards its messages. The
//! link between the home and the owner is slow. The order must hold, and the messages must go straight in the end.

use std::time::Duration;

use anyhow::{Context, ensure};
use rand::Rng;
use serde_json::json;
use zonemq_faults::LinkRule;
use zonemq_node::RulesVersion;
use zonemq_queue::spread::Spread;
use zonemq_raft::GroupId;
use zonemq_scenario::{Size, Store};

use super::operator::Operator;
use crate::cluster::builds::Builds;
use crate::cluster::software::Layout;
use crate::script::Scripted;
use crate::world::SimRandom;

const ORIGIN: GroupId = GroupId(1);
const HOME: GroupId = GroupId(2);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let (size, layout) = (
        Size {
            nodes_per_zone: 3,
            ..Size::default()
        },
        Layout {
            queue_groups: 3,
            ..Store::default().into()
        },
    );
    let mut operator =
        Operator::with_builds(seed, size, layout, Builds::Upgraded(RulesVersion(12)))?;
    let result = publish_through_switch(&mut operator, &SimRandom::new(seed, "upgrade"))
        .context("group order");
    Ok(operator.violations(result))
}

fn publish_through_switch(operator: &mut Operator, random: &SimRandom) -> anyhow::Result<()> {
    let owner = if random.draw(|rng| rng.random_bool(0.25)) {
        ORIGIN
    } else {
        GroupId(3)
    };
    let (topic, queue) = (
        operator.name_in(ORIGIN)? + ".fifo",
        operator.name_in(HOME)? + ".fifo",
    );
    operator.create_queue(&queue, &json!({"FifoQueue": "true", "DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId"}))?;
    operator.spread(&queue)?;
    let publish = operator.subscribe(&topic, &queue)?
        + "&MessageGroupId="
        + operator.message_group_of(owner)?.as_str();
    for host in operator.cluster.indexes() {
        operator.restart(&[host], Duration::from_millis(100))?;
        operator.pass(Duration::from_millis(700))?;
    }
    let slow = LinkRule {
        latency_millis: random.draw(|rng| rng.random_range(100..250)),
        ..LinkRule::default()
    };
    for from in operator.hosts_of(HOME) {
        for to in operator.hosts_of(owner) {
            let cluster = &operator.cluster;
            cluster
                .fabric
                .set(cluster.host(from).ip, cluster.host(to).ip, slow);
        }
    }
    let (end, mut sent) = (operator.now() + Duration::from_secs(6), Vec::new());
    while operator.now() < end {
        let number = sent.len();
        operator.sns(&format!(
            "{publish}&MessageDeduplicationId={number}&Message={number}"
        ))?;
        sent.push(number.to_string());
        // With a pause of more than 0.1 s, the origin's own channel is empty at the next publish.
        operator.pass(Duration::from_millis(
            random.draw(|rng| rng.random_range(60..160)),
        ))?;
    }
    operator.wait_for("the home stops forwarding", |it| {
        it.views_of(&queue)
            .into_iter()
            .all(|view| view.is_some_and(Spread::has_stopped_forwarding))
    })?;
    operator.contact = operator.hosts_of(owner)[0];
    for expected in sent.chunks(10) {
        let response = operator.sqs(
            "ReceiveMessage",
            &queue,
            json!({"MaxNumberOfMessages": 10, "WaitTimeSeconds": 5}),
        )?;
        let messages = response["Messages"]
            .as_array()
            .context("messages are missing")?;
        let bodies: Vec<&str> = messages
            .iter()
            .filter_map(|it| it["Body"].as_str())
            .collect();
        ensure!(
            bodies == expected,
            "{expected:?} were published, and have arrived as {bodies:?}"
        );
        for message in messages {
            operator.sqs(
                "DeleteMessage",
                &queue,
                json!({"ReceiptHandle": message["ReceiptHandle"]}),
            )?;
        }
    }
    Ok(())
}
