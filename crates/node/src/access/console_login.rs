//! `/console/enter`: starts an operator's session in a browser, from a login link that `zonemq console` has printed.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, State};
use axum::http::header::SET_COOKIE;
use axum::http::{Extensions, HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use zonemq_edge::local_request::is_this_machine;
use zonemq_queue::cluster::requester::Transport;

use super::context::AccessContext;

/// `GET /console/enter?pass=…`: exchanges the token of a login link for a session cookie, and redirects to the console.
pub(crate) async fn log_in(
    State(node): State<Arc<AccessContext>>,
    ConnectInfo(caller): ConnectInfo<SocketAddr>,
    uri: Uri,
    headers: HeaderMap,
    extensions: Extensions,
) -> Response {
    let is_private = is_this_machine(caller)
        || extensions.get() == Some(&Transport::Tls)
        || node.origin_check.allows_operator(caller.ip().to_canonical(), &uri, &headers);
    if !is_private {
        let sentence = "over plain HTTP, others on the network could take over the console session: use https:// in \
                        the link if the node has a certificate, or connect through `ssh -L`\n";
        return (StatusCode::FORBIDDEN, sentence).into_response();
    }
    let mut pairs = uri.query().unwrap_or_default().split('&');
    let pass = pairs.find_map(|pair| pair.strip_prefix("pass="));
    let console = &node.authenticator.console;
    if let Some(cookie) = pass.and_then(|pass| console.open(pass, node.authenticator.now())) {
        return ([(SET_COOKIE, cookie)], Redirect::to("/console")).into_response();
    }
    let sentence = "this link has expired, or belongs to another cluster: `zonemq console` prints a new one\n";
    (StatusCode::FORBIDDEN, sentence).into_response()
}
