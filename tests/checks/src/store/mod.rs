//! Long checks of storage on real processes: large backlogs, restarts, full disks and a soak test.
//!
//! A check fills a queue with [`load`], and measures the nodes with [`footprint`]. The [`ledger`] detects lost
//! messages. The checks know nothing about the internals of the store.

pub mod backlog;
pub mod footprint;
pub mod full_disk;
pub mod ledger;
pub mod load;
pub mod memory;
pub mod pauses;
pub mod restart;
pub mod snapshots;
pub mod soak;
mod tmpfs;
