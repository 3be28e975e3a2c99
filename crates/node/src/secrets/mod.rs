//! Secrets that all nodes share through the replicated state, among them the authority for their certificates.

pub(crate) mod certificates;
pub(crate) mod cluster_secrets;
pub(crate) mod context;
