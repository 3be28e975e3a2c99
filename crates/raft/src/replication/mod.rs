//! Replication: sends entries to the followers, and the heartbeats that confirm reads.
//!
//! Runs on the leader, for each entry. Each follower has its own stream, so a slow follower delays commits only if the
//! majority needs it.

pub(crate) mod append_entries;
pub(crate) mod append_stream;
pub(crate) mod network;
pub(crate) mod read_index;
pub(crate) mod read_rounds;
#[cfg(test)]
mod tests;
