//! `/console/lessons`: the lessons as data. The page carries them out.

use axum::Json;
use serde_json::{Value, json};
use zonemq_lessons::Course;

/// `GET /console/lessons`
pub(crate) async fn lessons() -> Json<Value> {
    Json(json!(Course::bundled()))
}
