//! The queues that matter most, as a node lists them: those that need attention, then the busiest.

use anyhow::Context;
use serde::Deserialize;

use crate::client::view::{View, ViewedNode};
use crate::failure::Failure;

/// The request for the first 20 queues. More would not fit on the screen.
const PATH: &str = "/admin/queues?limit=20&partial=true";

/// The first page of queues.
#[derive(Debug, Default, Deserialize)]
pub(super) struct QueuePage {
    /// The number of all queues.
    pub(super) all: usize,
    /// The number of queues that need attention.
    pub(super) attention: usize,
    pub(super) queues: Vec<Queue>,
    /// Why the queues of some groups are missing.
    pub(super) incomplete: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Queue {
    pub(super) name: String,
    #[serde(default)]
    pub(super) group: u32,
    pub(super) visible: u64,
    pub(super) in_flight: u64,
    pub(super) delayed: u64,
    pub(super) oldest_age_seconds: Option<u64>,
    pub(super) sent_per_second: f64,
    pub(super) received_per_second: f64,
    pub(super) deleted_per_second: f64,
    /// Why messages wait.
    pub(super) reason: String,
}

/// Fetches the first page of queues from a node, which gets it from the leader.
pub(super) async fn queues_at(view: &View, node: &ViewedNode) -> Result<QueuePage, Failure> {
    let answer = view.get_text_if_alive(node, PATH).await?;
    let queues = serde_json::from_str(&answer).context("the list of queues is invalid")?;
    Ok(queues)
}
