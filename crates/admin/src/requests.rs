//! The bodies of requests to the admin API. Field names are part of the API.
//!
//! Nodes reject fields that they do not know. So an optional field that the last release lacks is sent only if it is set.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use zonemq_queue::spread::Spreading;

/// A change of the members, for `/admin/members`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "lowercase", deny_unknown_fields)]
#[allow(missing_docs, reason = "the fields are ids of nodes")]
pub enum MemberChange {
    /// Adds a node. If the node is a member that has lost its disk, returns the other members to it instead.
    Join(NewNode),
    /// Removes a node, and gives its vote to another one.
    Replace { node: u64 },
    /// Removes a node without a replacement.
    Remove { node: u64 },
    /// Gives the vote of a node to another one. The node keeps its data.
    Drain { node: u64 },
    /// Lets a drained node vote again.
    Undrain { node: u64 },
}

/// A node that requests an id and the list of members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewNode {
    /// Identifies the node's disk, so that a repeated request gets the same id: see [`NewNode::disk_name`].
    pub disk: String,
    /// The node's availability zone.
    pub zone: String,
    /// The node's address for clients, with a port.
    pub api: String,
    /// The node's address for other nodes, with a port.
    pub peer: String,
    /// The node's previous id, if it is a member that lost its disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
}

impl NewNode {
    /// Fails for an address that is only good for listening, such as `0.0.0.0:9324`.
    pub fn check_callable(address: &str) -> Result<(), String> {
        let ip = address.parse::<std::net::SocketAddr>().map(|it| it.ip().to_canonical());
        if address.ends_with(":0") || ip.is_ok_and(|ip| ip.is_unspecified() || ip.is_multicast()) {
            return Err(format!(
                "nobody can call {address}: name the address and the port at which others reach this node"
            ));
        }
        Ok(())
    }

    /// Formats the unique number of a disk as 32 hexadecimal digits.
    pub fn disk_name(number: u128) -> String {
        format!("{number:032x}")
    }
}

/// A change of an access key, for `/admin/keys`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "lowercase", deny_unknown_fields)]
#[allow(missing_docs, reason = "`id` is the access key id")]
pub enum KeyChange {
    /// Adds a key.
    Create {
        id: String,
        /// The person or program that gets the key.
        user: String,
        /// The account of the queues and topics that the key can use.
        account: String,
        /// The secret, encrypted with the cluster key.
        sealed_secret: Vec<u8>,
        /// An IAM policy. If absent, the key may do everything in its account.
        #[serde(skip_serializing_if = "Option::is_none")]
        policy: Option<String>,
    },
    /// Rejects requests that are signed with a key.
    Disable { id: String },
    /// Accepts a disabled key again.
    Enable { id: String },
    /// Deletes a key permanently.
    Delete { id: String },
}

/// A question about permissions, for `/admin/policy`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PolicyQuestion {
    /// The account of the caller.
    pub account: String,
    /// The user who makes the request. If absent, the caller is anonymous.
    pub user: Option<String>,
    /// The address of the caller.
    pub address: Option<IpAddr>,
    /// Whether the caller uses TLS.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tls: bool,
    /// The action as written in policies, such as `sqs:SendMessage`.
    pub action: String,
    /// The name of the queue.
    pub queue: String,
    /// The account of the queue.
    pub queue_account: String,
    /// The region of the queue.
    pub region: String,
}

/// Turns queue groups on, for `/admin/scale`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScaleRequest {
    /// The number of queue groups. Default: as many as the cluster has, or else twelve.
    pub queue_groups: Option<u32>,
    /// Which queues are spread automatically. Default: busy queues.
    pub spread_queues: Option<Spreading>,
}

/// Lets one node continue with the data of another, for `/admin/recover`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecoverFrom {
    /// The node whose data is kept.
    pub from: u64,
}

/// Advances the queue time, for `/admin/clock/advance`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockAdvance {
    /// The time by which the clock is advanced.
    pub millis: u64,
}
