//! Documentation generated from the cluster's state: topics, subscriptions, contracts and correlated events.
//! Read-only.

mod asyncapi;
pub(crate) mod context;
pub(crate) mod correlation;
pub(crate) mod endpoints;
pub(crate) mod topics;
