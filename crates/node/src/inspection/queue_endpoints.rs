//! `/admin/queues`: the list of all queues, the report on one queue, and its history during the last hour.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::Uri;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::{number_in, text_in};

use super::context::InspectionContext;
use super::node_queries::{answer_of_leader, query_node};
use super::queue_list::{curves_here, page_of, part_for_homes, part_in};
use super::queue_report::QueueReport;
use crate::cluster_query::group_queries::{GroupQuery, Unanswered, complete_unless_partial};
use crate::cluster_query::inspection::{Inspection, NODE_PARAMETER};
use crate::cluster_query::left_out::is_spread;
use crate::cluster_query::names::advice;
use crate::cluster_query::queue_key::queue_named;
use crate::cluster_query::queue_query::QueueQuery;
use crate::leader::service::LeaderService;
use crate::mistakes::Named;
use crate::statistics::queue_history::{Curves, Window};

const DEFAULT_INTERVALS: usize = 60;
const MAX_INTERVALS: usize = 720;
/// The highest `offset` in a cluster with queue groups, where each leader must send all its queues up to the end of the
/// page.
const MAX_MERGED_OFFSET: usize = 5_000;

/// The response with the history of a queue. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize)]
struct QueueCurves {
    #[serde(flatten)]
    window: Window,
    #[serde(flatten)]
    curves: Curves,
}

/// `GET /admin/queues?show=attention&search=TEXT&offset=0&limit=50`
pub(super) async fn list(State(node): State<Arc<InspectionContext>>, uri: Uri) -> Result<Response, Refusal> {
    let query = QueueQuery::of(&uri)?;
    if !node.groups.is_sharded() {
        let leader = node.groups.cluster().status().leader;
        return answer_of_leader(&node, leader, &uri, &Inspection::Queues(query)).await;
    }
    if query.offset > MAX_MERGED_OFFSET {
        let why = format!("offset can be at most {MAX_MERGED_OFFSET}: narrow the list with search");
        return Err(Refusal::bad_request(why));
    }
    // Any one node may hold all queues up to the end of the page, so each is asked for that many.
    let merged_query = QueueQuery { offset: 0, limit: query.offset + query.limit, ..query.clone() };
    let question = GroupQuery::Queues(merged_query.clone());
    let parts = question.ask_all(&node.dispatcher, |replicas| part_in(&node, replicas, &merged_query));
    let parts = parts.await;
    let homes = parts.iter().flat_map(|part| match part {
        Ok(part) => &part.starting,
        Err(Unanswered(groups)) => groups,
    });
    let homes: Vec<u32> = homes.copied().collect();
    let (mut parts, mut incomplete) = complete_unless_partial(parts, &uri)?;
    if let Some(home) = homes.first() {
        incomplete.get_or_insert_with(|| {
            format!("group {home} has had no leader since its node started: see `zonemq status`")
        });
        let question = GroupQuery::QueuesOfHomes(homes.clone(), merged_query.clone());
        let answer_locally = |replica| part_for_homes(&node, replica, &homes, &merged_query);
        parts.extend(question.ask_stand_in(&node.dispatcher, &homes, answer_locally).await);
    }
    let mut page = page_of(node.config.id, parts, query.offset, query.limit);
    page.incomplete = incomplete;
    Ok(Json(page).into_response())
}

/// `GET /admin/queues/{name}`, with `&region=REGION&account=ACCOUNT` if there are several queues of this name.
pub(super) async fn report(
    State(node): State<Arc<InspectionContext>>,
    Path(name): Path<String>,
    uri: Uri,
) -> Result<Response, Refusal> {
    let queue = queue_named(&node.dispatcher, &node.config, &name, &uri).await?;
    let route = node.groups.route_to_queue(&queue);
    let answer = answer_of_leader(&node, route.leader(), &uri, &Inspection::Queue(queue.clone())).await;
    if answer.is_ok() || text_in(&uri, NODE_PARAMETER).is_some() {
        return answer;
    }
    // The leader has not answered, so ask any replica of the queue's group.
    let answer_locally = async |_| QueueReport::detailed(&node, &queue).await;
    let report = GroupQuery::Report(queue.clone()).ask(&node.dispatcher, route, answer_locally).await;
    let is_home_down = report.is_err() || !node.groups.serves(route);
    match report {
        Ok(Some(report)) => Ok(Json(report).into_response()),
        _ if is_home_down && is_spread(&node.groups, &queue) => {
            let node = &*node;
            let queue = &queue;
            let homes = [route.id.0];
            let answer_locally =
                |replica: Arc<LeaderService>| async move { QueueReport::detailed_in(node, &replica, queue).await };
            let question = GroupQuery::PartitionReport(queue.clone());
            let report = question.ask_stand_in(&node.dispatcher, &homes, answer_locally).await;
            Ok(Json(report.ok_or_else(|| Unanswered(homes.into()))?).into_response())
        }
        Ok(None) => answer,
        Err(unanswered) => Err(unanswered.into()),
    }
}

/// `GET /admin/near-match?queue=NAME` or `?topic=NAME`: responds with "Did you mean …?" if a similar name exists, and with
/// an empty body otherwise.
pub(super) async fn near_match(State(node): State<Arc<InspectionContext>>, uri: Uri) -> Result<String, Refusal> {
    let asked = ["queue", "topic"].into_iter().find_map(|kind| Some((kind, text_in(&uri, kind)?)));
    let (kind, name) = asked.ok_or_else(|| Refusal::bad_request("add ?queue=NAME or ?topic=NAME"))?;
    let wanted = Named::new(kind, [&node.config.account, &node.config.region, &name]);
    Ok(advice(&node.dispatcher, &wanted).await.unwrap_or_default())
}

/// `GET /admin/queues/{name}/history?intervals=60`, from the histories of all nodes that answer.
pub(super) async fn history(
    State(node): State<Arc<InspectionContext>>,
    Path(name): Path<String>,
    uri: Uri,
) -> Result<Response, Refusal> {
    let queue = queue_named(&node.dispatcher, &node.config, &name, &uri).await?;
    let route = node.groups.route_to_queue(&queue);
    // Without a replica of the queue's group, use the cluster's own group, which gives a window with empty curves.
    let service = route.local_service().unwrap_or_else(|| node.groups.of_cluster().clone());
    let local_history = &service.statistics.queue_history;
    let intervals = number_in(&uri, "intervals", DEFAULT_INTERVALS)?.clamp(1, MAX_INTERVALS);
    let mut window = local_history.window(service.group.time().now(), intervals);
    window.from_millis = number_in(&uri, "from_millis", window.from_millis)?;
    window.interval_millis = number_in(&uri, "interval_millis", window.interval_millis)?.max(1);
    let mut curves = curves_here(&node, &queue, window).unwrap_or_else(|| local_history.curves(&queue, window));
    if text_in(&uri, NODE_PARAMETER).is_some() {
        return Ok(Json(curves).into_response());
    }
    let query = Inspection::QueueHistory(queue.clone(), window);
    let leader = route.leader().unwrap_or(node.config.id);
    let mut tasks = Vec::new();
    for member in node.member_list.current().iter().cloned() {
        let node = node.clone();
        let query = query.clone();
        let id = member.id;
        let task = tokio::spawn(async move { query_node(&node, &member, &query).await });
        tasks.push((id, task));
    }
    for (id, task) in tasks {
        // A node that does not answer adds nothing.
        let Ok(Ok(answer)) = task.await else {
            continue;
        };
        let Ok(node_curves) = serde_json::from_str::<Curves>(&answer) else {
            continue;
        };
        if id != node.config.id {
            curves.add(&node_curves);
        }
        if id == leader {
            curves.visible = node_curves.visible;
        }
    }
    Ok(Json(QueueCurves { window, curves }).into_response())
}
