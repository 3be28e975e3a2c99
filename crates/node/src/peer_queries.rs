//! Answers the queries of other nodes: about this node (`node_queries.rs`), and about its queue groups.

use std::sync::Arc;

use serde::Serialize;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use zonemq_raft::{ForwardedRequest, GroupId};

use crate::admin::{access_keys, chosen_messages};
use crate::cluster_query::group_queries::{GroupQuery, Replicas};
use crate::cluster_query::names::names_in;
use crate::cluster_query::{preview, queue_key};
use crate::contexts::Contexts;
use crate::event_catalog::{correlation, endpoints, topics};
use crate::inspection::queue_report::QueueReport;
use crate::inspection::{
    channel_messages, dead_letter_sources, message_trace, node_queries, overview, peek, queue_list,
};
use crate::message_kinds::Query;
use crate::spread::{readings, repair};
use crate::status::replicas::contents_in;

/// The maximum number of queries about groups that run concurrently. Further ones get no answer.
const MAX_GROUP_QUERIES: usize = 32;

/// Serves queries until `queries` closes. Queries about groups run concurrently, and all other queries run one after
/// the other.
pub(crate) async fn serve(node: Arc<Contexts>, mut queries: mpsc::Receiver<ForwardedRequest>) {
    let mut running = JoinSet::new();
    while let Some(ForwardedRequest { group, request, reply, .. }) = queries.recv().await {
        while running.try_join_next().is_some() {}
        let node = node.clone();
        let kind = Query::of(group);
        // An unknown query gets no answer. Dropping `reply` ends the exchange, which the peer sees as an error.
        let answering = async move {
            let answer = match kind {
                Some(Query::Groups) => answer_group_query(&node, &request).await,
                Some(Query::Times) => json(&node.slow_zones.own_times()),
                None => node_queries::answer_to_peer(&node.inspection, &request).await,
            };
            if let Some(answer) = answer {
                reply.send(answer.into()).await;
            }
        };
        if kind != Some(Query::Groups) {
            answering.await;
        } else if running.len() < MAX_GROUP_QUERIES {
            running.spawn(answering);
        }
    }
}

async fn answer_group_query(node: &Contexts, request: &[u8]) -> Option<String> {
    let (groups, query): (Vec<u32>, GroupQuery) = serde_json::from_slice(request).ok()?;
    let inspection = &node.inspection;
    let dispatcher = &node.inspection.dispatcher;
    if let GroupQuery::Relayed(query) = query {
        return json(&GroupQuery::relay(dispatcher, *groups.first()?, query).await?);
    }
    let replica = |group| dispatcher.groups.get(GroupId(group))?.local_service();
    let replicas: Replicas = groups.into_iter().map(replica).collect::<Option<_>>()?;
    let first_replica = replicas.first()?.clone();
    match query {
        GroupQuery::Overview => json(&overview::queues_in(&replicas)),
        GroupQuery::Queues(query) => json(&queue_list::part_in(inspection, replicas, &query).await),
        GroupQuery::QueuesNamed(name) => json(&queue_key::named_in(&replicas, &name)),
        GroupQuery::Peek(queue, query) => json(&peek::peek_in(inspection, first_replica, &queue, &query).await),
        GroupQuery::InChannels(queue, limit) => {
            json(&channel_messages::waiting_in(inspection, replicas, &queue, limit).await)
        }
        GroupQuery::MessageKeys(queue, ids) => {
            json(&chosen_messages::keys_in(&node.admin, first_replica, queue, ids).await)
        }
        GroupQuery::Message(id) => json(&message_trace::message_in(inspection, replicas, id).await),
        GroupQuery::Body(id) => json(&message_trace::body_in(inspection, replicas, id).await),
        GroupQuery::Topics => json(&topics::topics_in(&replicas)),
        GroupQuery::Recipients(message) => {
            json(&topics::recipients_in(first_replica, &serde_json::from_value(message).ok()?).await)
        }
        GroupQuery::Omissions(message) => {
            json(&topics::omissions_in(first_replica, &serde_json::from_value(message).ok()?).await)
        }
        GroupQuery::Contents => json(&contents_in(&replicas, &inspection.config)),
        GroupQuery::Report(queue) => json(&QueueReport::detailed(inspection, &queue).await),
        GroupQuery::PartitionReport(queue) => json(&QueueReport::detailed_in(inspection, &first_replica, &queue).await),
        GroupQuery::QueuesOfHomes(homes, query) => {
            json(&queue_list::part_for_homes(inspection, first_replica, &homes, &query).await)
        }
        GroupQuery::Catalog => json(&endpoints::catalog_in(&replicas)),
        GroupQuery::Correlation(id) => json(&correlation::trace_in(&node.catalog, replicas, id).await),
        GroupQuery::Policy(question) => {
            json(&access_keys::explain_in(&first_replica, serde_json::from_value(question).ok()?))
        }
        GroupQuery::Preview(queue, query) => json(&preview::preview_in(dispatcher, first_replica, &queue, query).await),
        GroupQuery::Partitions => json(&readings::read_in(&replicas)),
        GroupQuery::SpreadQueues => json(&repair::known_in(dispatcher, first_replica).await),
        GroupQuery::Settings(queue) => json(&first_replica.group.read(|state| state.settings_of(&queue))),
        GroupQuery::Names => json(&names_in(dispatcher, replicas).await),
        GroupQuery::DeadLetterSources => json(&dead_letter_sources::links_in(&replicas)),
        GroupQuery::DeadLetterTopics => json(&dead_letter_sources::topics_in(&replicas)),
        // A relayed query was answered above, since it needs no local replica.
        GroupQuery::Relayed(_) => None,
    }
}

fn json(answer: &impl Serialize) -> Option<String> {
    serde_json::to_string(answer).ok()
}

#[cfg(test)]
mod tests;
