//! Leadership leaves a zone whose links are slow or lossy, once, and queue groups return when it is well again. Links that
//! are all alike move nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use rand::Rng;
use serde_json::json;
use zonemq_faults::LinkRule;
use zonemq_raft::GroupId;
use zonemq_scenario::{Size, Store};

use super::operator::Operator;
use crate::cluster::HostIndex;
use crate::script::Scripted;
use crate::software::Layout;
use crate::world::SimRandom;

const SECOND: Duration = Duration::from_secs(1);
/// Leadership has left a slow zone after this time.
const MOVE_LIMIT: Duration = Duration::from_secs(20);
/// Longer than the pause between two hand-overs of the placement.
const WATCHED: Duration = Duration::from_secs(40);

/// The leader and the term of each group that has a leader.
type Leaders = BTreeMap<GroupId, (HostIndex, u64)>;

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let random = SimRandom::new(seed, "slow zone");
    let (size, queue_groups) = match seed % 4 {
        0 => (size(3, 1), 0),
        1 => (size(3, 1), 3),
        2 => (size(5, 1), 0),
        _ => (size(3, 2), 2),
    };
    let layout = Layout {
        queue_groups,
        leaves_slow_zones: true,
        ..Store::default().into()
    };
    let mut operator = Operator::start(seed, size, layout)?;
    let latency_millis = random.draw(|rng| rng.random_range(0..=10));
    let near = LinkRule {
        latency_millis,
        ..LinkRule::default()
    };
    let jittery = LinkRule {
        jitter_millis: random.draw(|rng| rng.random_range(1..=80)),
        ..near
    };
    let slow = match random.draw(|rng| rng.random_range(40..=160)) {
        ..=120 => LinkRule {
            latency_millis: random.draw(|rng| rng.random_range(40..=120)),
            ..near
        },
        _ => LinkRule { loss: 0.2, ..near },
    };
    let result = equal_links(&mut operator, jittery)
        .context("equal links")
        .and_then(|()| slow_zone(&mut operator, near, slow).context("slow zone"));
    let mut violations = std::mem::take(&mut operator.invariants.violations);
    violations.extend(result.err().map(|error| format!("{error:#}")));
    Ok(violations)
}

fn size(zones: u8, nodes_per_zone: u8) -> Size {
    Size {
        zones,
        nodes_per_zone,
        ..Size::default()
    }
}

fn equal_links(operator: &mut Operator, rule: LinkRule) -> anyhow::Result<()> {
    operator.sqs("CreateQueue", "q", json!({}))?;
    let before = leaders(operator);
    set_all_links(operator, rule);
    send_for(operator, WATCHED)?;
    let after = leaders(operator);
    ensure!(
        after == before,
        "leaders have moved from {before:?} to {after:?}"
    );
    Ok(())
}

fn slow_zone(operator: &mut Operator, near: LinkRule, slow: LinkRule) -> anyhow::Result<()> {
    let wanted = leaders(operator);
    let cluster = &operator.cluster;
    let zone = &cluster
        .host(cluster.leader().context("there is no leader")?)
        .zone;
    let (inside, outside): (Vec<_>, Vec<_>) = cluster
        .indexes()
        .partition(|it| cluster.host(*it).zone == *zone);
    operator.contact = outside[0];
    set_all_links(operator, near);
    operator.set_links(&inside, slow);
    send_for(operator, MOVE_LIMIT)?;
    let moved = leaders(operator);
    ensure!(
        moved.len() == wanted.len() && moved.values().all(|(host, _)| outside.contains(host)),
        "with {slow:?}, the leaders are {moved:?} after {MOVE_LIMIT:?}"
    );
    send_for(operator, WATCHED)?;
    let later = leaders(operator);
    ensure!(
        later == moved,
        "leaders have moved again, from {moved:?} to {later:?}"
    );

    set_all_links(operator, near);
    let is_back = |operator: &Operator| {
        let mut queue_groups = wanted.iter().skip(1);
        queue_groups.all(|(group, (host, _))| operator.cluster.leader_of(*group) == Some(*host))
    };
    operator.wait_for("the queue groups return to their wanted leaders", is_back)
}

fn set_all_links(operator: &Operator, rule: LinkRule) {
    for host in operator.cluster.indexes() {
        operator.set_links(&[host], rule);
    }
}

/// Each send must succeed.
fn send_for(operator: &mut Operator, time: Duration) -> anyhow::Result<()> {
    let end = operator.now() + time;
    while operator.now() < end {
        operator.sqs("SendMessage", "q", json!({"MessageBody": "m"}))?;
        operator.pass((SECOND / 2).min(end.saturating_sub(operator.now())))?;
    }
    Ok(())
}

fn leaders(operator: &Operator) -> Leaders {
    let cluster = &operator.cluster;
    let of_group = |group| {
        let host = cluster.leader_of(group)?;
        Some((group, (host, cluster.replica(host, group)?.term())))
    };
    let groups = operator.groups().into_iter().chain([GroupId::CLUSTER]);
    groups.filter_map(of_group).collect()
}
