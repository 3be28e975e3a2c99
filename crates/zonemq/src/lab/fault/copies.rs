//! Which copies of the application a fault hits, and what happens to them.
//!
//! A copy lives in a zone, so it shares the faults of that zone, and not those of a node or a role. `kill zone:a` kills the
//! copies there, and `kill n1` does not.

use std::collections::BTreeSet;

use zonemq_faults::{Effect, LinkRule};
use zonemq_scenario::{Members, Target};

use crate::failure::Failure;
use crate::local::cluster::DataFolder;
use crate::local::copies::{self, CopyReport, State};
use crate::local::stopped_nodes::{self, PlacedCopy, StopKind};

/// The zones that a target names.
pub(super) fn zones(target: &Target, members: &Members) -> Result<BTreeSet<String>, Failure> {
    let mut nodes = Vec::new();
    for zone in target.parts().into_iter().filter(|it| it.is_zone()) {
        nodes.extend(zone.resolve(members)?);
    }
    Ok(members.nodes.iter().filter(|it| nodes.contains(&it.id)).map(|it| it.zone.clone()).collect())
}

/// The copies that a target names, and those in its zones.
pub(super) fn of_target(target: &Target, members: &Members, all: &[PlacedCopy]) -> Result<Vec<String>, Failure> {
    let mut named = Vec::new();
    for part in target.parts() {
        let Target::Process(name) = part else { continue };
        if all.is_empty() {
            part.resolve(members)?;
        } else if !all.iter().any(|it| it.is_named(name)) {
            let known: Vec<&str> = all.iter().map(|it| it.name.as_str()).collect();
            return Err(Failure::Usage(format!(
                "{name:?} is neither a target such as n1 or zone:a, nor one of the processes {}",
                known.join(", ")
            )));
        }
        named.push(name);
    }
    let zones = zones(target, members)?;
    let hit = all.iter().filter(|it| zones.contains(&it.zone) || named.iter().any(|name| it.is_named(name)));
    Ok(hit.map(|it| it.name.clone()).collect())
}

/// The zones that cannot reach a majority of the nodes once these groups are separated. Nodes in no group reach all others.
pub(super) fn zones_without_majority(sides: &[Vec<u64>], members: &Members) -> BTreeSet<String> {
    let voters: Vec<u64> = members.ids().filter(|id| !members.without_vote.contains(id)).collect();
    let reaches_majority = |side: &&Vec<u64>| {
        let is_reached = |id: &&u64| side.contains(id) || sides.iter().all(|other| !other.contains(id));
        2 * voters.iter().filter(is_reached).count() > voters.len()
    };
    let cut: Vec<u64> = sides.iter().filter(|side| !reaches_majority(side)).flatten().copied().collect();
    let zones_with = |is_cut: bool| -> BTreeSet<String> {
        members.nodes.iter().filter(|it| cut.contains(&it.id) == is_cut).map(|it| it.zone.clone()).collect()
    };
    &zones_with(true) - &zones_with(false)
}

/// The effects that apply a rule to the copies in these zones, and the names of the copies.
pub(super) fn on_their_way(zones: &BTreeSet<String>, rule: LinkRule, all: &[PlacedCopy]) -> (Vec<Effect>, Vec<String>) {
    let hit = || all.iter().filter(|it| zones.contains(&it.zone));
    let zones: BTreeSet<&String> = hit().map(|it| &it.zone).collect();
    let effects = zones.into_iter().map(|zone| Effect::Copies { zone: zone.clone(), rule });
    (effects.collect(), hit().map(|it| it.name.clone()).collect())
}

/// Waits until the supervisor has stopped these copies, which `faults.json` names already. Returns a sentence about the
/// messages of each one.
pub(super) async fn until_stopped(
    folder: &DataFolder,
    names: &[String],
    how: StopKind,
    before: &[CopyReport],
) -> Result<Vec<String>, Failure> {
    let state = if how == StopKind::Killed { State::Killed } else { State::Paused };
    let is_hit = |it: &CopyReport| names.contains(&it.status.name);
    copies::until_all(folder, |it| !is_hit(it) || [state, State::Stopped].contains(&it.status.state)).await?;
    let had_process =
        |it: &CopyReport| before.iter().any(|old| old.status.name == it.status.name && old.status.pid.is_some());
    let stopped =
        copies::read(folder).into_iter().filter(|it| is_hit(it) && it.status.state == state && had_process(it));
    let sentences = stopped.filter_map(|it| {
        let work = if how == StopKind::Killed { it.last_ending } else { it.paused_work };
        Some(work?.describe_messages(&it.status.name))
    });
    Ok(sentences.collect())
}

/// Lets these copies run again, and waits until they do.
pub(super) async fn release(folder: &DataFolder, names: &[String]) -> Result<(), Failure> {
    if names.is_empty() {
        return Ok(());
    }
    stopped_nodes::release_copies(folder, names).await?;
    let is_back = |it: &CopyReport| !matches!(it.status.state, State::Killed | State::Paused | State::Restarting);
    Ok(copies::until_all(folder, |it| is_back(it) || !names.contains(&it.status.name)).await?)
}
