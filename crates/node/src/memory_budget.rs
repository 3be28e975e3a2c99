//! How the memory of a node is divided.

const MIB: u64 = 1 << 20;
/// For the program, its threads and its buffers.
const RESERVE_BYTES: u64 = 100 * MIB;
/// The rest is this many percent of the capacity. While a snapshot is written or installed, the state exists twice, and
/// messages that were accepted just below the limit are still added.
pub(crate) const PEAK_PERCENT: u64 = 250;
/// More open requests or responses would not raise the throughput.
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

    /// For the bodies of open requests, and as much again for responses. A body has up to three copies.
    pub(crate) fn bodies_bytes(self) -> u64 {
        (self.0 / 32).clamp(8 * MIB, MAX_BODIES_BYTES)
    }

    /// For the requests that wait at the leader of a group: those of three such nodes fit.
    pub(crate) fn backlog_bytes(self) -> usize {
        usize::try_from((self.0 / 10).max(32 * MIB)).unwrap_or(usize::MAX)
    }

    /// For the latest log entries of all groups, and as much again for the events of their messages.
    pub(crate) fn cache_bytes(self) -> usize {
        usize::try_from((self.0 / 20).max(8 * MIB)).unwrap_or(usize::MAX)
    }
}
