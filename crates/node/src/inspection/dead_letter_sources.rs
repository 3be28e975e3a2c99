//! Finds the sources of dead-letter queues across Raft groups. A redrive policy is stored only in the group of its queue or
//! topic, which may have no replica on this node, so all groups are asked, and the answer is cached.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_queue::ids::QueueKey;

use super::context::InspectionContext;
use super::queue_ranking::{SourceTopic, Sources};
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

/// The source queues that are in another group than their dead-letter queue, and all source topics. Groups that do not
/// answer are left out.
pub(super) async fn elsewhere(node: &InspectionContext) -> Arc<Sources> {
    let latest = || node.queue_readings.sources.lock();
    if let Some((at, sources)) = &*latest()
        && at.elapsed() < REFRESH_INTERVAL
    {
        return Arc::clone(sources);
    }
    let (queues, topics) = tokio::join!(
        GroupQuery::DeadLetterSources.ask_all(&node.dispatcher, |replicas| ready(links_in(&replicas))),
        GroupQuery::DeadLetterTopics.ask_all(&node.dispatcher, |replicas| ready(topics_in(&replicas)))
    );
    let mut all = Sources::default();
    for (queue, sources) in queues.into_iter().flatten().flatten() {
        all.queues.entry(queue).or_default().extend(sources);
    }
    for (queue, topic) in topics.into_iter().flatten().flatten() {
        let known = all.topics.entry(queue).or_default();
        if known.len() < MAX_SOURCES {
            known.push(topic);
        }
    }
    let all = Arc::new(all);
    *latest() = Some((Instant::now(), Arc::clone(&all)));
    all
}

/// The dead-letter queues in other groups to which the queues of these replicas refer.
pub(crate) fn links_in(replicas: &[Arc<LeaderService>]) -> Links {
    let links_of_replica = |replica: &Arc<LeaderService>| {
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
            links.map(|(queue, sources)| (queue.clone(), sources)).collect::<Links>()
        })
    };
    replicas.iter().flat_map(links_of_replica).collect()
}

/// The dead-letter queues of the subscriptions in these replicas, each with the topic of its subscription.
pub(crate) fn topics_in(replicas: &[Arc<LeaderService>]) -> Vec<(QueueKey, SourceTopic)> {
    let mut found = Vec::new();
    for replica in replicas {
        let state = replica.group.read(Clone::clone);
        for ((topic, id), queue) in state.topics().dead_letter_queues().take(MAX_QUEUES) {
            let source = SourceTopic {
                name: topic.name.clone(),
                arn: topic.arn(),
                reason: replica.statistics.topic_counts.failure_of(topic, *id),
            };
            found.push((queue.clone(), source));
        }
    }
    found
}
