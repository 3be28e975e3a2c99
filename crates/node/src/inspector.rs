//! The read-only interface of a node for the crates above it, such as the console.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{Request, StatusCode};
use bytes::Bytes;
use serde_json::Value;
use tokio::sync::watch;
use zonemq_admin::responses::{Contents, QueueGroupStatus};
use zonemq_edge::refusal::Refusal;
use zonemq_queue::ids::MessageId;
use zonemq_world::{Address, Clock, World};

use crate::cluster_query::group_queries::GroupQuery;
use crate::cluster_query::inspection::Inspection;
use crate::config::{Member, NodeConfig};
use crate::inspection::context::InspectionContext;
use crate::inspection::message_trace::message_in;
use crate::inspection::node_queries::query_node;
use crate::inspection::recording::{OwnRecording, recorded_here};
use crate::status::queue_groups::{members_of, queue_groups};
use crate::status::replicas::contents_in;

/// The JSON that a node has answered, or the reason why there is none.
pub type Answer = Result<String, String>;

/// Reads the state of a running node and of its peers.
#[derive(Clone, Debug)]
pub struct Inspector(pub(crate) Arc<InspectionContext>);

impl Inspector {
    /// The configuration of this node.
    pub fn config(&self) -> &NodeConfig {
        &self.0.config
    }

    /// The monotonic time of this node's [clock](Clock::elapsed).
    pub fn elapsed(&self) -> Duration {
        self.0.world.clock().elapsed()
    }

    /// Turns true when the node shuts down.
    pub fn stopping(&self) -> watch::Receiver<bool> {
        self.0.dispatcher.stopping.clone()
    }

    /// The current members.
    pub fn members(&self) -> Arc<[Member]> {
        self.0.member_list.current()
    }

    /// Resolves when the current members differ from `members`.
    pub async fn members_changed_from(&self, members: &[Member]) {
        self.0.member_list.changed_from(members).await;
    }

    /// The nodes that have a replica of a group, or should have one. Fails with status 404 if there is no such group.
    pub fn members_of(&self, group: u32) -> Result<Vec<Member>, Refusal> {
        members_of(&self.0.status, group)
    }

    /// The queue groups, as their leaders last reported them.
    pub fn queue_groups(&self) -> Vec<QueueGroupStatus> {
        queue_groups(&self.0.status)
    }

    /// A summary of the queues and messages of each group, by its number. A group that does not answer is missing.
    pub async fn contents(&self) -> BTreeMap<u32, Contents> {
        let parts = GroupQuery::Contents.ask_all(&self.0.dispatcher, |it| ready(contents_in(&it, &self.0.config)));
        parts.await.into_iter().flatten().flatten().collect()
    }

    /// A message with its content, if a queue of a group that answers holds it.
    pub async fn message(&self, id: MessageId) -> Option<Value> {
        let question = GroupQuery::Message(id);
        let parts = question.ask_all(&self.0.dispatcher, |it| message_in(&self.0, it, id));
        parts.await.into_iter().flatten().flatten().next()
    }

    /// A member's `/admin/overview`, with the last `entries` entries of its log. A member that follows another node as
    /// its leader always leaves out the queues, even if `without_queues` is false.
    pub async fn overview(&self, member: &Member, entries: u64, without_queues: bool) -> Answer {
        query_node(&self.0, member, &Inspection::Overview { entries, without_queues }).await
    }

    /// A member's `/admin/messages/{id}`.
    pub async fn trace(&self, member: &Member, id: MessageId) -> Answer {
        query_node(&self.0, member, &Inspection::Message { id: id.to_string() }).await
    }

    /// A member's `/admin/log`.
    pub async fn log(&self, member: &Member, group: u32, entries: u64) -> Answer {
        query_node(&self.0, member, &Inspection::Log { group, entries }).await
    }

    /// A member's `/admin/recording` of the last `millis` milliseconds. `None` if the member gives no valid answer.
    pub async fn recording(&self, member: &Member, group: u32, millis: u64) -> Option<OwnRecording> {
        if member.id == self.0.config.id {
            return Some(recorded_here(&self.0, group, millis).await);
        }
        let answer = query_node(&self.0, member, &Inspection::Recording { millis, group }).await;
        serde_json::from_str(&answer.ok()?).ok()
    }

    /// Sends a request to a node's API address, signed as the operator if this node has a cluster key. The error says why
    /// there is no response.
    pub async fn send_as_operator(
        &self,
        api: &Address,
        request: Request<Bytes>,
    ) -> Result<(StatusCode, Bytes), String> {
        self.0.peer_client.send_as_operator(api, request).await
    }
}
