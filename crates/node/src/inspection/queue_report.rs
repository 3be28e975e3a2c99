//! The report on a queue: its depth, its rates, and why messages wait.

use serde::{Deserialize, Serialize};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::Readiness;
use zonemq_queue::state::inspect::{DeadLetterLinks, MessageState};
use zonemq_raft::Group;

use super::backlog::{Backlog, Condition, Reason, duration};
use super::context::InspectionContext;
use super::dead_letter_sources;
use super::dead_letter_sources::MAX_SOURCES;
use super::queue_ranking::{SourceTopic, Sources};
use crate::cluster_query::left_out::lacks_partition;
use crate::leader::service::LeaderService;
use crate::queue_readings::read_queue;
use crate::statistics::queue_history::{QueueReading, Rates};

/// How many of a FIFO queue's first messages are searched for locked message groups.
const MAX_LOCKED: usize = 1_000;

/// The state of a queue. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct QueueReport {
    name: String,
    arn: String,
    account: String,
    region: String,
    fifo: bool,
    /// The Raft group that holds the queue, or the home group of a spread queue. 0 is the cluster's own group.
    group: u32,
    /// The partitions of a spread queue, beginning with the partition in `group`. Empty for other queues.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    partitions: Vec<PartitionReport>,
    visible: u64,
    in_flight: u64,
    delayed: u64,
    oldest_age_seconds: Option<u64>,
    /// The number of long polls that wait now. For a spread queue, the number of nodes on which any wait.
    waiting_receivers: usize,
    #[serde(flatten)]
    rates: Rates,
    dead_letter_queue: Option<String>,
    /// Up to [`MAX_SOURCES`] queues that use this one as their dead-letter queue.
    dead_letter_sources: Vec<String>,
    /// Up to [`MAX_SOURCES`] topics with a subscription that uses it as its dead-letter queue.
    #[serde(default)]
    dead_letter_topics: Vec<SourceTopic>,
    needs_attention: bool,
    /// Why the queue needs attention.
    condition: Option<Condition>,
    /// Why messages wait, in a few words. Empty if none wait, or if the reason is unknown.
    reason: String,
    /// The code of `reason` for tools, such as `in_flight`.
    #[serde(default)]
    reason_code: String,
}

/// One partition of a spread queue. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize, Deserialize)]
struct PartitionReport {
    group: u32,
    /// The sum of visible, in-flight and delayed messages. For an unavailable partition, the last known sum.
    messages: u64,
    available: bool,
    /// True if this node has not seen the partition since it started, so that its messages are missing from all counts.
    #[serde(default)]
    uncounted: bool,
}

/// Gathers the facts that explain a queue's backlog. `remote_sources` has the sources of dead letters that the queue's
/// replica cannot look up.
pub(super) fn backlog_of(leader: &LeaderService, reading: &QueueReading, remote_sources: &Sources) -> Backlog {
    let key = &reading.key;
    let statistics = reading.holds;
    let now = leader.group.time().now();
    let status = leader.group.status();
    let mut backlog = Backlog {
        is_unavailable: !status.has_working_leader(),
        visible: statistics.visible,
        in_flight: statistics.in_flight,
        delayed: statistics.delayed,
        oldest_age_millis: reading.oldest_age_millis.unwrap_or(0),
        rates: leader.statistics.queue_history.rates(key),
        ..Backlog::default()
    };
    let others = leader.other_partitions(key);
    for other in &others {
        let partitions = &mut backlog.other_partitions;
        partitions.all += 1;
        partitions.unavailable += usize::from(!other.is_available);
        partitions.uncounted += usize::from(!other.is_available && !other.is_counted);
        backlog.rates.sent += other.reading.rates.sent;
        backlog.rates.received += other.reading.rates.received;
        backlog.rates.deleted += other.reading.rates.deleted;
    }
    let others = others.iter().map(|it| it.reading);
    let waiting = others.clone().map(|it| it.waiting_nodes);
    backlog.waiting_receivers = waiting.fold(leader.waiters.at(key), usize::max);
    // Most queues are empty, and the remaining facts do not matter for those.
    if statistics.messages() == 0 {
        return backlog;
    }
    let first = leader.group.read(|state| state.peek(key, None, 1)?.pop());
    backlog.first_receive_count = first.map_or(0, |it| it.receive_count);
    let last_receives = others.clone().map(|it| it.last_receive);
    let last_receive = last_receives.fold(leader.statistics.message_counters.last_receive(key), Option::max);
    let since = last_receive.max(leader.statistics.queue_history.leads_since());
    backlog.idle_millis = since.map(|since| now.millis_since(since));
    let is_locked = key.is_fifo() && statistics.visible > 0 && !others.clone().any(|it| it.can_receive);
    let readiness = is_locked.then(|| leader.readiness(key));
    backlog.is_dead_letter_queue = remote_sources.queues.contains_key(key)
        || remote_sources.topics.contains_key(key)
        || leader.group.read(|state| state.is_dead_letter_queue(key));
    if let Some(Readiness::At(unlocked_at)) = readiness {
        backlog.locked_millis = Some(unlocked_at.millis_since(now));
    }
    backlog
}

impl QueueReport {
    pub(super) fn of(replica: &LeaderService, reading: &QueueReading, remote_sources: &Sources) -> QueueReport {
        let key = &reading.key;
        let statistics = reading.holds;
        let backlog = backlog_of(replica, reading, remote_sources);
        let DeadLetterLinks { target, mut sources } =
            replica.group.read(|state| state.dead_letter_links(key, MAX_SOURCES));
        sources.extend(remote_sources.queues.get(key).into_iter().flatten().cloned());
        sources.sort();
        sources.dedup();
        sources.truncate(MAX_SOURCES);
        let topics = remote_sources.topics.get(key).cloned().unwrap_or_default();
        let others = replica.other_partitions(key).into_iter().map(|it| PartitionReport {
            group: it.group,
            messages: it.reading.holds.messages(),
            available: it.is_available,
            uncounted: !it.is_counted,
        });
        let own = replica.spread_of(key).map(|_| PartitionReport {
            group: replica.group.id().0,
            messages: replica.group.read(|state| state.messages_in(key)),
            available: !backlog.is_unavailable,
            uncounted: false,
        });
        let mut partitions: Vec<PartitionReport> = own.into_iter().chain(others).collect();
        // List the home group first. It need not be this replica's group, which may be standing in for it.
        let home = replica.group.read(|state| state.directory().group_of_queue(key).0);
        partitions.sort_by_key(|it| (it.group != home, it.group));
        QueueReport {
            name: key.name.clone(),
            arn: key.arn(),
            account: key.account.clone(),
            region: key.region.clone(),
            fifo: key.is_fifo(),
            group: home,
            partitions,
            visible: statistics.visible,
            in_flight: statistics.in_flight,
            delayed: statistics.delayed,
            oldest_age_seconds: reading.oldest_age_millis.map(|age| age / 1000),
            waiting_receivers: backlog.waiting_receivers,
            rates: backlog.rates,
            dead_letter_queue: target.map(|target| target.name),
            needs_attention: backlog.needs_attention(),
            condition: backlog.condition(),
            reason: reason(&backlog, &sources, &topics),
            reason_code: backlog.reason().code().to_owned(),
            dead_letter_topics: topics,
            dead_letter_sources: sources.into_iter().map(|source| source.name).collect(),
        }
    }

    /// The current state of one queue, with details about locked message groups in its reason.
    pub(crate) async fn detailed(node: &InspectionContext, queue: &QueueKey) -> Option<QueueReport> {
        let replica = node.groups.route_to_queue(queue).local_service()?;
        QueueReport::detailed_in(node, &replica, queue).await
    }

    /// Like [`Self::detailed`], but from the given replica, which may hold any partition of a spread queue.
    pub(crate) async fn detailed_in(
        node: &InspectionContext,
        replica: &LeaderService,
        queue: &QueueKey,
    ) -> Option<QueueReport> {
        if lacks_partition(&node.groups, replica, queue) {
            return None;
        }
        let remote_sources = dead_letter_sources::elsewhere(node).await;
        let reading = read_queue(replica, queue)?;
        let mut report = QueueReport::of(replica, &reading, &remote_sources);
        if let Reason::Locked(_) = backlog_of(replica, &reading, &remote_sources).reason()
            && let Some(locked) = locked_groups(&replica.group, queue)
        {
            report.reason = locked;
        }
        Some(report)
    }
}

fn reason(backlog: &Backlog, sources: &[QueueKey], topics: &[SourceTopic]) -> String {
    let reason = backlog.reason();
    match (reason, sources, topics) {
        (Reason::DeadLetters, [source], []) => format!("{reason} of {}", source.name),
        (Reason::DeadLetters, [], [topic]) => format!("{reason} of the topic {}", topic.name),
        _ => reason.to_string(),
    }
}

/// Describes the locked message groups among the first [`MAX_LOCKED`] messages of a FIFO queue: their number, the name of
/// the first, and how long that one stays locked.
fn locked_groups(group: &Group, queue: &QueueKey) -> Option<String> {
    let now = group.time().now();
    let (now, first) = group.read(|state| (state.queue_time(now), state.peek(queue, None, MAX_LOCKED)));
    let mut locked: Vec<(String, u64)> = Vec::new();
    for message in first? {
        let (MessageState::InFlightUntil(until), Some(group)) = (message.state, message.message_group) else {
            continue;
        };
        let left = until.millis_since(now);
        match locked.iter_mut().find(|(name, _)| *name == group) {
            Some((_, longest)) => *longest = left.max(*longest),
            None => locked.push((group, left)),
        }
    }
    let (group, left) = locked.first()?;
    Some(match locked.len() {
        1 => format!(
            "message group {group} is locked for {} more, or until its consumer deletes what it has received",
            duration(*left)
        ),
        count => format!(
            "{count} message groups are locked until their consumers delete what they have received: {group} for {} \
             more",
            duration(*left)
        ),
    })
}
