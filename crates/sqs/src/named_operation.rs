//! Reads the name of a request's operation without decoding the request, for callers that only forward or count
//! requests.

use std::borrow::Cow;

use bytes::Bytes;
use http::Request;

use crate::protocol::json::TARGET;
use crate::shared::signed_service;

const TARGET_OF_SQS: &str = "AmazonSQS.";

/// The operation that a request names: the last part of `X-Amz-Target`, or else the parameter `Action` in its URL or
/// form. Returns `None` if the request names no operation, or several different operations. The operation may be
/// unknown.
pub fn named_operation(request: &Request<Bytes>) -> Option<Cow<'_, str>> {
    if let Some(target) = request.headers().get(TARGET) {
        return target.to_str().ok()?.rsplit('.').next().map(Cow::Borrowed);
    }
    let forms = [request.uri().query().unwrap_or_default().as_bytes(), request.body()];
    // Only the matching parameters are decoded, since a form can have megabytes.
    let mut actions = forms
        .into_iter()
        .flat_map(|form| form.split(|byte| *byte == b'&'))
        .filter(|parameter| parameter.starts_with(b"Action="))
        .flat_map(form_urlencoded::parse)
        .map(|(_, action)| action);
    let first = actions.next()?;
    actions.all(|it| it == first).then_some(first)
}

/// Whether a request says in its headers that it is for SQS or SNS.
pub fn is_for_queues_or_topics(request: &Request<Bytes>) -> bool {
    match request.headers().get(TARGET) {
        Some(target) => target.as_bytes().starts_with(TARGET_OF_SQS.as_bytes()),
        None => matches!(signed_service(request), Some("sqs" | "sns")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_names_one_operation_in_its_header_its_url_or_its_form() {
        for (target, url, form, expected) in [
            (Some("AmazonSQS.ReceiveMessage"), "/?Action=SendMessage", "{}", Some("ReceiveMessage")),
            (None, "/?Action=ReceiveMessage", "", Some("ReceiveMessage")),
            (None, "/", "Version=2010-03-31&Action=Pub%6Cish", Some("Publish")),
            (None, "/?Action=Publish", "Action=Publish", Some("Publish")),
            (None, "/?Action=ReceiveMessage", "Action=SendMessage", None),
            (None, "/", "MessageBody=Action%3DReceiveMessage&Entry.Action=Publish", None),
        ] {
            let request = target.iter().fold(Request::post(url), |it, target| it.header(TARGET, *target));
            let request = request.body(Bytes::from(form)).unwrap();
            assert_eq!(named_operation(&request).as_deref(), expected, "{url} {form}");
        }
    }
}
