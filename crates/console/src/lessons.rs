//! `/console/lessons`: the lessons as data. The page carries them out.

use axum::Json;
use serde_json::{Value, json};
use zonemq_lessons::Course;

/// `GET /console/lessons`
pub(crate) async fn lessons() -> Json<Value> {
    let mut course = json!(Course::bundled());
    for lesson in items(&mut course["lessons"]) {
        for step in items(&mut lesson["steps"]) {
            copy_target(&mut step["act"]);
        }
    }
    Json(course)
}

fn items(list: &mut Value) -> impl Iterator<Item = &mut Value> {
    list.as_array_mut().into_iter().flatten()
}

/// Programs for earlier releases read the node that a fault hits from `who` of the act itself.
fn copy_target(act: &mut Value) {
    let fault = &act["fault"];
    act["who"] = match fault.get("who") {
        Some(who) => who.clone(),
        None if fault["kind"] == "lose_answers" => json!("leader"),
        None => return,
    };
}
