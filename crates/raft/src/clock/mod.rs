//! Clock: the queue time, which leaders write into every entry, and on which all timeouts of queues depend.
//!
//! A node finds out the time after its start, compares it with each new leader, and otherwise keeps it by itself.
//! The queue time never follows a wall clock that jumps, and no entry is stamped before the time is known.

mod estimate;
pub(crate) mod lag_notes;
pub(crate) mod queue_time;
pub(crate) mod wall_clock;
