//! Batching and overload control: requests of many clients share a log entry, because every entry has a fixed cost.
//!
//! This runs on the leader. `proposer` is the task that moves each request through the stages: the fair queue of
//! `backlog` if the next entry is full, then the next entry and the entries in flight of `batch`. `capacity` bounds the
//! work in flight, and explains the design. No timer delays an entry to collect more requests: the proposer only lets
//! the tasks that are ready run first.

mod backlog;
pub(crate) mod batch;
mod capacity;
pub(crate) mod distance;
pub(crate) mod proposer;
mod size;
pub(crate) mod stamper;
