//! `/console/enter`: starts an operator's session in a browser, from a login link that `zonemq console` has printed.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::StatusCode;
use axum::http::header::SET_COOKIE;
use axum::response::{IntoResponse, Redirect, Response};
use zonemq_edge::door::RequestKind;

use super::context::AccessContext;

/// `GET /console/enter?pass=…`: exchanges the token of a login link for a session cookie, and redirects to the console.
pub(crate) async fn log_in(
    State(node): State<Arc<AccessContext>>,
    ConnectInfo(caller): ConnectInfo<SocketAddr>,
    request: Request,
) -> Response {
    if node.door.admit(RequestKind::ConsoleLogin, caller.ip(), &request).is_err() {
        let message = "over plain HTTP, others on the network could take over the console session: use https:// in \
                        the link if the node has a certificate, or connect through `ssh -L`\n";
        return (StatusCode::FORBIDDEN, message).into_response();
    }
    let mut pairs = request.uri().query().unwrap_or_default().split('&');
    let pass = pairs.find_map(|pair| pair.strip_prefix("pass="));
    let console = &node.authenticator.console;
    if let Some(cookie) = pass.and_then(|pass| console.open(pass, node.authenticator.now())) {
        return ([(SET_COOKIE, cookie)], Redirect::to("/console")).into_response();
    }
    let message = "this link has expired, or belongs to another cluster: `zonemq console` prints a new one\n";
    (StatusCode::FORBIDDEN, message).into_response()
}
