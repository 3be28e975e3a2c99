//! Answers queries about this node, and lets the console ask this node like any other.

use axum::http::{Uri, header};
use axum::response::{IntoResponse, Response};
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::{message_id, text_in};
use zonemq_raft::{GroupId, MAX_RECENT_ENTRIES};

use super::context::InspectionContext;
use super::message_trace::trace_of;
use super::overview::overview_of;
use super::queue_list::{curves_here, page_of, part_in};
use super::queue_report::QueueReport;
use super::raft_log::log_of_group;
use super::recording::recorded_here;
use crate::cluster_query::inspection::{Inspection, NODE_PARAMETER};
use crate::config::Member;
use crate::event_catalog::topics::{topics_in, topics_of};
use crate::status::node_status::peer_status;

/// Answers an [`Inspection`] that a peer has sent as JSON. Returns `None` if it is invalid or has no answer here.
pub(crate) async fn answer_to_peer(node: &InspectionContext, request: &[u8]) -> Option<String> {
    answer(node, &serde_json::from_slice(request).ok()?).await
}

async fn answer(node: &InspectionContext, query: &Inspection) -> Option<String> {
    match query {
        Inspection::Overview { entries, without_queues } => {
            // To keep overviews small, only the leader of the cluster's own group lists the queues, or every node if
            // there is no leader.
            let has_queues = !without_queues && node.groups.cluster().status().hears_leader != Some(true);
            let entries = (*entries).min(MAX_RECENT_ENTRIES);
            let overview = overview_of(node, entries, has_queues).await;
            serde_json::to_string(&overview).ok()
        }
        Inspection::Message { id } => {
            let trace = trace_of(node, message_id(id).ok()?).await;
            serde_json::to_string(&trace).ok()
        }
        Inspection::Topics => serde_json::to_string(&topics_of(vec![topics_in(&node.groups.with_queues())], None)).ok(),
        Inspection::Status => serde_json::to_string(&peer_status(&node.status)).ok(),
        Inspection::Recording { millis, group } => {
            serde_json::to_string(&recorded_here(node, *group, *millis).await).ok()
        }
        Inspection::Log { group, entries } => {
            serde_json::to_string(&log_of_group(node, *group, *entries).await?.shortened()).ok()
        }
        Inspection::Queues(query) => {
            let part = part_in(node, node.groups.with_queues(), query).await;
            serde_json::to_string(&page_of(node.config.id, vec![part], 0, query.limit)).ok()
        }
        Inspection::Queue(queue) => serde_json::to_string(&QueueReport::detailed(node, queue).await?).ok(),
        Inspection::QueuePeriods(queue, seconds) => {
            serde_json::to_string(&node.groups.periods_of(queue, *seconds)).ok()
        }
        Inspection::OfferHistory(group, offer) => {
            let replica = node.groups.get(GroupId(*group))?.local_service()?;
            serde_json::to_string(&replica.statistics.queue_history.exchange(Some(offer.clone()))).ok()
        }
        Inspection::LastReadings(groups) => {
            let known = &node.groups.of_cluster().partition_readings;
            let last = groups.iter().filter_map(|it| Some((*it, known.last_of(*it)?)));
            serde_json::to_string(&last.collect::<Vec<_>>()).ok()
        }
        Inspection::QueueHistory(queue, window) => serde_json::to_string(&curves_here(node, queue, *window)?).ok(),
    }
}

/// Responds with the leader's answer to a query. This node answers itself if the leader is unknown or silent, or if the
/// request has the parameter [`NODE_PARAMETER`].
pub(super) async fn answer_of_leader(
    node: &InspectionContext,
    leader: Option<u64>,
    uri: &Uri,
    query: &Inspection,
) -> Result<Response, Refusal> {
    let members = node.member_list.current();
    let mut others = members.iter();
    let leader = others.find(|it| Some(it.id) == leader && it.id != node.config.id);
    let leader_answer = match leader.filter(|_| text_in(uri, NODE_PARAMETER).is_none()) {
        Some(leader) => query_node(node, leader, query).await.ok(),
        None => None,
    };
    let json = match leader_answer {
        Some(json) => Some(json),
        None => answer(node, query).await,
    };
    let json = json.ok_or_else(|| Refusal::not_found("not found on this node"))?;
    Ok(([(header::CONTENT_TYPE, "application/json")], json).into_response())
}

/// The response of a node as one line of JSON, or the reason why there is none.
pub(crate) async fn query_node(
    node: &InspectionContext,
    member: &Member,
    query: &Inspection,
) -> Result<String, String> {
    if member.id == node.config.id {
        let answer = answer(node, query).await;
        return answer.ok_or_else(|| "no data available".to_owned());
    }
    node.peer_client.query_peer(member, query).await
}
