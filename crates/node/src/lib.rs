//! A node of the cluster: serves SQS and SNS clients, routes their requests to the leader, and reports its own state.
//!
//! Each paragraph of modules below is a layer. A module imports only from later paragraphs, which `tests/conventions`
//! checks.

// The future of a request nests all layers down to openraft, which is deeper than the compiler's default limit.
#![recursion_limit = "256"]

// Unit tests share a source file with the integration tests in `tests/`, and that file imports this crate by name.
#[cfg(test)]
extern crate self as zonemq_node;

// Assembly of a node, and its entry points.
mod node;

mod router_links;
mod startup;

mod endpoints;
mod inspector;
mod peer_queries;

mod contexts;

// Requests of operators, tools and clients.
mod admin;
mod inspection;
mod routers;
mod setup;

mod api;
mod event_catalog;

// Background tasks, backups and metrics.
mod backup;
mod metrics;
mod placement;
mod webhooks;

mod full_nodes;
mod membership;
mod spread;

// Services for all of the above.
mod status;

mod cluster_query;
mod slow_zones;
mod unreachable_leader;

mod access;

mod sns_signatures;

mod member_list;
mod queue_readings;
mod secrets;

// Routing of a command to the leader of its Raft group, and its execution there.
mod routing;

mod leader;

mod encryption;
mod policies;
mod space;
mod statistics;

// Building blocks that do not depend on Raft groups.
mod data_folder;
mod readiness;

mod config;

mod errors;
mod fault_injection;
mod folder_marks;
mod message_kinds;
mod mistakes;

pub use backup::endpoints::{BACKUP_PATH, RESUME_WEBHOOKS_PATH};
pub use backup::restore::{Restore, RestoreError};
pub use cluster_query::names::is_near_match;
pub use config::{
    Authentication, BodyEncryption, ChosenAddresses, ClientTls, ClockCommand, IfUnrecorded, Member, NodeConfig,
    TopicSignatures,
};
pub use data_folder::Stored;
pub use errors::{NodeFailure, StartError, UnsafeSettings};
pub use fault_injection::active_faults::ActiveFaults;
pub use folder_marks::FolderMark;
pub use mistakes::HINT_TARGET;

pub use config::setup::Attributes;
pub use config::setup::Definitions;
pub use config::setup::QueueDefinition;
pub use config::setup::ScriptState;
pub use config::setup::Setup;
pub use config::setup::SetupProgress;
pub use config::setup::SetupStage;
pub use config::setup::TopicDefinition;
pub use config::setup::is_http_endpoint;
pub use fault_injection::endpoints::FAULTS_ARE_OFF;
pub use inspection::recording::OwnRecording;
pub use inspector::{Answer, Inspector};
pub use membership::zone_risk::{ZoneRisk, zone_risk};
pub use node::{Node, StartingNode};
pub use policies::new_policy::unknown_actions;
pub use readiness::FILE_IS_PENDING;
pub use setup::endpoints::SETUP_PATH;
pub use zonemq_keys::KmsKeys;
pub use zonemq_policy::{InvalidSubnet, Subnet};
pub use zonemq_queue::cluster::rules::{Build, RulesVersion};
pub use zonemq_queue::command::Cooldown;
pub use zonemq_queue::directory::MAX_QUEUE_GROUPS;
pub use zonemq_queue::ids::QueueKey;
pub use zonemq_queue::spread::Spreading;
pub use zonemq_raft::LinkKey;
pub use zonemq_raft::backup::{BackupError, BackupReader, BackupSummary, RESTORED_NODE};
pub use zonemq_recording::Recorder;
pub use zonemq_requests::Lease;
pub use zonemq_wal::{Marking, OpenError, Progress};
