//! A leader stops while all disks are slow. Its successor's election takes longer than an election timeout, and must
//! still be the only one.

use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;

use super::operator::Operator;
use crate::cluster::HostIndex;
use crate::script::Scripted;
use crate::world::SimRandom;

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 1, 0)?;
    let random = SimRandom::new(seed, "slow transfer");
    // If a vote takes longer than 0.6 s to store, openraft gives the transfer up, and an ordinary election follows.
    let result = (200..600).step_by(100).try_for_each(|min_millis| {
        let vote = Duration::from_millis(random.draw(|rng| rng.random_range(min_millis..min_millis + 90)));
        // The delay applies to the write, and again to the sync.
        transfer(&mut operator, vote / 2).with_context(|| format!("with votes of {vote:?}"))
    });
    Ok(operator.violations(result))
}

fn transfer(operator: &mut Operator, delay: Duration) -> anyhow::Result<()> {
    let all: Vec<HostIndex> = operator.cluster.indexes().collect();
    operator.pass(Duration::from_secs(2))?;
    let (old, before) = leader_and_term(operator).context("there is no leader")?;
    operator.set_sync_delay(&all, delay);
    operator.cluster.begin_shutdown(old);
    operator.pass(Duration::from_secs(6))?;
    operator.set_sync_delay(&all, Duration::ZERO);
    let (_, after) = leader_and_term(operator).context("there is no successor")?;
    ensure!(after == before + 1, "the transfer from term {before} has ended in term {after}");
    operator.restart(&[old], Duration::ZERO)?;
    operator.settle()
}

fn leader_and_term(operator: &Operator) -> Option<(HostIndex, u64)> {
    let leader = operator.cluster.leader()?;
    Some((leader, operator.cluster.group(leader)?.led_term()?))
}
