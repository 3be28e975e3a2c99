//! Requests to the nodes of a cluster, local or not.

pub(crate) mod access_keys;
pub(crate) mod chaos;
pub(crate) mod operator;
pub(crate) mod operator_request;
pub(crate) mod status;
pub(crate) mod view;
