//! Replication: sends entries to the followers.
//!
//! Runs on the leader, for each entry. Each follower has its own stream, so a slow follower delays commits only if the
//! majority needs it.

pub(crate) mod append_entries;
pub(crate) mod append_stream;
pub(crate) mod network;
#[cfg(test)]
mod tests;
