//! `/admin/overview`: the state of this node and of its queues, in one response.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use zonemq_admin::responses::Status;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::{number_in, text_in};
use zonemq_faults::Fault;
use zonemq_queue::ids::QueueKey;

use super::context::InspectionContext;
use super::raft_log::{Log, log_of};
use crate::cluster_query::group_queries::GroupQuery;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::leader::service::LeaderService;
use crate::statistics::message_counts::Counts;
use crate::status::node_status::status_with_replicas;
use crate::status::replicas::QueueNames;

/// The maximum number of queues in an overview.
const MAX_QUEUES: usize = 500;

/// The response of `/admin/overview`. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize)]
pub(super) struct Overview {
    #[serde(flatten)]
    status: Status,
    durable_index: u64,
    snapshot_index: u64,
    /// Whether the node votes in elections. A node votes only once it knows that it has lost no data.
    votes: bool,
    /// On the leader, the durable index of each node; empty elsewhere.
    durable_indexes: Vec<DurableIndex>,
    queues: Vec<QueueOverview>,
    /// Whether queues may be missing, because there are more than [`MAX_QUEUES`], or a group has not answered.
    more_queues: bool,
    /// Whether fault injection is enabled.
    faults_enabled: bool,
    faults: Vec<Fault>,
    /// The last entries of the log, if requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<Log>,
}

#[derive(Debug, Serialize)]
struct DurableIndex {
    node: u64,
    index: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct QueueOverview {
    name: String,
    account: String,
    region: String,
    fifo: bool,
    visible: u64,
    in_flight: u64,
    delayed: u64,
    oldest_age_seconds: Option<u64>,
    /// The number of long polls that wait at this node. On the leader, that includes those of all nodes.
    waiting_receivers: usize,
    /// Messages sent, received and deleted through this node while it led, since its start.
    #[serde(flatten)]
    counts: Counts,
    noisy_groups: u64,
    dead_letter_queue: Option<String>,
    /// The queues of this overview that use this one as their dead-letter queue.
    dead_letter_sources: Vec<String>,
}

/// `GET /admin/overview`, with the last entries of the log for `?log=N`, and without queues for `?queues=none`.
pub(super) async fn overview(State(node): State<Arc<InspectionContext>>, uri: Uri) -> Result<Json<Overview>, Refusal> {
    let entries = number_in(&uri, "log", 0)?;
    let has_queues = text_in(&uri, "queues").is_none_or(|queues| queues != "none");
    Ok(Json(overview_of(&node, entries, has_queues).await))
}

/// The state of this node, with this many log entries. Without its queues, the size does not depend on their number.
pub(super) async fn overview_of(node: &InspectionContext, entries: u64, has_queues: bool) -> Overview {
    let log = match entries {
        0 => None,
        entries if has_queues => Some(log_of(node, node.groups.of_cluster(), entries).await),
        entries => Some(log_of(node, node.groups.of_cluster(), entries).await.shortened()),
    };
    let group = node.groups.cluster();
    let durable_indexes = group.durable_indexes().into_iter();
    let (queues, more_queues) = if has_queues { queues(node).await } else { (Vec::new(), false) };
    let faults = &node.config.faults;
    Overview {
        durable_index: group.durable_index(),
        snapshot_index: group.status().snapshot_index,
        votes: group.may_vote(),
        durable_indexes: durable_indexes.map(|(node, index)| DurableIndex { node, index }).collect(),
        queues,
        more_queues,
        faults_enabled: faults.is_some(),
        faults: faults.as_ref().map_or_else(Vec::new, ActiveFaults::active),
        status: status_with_replicas(&node.status, QueueNames::Shown),
        log,
    }
}

/// The first [`MAX_QUEUES`] queues of the cluster, and whether there may be more. Groups that do not answer are left out.
async fn queues(node: &InspectionContext) -> (Vec<QueueOverview>, bool) {
    let parts = GroupQuery::Overview.ask_all(&node.dispatcher, |replicas| ready(queues_in(&replicas))).await;
    let is_complete = parts.iter().all(Result::is_ok);
    let mut all: Vec<OverviewEntry> = parts.into_iter().flatten().flatten().collect();
    all.sort_by(|one, other| one.key.cmp(&other.key));
    let more = all.len() > MAX_QUEUES || !is_complete;
    all.truncate(MAX_QUEUES);
    let mut sources: BTreeMap<QueueKey, Vec<String>> = BTreeMap::new();
    for it in &mut all {
        if let Some(target) = it.dead_letter_queue.take() {
            sources.entry(target).or_default().push(it.key.name.clone());
        }
    }
    let queues = all
        .into_iter()
        .map(|it| QueueOverview { dead_letter_sources: sources.remove(&it.key).unwrap_or_default(), ..it.overview });
    (queues.collect(), more)
}

/// A queue in one group's part of an overview. Its `dead_letter_sources` are filled in when the parts are merged.
#[derive(Serialize, Deserialize)]
pub(crate) struct OverviewEntry {
    key: QueueKey,
    dead_letter_queue: Option<QueueKey>,
    overview: QueueOverview,
}

/// The first queues of each of these local replicas.
pub(crate) fn queues_in(replicas: &[Arc<LeaderService>]) -> Vec<OverviewEntry> {
    replicas.iter().flat_map(|it| first_queues(it)).collect()
}

/// The first queues of one group, at most [`MAX_QUEUES`] + 1. The extra queue shows that the list was cut off.
fn first_queues(service: &LeaderService) -> Vec<OverviewEntry> {
    let stamp = service.group.time().now();
    let waiting = service.waiters.by_queue();
    let message_counters = &service.statistics.message_counters;
    // Read a clone, so that the state is not locked while the other partitions of spread queues are looked up.
    let state = service.group.read(Clone::clone);
    let now = state.queue_time(stamp);
    let all = state.queues().filter(|(key, _)| !key.is_outbox() && !state.is_guest(key));
    let queues = all.take(MAX_QUEUES + 1).map(|(key, description)| {
        let policy = description.attributes.redrive_policy;
        let target = policy.map(|policy| policy.dead_letter_queue);
        let statistics = service.with_other_partitions(key, state.statistics_of(key).unwrap_or_default());
        let mut counts = message_counters.counts(key);
        for other in service.other_partitions(key) {
            counts.add(other.reading.moved);
        }
        let overview = QueueOverview {
            name: key.name.clone(),
            account: key.account.clone(),
            region: key.region.clone(),
            fifo: key.is_fifo(),
            visible: statistics.visible,
            in_flight: statistics.in_flight,
            delayed: statistics.delayed,
            oldest_age_seconds: statistics.oldest_sent_at.map(|sent_at| now.millis_since(sent_at) / 1000),
            waiting_receivers: waiting.get(key).copied().unwrap_or(0),
            counts,
            noisy_groups: statistics.noisy_groups,
            dead_letter_queue: target.as_ref().map(|target| target.name.clone()),
            dead_letter_sources: Vec::new(),
        };
        OverviewEntry { key: key.clone(), dead_letter_queue: target, overview }
    });
    let queues: Vec<OverviewEntry> = queues.collect();
    if queues.len() <= MAX_QUEUES {
        message_counters.retain_queues(state.queue_keys());
    }
    queues
}
