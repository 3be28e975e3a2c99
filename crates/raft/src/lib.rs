//! Consensus: the Raft groups of a node, from a proposed command to its durable, replicated reply.
//!
//! This is the only crate that names openraft. It gives openraft a log (`storage`, on `zonemq-wal`), a `state_machine`
//! and a network (`replication`, on `transport`), and gives the node a [`Group`] for its proposals. Each folder is one
//! mechanism, which its `mod.rs` introduces.
//!
//! Each paragraph of modules below is a layer. A module imports only from later paragraphs, which `tests/conventions`
//! checks.

#[cfg(test)]
mod test_node;

// Operations on a running group, or on its files.
pub mod backup;
mod membership;
mod recovery;
mod teaching;

mod inspection;

// Assembly of a group and of a node.
mod group;
mod peer_server;

mod group_store;

mod host;

// The handlers for the RPCs of peers.
mod server;

// Tasks around a running Raft node.
mod batching;
mod bootstrap;
mod clock_sync;
mod replication;
mod snapshot_schedule;

mod elections;

mod repair;

mod raft;

// The state machine, storage, clock and transport that Raft runs on.
mod state_machine;

mod snapshots;

mod storage;

mod applied;
mod clock;
mod transport;

// Parts that know nothing of Raft's rules.
mod disk_times;
mod openraft_config;

mod background;
mod coalescing;
mod group_config;
mod log_throttle;
mod members;
mod notes;
mod role;

pub mod timing;

pub mod codec;

#[cfg(test)]
mod test_clock;
mod types;

pub use applied::EntryEvents;
pub use batching::batch::{Attached, PendingReply, ProposeError};
pub use clock::queue_time::QueueTime;
pub use clock::wall_clock::MAX_CLOCK_OFFSET;
pub use disk_times::ReportedDiskTimestamps;
pub use elections::leadership::Leadership;
pub use group::{Group, GroupError, StopReason};
pub use group_config::GroupConfig;
pub use host::{Host, HostError};
pub use inspection::disk_check::DiskCheck;
pub use inspection::log_search::{Destination, FoundMessage, LogSearch};
pub use inspection::offline_check::{StoredGroup, StoredProblem};
pub use inspection::status::{CopyState, GroupStatus};
pub use log_throttle::LogThrottle;
pub use members::{GroupMembers, MemberStanding, time_to_majority};
pub use membership::changes::{ChangeError, Step, WantedMembers};
pub use membership::replica_removal::is_replica;
pub use peer_server::PeerServer;
pub use recovery::forced_recovery::{Continuation, ContinueError};
pub use recovery::majority_loss::RecoveryError;
pub use recovery::promote_copy::{PromoteError, promote_copy};
pub use repair::log_damage::{KeepError, LogDamage};
pub use repair::scrub::ScrubStats;
pub use role::Role;
pub use server::rpc_server::{ForwardedRequest, ReplyTo};
pub use snapshots::file::UnsupportedRules;
pub use storage::entry::{CommandSummary, EntryKind, EntrySummary};
pub use storage::recent_entries::MAX_RECENT_ENTRIES;
pub use teaching::tap::{RaftMessage, Tap, TappedFrame};
pub use transport::duplicate_node::DuplicateNode;
pub use transport::exclusion::ExclusionReason;
pub use transport::identity::NodeIdentity;
pub use transport::link_security::{LinkKey, LinkKeyError};
pub use transport::message_trace;
pub use transport::peer::Pause;
pub use transport::peers::Peers;
pub use transport::probes::Probes;
pub use transport::recent_times::{RecentTimes, TimeRange};
pub use transport::rpc_client::RpcError;
pub use types::NodeId;
pub use zonemq_wal::GroupId;
