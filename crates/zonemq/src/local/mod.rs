//! The local cluster: its folder, the processes of its nodes and of the application, and which of them were stopped on purpose.

pub(crate) mod bridge;
pub(crate) mod children;
pub(crate) mod cluster;
pub(crate) mod copies;
pub(crate) mod hints;
pub(crate) mod journal;
pub(crate) mod launch;
pub(crate) mod memory_limit;
pub(crate) mod ministack;
pub(crate) mod open_files;
pub(crate) mod parent_process;
pub(crate) mod ports;
pub(crate) mod process_group;
pub(crate) mod processes;
pub(crate) mod router;
pub(crate) mod sdk_environment;
pub(crate) mod stopped_nodes;
pub(crate) mod temporary_cluster;
