//! Sends the signed requests of the operator over the simulated network.

use std::net::SocketAddr;

use bytes::Bytes;
use http::header::{CONNECTION, CONTENT_TYPE, HOST};
use http::{Method, Request, Response, Version};
use http_body_util::Full;
use zonemq_edge::client::Connection;
use zonemq_node::BACKUP_PATH;
use zonemq_operator::{AdminRequest, Answer, answer};
use zonemq_signature::{Signature, UnixSeconds};
use zonemq_world::Network;

use crate::cluster::signatures::cluster_key;
use crate::world::{self, EPOCH, SimNetwork};

/// The body of the response. A refusal is the error [`zonemq_operator::Refused`].
pub(crate) async fn send(network: &SimNetwork, node: SocketAddr, request: &AdminRequest) -> anyhow::Result<String> {
    let response = exchange(network, node, request, Version::HTTP_11).await?;
    Ok(answer_in(&response)?)
}

/// Separates a refusal from the lack of an answer.
pub(crate) fn as_answer(sent: anyhow::Result<String>) -> anyhow::Result<Answer> {
    sent.map(Ok).or_else(|error| error.downcast().map(Err))
}

/// The bytes of a backup, as far as they arrive.
pub(crate) async fn download_backup(network: &SimNetwork, node: SocketAddr) -> anyhow::Result<Vec<u8>> {
    let request = AdminRequest { method: Method::POST, path: BACKUP_PATH.to_owned(), json: None };
    // With this version of HTTP, only the file itself shows whether it is complete.
    let response = exchange(network, node, &request, Version::HTTP_10).await?;
    if !response.status().is_success() {
        answer_in(&response)?;
    }
    Ok(response.into_body().into())
}

fn answer_in(response: &Response<Bytes>) -> Answer {
    let body = String::from_utf8_lossy(response.body()).into_owned();
    answer(response.status(), response.headers(), body)
}

async fn exchange(
    network: &SimNetwork,
    node: SocketAddr,
    request: &AdminRequest,
    version: Version,
) -> anyhow::Result<Response<Bytes>> {
    let mut request = Request::builder()
        .method(&request.method)
        .uri(&request.path)
        .version(version)
        .header(CONTENT_TYPE, "application/json")
        .header(HOST, node.to_string())
        .header(CONNECTION, "close")
        .body(Bytes::from(request.body()))?;
    let key = cluster_key().root_key();
    let signature = Signature { key: &key, region: "cluster", service: "zonemq" };
    let now = UnixSeconds((EPOCH + world::elapsed()).as_secs());
    signature.add_to(&mut request, now);
    let stream = network.connect(&node.into()).await?;
    let mut connection = Connection::open(Box::new(stream)).await.map_err(anyhow::Error::msg)?;
    let (head, body) = connection.send(request.map(Full::new)).await.map_err(anyhow::Error::msg)?.into_parts();
    let body = connection.read(body, usize::MAX).await.map_err(anyhow::Error::msg)?;
    Ok(Response::from_parts(head, body))
}
