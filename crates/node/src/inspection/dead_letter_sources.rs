//! Which queues use a dead-letter queue. Only the group of a source knows that, and it may have no replica on this node.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_queue::ids::QueueKey;

use super::context::InspectionContext;
use super::queue_ranking::SourcesByQueue;
use crate::cluster_query::group_queries::GroupQuery;
use crate::leader::service::LeaderService;

/// Dead letters of more queues than this are not attributed.
pub(super) const MAX_SOURCES: usize = 10;
/// A group names no more dead-letter queues of other groups than this.
const MAX_QUEUES: usize = 5_000;
/// The groups are asked at most this often, however many consoles there are.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Dead-letter queues, each with some of its sources.
pub(super) type Links = Vec<(QueueKey, Vec<QueueKey>)>;

/// The sources that are in another group than their dead-letter queue. Those of a group that does not answer are left
/// out.
pub(super) async fn in_other_groups(node: &InspectionContext) -> Arc<SourcesByQueue> {
    if !node.groups.is_sharded() {
        return Arc::default();
    }
    let latest = || node.queue_readings.sources.lock();
    if let Some((at, sources)) = &*latest()
        && at.elapsed() < REFRESH_INTERVAL
    {
        return Arc::clone(sources);
    }
    let parts =
        GroupQuery::DeadLetterSources.ask_all(&node.router, |replicas| ready(links_in(&replicas)));
    let mut all = SourcesByQueue::new();
    for (queue, sources) in parts.await.into_iter().flatten().flatten() {
        all.entry(queue).or_default().extend(sources);
    }
    let all = Arc::new(all);
    *latest() = Some((Instant::now(), Arc::clone(&all)));
    all
}

/// The dead-letter queues that some groups use in other groups.
pub(crate) fn links_in(replicas: &[Arc<LeaderService>]) -> Links {
    let of_group = |replica: &Arc<LeaderService>| {
        replica.group.read(|state| {
            let mut links: BTreeMap<&QueueKey, Vec<QueueKey>> = BTreeMap::new();
            for (queue, source) in state.dead_letter_queues_elsewhere() {
                let sources = links.entry(queue).or_default();
                if sources.len() < MAX_SOURCES {
                    sources.push(source.clone());
                }
                if links.len() == MAX_QUEUES {
                    break;
                }
            }
            let links = links.into_iter();
            links
                .map(|(queue, sources)| (queue.clone(), sources))
                .collect::<Links>()
        })
    };
    replicas.iter().flat_map(of_group).collect()
}
