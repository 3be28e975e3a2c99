//! Asks the leaders of all groups for the counts of their partitions, while the cluster has spread queues.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::cluster_query::group_queries::GroupQuery;
use crate::leader::partition_readings::GroupReadings;
use crate::leader::service::LeaderService;
use crate::routing::router::Router;

/// The pause between two readings of so many spread queues. With more, it is longer.
const PAUSE: Duration = Duration::from_secs(1);
const QUEUES_PER_PAUSE: usize = 100;

/// Runs until the node stops.
pub(crate) async fn run(router: Router) {
    let groups = &router.groups;
    groups.until_directory().await;
    loop {
        let queues = groups.spread_queues();
        if queues > 0 {
            let asked =
                GroupQuery::Partitions.ask_all(&router, |replicas| ready(read_in(&replicas)));
            let mut answers: BTreeMap<u32, GroupReadings> =
                asked.await.into_iter().flatten().flatten().collect();
            for route in groups.routes_to_queues() {
                let (known, group) = (&groups.of_cluster().partition_readings, route.id.0);
                let readings = answers.remove(&group);
                let at_limit = readings
                    .iter()
                    .flatten()
                    .filter(|(_, it)| it.holds.is_at_in_flight_limit());
                route
                    .at_in_flight_limit
                    .send_replace(at_limit.map(|(queue, _)| queue.clone()).collect());
                known.update(group, readings, groups.serves(route));
            }
        }
        sleep(PAUSE * u32::try_from(1 + queues / QUEUES_PER_PAUSE).unwrap_or(u32::MAX)).await;
    }
}

/// The partitions in some groups. A replica that has just started may have only a part of its messages.
pub(crate) fn read_in(replicas: &[Arc<LeaderService>]) -> Vec<(u32, GroupReadings)> {
    let known = replicas
        .iter()
        .filter(|it| it.group.status().knows_committed);
    known
        .map(|it| (it.group.id().0, it.read_partitions()))
        .collect()
}
