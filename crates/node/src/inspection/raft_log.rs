//! `/admin/log`: the last entries of this node's log, and whether each is durable, committed and applied.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use serde::Serialize;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::number_in;
use zonemq_raft::{EntrySummary, GroupId, MAX_RECENT_ENTRIES};

use super::context::InspectionContext;
use crate::leader::service::LeaderService;
use crate::statistics::terms::LedTerm;

const DEFAULT_ENTRIES: u64 = 20;

/// The end of a node's log. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize)]
pub(super) struct Log {
    node: u64,
    /// The number of the Raft group; 0 is the cluster's own group.
    group: u32,
    role: &'static str,
    term: u64,
    leader: Option<u64>,
    /// Whether the leader has recently heard from a majority. `None` on other nodes.
    hears_majority: Option<bool>,
    /// The latest terms whose leaders this node has heard of since its start, oldest first.
    terms: Vec<LedTerm>,
    last_log_index: u64,
    durable_index: u64,
    committed_index: u64,
    applied_index: u64,
    entries: Vec<ShownEntry>,
    /// Why the entries cannot be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
}

#[derive(Debug, Serialize)]
struct ShownEntry {
    #[serde(flatten)]
    entry: EntrySummary,
    /// Whether the entry is synced to this node's disk.
    durable: bool,
    committed: bool,
    applied: bool,
}

impl Log {
    /// Shortens the summary of each entry so that it fits into a line.
    pub(super) fn shortened(mut self) -> Log {
        for shown in &mut self.entries {
            shown.entry.shorten();
        }
        self
    }
}

/// `GET /admin/log?last=N`, with `&group=N` for a queue group.
pub(super) async fn log(State(node): State<Arc<InspectionContext>>, uri: Uri) -> Result<Json<Log>, Refusal> {
    let last = number_in(&uri, "last", DEFAULT_ENTRIES)?;
    let group = number_in(&uri, "group", 0)?;
    let missing = || Refusal::not_found(format!("this node has no replica of queue group {group}"));
    log_of_group(&node, group, last).await.map(Json).ok_or_else(missing)
}

/// The last entries of a group's log. Returns `None` if this node has no replica of the group.
pub(super) async fn log_of_group(node: &InspectionContext, group: u32, entries: u64) -> Option<Log> {
    let replica = node.groups.get(GroupId(group))?.local_service()?;
    Some(log_of(node, &replica, entries.min(MAX_RECENT_ENTRIES)).await)
}

pub(super) async fn log_of(node: &InspectionContext, replica: &LeaderService, entries: u64) -> Log {
    let group = &replica.group;
    let (entries, problem) = match group.last_entries(entries).await {
        Ok(entries) => (entries, None),
        Err(error) => (Vec::new(), Some(error.to_string())),
    };
    let durable_index = group.durable_index();
    let status = group.status();
    let shown = |entry: EntrySummary| ShownEntry {
        durable: entry.index <= durable_index,
        committed: entry.index <= status.committed_index,
        applied: entry.index <= status.applied_index,
        entry,
    };
    Log {
        node: node.config.id,
        group: group.id().0,
        role: status.role.as_str(),
        term: status.term,
        leader: status.leader,
        hears_majority: status.hears_majority,
        terms: replica.statistics.terms.latest(),
        last_log_index: status.last_log_index,
        durable_index,
        committed_index: status.committed_index,
        applied_index: status.applied_index,
        entries: entries.into_iter().map(shown).collect(),
        problem,
    }
}
