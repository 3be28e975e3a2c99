//! A recovery or a backup can set one group back, so that it forgets a spread queue, its settings or its deletion. The
//! leader of the cluster's own group compares what all groups know, and has the homes restore what differs.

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
use zonemq_world::World;

use crate::cluster_query::group_queries::GroupQuery;
use crate::leader::service::LeaderService;
use crate::node_state::NodeState;

/// The pause between two comparisons of so many queues. With more, it is longer.
const PAUSE: Duration = Duration::from_secs(2);
const QUEUES_PER_PAUSE: usize = 500;

/// What each group knows of a queue, beginning with the cluster's own.
type Views = Vec<Option<Spread>>;

/// Runs until the node stops.
pub(crate) async fn run<W: World>(node: Arc<NodeState<W>>) {
    node.groups.until_directory().await;
    let lead = || async {
        // A new leader compares once even if its node knows no spread queue: it may be the one that has forgotten.
        let (mut is_due, mut before, mut pauses) = (true, BTreeMap::new(), 1);
        loop {
            // A home that was set back serves nothing until it is repaired.
            sleep(if before.is_empty() { PAUSE } else { PAUSE / 4 } * pauses).await;
            let rules = node.cluster().read(|state| state.cluster().rules);
            is_due |= node.groups.spread_queues() > 0;
            if !is_due || !rules.supports_spread_queues() || !node.groups.have_leaders() {
                continue;
            }
            let Some(mut queues) = ask_all_groups(&node).await else {
                continue;
            };
            is_due = !queues.is_empty();
            pauses = u32::try_from(1 + queues.len() / QUEUES_PER_PAUSE).unwrap_or(u32::MAX);
            queues.retain(|_, views| views.iter().any(|it| *it != views[0]));
            // Copies that are on their way have arrived by the next comparison.
            for (queue, views) in queues
                .iter()
                .filter(|(queue, views)| before.get(*queue) == Some(*views))
            {
                restore(&node, queue, views).await;
            }
            before = queues;
        }
    };
    node.groups
        .of_cluster()
        .while_leading(node.config.id, lead)
        .await;
}

/// `None` unless all groups answer.
async fn ask_all_groups<W: World>(node: &NodeState<W>) -> Option<BTreeMap<QueueKey, Views>> {
    let groups = node.groups.directory().all_groups();
    let asked = groups.map(|group| {
        GroupQuery::SpreadQueues.ask(node, node.groups.route(group), |it| known_in(node, it))
    });
    let answers = join_all(asked).await.into_iter();
    let answers = answers.map(|it| Some(BTreeMap::from_iter(it.ok()??)));
    let answers: Vec<BTreeMap<QueueKey, Spread>> = answers.collect::<Option<_>>()?;
    let queues: BTreeSet<&QueueKey> = answers.iter().flat_map(BTreeMap::keys).collect();
    let views = |queue| answers.iter().map(|it| it.get(queue).copied()).collect();
    Some(
        queues
            .into_iter()
            .map(|queue| (queue.clone(), views(queue)))
            .collect(),
    )
}

/// The spread queues that a group knows now. An old state could bring a deleted queue back.
pub(crate) async fn known_in<W: World>(
    node: &NodeState<W>,
    replica: Arc<LeaderService>,
) -> Option<Vec<(QueueKey, Spread)>> {
    node.router.until_current(&replica).await.ok()?;
    let state = replica.group.read(Clone::clone);
    Some(
        state
            .spread_queues()
            .map(|(queue, spread)| (queue.clone(), spread))
            .collect(),
    )
}

/// If this fails, the next comparison finds the same difference.
async fn restore<W: World>(node: &NodeState<W>, queue: &QueueKey, views: &Views) {
    let of_partitions = (0..).map(GroupId).zip(views).skip(1);
    let latest = of_partitions
        .clone()
        .filter_map(|(group, view)| Some((view.map(|it| (it.id, it.revision))?, group)))
        .max();
    let mut settings: Option<Settings> = None;
    if let Some((_, group)) = latest {
        let here = |it: Arc<LeaderService>| ready(it.group.read(|state| state.settings_of(queue)));
        let question = GroupQuery::Settings(queue.clone());
        settings = question
            .ask(node, node.groups.route(group), here)
            .await
            .ok()
            .flatten();
        if settings.is_none() {
            return;
        }
    }
    tracing::warn!(
        queue = queue.name,
        "the groups disagree on a spread queue, as they can after a recovery: all get its newest settings"
    );
    let command = Command::Group(Box::new(GroupCommand::RestoreSpread(
        queue.clone(),
        settings,
    )));
    let home = node.groups.route_to_queue(queue);
    let _ = node.router.execute_single_group(home, &command, None).await;
    let rules = node.cluster().read(|state| state.cluster().rules);
    // A queue that its home does not know may have been deleted.
    if rules.deliver_to_owners() && matches!(views.get(home.id.0 as usize), Some(Some(_))) {
        for (group, _) in of_partitions.filter(|(_, view)| view.is_none()) {
            let (router, route) = (&node.router, node.groups.route(group));
            let _ = router.execute_single_group(route, &command, None).await;
        }
    }
}
