//! A new machine that joins the cluster: it requests its id, like `zonemq node --join`. Its operator may let it
//! replace an old node, or remove it again.

use std::fmt::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use bytes::Bytes;
use http::{Request, StatusCode};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use zonemq_node::{BACKUP_PATH, Member};
use zonemq_signature::{Signature, UnixSeconds};
use zonemq_world::{Network, World};

use crate::cluster::signatures::cluster_key;
use crate::world::{self, EPOCH, SimNetwork, SimWorld};

const PAUSE: Duration = Duration::from_millis(300);
const TIMEOUT: Duration = Duration::from_secs(7);

/// The response of a cluster to a new node.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Joined {
    pub(crate) id: u64,
    members: Vec<Known>,
}

#[derive(Clone, Debug, Deserialize)]
struct Known {
    id: u64,
    zone: String,
    api: String,
    peer: String,
}

/// The operator's request for a new machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinRequest {
    /// It only joins.
    Stay,
    /// It replaces this node.
    Replace(u64),
}

/// The join of a new machine. Clones share its result, which survives crashes.
#[derive(Clone, Debug)]
pub(crate) struct Joining {
    zone: String,
    api: SocketAddr,
    /// The nodes that it asks.
    nodes: Vec<SocketAddr>,
    request: JoinRequest,
    is_leaving: watch::Sender<bool>,
    joined: Arc<Mutex<Option<Joined>>>,
}

impl Joining {
    pub(crate) fn new(
        zone: String,
        api: SocketAddr,
        nodes: Vec<SocketAddr>,
        request: JoinRequest,
    ) -> Joining {
        Joining {
            zone,
            api,
            nodes,
            request,
            is_leaving: watch::Sender::new(false),
            joined: Arc::default(),
        }
    }

    /// Requests its removal.
    pub(crate) fn leave(&self) {
        self.is_leaving.send_replace(true);
    }

    /// Its id, after it has joined.
    pub(crate) fn id(&self) -> Option<u64> {
        self.joined.lock().as_ref().map(|joined| joined.id)
    }

    /// Repeats the request until a node answers. Returns the id and all members.
    pub(crate) async fn join(&self, world: &SimWorld, peer: SocketAddr) -> (u64, Vec<Member>) {
        let own = Known {
            id: 0,
            zone: self.zone.clone(),
            api: self.api.to_string(),
            peer: peer.to_string(),
        };
        let asked = json!({
            "action": "join",
            // Each machine has one disk.
            "disk": format!("{:032x}", u128::from(self.api.port()) << 64 | address_bits(self.api)),
            "zone": own.zone,
            "api": own.api,
            "peer": own.peer,
        });
        let known = self.joined.lock().clone();
        let joined = match known {
            Some(joined) => joined,
            None => loop {
                let answer = self.ask(world, &asked).await;
                let joined = answer.and_then(|text| Ok(serde_json::from_str::<Joined>(&text)?));
                match joined {
                    Ok(joined) => break joined,
                    Err(error) => tracing::debug!(%error, "cannot join yet"),
                }
                sleep(PAUSE).await;
            },
        };
        *self.joined.lock() = Some(joined.clone());
        let own = Known {
            id: joined.id,
            ..own
        };
        let members = joined.members.into_iter().chain([own]);
        let members = members.filter_map(|known| {
            Some(Member {
                id: known.id,
                zone: known.zone,
                api: known.api.parse().ok()?,
                peer: known.peer.parse().ok()?,
            })
        });
        (joined.id, members.collect())
    }

    /// Sends the operator's requests to the cluster.
    pub(crate) async fn operate(&self, world: &SimWorld) {
        if let JoinRequest::Replace(old) = self.request {
            self.repeat_request(world, "replace", old).await;
        }
        let mut is_leaving = self.is_leaving.subscribe();
        // The sender lives as long as this object.
        let _ = is_leaving.wait_for(|it| *it).await;
        if let Some(own) = self.id() {
            self.repeat_request(world, "remove", own).await;
        }
    }

    /// Repeats the request until it succeeds, or the node no longer exists.
    async fn repeat_request(&self, world: &SimWorld, action: &str, node: u64) {
        let asked = json!({ "action": action, "node": node });
        while let Err(error) = self.ask(world, &asked).await {
            if matches!(
                error.downcast_ref(),
                Some(Refused(StatusCode::NOT_FOUND, _))
            ) {
                return;
            }
            tracing::debug!(%error, action, node, "not yet");
            sleep(PAUSE).await;
        }
    }

    /// The response of the first node that accepts the request.
    async fn ask(&self, world: &SimWorld, asked: &Value) -> anyhow::Result<String> {
        let mut why = anyhow!("there is no node");
        for node in self.nodes.iter().chain([&self.api]) {
            match timeout(TIMEOUT, request_change(world.network(), *node, asked)).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(error)) => why = error,
                Err(_) => why = anyhow!("{node} does not answer"),
            }
        }
        Err(why)
    }
}

fn address_bits(address: SocketAddr) -> u128 {
    match address {
        SocketAddr::V4(address) => u128::from(address.ip().to_bits()),
        SocketAddr::V6(address) => address.ip().to_bits(),
    }
}

/// Sends a signed request of the operator for a membership change.
pub(crate) async fn request_change(
    network: &SimNetwork,
    node: SocketAddr,
    asked: &Value,
) -> anyhow::Result<String> {
    post_as_operator(network, node, "/admin/members", asked).await
}

/// Sends a signed request of the operator, and returns the body of the response.
pub(crate) async fn post_as_operator(
    network: &SimNetwork,
    node: SocketAddr,
    path: &str,
    asked: &Value,
) -> anyhow::Result<String> {
    send_as_operator(network, node, "POST", path, &asked.to_string()).await
}

/// The same with any method.
pub(crate) async fn send_as_operator(
    network: &SimNetwork,
    node: SocketAddr,
    method: &str,
    path: &str,
    asked: &str,
) -> anyhow::Result<String> {
    Ok(String::from_utf8(
        exchange(network, node, [method, path, "1.1"], asked).await?,
    )?)
}

/// The bytes of a backup, as far as they arrive.
pub(crate) async fn download_backup(
    network: &SimNetwork,
    node: SocketAddr,
) -> anyhow::Result<Vec<u8>> {
    // With this version of HTTP, a stream is not divided into chunks.
    exchange(network, node, ["POST", BACKUP_PATH, "1.0"], "").await
}

async fn exchange(
    network: &SimNetwork,
    node: SocketAddr,
    [method, path, version]: [&str; 3],
    asked: &str,
) -> anyhow::Result<Vec<u8>> {
    let mut request = Request::builder()
        .method(method)
        .uri(path)
        .header("content-type", "application/json")
        .header("host", node.to_string())
        .header("connection", "close")
        .body(Bytes::from(asked.to_owned()))?;
    let key = cluster_key().root_key();
    let signature = Signature {
        key: &key,
        region: "cluster",
        service: "zonemq",
    };
    signature.add_to(
        &mut request,
        UnixSeconds((EPOCH + world::elapsed()).as_secs()),
    );
    let mut text = format!("{method} {path} HTTP/{version}\r\n");
    for (name, value) in request.headers() {
        write!(text, "{name}: {}\r\n", value.to_str()?)?;
    }
    let length = request.body().len();
    write!(text, "content-length: {length}\r\n\r\n{asked}")?;
    let mut stream = network.connect(&node.into()).await?;
    stream.write_all(text.as_bytes()).await?;
    let mut head = Vec::new();
    stream.read_to_end(&mut head).await?;
    let end = head.windows(4).position(|it| it == b"\r\n\r\n");
    let body = head.split_off(end.context("no answer")? + 4);
    let status = head.split(|it| *it == b' ').nth(1);
    let status = StatusCode::from_bytes(status.context("no status")?)?;
    if status.is_success() {
        Ok(body)
    } else {
        bail!(Refused(
            status,
            String::from_utf8_lossy(&body).trim_end().to_owned()
        ))
    }
}

/// A response with an error.
#[derive(Debug, thiserror::Error)]
#[error("{1}")]
struct Refused(StatusCode, String);
