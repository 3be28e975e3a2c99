//! `POST /console/outlook`: predicts the impact of faults on a cluster. Changes nothing.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use zonemq_world::World;

use crate::admin::responses::QueueGroupStatus;
use crate::node_state::NodeState;
use crate::placement::status::queue_groups;
use crate::prediction::cluster_view::ClusterView;
use crate::prediction::predict::{Prediction, predict};
use crate::prediction::queue_groups::describe_groups;

/// As many as a page shows.
const MAX_NODES: usize = 9;
/// All links of the largest cluster, several times over.
const MAX_EFFECTS: usize = 1000;

/// Returns the prediction for the cluster in the request.
pub(super) async fn outlook<W: World>(
    State(node): State<Arc<NodeState<W>>>,
    Json(view): Json<ClusterView>,
) -> Result<Json<Prediction>, (StatusCode, String)> {
    if view.nodes.len() > MAX_NODES || view.effects.len() > MAX_EFFECTS {
        let sentence = format!(
            "a prediction covers at most {MAX_NODES} nodes and {MAX_EFFECTS} effects of faults\n"
        );
        return Err((StatusCode::BAD_REQUEST, sentence));
    }
    let timeout = node.config.request_timeout;
    let mut prediction = predict(&view, &[], timeout, None);
    let groups: Vec<_> = queue_groups(&node)
        .iter()
        .map(QueueGroupStatus::view)
        .collect();
    prediction
        .says
        .extend(describe_groups(&view, &[], &groups, 0));
    Ok(Json(prediction))
}
