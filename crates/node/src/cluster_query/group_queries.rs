//! Read-only queries about Raft groups, and the choice of the node that answers for each group.
//!
//! With queue groups, a node has replicas of only some groups. Most queries are answered from a local replica if there is
//! one, and otherwise by another node, usually the group's leader. Queries with traffic counts prefer the leader, which
//! alone keeps those. A spread queue has a partition in every queue group, of which one is its *home* and holds its
//! settings. While the home is down, another group can answer as a stand-in.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::http::Uri;
use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::text_in;
use zonemq_queue::ids::{MessageId, QueueKey};
use zonemq_raft::GroupId;

use super::queue_query::{PeekQuery, PreviewQuery, QueueQuery};
use crate::leader::service::LeaderService;
use crate::message_kinds::Query;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::route::Route;

/// The maximum number of groups that are tried as stand-ins for a home group. Each one can cost a timeout.
const MAX_STAND_INS: usize = 3;

/// The local replicas from which a node answers a query.
pub(crate) type Replicas = Vec<Arc<LeaderService>>;

/// A query about some groups. It is sent as JSON, together with the numbers of these groups.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum GroupQuery {
    Overview,
    Queues(QueueQuery),
    QueuesNamed(String),
    Peek(QueueKey, PeekQuery),
    /// The messages of a queue that are in channels between groups, and the maximum number to return.
    InChannels(QueueKey, usize),
    MessageKeys(QueueKey, BTreeSet<MessageId>),
    Message(MessageId),
    Body(MessageId),
    Topics,
    Recipients(Value),
    Catalog,
    Correlation(String),
    Policy(Value),
    /// The keys of all queues and topics that exist now.
    Names,
    DeadLetterSources,
    Preview(QueueKey, PreviewQuery),
    Omissions(Value),
    /// The numbers of queues and messages, and the names of the first queues.
    Contents,
    Report(QueueKey),
    /// The message counts of the partitions of spread queues.
    Partitions,
    /// The spread queues that a group knows now.
    SpreadQueues,
    /// The settings of a spread queue, as one of its partitions has them.
    Settings(QueueKey),
    /// Asks a stand-in to list the spread queues whose home is one of these groups.
    QueuesOfHomes(Vec<u32>, QueueQuery),
    /// Asks a stand-in for its report on a spread queue.
    PartitionReport(QueueKey),
    /// Another query, to be passed on to the leader of the group.
    Relayed(Value),
    /// The dead-letter queues of subscriptions.
    DeadLetterTopics,
}

impl GroupQuery {
    /// Whether the query should go to the leader, because it includes traffic counts that only leaders keep.
    fn is_for_leaders(&self) -> bool {
        matches!(
            self,
            GroupQuery::Overview
                | GroupQuery::Queues(_)
                | GroupQuery::Topics
                | GroupQuery::DeadLetterTopics
                | GroupQuery::Partitions
        )
    }

    fn timeout(&self) -> Duration {
        match self {
            // These queries are made while answering another node, which itself waits for only a second.
            GroupQuery::Overview | GroupQuery::DeadLetterSources | GroupQuery::DeadLetterTopics => {
                Duration::from_millis(300)
            }
            GroupQuery::Queues(_)
            | GroupQuery::Topics
            | GroupQuery::QueuesNamed(_)
            | GroupQuery::Contents
            | GroupQuery::Partitions
            | GroupQuery::Report(_)
            | GroupQuery::QueuesOfHomes(..)
            | GroupQuery::PartitionReport(_)
            | GroupQuery::InChannels(..) => Duration::from_secs(2),
            _ => Duration::from_secs(10),
        }
    }

    /// Answers the query for one group: by calling `answer_locally` if this node has a replica, and otherwise by asking
    /// another node.
    pub(crate) async fn ask<T: DeserializeOwned, F: Future<Output = T>>(
        &self,
        dispatcher: &Dispatcher,
        route: &Route,
        answer_locally: impl Fn(Arc<LeaderService>) -> F,
    ) -> Result<T, Unanswered> {
        match route.local_service() {
            Some(replica) => Ok(answer_locally(replica).await),
            None => self.ask_node(dispatcher, self.holder(dispatcher, route), &[route]).await,
        }
    }

    /// Like [`Self::ask`], but first tries through a third node if the link to the group's leader is cut. Nodes of earlier
    /// releases do not relay queries.
    pub(crate) async fn ask_with_detour<T: DeserializeOwned, F: Future<Output = T>>(
        &self,
        dispatcher: &Dispatcher,
        route: &Route,
        answer_locally: impl Fn(Arc<LeaderService>) -> F,
    ) -> Result<T, Unanswered> {
        if let Some(via) = dispatcher.groups.relay_to(route) {
            let relayed = GroupQuery::Relayed(json!(self));
            if let Ok(answer) = relayed.ask_node(dispatcher, Some(via), &[route]).await {
                return Ok(answer);
            }
        }
        self.ask(dispatcher, route, answer_locally).await
    }

    /// Passes a [relayed](GroupQuery::Relayed) query on to the group's leader, and returns the answer.
    pub(crate) async fn relay(dispatcher: &Dispatcher, group: u32, query: Value) -> Option<Value> {
        let route = dispatcher.groups.get(GroupId(group))?;
        let query: GroupQuery = serde_json::from_value(query).ok()?;
        query.ask_node(dispatcher, route.leader(), &[route]).await.ok()
    }

    /// Asks another queue group in place of the unavailable `homes`. Any group will do, since it has a partition of every
    /// spread queue. Groups that serve, and then those with a local replica, are tried first.
    pub(crate) async fn ask_stand_in<T: DeserializeOwned, F: Future<Output = Option<T>>>(
        &self,
        dispatcher: &Dispatcher,
        homes: &[u32],
        answer_locally: impl Fn(Arc<LeaderService>) -> F,
    ) -> Option<T> {
        let others = dispatcher.groups.queue_groups().iter();
        let mut others: Vec<&Route> = others.filter(|it| !homes.contains(&it.id.0)).collect();
        others.sort_by_cached_key(|it| (!dispatcher.groups.serves(it), it.local_service().is_none()));
        for route in others.into_iter().take(MAX_STAND_INS) {
            if let Ok(Some(answer)) = self.ask(dispatcher, route, &answer_locally).await {
                return Some(answer);
            }
        }
        None
    }

    /// Asks about all groups that hold queues, and returns one answer for each node that was chosen for some of them.
    /// `answer_locally` answers for this node, and for a silent node whose groups all have local replicas.
    pub(crate) async fn ask_all<T: DeserializeOwned, F: Future<Output = T>>(
        &self,
        dispatcher: &Dispatcher,
        answer_locally: impl Fn(Replicas) -> F,
    ) -> Vec<Result<T, Unanswered>> {
        let mut by_holder: BTreeMap<Option<u64>, Vec<&Route>> = BTreeMap::new();
        for route in dispatcher.groups.routes_to_queues() {
            by_holder.entry(self.holder(dispatcher, route)).or_default().push(route);
        }
        let mut pending = Vec::new();
        for (holder, routes) in by_holder {
            let answer_locally = &answer_locally;
            pending.push(async move {
                let other = holder.filter(|holder| *holder != dispatcher.me);
                let unanswered = match self.ask_node(dispatcher, other, &routes).await {
                    Ok(answer) => return Ok(answer),
                    Err(unanswered) => unanswered,
                };
                let replicas: Option<Replicas> = routes.into_iter().map(Route::local_service).collect();
                Ok(answer_locally(replicas.ok_or(unanswered)?).await)
            });
        }
        join_all(pending).await
    }

    /// Chooses the node to ask about a group: this node if it has a replica, or the leader, or else any running voter. With
    /// queue groups, a query for leaders prefers the leader to this node.
    fn holder(&self, dispatcher: &Dispatcher, route: &Route) -> Option<u64> {
        let has_leader = route.id == GroupId::CLUSTER || route.current_report().is_some();
        let leader = route.leader().filter(|_| has_leader);
        let this_node = route.local_service().map(|_| dispatcher.me);
        let any_voter = || {
            let report = route.last_report()?;
            let running = dispatcher.reports.disks();
            report.members.all_voters().into_iter().find(|it| running.contains_key(it))
        };
        let asks_leader = self.is_for_leaders() && dispatcher.groups.is_sharded();
        if asks_leader { leader.or(this_node) } else { this_node.or(leader) }.or_else(any_voter)
    }

    async fn ask_node<T: DeserializeOwned>(
        &self,
        dispatcher: &Dispatcher,
        holder: Option<u64>,
        routes: &[&Route],
    ) -> Result<T, Unanswered> {
        let groups: Vec<u32> = routes.iter().map(|route| route.id.0).collect();
        let answer = async {
            let holder = holder?;
            let request = serde_json::to_vec(&(&groups, self)).ok()?;
            let response = dispatcher.peers.inspect(holder, Query::Groups.id(), request.into());
            serde_json::from_slice(&timeout(self.timeout(), response).await.ok()?.ok()?).ok()
        };
        let answer = answer.await;
        answer.ok_or(Unanswered(groups))
    }
}

/// The error that no node has answered for the groups with these numbers.
#[derive(Clone, Debug, thiserror::Error)]
#[error("no node with a replica of queue group {} answers: see `zonemq status`", .0.first().unwrap_or(&0))]
pub(crate) struct Unanswered(pub(crate) Vec<u32>);

impl From<Unanswered> for Refusal {
    fn from(unanswered: Unanswered) -> Self {
        Refusal::unavailable(unanswered)
    }
}

/// Returns all answers, or the first error.
pub(crate) fn complete<T>(answers: Vec<Result<T, Unanswered>>) -> Result<Vec<T>, Unanswered> {
    answers.into_iter().collect()
}

/// Like [`complete`], but a request with `partial=true` gets the available answers, and a message about a missing one.
pub(crate) fn complete_unless_partial<T>(
    answers: Vec<Result<T, Unanswered>>,
    uri: &Uri,
) -> Result<(Vec<T>, Option<String>), Unanswered> {
    if text_in(uri, "partial").as_deref() != Some("true") {
        return Ok((complete(answers)?, None));
    }
    let missing = answers.iter().find_map(|it| it.as_ref().err()).map(ToString::to_string);
    Ok((answers.into_iter().flatten().collect(), missing))
}
