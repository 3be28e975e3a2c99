//! A leader behind a firewall gives way once, and its queue groups return when the firewall is gone. The same firewall
//! at a follower or at all nodes moves no leader.

use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;
use serde_json::json;
use zonemq_faults::{LinkRule, Passage};
use zonemq_scenario::{Size, Store};

use super::operator::Operator;
use crate::cluster::HostIndex;
use crate::cluster::software::Layout;
use crate::script::Scripted;
use crate::world::SimRandom;

const SECOND: Duration = Duration::from_secs(1);
/// Leadership has left an unreachable node after this time.
const MOVE_LIMIT: Duration = Duration::from_secs(8);
/// Longer than the pause between two hand-overs of the placement.
const WATCH_TIME: Duration = Duration::from_secs(35);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let (zones, nodes_per_zone, queue_groups) = [(3, 1, 0), (3, 1, 3), (5, 1, 0), (3, 2, 2)][(seed / 2 % 4) as usize];
    let passage = if seed.is_multiple_of(2) { Passage::Refused } else { Passage::Dropped };
    let size = Size { zones, nodes_per_zone, ..Size::default() };
    let layout = Layout { queue_groups, leaves_slow_zones: true, takes_detours: true, ..Store::default().into() };
    let mut operator = Operator::start(seed, size, layout)?;
    operator.sqs("CreateQueue", "q", json!({}))?;
    operator.pass(Duration::from_millis(SimRandom::new(seed, "phase").draw(|rng| rng.random_range(0..2_000))))?;
    let result = at_a_follower(&mut operator, passage)
        .context("at a follower")
        .and_then(|()| at_the_leader(&mut operator, passage).context("at the leader"))
        .and_then(|()| at_all_nodes(&mut operator, passage).context("at all nodes"));
    Ok(operator.violations(result))
}

fn at_a_follower(operator: &mut Operator, passage: Passage) -> anyhow::Result<()> {
    let before = operator.leaders();
    let is_leader = |host: &HostIndex| before.values().any(|(leader, _)| leader == host);
    // With as many queue groups as nodes, each node leads one.
    let Some(follower) = operator.cluster.indexes().find(|it| !is_leader(it)) else {
        return Ok(());
    };
    operator.contact = operator.cluster.leader().context("there is no leader")?;
    set_firewall(operator, &operator.cluster.others(follower), &[follower], passage);
    operator.expect_same_leaders(WATCH_TIME, &before)?;
    set_firewall(operator, &operator.cluster.others(follower), &[follower], Passage::Open);
    operator.settle()?;
    operator.expect_same_leaders(MOVE_LIMIT, &before)
}

fn at_the_leader(operator: &mut Operator, passage: Passage) -> anyhow::Result<()> {
    let wanted = operator.leaders();
    let old = operator.cluster.leader().context("there is no leader")?;
    let others = operator.cluster.others(old);
    operator.contact = others[0];
    set_firewall(operator, &others, &[old], passage);
    operator.pass(MOVE_LIMIT)?;
    let moved = operator.leaders();
    for (group, (_, term)) in &wanted {
        let has_left = moved.get(group).is_some_and(|(host, new_term)| *host != old && *new_term <= term + 2);
        ensure!(has_left, "after {MOVE_LIMIT:?}, the leaders have moved from {wanted:?} to {moved:?}");
    }
    operator.expect_same_leaders(WATCH_TIME, &moved)?;
    operator.contact = old;
    operator.expect_same_leaders(SECOND, &moved).context("the clients of the former leader")?;

    set_firewall(operator, &others, &[old], Passage::Open);
    operator.wait_for("the queue groups return to their wanted leaders", |operator| {
        let mut queue_groups = wanted.iter().skip(1);
        queue_groups.all(|(group, (host, _))| operator.cluster.leader_of(*group) == Some(*host))
    })?;
    operator.settle()
}

/// Only the leader can connect to other nodes, so its heartbeats pass, and no other voter could replace it. With queue
/// groups, the other leaders would lose their majorities.
fn at_all_nodes(operator: &mut Operator, passage: Passage) -> anyhow::Result<()> {
    if !operator.groups().is_empty() {
        return Ok(());
    }
    let before = operator.leaders();
    let leader = operator.cluster.leader().context("there is no leader")?;
    let all: Vec<HostIndex> = operator.cluster.indexes().collect();
    operator.contact = leader;
    set_firewall(operator, &operator.cluster.others(leader), &all, passage);
    operator.expect_same_leaders(WATCH_TIME, &before)?;
    set_firewall(operator, &all, &all, Passage::Open);
    operator.expect_same_leaders(MOVE_LIMIT, &before)
}

fn set_firewall(operator: &Operator, openers: &[HostIndex], listeners: &[HostIndex], passage: Passage) {
    let ip = |host: &HostIndex| operator.cluster.host(*host).ip;
    for from in openers.iter().map(ip) {
        for to in listeners.iter().map(ip).filter(|to| *to != from) {
            operator.cluster.fabric.set(from, to, LinkRule::passing(passage));
        }
    }
}
