//! Finds the source queues of dead-letter queues across Raft groups. A redrive policy is stored only in the group of the
//! source queue, which may have no replica on this node, so all groups are asked, and the answer is cached.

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

/// The maximum number of sources that are listed for one dead-letter queue.
pub(super) const MAX_SOURCES: usize = 10;
/// The maximum number of dead-letter queues in other groups that one group reports.
const MAX_QUEUES: usize = 5_000;
/// How long the answers of the groups are cached, so that open consoles share them.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Dead-letter queues, each with some of its sources.
pub(super) type Links = Vec<(QueueKey, Vec<QueueKey>)>;

/// The source queues that are in another group than their dead-letter queue, by that dead-letter queue. Groups that do not
/// answer are left out.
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

/// The dead-letter queues in other groups to which the queues of these replicas refer.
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
