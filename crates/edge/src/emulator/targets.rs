//! Warns when a forwarded call points a resource of the other AWS emulator, such as a bucket notification, at a queue or
//! topic. That emulator looks for the target among its own queues and topics, not those of zonemq, and usually fails
//! silently.

use std::sync::Arc;

use axum::body::Body;
use axum::http::Request;
use bytes::Bytes;
use http_body_util::BodyExt;
use parking_lot::Mutex;
use serde_json::Value;
use zonemq_sqs::json_size;
use zonemq_sqs::shared::signed_service;

/// Copying a request body stops at this size. The call that creates a Lambda function can contain the function's code.
const MAX_WATCHED_BYTES: usize = 8 << 20;
const MAX_NAME_CHARACTERS: usize = 400;
/// JSON pointers to the targets in a call to Lambda. Only these fields are searched, because a function's environment can
/// also contain ARNs, which its own code uses.
const TARGETS_OF_FUNCTIONS: [&str; 4] = [
    "/EventSourceArn",
    "/DeadLetterConfig/TargetArn",
    "/DestinationConfig/OnSuccess/Destination",
    "/DestinationConfig/OnFailure/Destination",
];

/// Keeps a copy of the body of a forwarded call, to search it for queues and topics afterwards.
pub(super) struct TargetWatch {
    resource: &'static str,
    body: Arc<Mutex<Vec<u8>>>,
}

/// The kind of resource that a call configures, in words for the warning. `None` if it cannot target a queue or topic.
fn resource(head: &Request<Bytes>) -> Option<&'static str> {
    let target = head.headers().get("x-amz-target").and_then(|it| it.to_str().ok()).unwrap_or_default();
    let mut parameters = head.uri().query().unwrap_or_default().split(['&', '=']);
    Some(match signed_service(head) {
        Some("s3") | None if parameters.any(|it| it == "notification") => "a bucket",
        Some("events") if target.ends_with(".PutTargets") => "a rule",
        Some("states") if target.ends_with("StateMachine") => "a state machine",
        Some("lambda") if !head.uri().path().ends_with("/invocations") => "a function",
        Some("cloudformation") => "a stack",
        Some("monitoring") => "an alarm",
        Some("scheduler") => "a schedule",
        Some("ses") if !head.uri().path().ends_with("emails") => "a setting of SES",
        Some("pipes") => "a pipe",
        _ => return None,
    })
}

/// The first ARN or CloudFormation type of SQS or SNS in a text.
fn target_in(text: &str) -> Option<String> {
    let mut words = text.split(|it: char| !it.is_ascii_alphanumeric() && !":-_.".contains(it));
    let target = words.find_map(|word| {
        let is_type = word.starts_with("AWS::SQS::") || word.starts_with("AWS::SNS::");
        let arn = word.find("arn:").map(|at| &word[at..]);
        is_type.then_some(word).or(arn.filter(|it| it.contains(":sqs:") || it.contains(":sns:")))
    });
    Some(target?.chars().take(MAX_NAME_CHARACTERS).collect())
}

impl TargetWatch {
    /// Starts copying the body of a request, if the call can refer to a queue or topic. Returns the request to forward.
    pub(super) fn of(head: &Request<Bytes>, request: Request<Body>) -> (Request<Body>, Option<TargetWatch>) {
        let Some(resource) = resource(head) else {
            return (request, None);
        };
        let body = Arc::<Mutex<Vec<u8>>>::default();
        let copy = body.clone();
        let request = request.map(|original_body| {
            Body::new(original_body.map_frame(move |frame| {
                let mut copy = copy.lock();
                if let Some(part) = frame.data_ref().filter(|_| copy.len() < MAX_WATCHED_BYTES) {
                    copy.extend_from_slice(part);
                }
                frame
            }))
        });
        (request, Some(TargetWatch { resource, body }))
    }

    /// The warning if the call refers to a queue or topic.
    pub(super) fn warning(&self) -> Option<String> {
        let resource = self.resource;
        let body = self.body.lock();
        let target = if resource == "a function" {
            let input: Value = json_size::parse(&body)?;
            TARGETS_OF_FUNCTIONS.iter().find_map(|it| target_in(input.pointer(it)?.as_str()?))
        } else {
            // Bodies in JSON or XML can be parsed as a form too: that changes only characters which no ARN contains.
            form_urlencoded::parse(&body).find_map(|(name, value)| target_in(&name).or_else(|| target_in(&value)))
        }?;
        Some(format!(
            "{resource} in the other emulator refers to {target}. That emulator has queues and topics of its own: it \
             neither creates those of zonemq, nor sends to them or receives from them. See docs/emulators.md"
        ))
    }
}
