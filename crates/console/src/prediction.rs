//! `POST /console/outlook`: predicts the impact of faults on a cluster. Changes nothing.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use zonemq_admin::prediction::{ClusterView, Prediction, describe_groups, predict};
use zonemq_admin::responses::QueueGroupStatus;
use zonemq_edge::refusal::Refusal;
use zonemq_node::Inspector;

/// The maximum number of nodes that a page shows.
const MAX_NODES: usize = 9;
/// Enough for several faults on every link of the largest cluster.
const MAX_EFFECTS: usize = 1000;

#[derive(Debug, Serialize)]
pub(crate) struct Outlook {
    /// The prediction for the cluster's own group.
    #[serde(flatten)]
    prediction: Prediction,
    /// The prediction for each queue group, by its number.
    queue_groups: BTreeMap<u32, Prediction>,
}

/// Returns the prediction for the cluster in the request.
pub(crate) async fn outlook(
    State(node): State<Inspector>,
    Json(view): Json<ClusterView>,
) -> Result<Json<Outlook>, Refusal> {
    if view.nodes.len() > MAX_NODES || view.effects.len() > MAX_EFFECTS {
        let why = format!("a prediction covers at most {MAX_NODES} nodes and {MAX_EFFECTS} effects of faults");
        return Err(Refusal::bad_request(why));
    }
    let timeout = node.config().request_timeout;
    let mut prediction = predict(&view, &[], timeout, None);
    let groups: Vec<_> = node.queue_groups().iter().map(QueueGroupStatus::view).collect();
    prediction.says.extend(describe_groups(&view, &[], &groups, 0));
    let group_predictions = groups.iter().map(|it| (it.group, predict(&it.seen_in(&view), &[], timeout, None)));
    Ok(Json(Outlook { prediction, queue_groups: group_predictions.collect() }))
}
