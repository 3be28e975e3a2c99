//! Leadership moves exactly once out of a zone whose links are slow, narrow or lossy, and queue groups return when the
//! links have recovered. If all links are alike, no leader moves.

use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;
use serde_json::json;
use zonemq_faults::LinkRule;
use zonemq_raft::GroupId;
use zonemq_scenario::{Size, Store};

use super::operator::Operator;
use crate::cluster::HostIndex;
use crate::cluster::software::Layout;
use crate::world::SimRandom;

const SECOND: Duration = Duration::from_secs(1);
/// Leadership has left a slow zone after this time.
const MOVE_LIMIT: Duration = Duration::from_secs(20);
/// Longer than the pause between two hand-overs of the placement.
const WATCH_TIME: Duration = Duration::from_secs(40);
/// For a moment, each sync takes this much longer. That must not make the slow zone look as good as the others.
const BRIEF_SYNC_DELAY: Duration = Duration::from_millis(300);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let random = SimRandom::new(seed, "slow zone");
    let (size, queue_groups) = match seed % 4 {
        0 => (size(3, 1), 0),
        1 => (size(3, 1), 3),
        2 => (size(5, 1), 1),
        _ => (size(3, 2), 2),
    };
    let layout = Layout { queue_groups, leaves_slow_zones: true, ..Store::default().into() };
    let mut operator = Operator::start(seed, size, layout)?;
    let latency_millis = random.draw(|rng| rng.random_range(0..=10));
    let near = LinkRule { latency_millis, ..LinkRule::default() };
    let jittery = LinkRule { jitter_millis: random.draw(|rng| rng.random_range(1..=80)), ..near };
    let slow = match random.draw(|rng| rng.random_range(40..=160)) {
        _ if seed % 3 == 2 => LinkRule { bytes_per_second: Some(100_000), ..near },
        ..=120 => LinkRule { latency_millis: random.draw(|rng| rng.random_range(40..=120)), ..near },
        _ => LinkRule { loss: 0.2, ..near },
    };
    let result = equal_links(&mut operator, jittery)
        .context("equal links")
        .and_then(|()| slow_zone(&mut operator, near, slow).context("slow zone"))
        .and_then(|()| hub(&mut operator).context("hub"));
    Ok(operator.violations(result))
}

fn size(zones: u8, nodes_per_zone: u8) -> Size {
    Size { zones, nodes_per_zone, ..Size::default() }
}

fn equal_links(operator: &mut Operator, rule: LinkRule) -> anyhow::Result<()> {
    operator.sqs("CreateQueue", "q", json!({}))?;
    let before = operator.leaders();
    set_all_links(operator, rule);
    operator.expect_same_leaders(WATCH_TIME, &before)
}

fn slow_zone(operator: &mut Operator, near: LinkRule, slow: LinkRule) -> anyhow::Result<()> {
    let wanted = operator.leaders();
    let cluster = &operator.cluster;
    let zone = &cluster.host(cluster.leader().context("there is no leader")?).zone;
    let (inside, outside): (Vec<_>, Vec<_>) = cluster.indexes().partition(|it| cluster.host(*it).zone == *zone);
    operator.contact = outside[0];
    set_all_links(operator, near);
    operator.set_links(&inside, slow);
    operator.send_for(MOVE_LIMIT)?;
    let moved = operator.leaders();
    ensure!(
        moved.len() == wanted.len() && moved.values().all(|(host, _)| outside.contains(host)),
        "with {slow:?}, the leaders are {moved:?} after {MOVE_LIMIT:?}"
    );
    operator.send_for(WATCH_TIME / 2)?;
    let all: Vec<HostIndex> = operator.cluster.indexes().collect();
    operator.set_sync_delay(&all, BRIEF_SYNC_DELAY);
    operator.send_for(2 * SECOND)?;
    operator.set_sync_delay(&all, Duration::ZERO);
    operator.expect_same_leaders(WATCH_TIME, &moved)?;

    set_all_links(operator, near);
    let is_back = |operator: &Operator| {
        let mut queue_groups = wanted.iter().skip(1);
        queue_groups.all(|(group, (host, _))| operator.cluster.leader_of(*group) == Some(*host))
    };
    operator.wait_for("the queue groups return to their wanted leaders", is_back)
}

/// One node is near all others, which are far from each other. Among five voters, only that node has a near majority, so a
/// queue group must stay there although its wanted leader is near.
fn hub(operator: &mut Operator) -> anyhow::Result<()> {
    let group = GroupId(1);
    let hosts = operator.hosts_of(group);
    let wanted = operator.cluster.leader_of(group);
    let Some(&hub) = hosts.iter().find(|it| Some(**it) != wanted).filter(|_| hosts.len() == 5) else {
        return Ok(());
    };
    let far = LinkRule { latency_millis: 50, ..LinkRule::default() };
    set_all_links(operator, far);
    operator.set_links(&[hub], LinkRule::default());
    operator.send_for(MOVE_LIMIT)?;
    let moved = operator.leaders();
    ensure!(moved.values().all(|(host, _)| *host == hub), "the leaders are {moved:?}");
    operator.expect_same_leaders(WATCH_TIME, &moved)
}

fn set_all_links(operator: &Operator, rule: LinkRule) {
    for host in operator.cluster.indexes() {
        operator.set_links(&[host], rule);
    }
}
