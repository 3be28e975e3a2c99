//! Builds a page of the list of queues. Each node ranks the queues of its replicas and returns a [`PagePart`], and the node
//! that was asked merges the parts.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use tokio::time::Instant;
use zonemq_queue::ids::QueueKey;

use super::backlog::Condition;
use super::context::InspectionContext;
use super::dead_letter_sources;
use super::queue_ranking::{Rank, Ranked, Sources};
use super::queue_report::{QueueReport, backlog_of};
use crate::cluster_query::group_queries::Replicas;
use crate::cluster_query::large_views::as_text;
use crate::cluster_query::left_out::is_spread;
use crate::cluster_query::queue_query::{QueueQuery, Show};
use crate::leader::service::LeaderService;
use crate::queue_readings::{read_all_queues, read_queue};
use crate::statistics::queue_history::{Curves, QueueReading, Window};

/// How long the ranking of all queues is cached, so that its cost does not depend on the number of open consoles.
const CACHE_LIFETIME: Duration = Duration::from_secs(1);
/// The ranking is cached for one [`CACHE_LIFETIME`] per this many queues, so that it takes a constant share of CPU
/// time.
const QUEUES_PER_LIFETIME: usize = 2_500;
/// The number of points in the small curve of each listed queue.
const CURVE_INTERVALS: usize = 24;

/// A page of the list of queues. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize)]
pub(super) struct QueuePage {
    /// The node that has answered.
    node: u64,
    #[serde(flatten)]
    counts: QueueCounts,
    /// Queues that need attention come first, then those with traffic, then others with messages.
    queues: Vec<Box<RawValue>>,
    /// Why the queues of some groups are missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) incomplete: Option<String>,
}

/// The number of queues for each value of the parameter `show`.
#[derive(Debug, Default, Serialize, Deserialize)]
struct QueueCounts {
    all: usize,
    attention: usize,
    busy: usize,
    dead_letters: usize,
    /// The number of queues that match both `show` and `search`.
    matching: usize,
}

/// One node's contribution to a page: the queues of some groups, each with its rank, its key and its JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PagePart {
    counts: QueueCounts,
    queues: Vec<(Rank, QueueKey, Box<RawValue>)>,
    /// The groups whose replicas have not applied their logs yet. Their spread queues must be listed by another group.
    #[serde(default)]
    pub(super) starting: Vec<u32>,
}

#[derive(Debug, Serialize)]
struct ListedQueue {
    #[serde(flatten)]
    report: QueueReport,
    /// The number of visible messages over the last hour, or since the node started.
    curve: Vec<Option<u32>>,
}

/// The part of a [`ListedQueue`] that decides its place in a merged page.
#[derive(Deserialize)]
struct WithCondition {
    condition: Condition,
}

fn ranked(replica: &LeaderService, reading: QueueReading, remote_sources: &Sources) -> Ranked {
    let backlog = backlog_of(replica, &reading, remote_sources);
    let rates = backlog.rates;
    let is_busy = rates.sent + rates.received + rates.deleted > 0.0;
    let rank = if backlog.needs_attention() {
        Rank::Attention
    } else if is_busy {
        Rank::Busy
    } else if reading.holds.messages() > 0 {
        Rank::HasMessages
    } else {
        Rank::Idle
    };
    Ranked {
        rank,
        is_urgent: backlog.condition().is_some_and(Condition::is_urgent),
        is_busy,
        is_dead_letter_queue: backlog.is_dead_letter_queue,
        reading,
    }
}

/// All queues of clients in this node's replicas, in the order in which they are listed. The result is cached.
fn all_queues(node: &InspectionContext, remote_sources: &Sources) -> Arc<Vec<Ranked>> {
    let mut latest = node.queue_readings.ranked.lock();
    if let Some((at, ranking)) = &*latest
        && at.elapsed()
            < CACHE_LIFETIME * u32::try_from(ranking.len().div_ceil(QUEUES_PER_LIFETIME)).unwrap_or(u32::MAX)
    {
        return Arc::clone(ranking);
    }
    let readings = read_all_queues(&node.groups.with_queues()).into_iter();
    let client_queues = readings.filter(|reading| !reading.key.is_outbox());
    let ranked = client_queues.filter_map(|reading| {
        let replica = node.groups.route_to_queue(&reading.key).local_service()?;
        Some(ranked(&replica, reading, remote_sources))
    });
    let mut ranking: Vec<Ranked> = ranked.collect();
    // The sort is stable, so queues of equal rank stay ordered by account, region and name.
    ranking.sort_by_key(|queue| (queue.rank, !queue.is_urgent));
    let ranking = Arc::new(ranking);
    *latest = Some((Instant::now(), Arc::clone(&ranking)));
    ranking
}

/// The queues of some groups that a query asks for, as this node sees them.
pub(crate) async fn part_in(node: &InspectionContext, replicas: Replicas, query: &QueueQuery) -> PagePart {
    let remote_sources = dead_letter_sources::elsewhere(node).await;
    let local_queues = all_queues(node, &remote_sources);
    let directory = node.groups.directory();
    let queues = local_queues.iter().filter_map(|queue| {
        let group = directory.group_of_queue(&queue.reading.key);
        Some((queue, replicas.iter().find(|it| it.group.id().0 == group.0)?))
    });
    let starting = replicas.iter().filter(|it| !it.has_applied_its_log());
    let starting: Vec<u32> = starting.map(|it| it.group.id().0).collect();
    let queues = queues.filter(|(queue, replica)| {
        !(starting.contains(&replica.group.id().0) && is_spread(&node.groups, &queue.reading.key))
    });
    let part = part_of(node, &queues.collect::<Vec<_>>(), query, &remote_sources);
    PagePart { starting, ..part }
}

/// Lists the spread queues of the unavailable home groups `homes`, from their partitions in this replica. Returns `None` if
/// this replica has not applied its log yet.
pub(crate) async fn part_for_homes(
    node: &InspectionContext,
    replica: Arc<LeaderService>,
    homes: &[u32],
    query: &QueueQuery,
) -> Option<PagePart> {
    if !replica.has_applied_its_log() {
        return None;
    }
    let remote_sources = dead_letter_sources::elsewhere(node).await;
    let state = replica.group.read(Clone::clone);
    let directory = node.groups.directory();
    let queues = state.spread_queues().map(|(queue, _)| queue);
    let queues = queues.filter(|queue| homes.contains(&directory.group_of_queue(queue).0));
    let queues = queues.filter_map(|queue| Some(ranked(&replica, read_queue(&replica, queue)?, &remote_sources)));
    let mut queues: Vec<Ranked> = queues.collect();
    queues.sort_by_key(|queue| (queue.rank, !queue.is_urgent));
    let all: Vec<_> = queues.iter().map(|queue| (queue, &replica)).collect();
    Some(part_of(node, &all, query, &remote_sources))
}

/// Selects the queues that a query asks for from a ranking, and reads the report of each from its replica.
fn part_of(
    node: &InspectionContext,
    ranking: &[(&Ranked, &Arc<LeaderService>)],
    query: &QueueQuery,
    remote_sources: &Sources,
) -> PagePart {
    let count = |show| ranking.iter().filter(|(queue, _)| queue.is_shown(show)).count();
    let matching = || ranking.iter().filter(|(it, _)| it.is_shown(query.show) && it.matches(&query.search));
    // Take the window from the cluster's own group, whose history began when the node started.
    let cluster_replica = node.groups.of_cluster();
    let window = cluster_replica.statistics.queue_history.window(cluster_replica.group.time().now(), CURVE_INTERVALS);
    let queues = matching().skip(query.offset).take(query.limit);
    // The order may be some seconds old, but the numbers are current.
    let queues = queues.filter_map(|(queue, replica)| {
        let reading = read_queue(replica, &queue.reading.key)?;
        let listed = ListedQueue {
            report: QueueReport::of(replica, &reading, remote_sources),
            curve: replica.statistics.queue_history.curves(&reading.key, window).visible,
        };
        Some((queue.rank, reading.key, as_text(&listed)))
    });
    PagePart {
        queues: queues.collect(),
        starting: Vec::new(),
        counts: QueueCounts {
            all: ranking.len(),
            attention: count(Show::Attention),
            busy: count(Show::Busy),
            dead_letters: count(Show::DeadLetters),
            matching: matching().count(),
        },
    }
}

/// The history that the replicas on this node have recorded for a queue. `None` if none of them holds a partition of
/// it.
pub(super) fn curves_here(node: &InspectionContext, queue: &QueueKey, window: Window) -> Option<Curves> {
    let routes = node.groups.routes_to_partitions(queue).into_iter();
    let per_partition =
        routes.filter_map(|route| Some(route.local_service()?.statistics.queue_history.curves(queue, window)));
    per_partition.reduce(|mut all, other| {
        all.add(&other);
        all
    })
}

/// Merges parts, and keeps `limit` queues after the first `offset`.
pub(super) fn page_of(node: u64, parts: Vec<PagePart>, offset: usize, limit: usize) -> QueuePage {
    let mut counts = QueueCounts::default();
    let mut queues = Vec::new();
    for part in parts {
        counts.all += part.counts.all;
        counts.attention += part.counts.attention;
        counts.busy += part.counts.busy;
        counts.dead_letters += part.counts.dead_letters;
        counts.matching += part.counts.matching;
        queues.extend(part.queues);
    }
    queues.sort_by_cached_key(|(rank, key, listed)| {
        let listed = serde_json::from_str(listed.get());
        let is_urgent = listed.is_ok_and(|it: WithCondition| it.condition.is_urgent());
        (*rank, !is_urgent, key.clone())
    });
    let queues = queues.into_iter().skip(offset).take(limit);
    QueuePage { node, counts, incomplete: None, queues: queues.map(|(.., listed)| listed).collect() }
}
