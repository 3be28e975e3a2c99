//! Clock: the queue time, which leaders write into every entry, and on which all timeouts of queues depend.
//!
//! The time in an entry is its *stamp*. Each node keeps an estimate of the queue time, which advances with its
//! monotonic clock. After a start, a node asks its peers for the time, and a leader stamps nothing until it knows it. A
//! follower corrects its estimate by the stamps that it applies, and by asking each new leader.
//!
//! A leader moves the queue time towards its wall clock by at most 1 ms per second, so a wall clock that jumps does not
//! make the queue time jump. The queue time is set from the wall clocks only if no node that answers knows it, as after
//! a restart of all nodes (`clock_sync.rs`).

mod estimate;
pub(crate) mod lag_notes;
pub(crate) mod queue_time;
pub(crate) mod wall_clock;
