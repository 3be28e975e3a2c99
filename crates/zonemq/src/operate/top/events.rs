//! Receives the state of the cluster, which a node sends whenever it changes.

use std::time::Duration;

use ::http::{Method, StatusCode};
use http_body_util::BodyExt;
use reqwest::Body;
use serde::Deserialize;
use tokio::time::timeout;
use zonemq_admin::diagnosis::Diagnosis;
use zonemq_admin::responses::Role;

use crate::client::view::{View, ViewedNode};
use crate::failure::Failure;

/// A node sends something at least every second.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(3);
/// The largest event, which is far more than any state needs.
const MAX_BYTES: usize = 32 << 20;

/// The state of the cluster, as one node sees it.
#[derive(Debug, Deserialize)]
pub(super) struct ClusterView {
    pub(super) from: u64,
    pub(super) nodes: Vec<Node>,
    pub(super) diagnosis: Option<Diagnosis>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Node {
    pub(super) id: u64,
    pub(super) zone: String,
    pub(super) why: Option<String>,
    pub(super) seen: Option<Seen>,
}

/// The state that a node reports.
#[derive(Debug, Deserialize)]
pub(super) struct Seen {
    pub(super) role: Role,
    pub(super) term: u64,
    pub(super) hears_majority: Option<bool>,
    pub(super) last_log_index: u64,
    pub(super) durable_index: u64,
    pub(super) committed_index: u64,
    pub(super) applied_index: u64,
    pub(super) faults: Vec<Fault>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Fault {
    pub(super) number: u64,
    pub(super) words: String,
    pub(super) left_millis: Option<u64>,
}

impl ClusterView {
    /// The leader of the latest term.
    pub(super) fn leader(&self) -> Option<(u64, &Seen)> {
        let leaders = self.seen().filter(|(_, seen)| seen.role == Role::Leader);
        leaders.max_by_key(|(_, seen)| seen.term)
    }

    /// The node with the latest state: the leader, or the one that has applied most entries.
    pub(super) fn best(&self) -> Option<(u64, &Seen)> {
        let furthest = || self.seen().max_by_key(|(_, seen)| seen.applied_index);
        self.leader().or_else(furthest)
    }

    fn seen(&self) -> impl Iterator<Item = (u64, &Seen)> {
        let nodes = self.nodes.iter();
        nodes.filter_map(|node| Some((node.id, node.seen.as_ref()?)))
    }
}

/// The event stream of a node.
#[derive(Debug)]
pub(super) struct Events {
    /// The node that sends them.
    pub(super) node: ViewedNode,
    body: Body,
    /// The incomplete next event.
    buffer: Vec<u8>,
}

impl Events {
    /// Connects to the node at `--endpoint`, or to the first node that responds.
    pub(super) async fn of_any(view: &View) -> Result<Option<Events>, Failure> {
        let mut refusal = None;
        for node in view.named().into_iter().chain(&view.nodes) {
            let url = node.url("/console/events?detail=nodes");
            let request = view.client.open(Method::GET, &url, String::new());
            let Ok(Ok(answer)) = timeout(SILENCE_TIMEOUT, request).await else {
                continue;
            };
            if answer.status().is_success() {
                return Ok(Some(Events { node: node.clone(), body: answer.into_body(), buffer: Vec::new() }));
            }
            if answer.status() == StatusCode::FORBIDDEN && refusal.is_none() {
                let body = answer.into_body().collect().await.ok();
                refusal = body.map(|it| String::from_utf8_lossy(&it.to_bytes()).into_owned());
            }
        }
        match refusal {
            Some(sentence) => Err(Failure::Usage(sentence.trim_end().to_owned())),
            None => Ok(None),
        }
    }

    /// The next state; `None` if the node stops responding.
    pub(super) async fn next(&mut self) -> Option<ClusterView> {
        loop {
            if let Some(end) = self.buffer.windows(2).position(|pair| pair == b"\n\n") {
                let event: Vec<u8> = self.buffer.drain(..end + 2).collect();
                let data = event.strip_prefix(b"data: ")?;
                return serde_json::from_slice(data).ok();
            }
            let chunk = timeout(SILENCE_TIMEOUT, self.body.frame()).await.ok()??.ok()?;
            self.buffer.extend_from_slice(chunk.data_ref()?);
            if self.buffer.len() > MAX_BYTES {
                return None;
            }
        }
    }
}
