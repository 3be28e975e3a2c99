//! A node of the cluster: serves SQS and SNS clients, routes their requests to the leader, and reports its own state.
//!
//! The modules are listed in the order in which a request passes through them; its reply takes the same way back.

// The future of a request nests all layers down to openraft.
#![recursion_limit = "256"]

mod node;

mod config;
mod errors;
mod node_state;

mod http;

mod tls;

mod api;

mod access;

mod routing;

mod leader;

mod encryption;

// Besides requests: the cluster and its disks.
mod cluster_query;
mod membership;
mod placement;
mod spread;

mod backup;
mod data_folder;
mod disk_space;
mod file_descriptors;
mod folder_marks;

// In front of the nodes.
mod regional;

// Topics.
mod event_catalog;
mod sns_signatures;
mod webhooks;

// For tests of applications.
mod setup;

// For operators.
mod admin;
mod console;
mod fault_injection;
mod metrics;

pub use backup::endpoints::{BACKUP_PATH, RESUME_WEBHOOKS_PATH};
pub use backup::restore::{Restore, RestoreError};
pub use config::{
    Authentication, BodyEncryption, ClientTls, ClockCommand, Member, NodeConfig, PlainHttp,
    TopicSignatures,
};
pub use console::{lecture_of, lecture_page, sandbox_page};
pub use data_folder::Stored;
pub use errors::{NodeFailure, StartError};
pub use fault_injection::active_faults::ActiveFaults;
pub use folder_marks::FolderMark;
pub use zonemq_admin::responses;
pub use zonemq_faults::Effect;
pub use zonemq_faults::Fault;
pub use zonemq_faults::FaultError;
pub use zonemq_faults::chaos;

pub use membership::zone_risk::{ZoneRisk, zone_risk};
pub use node::Node;
pub use regional::router::{RegionalRouter, RouterConfig};
pub use regional::traffic::{Exchange, Traffic};
pub use setup::definitions::{
    Attributes, Definitions, QueueDefinition, ScriptState, Setup, SetupProgress, SetupStage,
    TopicDefinition,
};
pub use setup::endpoints::SETUP_PATH;
pub use setup::readiness::FILE_IS_PENDING;
pub use tls::certificate::{Certificate, CertificateError, ShownCertificate, Validity};
pub use webhooks::tls::{Authorities, InvalidAuthorities};
pub use zonemq_admin::{diagnosis, prediction};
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
pub use zonemq_wal::{OpenError, Progress};
