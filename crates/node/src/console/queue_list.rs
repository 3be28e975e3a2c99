//! A page of all queues, with their reports, as this node sees them.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;
use zonemq_queue::ids::QueueKey;
use zonemq_world::World;

use super::queue_query::{QueueQuery, Rank, Ranked, Show};
use super::queue_report::{QueueReport, backlog_of};
use crate::leader::queue_readings::{QueueReading, read_all_queues, read_queue};
use crate::node_state::NodeState;

/// All queues are read at most this often, however many consoles there are.
const READ_PAUSE: Duration = Duration::from_secs(1);
/// With very many queues, the pause is longer, so that ranking them takes the same share of the time.
const QUEUES_PER_PAUSE: usize = 2_500;
/// Intervals of the small curves.
const CURVE_INTERVALS: usize = 24;

/// A page of queues. Stable: tools read it.
#[derive(Debug, Serialize)]
pub(super) struct QueuePage {
    /// The node that has answered.
    node: u64,
    /// The numbers of queues by what `show` can list.
    all: usize,
    attention: usize,
    busy: usize,
    dead_letters: usize,
    /// Queues that match the request.
    matching: usize,
    /// Those that need attention come first, then those with traffic, then others with messages.
    queues: Vec<ListedQueue>,
}

#[derive(Debug, Serialize)]
struct ListedQueue {
    #[serde(flatten)]
    report: QueueReport,
    /// Visible messages during the last hour, or since the node started.
    curve: Vec<Option<u32>>,
}

fn ranked<W: World>(node: &NodeState<W>, reading: QueueReading) -> Ranked {
    let backlog = backlog_of(node, &reading);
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
        is_busy,
        is_dead_letter_queue: backlog.is_dead_letter_queue,
        reading,
    }
}

/// All queues of clients, in the order in which they are listed.
fn all_queues<W: World>(node: &NodeState<W>) -> Arc<Vec<Ranked>> {
    let latest = node.queue_readings.0.lock();
    let mut latest = latest.unwrap_or_else(PoisonError::into_inner);
    if let Some((at, all)) = &*latest
        && at.elapsed()
            < READ_PAUSE * u32::try_from(all.len().div_ceil(QUEUES_PER_PAUSE)).unwrap_or(u32::MAX)
    {
        return Arc::clone(all);
    }
    let readings = read_all_queues(node.groups.with_queues()).into_iter();
    let of_clients = readings.filter(|reading| !reading.key.is_outbox());
    let mut all: Vec<Ranked> = of_clients.map(|it| ranked(node, it)).collect();
    // Stable: within a rank by account, region and name.
    all.sort_by_key(|queue| queue.rank);
    let all = Arc::new(all);
    *latest = Some((Instant::now(), Arc::clone(&all)));
    all
}

/// The page, as this node sees the queues.
pub(super) fn page_of<W: World>(node: &NodeState<W>, query: &QueueQuery) -> QueuePage {
    let all = all_queues(node);
    let count = |show| all.iter().filter(|queue| queue.is_shown(show)).count();
    let is_wanted = |queue: &&Ranked| queue.is_shown(query.show) && queue.matches(&query.search);
    let matching = || all.iter().filter(is_wanted);
    // The histories of all groups begin when the node starts.
    let any = node.groups.of_cluster();
    let window = any
        .queue_history
        .window(any.group.time().now(), CURVE_INTERVALS);
    let history_of = |queue: &QueueKey| &node.groups.of_queue(queue).queue_history;
    let queues = matching().skip(query.offset).take(query.limit);
    QueuePage {
        node: node.config.id,
        all: all.len(),
        attention: count(Show::Attention),
        busy: count(Show::Busy),
        dead_letters: count(Show::DeadLetters),
        matching: matching().count(),
        queues: queues
            // The order may be some seconds old, but the numbers are current.
            .filter_map(|queue| {
                read_queue(node.groups.of_queue(&queue.reading.key), &queue.reading.key)
            })
            .map(|reading| ListedQueue {
                report: QueueReport::of(node, &reading),
                curve: history_of(&reading.key)
                    .curves(&reading.key, window)
                    .visible,
            })
            .collect(),
    }
}
