//! Divides the memory of a node. After a reserve for the program, the replicated state may fill 40 % of the rest, because
//! the peak use is up to 2.5 times the size of the state. For example, a budget of 1,100 MiB leaves 1,000 MiB after the
//! reserve, and so a capacity of 400 MiB for the state. The limits for bodies, waiting requests and caches are fractions of
//! the whole budget, each with a lower bound.

const MIB: u64 = 1 << 20;
/// The memory that is set aside for the program, its threads and its buffers, but at most half of the budget.
const RESERVE_BYTES: u64 = 100 * MIB;
/// The peak use of memory after the reserve, in percent of the state's capacity. While a snapshot is written or installed,
/// the state exists twice, and messages that were accepted just below the limit are still added.
pub(crate) const PEAK_PERCENT: u64 = 250;
/// The upper bound of the memory for open requests, or for responses. More would not raise the throughput.
pub(crate) const MAX_BODIES_BYTES: u64 = 64 * MIB;

/// The memory that a node may use in all, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryBudget(pub u64);

impl MemoryBudget {
    /// The bytes for the replicated state, which is mostly the index of the messages.
    pub fn capacity_bytes(self) -> u64 {
        ((self.0 - RESERVE_BYTES.min(self.0 / 2)) / PEAK_PERCENT * 100).max(1)
    }

    /// The distance between snapshots, in bytes of log. Under full load it can be four times as much.
    pub fn snapshot_log_bytes(self) -> u64 {
        (self.0 / 32).clamp(4 * MIB, 64 * MIB)
    }

    /// The limit for the bodies of open requests; responses get as much again. It is low because a body has up to three
    /// copies.
    pub(crate) fn bodies_bytes(self) -> u64 {
        (self.0 / 32).clamp(8 * MIB, MAX_BODIES_BYTES)
    }

    /// The limit for the requests that wait at the leader of a group. The open requests of three nodes of this size fit
    /// into it.
    pub(crate) fn backlog_bytes(self) -> usize {
        usize::try_from((self.0 / 10).max(32 * MIB)).unwrap_or(usize::MAX)
    }

    /// The size of the cache for the latest log entries of all groups. The events of messages get as much again.
    pub(crate) fn cache_bytes(self) -> usize {
        usize::try_from((self.0 / 20).max(8 * MIB)).unwrap_or(usize::MAX)
    }
}
