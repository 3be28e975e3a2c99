//! Queries another node about its state.
//!
//! The link between peers is tried first. A console must keep working while links are cut on purpose, so a node on the same
//! machine is also asked at its API address, if the query has an HTTP path.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{Method, Request, StatusCode};
use bytes::Bytes;
use http_body_util::Full;
use serde::de::{DeserializeOwned, IgnoredAny};
use tokio::time::{sleep, timeout};
use zonemq_edge::client::{json_request, send_request};
use zonemq_raft::{GroupId, Peers};
use zonemq_world::{Address, AnyWorld};

use super::inspection::Inspection;
use crate::access::authentication::Authenticator;
use crate::config::Member;

/// A node that has not responded within this time counts as unreachable.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout of [`query_link`]. It is longer than [`RESPONSE_TIMEOUT`] because no client waits for these queries.
const LINK_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for a recording, which has tens of thousands of events.
const RECORDING_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the link is tried alone, before the API address is tried too (a hedged request). A working link is faster.
const HEDGE_DELAY: Duration = Duration::from_millis(30);

/// Asks other nodes on behalf of node `me`.
#[derive(Clone, Debug)]
pub(crate) struct PeerClient {
    pub(crate) world: AnyWorld,
    pub(crate) me: u64,
    pub(crate) peers: Peers,
    pub(crate) authenticator: Arc<Authenticator>,
}

impl PeerClient {
    /// Whether a member, which may be this node, answers a query.
    pub(crate) async fn responds(&self, member: &Member, query: &Inspection) -> bool {
        member.id == self.me || self.query_peer(member, query).await.is_ok()
    }

    /// The response of another node as one line of JSON, or the reason why there is none.
    pub(crate) async fn query_peer(&self, member: &Member, query: &Inspection) -> Result<String, String> {
        let limit = match query {
            Inspection::Recording { .. } => RECORDING_TIMEOUT,
            _ => RESPONSE_TIMEOUT,
        };
        let Ok(response) = timeout(limit, self.query_remote(member, query)).await else {
            return Err("it does not answer".to_owned());
        };
        let answer = response?;
        serde_json::from_slice::<IgnoredAny>(&answer)
            .ok()
            .and_then(|_| String::from_utf8(answer.into()).ok())
            .ok_or_else(|| "its response is invalid".to_owned())
    }

    async fn query_remote(&self, member: &Member, query: &Inspection) -> Result<Bytes, String> {
        let question = serde_json::to_vec(query).map_err(|error| error.to_string())?;
        let link = self.peers.inspect(member.id, GroupId::CLUSTER, question.into());
        let over_http = async {
            let Some(path) = query.path().filter(|_| member.api.is_loopback()) else {
                return Err("its link does not respond".to_owned());
            };
            sleep(HEDGE_DELAY).await;
            let request = json_request(&member.api, Method::GET, &path, Bytes::new())?;
            match self.send_as_operator(&member.api, request).await? {
                (StatusCode::OK, answer) => Ok(answer),
                (status, _) => Err(format!("it answers {status}")),
            }
        };
        tokio::select! {
            Ok(answer) = link => Ok(answer),
            Ok(answer) = over_http => Ok(answer),
            else => Err("it does not answer".to_owned()),
        }
    }

    /// Sends a request, signed as the operator if this node has a cluster key.
    pub(crate) async fn send_as_operator(
        &self,
        api: &Address,
        mut request: Request<Bytes>,
    ) -> Result<(StatusCode, Bytes), String> {
        self.authenticator.sign(&mut request);
        send_request(&self.world, api, request.map(Full::new)).await
    }
}

/// Sends a query over the link only. Returns `None` if the node is silent, or runs a release without that query.
pub(crate) async fn query_link<T: DeserializeOwned>(peers: &Peers, node: u64, query: &Inspection) -> Option<T> {
    let response = peers.inspect(node, GroupId::CLUSTER, serde_json::to_vec(query).ok()?.into());
    serde_json::from_slice(&timeout(LINK_TIMEOUT, response).await.ok()?.ok()?).ok()
}
