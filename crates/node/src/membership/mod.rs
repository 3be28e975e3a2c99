//! Cluster membership: nodes that join, leave, or are replaced.
//!
//! The desired members are part of the replicated state (`queue/src/cluster/members.rs`). `plan` computes them,
//! `reconciler` changes Raft's membership to match, and `endpoints` serves the requests of the operator.

pub(crate) mod address_reset;
pub(crate) mod addresses;
pub(crate) mod catch_up;
pub(crate) mod context;
pub(crate) mod destroyed;
pub(crate) mod endpoints;
pub(crate) mod plan;
pub(crate) mod reconciler;
pub(crate) mod rules_upgrade;
pub(crate) mod unresponsive;
pub(crate) mod zone_risk;
