//! Queries to other nodes, about their state and their queue groups. `peer_queries.rs` answers them.

pub(crate) mod group_queries;
pub(crate) mod history_exchange;
pub(crate) mod inspection;
pub(crate) mod large_views;
pub(crate) mod left_out;
pub(crate) mod names;
pub(crate) mod peer;
pub(crate) mod preview;
pub(crate) mod queue_key;
pub(crate) mod queue_query;
