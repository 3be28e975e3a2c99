//! Captures the states of all Raft groups as a consistent cut, in which no message is lost between two groups.
//!
//! Messages move between groups through channels, and leave the first group only after they have reached the second. If the
//! second were captured before that and the first afterwards, neither would have the message. So the leaders capture their
//! states in rounds, until two successive rounds show that no group has exchanged anything with another (a "double
//! collect"). To make that likely, leaders pause their channels meanwhile, usually for a few milliseconds.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep, timeout};
use zonemq_admin::diagnosis::group_name;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_raft::backup::{BackupSource, Captured};

use super::context::BackupContext;
use crate::routing::route::Route;

/// How long a backup keeps trying to capture all groups. Even several elections in a row take less.
const TIMEOUT: Duration = Duration::from_secs(15);
/// How long one round may take. This is shorter than the pause of the channels, which each round renews.
const ROUND_TIMEOUT: Duration = Duration::from_millis(2_500);
/// The maximum number of rounds in one attempt. A delivery that was under way ends within a few rounds.
const MAX_ROUNDS: usize = 50;
const ROUND_PAUSE: Duration = Duration::from_millis(2);
/// The pause after a failed attempt, in which the channels catch up.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The captured state of each group, with the source from which to read it, in the order of the group numbers.
pub(super) type Cut = Vec<(BackupSource, Captured)>;

/// Captures all groups. An attempt that fails within [`TIMEOUT`] of the start is repeated. The error is the reason of the
/// last failed attempt.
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
    let routes = node.groups.directory().all_groups().map(|group| node.groups.route(group));
    let sources = routes.map(|route| source_of(node, route).map_err(|why| read_error(route.id.0, &why)));
    let mut sources: Vec<BackupSource> = sources.collect::<Result<_, _>>()?;
    let mut previous = round(&mut sources).await?;
    if is_injected(Bug::BackupOfDifferentMoments) {
        return Ok(sources.into_iter().zip(previous).collect());
    }
    for _ in 0..MAX_ROUNDS {
        let current = round(&mut sources).await?;
        let is_same = |(one, other): (&Captured, &Captured)| one.exchanges == other.exchanges;
        if previous.iter().zip(&current).all(is_same) {
            if current.first().map(|own| own.groups as usize) != Some(sources.len()) {
                return Err("this node does not know all queue groups yet".to_owned());
            }
            let released = try_join_all(sources.iter_mut().map(BackupSource::release_channels));
            let released = timeout(ROUND_TIMEOUT, released).await;
            released.map_err(|_| "a leader does not respond")?.map_err(|error| error.to_string())?;
            return Ok(sources.into_iter().zip(current).collect());
        }
        previous = current;
        sleep(ROUND_PAUSE).await;
    }
    Err("messages keep moving between the groups".to_owned())
}

fn source_of(node: &BackupContext, route: &Route) -> Result<BackupSource, String> {
    let leader = route.leader().filter(|_| node.groups.serves(route));
    let leader = leader.ok_or("it has no leader with a majority: `zonemq status` shows what to do")?;
    if leader == node.config.id {
        let replica = route.local_service().ok_or("it is moving")?;
        return Ok(BackupSource::here(&replica.group));
    }
    BackupSource::at(&node.dispatcher.peers, leader, route.id).map_err(|error| error.to_string())
}

async fn round(sources: &mut [BackupSource]) -> Result<Vec<Captured>, String> {
    let captures = (0..).zip(sources).map(|(group, source)| async move {
        let captured = timeout(ROUND_TIMEOUT, source.capture()).await;
        let captured = captured.map_err(|_| read_error(group, &"its leader does not respond"))?;
        captured.map_err(|error| read_error(group, &error))
    });
    try_join_all(captures).await
}

/// Formats the error message for a group that cannot be read.
pub(super) fn read_error(group: u32, why: &impl std::fmt::Display) -> String {
    format!("{} cannot be read: {why}", group_name(group))
}
