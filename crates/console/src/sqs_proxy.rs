//! `/console/nodes/{id}`: forwards an SQS call of the page to another node.
//!
//! A page can reach only the node that served it, but a lesson must show the responses of all nodes. So this node
//! calls the other one at its API address, as a client would: faults that are injected for clients of that node
//! affect these calls as well. Available only if fault injection is enabled, like everything with which a page can
//! change the cluster.

use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::header::{CONTENT_TYPE, HOST, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderName, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::timeout;
use zonemq_node::{Inspector, Member};

use crate::fault_broadcast::check_enabled;

/// The largest call, which is far more than a lesson sends. Other clients call the nodes directly.
pub(crate) const MAX_CALL_BYTES: usize = 64 << 10;
/// How long to wait for the other node: more than the longest wait of a receiver plus the time to find a leader.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
const TARGET: HeaderName = HeaderName::from_static("x-amz-target");

/// A call of the page.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Call {
    /// SQS operation: `SendMessage`.
    operation: String,
    input: Value,
}

/// Why a call is not forwarded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum ProxyError {
    #[error("there is no node n{0} in this cluster\n")]
    NoSuchNode(u64),
    #[error("n{0} runs on another machine: the console forwards calls on this machine only\n")]
    OtherMachine(u64),
    #[error("the name of an operation has letters only, as in SendMessage\n")]
    NoOperation,
    #[error("n{id} does not respond: {why}\n")]
    NoAnswer { id: u64, why: String },
}

impl IntoResponse for ProxyError {
    fn into_response(self) -> Response {
        let status = match self {
            ProxyError::NoSuchNode(_) => StatusCode::NOT_FOUND,
            ProxyError::OtherMachine(_) => StatusCode::FORBIDDEN,
            ProxyError::NoOperation => StatusCode::BAD_REQUEST,
            ProxyError::NoAnswer { .. } => StatusCode::GATEWAY_TIMEOUT,
        };
        (status, self.to_string()).into_response()
    }
}

/// `POST /console/nodes/{id}`: returns the response of that node.
pub(crate) async fn forward(State(node): State<Inspector>, Path(id): Path<u64>, Json(call): Json<Call>) -> Response {
    if let Err(error) = check_enabled(&node) {
        return error.into_response();
    }
    match forward_call(&node, id, call).await {
        Ok((status, answer)) => {
            let headers = [(CONTENT_TYPE, "application/json"), (X_CONTENT_TYPE_OPTIONS, "nosniff")];
            (status, headers, answer).into_response()
        }
        Err(error) => error.into_response(),
    }
}

async fn forward_call(node: &Inspector, id: u64, call: Call) -> Result<(StatusCode, Bytes), ProxyError> {
    let members = node.members();
    let member = local_member(&members, id)?;
    let request = request(member, call)?;

    let no_answer = |why: String| ProxyError::NoAnswer { id, why };
    timeout(RESPONSE_TIMEOUT, node.send_as_operator(&member.api, request))
        .await
        .map_err(|_| no_answer(format!("timeout after {} s", RESPONSE_TIMEOUT.as_secs())))?
        .map_err(no_answer)
}

/// The member with this id, if it runs on this machine.
fn local_member(members: &[Member], id: u64) -> Result<&Member, ProxyError> {
    let member = members.iter().find(|member| member.id == id);
    let member = member.ok_or(ProxyError::NoSuchNode(id))?;
    if member.api.is_loopback() { Ok(member) } else { Err(ProxyError::OtherMachine(id)) }
}

fn request(member: &Member, call: Call) -> Result<Request<Bytes>, ProxyError> {
    let Call { operation, input } = call;
    if operation.is_empty() || !operation.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        return Err(ProxyError::NoOperation);
    }
    Request::post("/")
        .header(HOST, member.api.to_string())
        .header(CONTENT_TYPE, "application/x-amz-json-1.0")
        .header(TARGET, format!("AmazonSQS.{operation}"))
        .body(input.to_string().into())
        .map_err(|_| ProxyError::NoOperation)
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::*;

    fn member(id: u64, ip: [u8; 4]) -> Member {
        Member {
            id,
            zone: "a".to_owned(),
            api: SocketAddr::from((ip, 9324)).into(),
            peer: SocketAddr::from((ip, 9424)).into(),
        }
    }

    fn call(json: &str) -> Call {
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn calls_are_forwarded_to_local_nodes_of_the_cluster_only() {
        let members = [member(1, [127, 0, 0, 1]), member(2, [10, 0, 0, 2])];
        assert_eq!(local_member(&members, 1).unwrap().id, 1);
        assert_eq!(local_member(&members, 2).unwrap_err(), ProxyError::OtherMachine(2));
        assert_eq!(local_member(&members, 7).unwrap_err(), ProxyError::NoSuchNode(7));
    }

    #[test]
    fn a_forwarded_call_is_a_valid_sqs_request() {
        let parsed = call(r#"{"operation": "SendMessage", "input": {"MessageBody": "a \"b\" é"}}"#);
        let request = request(&member(1, [127, 0, 0, 1]), parsed).unwrap();
        assert_eq!(request.uri(), "/");
        assert_eq!(request.headers()[TARGET], "AmazonSQS.SendMessage");
        assert_eq!(request.headers()[HOST], "127.0.0.1:9324");
        assert_eq!(request.headers()[CONTENT_TYPE], "application/x-amz-json-1.0");
    }

    #[test]
    fn invalid_operation_names_are_rejected() {
        for operation in ["", "Send Message", r"Send\r\nHost: x", "AmazonSQS.X", "é"] {
            let parsed = call(&format!(r#"{{"operation": "{operation}", "input": {{}}}}"#));
            let refused = request(&member(1, [127, 0, 0, 1]), parsed).unwrap_err();
            assert_eq!(refused, ProxyError::NoOperation, "{operation}");
        }
    }
}
