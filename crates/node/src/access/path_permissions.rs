//! Access rules for the node's own paths: a table, and the check that every request to them passes.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::{ConnectInfo, MatchedPath, State};
use axum::http::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use zonemq_edge::door::RequestKind;
use zonemq_edge::local_request::{check_direct, is_this_machine};
use zonemq_edge::refusal::Refusal;
use zonemq_world::{Network, World};

use super::context::AccessContext;
use crate::config::ClockCommand;

/// The maximum size of a body that is read to check its signature. No path needs nearly as much.
const MAX_BODY_BYTES: usize = 2 << 20;
pub(crate) const ADVANCE: &str = "/admin/clock/advance";
const HOW_TO_SIGN: &str = "The `zonemq` commands sign their requests if they find the cluster key: set \
                           ZONEMQ_CLUSTER_KEY to the path of its file. For a browser, `zonemq console` prints a login \
                           link.";

/// Access level of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Anybody may use the path. It reveals no messages.
    Public,
    /// Open to the operator, the node's own machine, and the networks of `--metrics-from` and `--admin-from`. Open to all if
    /// clients need not sign and `--metrics-from` is not set.
    Monitoring,
    /// Requires the link that `zonemq console` prints.
    ConsoleLink,
    /// Requires the operator's signature on each request: the handler takes it as `OperatorRequest`.
    Operator,
    /// Requires the operator's signature, the console's session cookie, or a caller in a network of `--admin-from`. If
    /// clients need not sign, callers on the node's own machine are also allowed.
    OperatorOrLocal,
    /// Like `OperatorOrLocal` if clients need not sign. Otherwise like `Operator`: the console's cookie is not enough.
    OperatorIfClientsSign,
}

/// All paths of a node except those of SQS and SNS. A path that is missing here is closed.
pub(crate) const PATHS: [(&str, Access); 62] = [
    ("/health", Access::Public),
    ("/health/live", Access::Public),
    ("/_localstack/health", Access::Public),
    ("/_localstack/init", Access::Public),
    ("/_localstack/init/ready", Access::Public),
    ("/metrics", Access::Monitoring),
    ("/admin/status", Access::Public),
    ("/admin/statuses", Access::Public),
    ("/admin/ca", Access::Public),
    ("/admin/router", Access::Public),
    ("/admin/router/certificate", Access::Public),
    ("/{certificate}", Access::Public),
    ("/console/enter", Access::ConsoleLink),
    ("/admin/keys", Access::Operator),
    ("/admin/policy", Access::Operator),
    ("/admin/members", Access::Operator),
    ("/admin/scale", Access::Operator),
    ("/admin/queues/{name}/spread", Access::Operator),
    ("/admin/backup", Access::OperatorIfClientsSign),
    ("/admin/webhooks/resume", Access::OperatorIfClientsSign),
    ("/admin/overview", Access::OperatorOrLocal),
    ("/admin/log", Access::OperatorOrLocal),
    ("/admin/queues", Access::OperatorOrLocal),
    ("/admin/queues/{name}", Access::OperatorOrLocal),
    ("/admin/queues/{name}/history", Access::OperatorOrLocal),
    ("/admin/queues/{name}/return", Access::OperatorOrLocal),
    ("/admin/queues/{name}/delete", Access::OperatorOrLocal),
    ("/admin/queues/{name}/messages", Access::OperatorOrLocal),
    ("/admin/messages/{id}", Access::OperatorOrLocal),
    ("/admin/messages/{id}/body", Access::OperatorOrLocal),
    ("/admin/recording", Access::OperatorOrLocal),
    ("/admin/near-match", Access::OperatorOrLocal),
    ("/admin/topics", Access::OperatorOrLocal),
    ("/admin/topics/recipients", Access::OperatorOrLocal),
    ("/admin/undelivered", Access::OperatorOrLocal),
    ("/admin/functions", Access::OperatorOrLocal),
    ("/admin/events", Access::OperatorOrLocal),
    ("/admin/correlations/{id}", Access::OperatorOrLocal),
    ("/admin/diagnosis", Access::OperatorOrLocal),
    ("/admin/recovery", Access::OperatorOrLocal),
    ("/admin/recover", Access::OperatorOrLocal),
    ("/admin/chaos", Access::OperatorOrLocal),
    ("/admin/faults", Access::OperatorOrLocal),
    ("/admin/faults/{number}", Access::OperatorOrLocal),
    (ADVANCE, Access::OperatorOrLocal),
    ("/admin/reset", Access::OperatorOrLocal),
    ("/admin/setup", Access::OperatorOrLocal),
    ("/_aws/sqs/messages", Access::OperatorOrLocal),
    ("/_aws/sqs/messages/", Access::OperatorOrLocal),
    ("/_aws/sqs/messages/{region}/{account}/{name}", Access::OperatorOrLocal),
    ("/console", Access::OperatorOrLocal),
    ("/console/{part}", Access::OperatorOrLocal),
    ("/console/events", Access::OperatorOrLocal),
    ("/console/groups", Access::OperatorOrLocal),
    ("/console/groups/{group}", Access::OperatorOrLocal),
    ("/console/messages/{id}", Access::OperatorOrLocal),
    ("/console/nodes/{id}", Access::OperatorOrLocal),
    ("/console/faults", Access::OperatorOrLocal),
    ("/console/faults/{number}", Access::OperatorOrLocal),
    ("/console/outlook", Access::OperatorOrLocal),
    ("/console/recording", Access::OperatorOrLocal),
    ("/console/lessons", Access::OperatorOrLocal),
];

/// Passes a request on to its handler if the caller is allowed to use the path.
pub(crate) async fn check(
    State(node): State<Arc<AccessContext>>,
    path: MatchedPath,
    ConnectInfo(caller): ConnectInfo<SocketAddr>,
    request: Request<Body>,
    next: Next,
) -> Response {
    let path = path.as_str();
    let known = PATHS.iter().find(|(known, _)| *known == path);
    let checked = match known.map(|(_, access)| *access) {
        Some(Access::OperatorIfClientsSign) if node.authenticator.requires_signatures() => {
            require_signed(&node, request).await
        }
        Some(Access::OperatorOrLocal | Access::OperatorIfClientsSign) if !is_public(&node, path) => {
            check_operator_or_local(&node, caller, request).await
        }
        Some(Access::Monitoring) => check_monitoring(&node, caller, request).await,
        Some(_) => Ok(request),
        None => Err("this path is closed".to_owned()),
    };
    match checked {
        Ok(request) => next.run(request).await,
        Err(why) => Refusal::forbidden(why).into_response(),
    }
}

/// Whether the configuration opens an operator's path to all callers. That is so for the clock in the simulator, whose
/// clients advance it from other simulated hosts.
fn is_public(node: &AccessContext, path: &str) -> bool {
    path == ADVANCE && node.config.clock_command == ClockCommand::FromAnywhere
}

/// Accepts only a request with the operator's signature, and returns it with its body.
async fn check_signed(node: &AccessContext, request: Request<Body>) -> Result<Request<Body>, String> {
    let (head, body) = request.into_parts();
    let head = Request::from_parts(head, Bytes::new());
    // The body is read only if the request names the root access key. Any other request fails the check anyway.
    let body = if node.authenticator.names_operator(&head) {
        let body = to_bytes(body, MAX_BODY_BYTES).await;
        body.map_err(|_| "the request is too long or incomplete".to_owned())?
    } else {
        Bytes::new()
    };
    let request = head.map(|_| body);
    let checked = node.authenticator.check_operator(&request);
    checked.map(|()| request.map(Body::from))
}

/// Like [`check_signed`], but the error also explains how to sign.
async fn require_signed(node: &AccessContext, request: Request<Body>) -> Result<Request<Body>, String> {
    let signed = check_signed(node, request).await;
    signed.map_err(|why| format!("this path is for the operator, and {why}. {HOW_TO_SIGN}"))
}

/// Accepts a request that [`Access::Monitoring`] allows.
async fn check_monitoring(
    node: &AccessContext,
    caller: SocketAddr,
    request: Request<Body>,
) -> Result<Request<Body>, String> {
    let config = &node.config;
    let authenticator = &node.authenticator;
    let headers = request.headers();
    let ip = caller.ip().to_canonical();
    let is_open = !authenticator.requires_signatures() && authenticator.check_routed(&request).is_ok();
    if (is_open && config.metrics_from.is_empty())
        || authenticator.console.is_read(request.method(), headers, authenticator.now())
    {
        return Ok(request);
    }
    // A node that listens only on its address in a network is called from that address by its own machine.
    let is_own_address = || {
        let route = SocketAddr::new(ip, config.api.port());
        node.world.network().source_address(route) == Some(ip)
    };
    let is_local = || check_direct(headers).is_ok() && (is_this_machine(caller) || is_own_address());
    let mut networks = config.metrics_from.iter().chain(&config.admin_from);
    let why = if networks.any(|it| it.contains(ip)) || is_local() {
        match node.door.admit(RequestKind::Unsigned, ip, &request) {
            Ok(()) => return Ok(request),
            Err(error) => error.to_string(),
        }
    } else {
        format!(
            "{ip} may not read the metrics of this node: to allow it, start the node with --metrics-from {ip}, or with \
             its network in ZONEMQ_METRICS_FROM"
        )
    };
    check_signed(node, request).await.map_err(|_| why)
}

/// Accepts a request that [`Access::OperatorOrLocal`] allows.
async fn check_operator_or_local(
    node: &AccessContext,
    caller: SocketAddr,
    request: Request<Body>,
) -> Result<Request<Body>, String> {
    let method = request.method();
    let ip = caller.ip().to_canonical();
    let headers = request.headers();
    let console = &node.authenticator.console;
    if console.is_call(headers, node.authenticator.now()) || console.is_read(method, headers, node.authenticator.now())
    {
        return Ok(request);
    }
    // Any web page can make a browser on this machine or network submit a form, so changes must pass the origin check or be
    // signed. Reads are safe, because other sites cannot see the response.
    if !method.is_safe()
        && let Err(error) = node.door.admit(RequestKind::OperatorChange, ip, &request)
    {
        let signed = check_signed(node, request).await;
        return signed.map_err(|_| error.to_string());
    }
    if node.door.admit(RequestKind::OperatorNetwork, ip, &request).is_ok() {
        return Ok(request);
    }
    if node.authenticator.requires_signatures() {
        return require_signed(node, request).await;
    }
    match node.door.admit(RequestKind::ThisMachine, ip, &request) {
        Ok(()) => Ok(request),
        Err(not_local) => {
            let signed = check_signed(node, request).await;
            // Without a cluster key, nothing can be signed.
            let how_to_sign = if node.config.routers_need_key { HOW_TO_SIGN } else { "This node has no cluster key." };
            signed.map_err(|_| {
                format!(
                    "this path is for the operator, and for callers on the node's own machine that connect to \
                     127.0.0.1: {not_local}. {how_to_sign} To allow a private network, start the node with \
                     --admin-from or ZONEMQ_ADMIN_FROM and that network. This request has come from {ip}."
                )
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Display;

    use zonemq_sns::Operation;
    use zonemq_sqs::OperationName;

    use super::*;

    const PAGES: &str = concat!(include_str!("../../../../docs/security.md"), include_str!("../../../../docs/http.md"));

    /// Rows of the tables in the pages: all of the first cell, the code in it, and the text of the second cell.
    fn rows() -> impl Iterator<Item = (&'static str, Vec<&'static str>, &'static str)> {
        let rows = PAGES.lines().filter_map(|line| line.strip_prefix("| "));
        rows.filter_map(|row| {
            let (first, rest) = row.split_once(" | ")?;
            let names = first.split('`').skip(1).step_by(2).collect();
            Some((first, names, rest.split(" | ").next()?))
        })
    }

    #[test]
    fn the_documentation_lists_the_access_level_of_each_path() {
        for (path, access) in PATHS {
            let documented: Vec<_> = rows().filter(|(_, names, _)| names.contains(&path)).collect();
            let [(_, _, who)] = documented[..] else {
                panic!("{path} stands in {} rows", documented.len());
            };
            let expected = match access {
                Access::Public => "everyone",
                Access::Monitoring => "monitoring",
                Access::ConsoleLink => "anyone with a link from `zonemq console`",
                Access::Operator => "the operator, with a signature",
                Access::OperatorOrLocal => "the operator",
                Access::OperatorIfClientsSign => "the operator, with a signature if clients need one",
            };
            assert_eq!(who, expected, "{path}");
        }
        let documented = rows().flat_map(|(_, names, _)| names);
        for path in documented.filter(|name| name.starts_with('/')) {
            assert!(PATHS.iter().any(|(known, _)| *known == path), "{path} is gone");
        }
    }

    #[test]
    fn the_documentation_lists_each_operation_once() {
        let count = |name: &dyn Display, is_of_topics: bool| {
            let name = name.to_string();
            let documented = rows().filter(|(first, names, _)| {
                first.starts_with("SNS: ") == is_of_topics && names.contains(&name.as_str())
            });
            documented.count()
        };
        for name in OperationName::ALL {
            assert_eq!(count(&name.as_str(), false), 1, "{}", name.as_str());
        }
        for name in Operation::ALL {
            assert_eq!(count(name, true), 1, "SNS: {name}");
        }
    }
}
