//! Polls the leaders of all groups for the message counts of their partitions of spread queues, so that this node can show
//! each spread queue as a whole.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use crate::cluster_query::group_queries::GroupQuery;
use crate::cluster_query::inspection::Inspection;
use crate::cluster_query::peer::query_link;
use crate::leader::service::LeaderService;
use crate::routing::dispatcher::Dispatcher;
use crate::statistics::partition_readings::GroupReadings;

/// The pause between two polls. It grows by this much for each `QUEUES_PER_PAUSE` spread queues.
const PAUSE: Duration = Duration::from_secs(1);
const QUEUES_PER_PAUSE: usize = 100;

/// Polls the partitions while the cluster has spread queues, until the node stops.
pub(crate) async fn run(dispatcher: Dispatcher) {
    let groups = &dispatcher.groups;
    groups.until_directory().await;
    loop {
        let queues = groups.spread_queues();
        if queues > 0 {
            let query = GroupQuery::Partitions.ask_all(&dispatcher, |replicas| ready(read_in(&replicas)));
            let mut answers: BTreeMap<u32, GroupReadings> = query.await.into_iter().flatten().flatten().collect();
            let known = &groups.of_cluster().partition_readings;
            let silent = groups.routes_to_queues().map(|it| it.id.0).filter(|it| !answers.contains_key(it));
            let uncounted: Vec<u32> = silent.filter(|it| known.last_of(*it).is_none()).collect();
            for (group, readings) in last_of_peers(&dispatcher, uncounted).await {
                known.update(group, Some(readings), false);
            }
            for route in groups.routes_to_queues() {
                let group = route.id.0;
                let readings = answers.remove(&group);
                let at_limit = readings.iter().flatten().filter(|(_, it)| it.holds.is_at_in_flight_limit());
                route.at_in_flight_limit.send_replace(at_limit.map(|(queue, _)| queue.clone()).collect());
                known.update(group, readings, groups.serves(route));
            }
        }
        sleep(PAUSE * u32::try_from(1 + queues / QUEUES_PER_PAUSE).unwrap_or(u32::MAX)).await;
    }
}

/// Asks the other nodes for their last readings of `groups`, which have not answered since this node started.
async fn last_of_peers(dispatcher: &Dispatcher, groups: Vec<u32>) -> Vec<(u32, GroupReadings)> {
    if groups.is_empty() {
        return Vec::new();
    }
    let query = Inspection::LastReadings(groups);
    let running = dispatcher.reports.disks().into_keys().filter(|it| *it != dispatcher.me);
    let queries = running.map(|node| query_link::<Vec<_>>(&dispatcher.peers, node, &query));
    join_all(queries).await.into_iter().flatten().flatten().collect()
}

/// Reads the partitions in these replicas, by group number. A replica that has just started is left out, since it may have
/// only a part of its messages.
pub(crate) fn read_in(replicas: &[Arc<LeaderService>]) -> Vec<(u32, GroupReadings)> {
    let known = replicas.iter().filter(|it| it.group.status().knows_committed);
    known.map(|it| (it.group.id().0, it.read_partitions())).collect()
}
