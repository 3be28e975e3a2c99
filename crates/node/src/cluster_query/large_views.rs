//! Limits the memory of views, which are responses of the admin API that can be large, such as the messages of a queue.
//! Their size is not known before they are built, so each view reserves a fixed amount of the memory for responses, and
//! keeps it until the client has the response.

use std::time::Duration;

use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http_body_util::BodyExt;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use tokio::time::timeout;
use zonemq_edge::body_memory::BodyMemory;
use zonemq_edge::refusal::Refusal;
use zonemq_queue::message::Content;

/// The memory that is reserved for each view. A node with a budget of 2 GiB builds five views at once. With less than
/// 768 MiB, it builds one at a time.
const VIEW_BYTES: u64 = 24 << 20;
/// How long a view waits for its memory.
const MEMORY_WAIT_TIMEOUT: Duration = Duration::from_secs(20);
/// The memory of a message attribute in a view, besides its text.
const ATTRIBUTE_BYTES: usize = 512;

/// The memory that the content of a message takes in a view. A published message can have thousands of attributes.
pub(crate) fn bytes_in_view(content: &Content) -> usize {
    content.size_bytes() + content.attributes.len().saturating_sub(10) * ATTRIBUTE_BYTES
}

/// One element of a long list, as JSON text. A tree of values would take ten times as much memory.
pub(crate) fn as_text(element: &impl Serialize) -> Box<RawValue> {
    // Fails only for maps whose keys are not strings, which no view has.
    to_raw_value(element).unwrap_or_default()
}

/// The middleware for the routes of large views.
pub(crate) async fn in_turn(State(memory): State<BodyMemory>, request: Request, next: Next) -> Response {
    let Ok(reserved) = timeout(MEMORY_WAIT_TIMEOUT, memory.reserve_escaped(VIEW_BYTES)).await else {
        return Refusal::unavailable("other large views hold the memory for responses: try again").into_response();
    };
    let (head, body) = next.run(request).await.into_parts();
    let body = if body.size_hint().exact().is_some() {
        // A body that is complete in memory cannot fail.
        let whole = to_bytes(body, usize::MAX).await.unwrap_or_default();
        Body::from(reserved.keep_with(whole))
    } else {
        Body::new(body.map_frame(move |frame| {
            // The closure owns the reservation, and lives as long as the body.
            let _ = &reserved;
            frame
        }))
    };
    Response::from_parts(head, body)
}
