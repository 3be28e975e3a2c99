//! Backups of the running cluster, and their restore as a new one. The file and the transfer of one group are in
//! `zonemq_raft::backup`.

pub(crate) mod context;
mod cut;
pub(crate) mod endpoints;
pub(crate) mod restore;
