//! The headers of cross-origin resource sharing (CORS). A browser asks in a preflight request whether a web page may call
//! the service, and lets the page read a response only if its headers allow that. `origin_check` decides which pages are
//! allowed.

use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
};
use axum::http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode};
use bytes::Bytes;

/// How many seconds a browser may cache the response to a preflight request.
const MAX_AGE_SECONDS: &str = "600";
/// Response headers that SDKs read.
const EXPOSED_HEADERS: &str = "x-amzn-requestid, x-amzn-query-error";

/// The response to a preflight request; `None` for any other request.
pub fn preflight<B>(request: &Request<B>) -> Option<Response<Bytes>> {
    let has_header = |header| request.headers().contains_key(header);
    if request.method() != Method::OPTIONS || !has_header(ACCESS_CONTROL_REQUEST_METHOD) || !has_header(ORIGIN) {
        return None;
    }
    let mut answer = Response::new(Bytes::new());
    *answer.status_mut() = StatusCode::NO_CONTENT;
    let headers = answer.headers_mut();
    headers.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, POST"));
    if let Some(requested_headers) = request.headers().get(ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, requested_headers.clone());
    }
    headers.insert(ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static(MAX_AGE_SECONDS));
    Some(answer)
}

/// Allows pages of this origin to read the response.
pub fn allow_origin(origin: HeaderValue, headers: &mut HeaderMap) {
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(EXPOSED_HEADERS));
    headers.insert(VARY, HeaderValue::from_static("origin"));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head(method: Method, headers: &[(&str, &str)]) -> Request<()> {
        let request = Request::builder().method(method);
        let with = |request: axum::http::request::Builder, header: &(&str, &str)| request.header(header.0, header.1);
        let request = headers.iter().fold(request, with);
        request.body(()).expect("a request")
    }

    #[test]
    fn a_preflight_response_allows_the_headers_of_the_sdk() {
        let asked = [
            ("origin", "http://localhost:3000"),
            ("access-control-request-method", "POST"),
            ("access-control-request-headers", "authorization,x-amz-target"),
        ];
        let answer = preflight(&head(Method::OPTIONS, &asked)).expect("an answer");
        assert_eq!(answer.status(), StatusCode::NO_CONTENT);
        let allowed = &answer.headers()[ACCESS_CONTROL_ALLOW_HEADERS];
        assert_eq!(allowed, "authorization,x-amz-target");
        for (method, headers) in [(Method::POST, &asked[..]), (Method::OPTIONS, &asked[..1])] {
            assert!(preflight(&head(method, headers)).is_none());
        }
    }
}
