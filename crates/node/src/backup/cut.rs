//! Captures all groups at one moment, as far as a message could tell.
//!
//! A message that moves between two groups leaves the first only after it has reached the second. If the second were
//! captured before that and the first afterwards, neither would have it. So the leaders capture their states again and
//! again, until none has exchanged anything with another group between two rounds. They hold their channels meanwhile,
//! which usually takes a few milliseconds.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep, timeout};
use zonemq_admin::diagnosis::group_name;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::state::State;
use zonemq_raft::backup::{BackupSource, Captured};

use super::context::BackupContext;
use crate::routing::route::Route;

/// Elections take less, even several in a row.
const TIMEOUT: Duration = Duration::from_secs(15);
/// Shorter than the hold of the channels, which each round renews.
const ROUND_TIMEOUT: Duration = Duration::from_millis(2_500);
/// A delivery that was under way ends within a few rounds.
const MAX_ROUNDS: usize = 50;
const ROUND_PAUSE: Duration = Duration::from_millis(2);
/// Channels catch up in this time after a failed attempt.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The captured groups, by their numbers.
pub(super) type Cut = Vec<(BackupSource, Captured)>;

/// Returns why not, if a group does not serve for some time.
pub(super) async fn take(node: &BackupContext) -> Result<Cut, String> {
    let until = Instant::now() + TIMEOUT;
    loop {
        match attempt(node).await {
            Err(why) if Instant::now() < until => tracing::debug!(why, "a backup must wait"),
            result => return result,
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn attempt(node: &BackupContext) -> Result<Cut, String> {
    let routes = node
        .groups
        .directory()
        .all_groups()
        .map(|group| node.groups.route(group));
    let sources = routes.map(|route| source_of(node, route).map_err(|why| about(route.id.0, &why)));
    let mut sources: Vec<BackupSource> = sources.collect::<Result<_, _>>()?;
    let mut before = round(&mut sources).await?;
    if is_injected(Bug::BackupOfDifferentMoments) {
        return Ok(sources.into_iter().zip(before).collect());
    }
    for _ in 0..MAX_ROUNDS {
        let now = round(&mut sources).await?;
        let is_same = |(one, other): (&Captured, &Captured)| one.exchanges == other.exchanges;
        if before.iter().zip(&now).all(is_same) {
            if now.first().map(|own| own.groups as usize) != Some(sources.len()) {
                return Err("this node does not know all queue groups yet".to_owned());
            }
            let released = try_join_all(sources.iter_mut().map(BackupSource::release_channels));
            let released = timeout(ROUND_TIMEOUT, released).await;
            released
                .map_err(|_| "a leader does not respond")?
                .map_err(|error| error.to_string())?;
            return Ok(sources.into_iter().zip(now).collect());
        }
        before = now;
        sleep(ROUND_PAUSE).await;
    }
    Err("messages keep moving between the groups".to_owned())
}

fn source_of(node: &BackupContext, route: &Route) -> Result<BackupSource, String> {
    let leader = route.leader().filter(|_| node.groups.serves(route));
    let leader =
        leader.ok_or("it has no leader with a majority: `zonemq status` shows what to do")?;
    if leader == node.config.id {
        let replica = route.local_service().ok_or("it is moving")?;
        return Ok(BackupSource::here(&replica.group));
    }
    let build = |state: &State| state.cluster().nodes.get(&leader).map(|it| it.build.knows);
    if node
        .groups
        .cluster()
        .read(build)
        .is_some_and(|knows| !knows.supports_backup_files())
    {
        return Err(format!(
            "its leader n{leader} runs an earlier release: upgrade all nodes first"
        ));
    }
    BackupSource::at(&node.router.peers, leader, route.id).map_err(|error| error.to_string())
}

async fn round(sources: &mut [BackupSource]) -> Result<Vec<Captured>, String> {
    let captures = (0..).zip(sources).map(|(group, source)| async move {
        let captured = timeout(ROUND_TIMEOUT, source.capture()).await;
        let captured = captured.map_err(|_| about(group, &"its leader does not respond"))?;
        captured.map_err(|error| about(group, &error))
    });
    try_join_all(captures).await
}

/// Why a group cannot be read, in a sentence.
pub(super) fn about(group: u32, why: &impl std::fmt::Display) -> String {
    format!("{} cannot be read: {why}", group_name(group))
}
