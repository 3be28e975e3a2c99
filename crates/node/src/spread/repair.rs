//! Repairs spread queues on which the groups disagree (anti-entropy).
//!
//! Every queue group stores the settings of every spread queue, with a revision. A recovery or a restore can set one group
//! back, so that it forgets a queue, a change of its settings, or its deletion. The leader of the cluster's own group
//! therefore compares what the groups know. If the same difference shows twice in a row, it gives the newest settings to
//! the queue's home group, which is in charge of passing them on.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::command::Command;
use zonemq_queue::ids::{GroupId, QueueKey};
use zonemq_queue::spread::{Settings, Spread};

use crate::cluster_query::group_queries::GroupQuery;
use crate::leader::service::LeaderService;
use crate::routing::dispatcher::Dispatcher;

/// The pause between two comparisons. It grows by this much for each `QUEUES_PER_PAUSE` spread queues.
const PAUSE: Duration = Duration::from_secs(2);
const QUEUES_PER_PAUSE: usize = 500;

/// Each answering group's record of one spread queue; `None` if that group does not know the queue.
type Views = BTreeMap<GroupId, Option<Spread>>;

/// Compares and repairs spread queues while this node leads the cluster's own group. Runs until the node stops.
pub(crate) async fn run(dispatcher: Dispatcher) {
    dispatcher.groups.until_directory().await;
    let lead = || async {
        // A new leader compares once even if its node knows no spread queue: it may be the one that has forgotten.
        let mut is_due = true;
        let mut before = BTreeMap::new();
        let mut pauses = 1;
        loop {
            // Look again sooner after a difference, because a home group that was set back serves nothing until it is
            // repaired.
            sleep(if before.is_empty() { PAUSE } else { PAUSE / 4 } * pauses).await;
            is_due |= dispatcher.groups.spread_queues() > 0;
            if !is_due {
                continue;
            }
            let (mut queues, have_all_answered) = ask_groups(&dispatcher).await;
            is_due = !queues.is_empty() || !have_all_answered;
            pauses = u32::try_from(1 + queues.len() / QUEUES_PER_PAUSE).unwrap_or(u32::MAX);
            queues.retain(|_, views| views.values().any(|it| Some(it) != views.values().next()));
            // Repair only differences that have not changed since the last comparison. Others may be changes that are on
            // their way.
            for (queue, views) in queues.iter().filter(|(queue, views)| before.get(*queue) == Some(*views)) {
                restore(&dispatcher, queue, views, have_all_answered).await;
            }
            before = queues;
        }
    };
    dispatcher.groups.of_cluster().while_leading(dispatcher.me, lead).await;
}

/// Asks all groups for their spread queues. Returns the views of each queue, and whether all groups have answered.
async fn ask_groups(dispatcher: &Dispatcher) -> (BTreeMap<QueueKey, Views>, bool) {
    let groups = dispatcher.groups.directory().all_groups();
    let queries = groups.map(|group| async move {
        let route = Some(dispatcher.groups.route(group)).filter(|it| dispatcher.groups.reaches(it))?;
        let known = GroupQuery::SpreadQueues.ask_with_detour(dispatcher, route, |it| known_in(dispatcher, it));
        Some((group, BTreeMap::from_iter(known.await.ok()??)))
    });
    let answers: Vec<Option<(GroupId, BTreeMap<QueueKey, Spread>)>> = join_all(queries).await;
    let answered = || answers.iter().flatten();
    let queues: BTreeSet<&QueueKey> = answered().flat_map(|(_, it)| it.keys()).collect();
    let views = |queue| answered().map(|(group, it)| (*group, it.get(queue).copied())).collect();
    let queues = queues.into_iter().map(|queue| (queue.clone(), views(queue)));
    (queues.collect(), answers.iter().all(Option::is_some))
}

/// The spread queues of a replica, after it has caught up with its leader. An old state could bring a deleted queue back.
pub(crate) async fn known_in(dispatcher: &Dispatcher, replica: Arc<LeaderService>) -> Option<Vec<(QueueKey, Spread)>> {
    dispatcher.until_current(&replica).await.ok()?;
    let state = replica.group.read(Clone::clone);
    Some(state.spread_queues().map(|(queue, spread)| (queue.clone(), spread)).collect())
}

/// Makes the groups agree on the newest settings of a queue, or on its deletion if no queue group has it. If this fails,
/// the next comparison finds the same difference.
async fn restore(dispatcher: &Dispatcher, queue: &QueueKey, views: &Views, have_all_answered: bool) {
    let partition_views =
        views.iter().map(|(group, view)| (*group, view)).filter(|(group, _)| *group != GroupId::CLUSTER);
    let latest =
        partition_views.clone().filter_map(|(group, view)| Some((view.map(|it| (it.id, it.revision))?, group))).max();
    let home = dispatcher.groups.route_to_queue(queue);
    // The repair goes through the home group, so that group must have answered. Newer settings can be taken from any
    // partition, but the queue counts as deleted only if all groups have answered, and no partition has it.
    if !views.contains_key(&GroupId(home.id.0)) || (latest.is_none() && !have_all_answered) {
        return;
    }
    let mut settings: Option<Settings> = None;
    if let Some((newest, group)) = latest {
        let read_locally = |it: Arc<LeaderService>| ready(it.group.read(|state| state.settings_of(queue)));
        let question = GroupQuery::Settings(queue.clone());
        settings = question
            .ask_with_detour(dispatcher, dispatcher.groups.route(group), read_locally)
            .await
            .ok()
            .flatten()
            // Ignore older settings, from another replica than the one that answered before.
            .filter(|it| (it.spread.id, it.spread.revision) >= newest);
        if settings.is_none() {
            return;
        }
    }
    tracing::warn!(
        queue = queue.name,
        "the groups disagree on a spread queue, as they can after a recovery: all get its newest settings"
    );
    let command = Command::Group(Box::new(GroupCommand::RestoreSpread(queue.clone(), settings)));
    let _ = dispatcher.execute_single_group(home, &command, None).await;
    // Restore missing partitions directly only if the home knows the queue. Otherwise it may have been deleted.
    if matches!(views.get(&GroupId(home.id.0)), Some(Some(_))) {
        for (group, _) in partition_views.filter(|(_, view)| view.is_none()) {
            let route = dispatcher.groups.route(group);
            let _ = dispatcher.execute_single_group(route, &command, None).await;
        }
    }
}
