//! Divides the memory of a process: a node, a regional router, or a process that runs triggers.
//!
//! All memory that a process uses on behalf of other programs is limited to fractions of its budget. This file defines
//! all of these fractions.
//!
//! After a reserve for the program, the replicated state of a node may fill 40 % of the rest, because the peak use is up to
//! 2.5 times the size of the state. For example, a budget of 1,100 MiB leaves 1,000 MiB after the reserve, and so a
//! capacity of 400 MiB for the state.

const MIB: u64 = 1 << 20;
/// The memory that is set aside for the program, its threads and its buffers, but at most half of the budget.
const RESERVE_BYTES: u64 = 100 * MIB;
/// The peak use of memory after the reserve, in percent of the state's capacity. While a snapshot is written or installed,
/// the state exists twice, and messages that were accepted just below the limit are still added.
pub const PEAK_PERCENT: u64 = 250;
/// The upper bound of the memory for open requests, or for responses. More would not raise the throughput.
const MAX_BODIES_BYTES: u64 = 64 * MIB;
/// The memory of a connection with a small open request, such as a receive that waits.
const CONNECTION_BYTES: u64 = 32 << 10;
/// The maximum size of a request line with its headers. The URL may contain a message and have 64 KiB; the rest is for the
/// headers. Longer requests are rejected with status 431.
pub(crate) const MAX_HEAD_BYTES: usize = 128 << 10;
/// The part of the budget that connections cannot use, because the program and its smallest buffers need it.
const NON_CONNECTION_BYTES: u64 = 60 * MIB;

/// The memory that a process may use in all, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryBudget(pub u64);

impl MemoryBudget {
    /// The smallest budget that a process can keep under load. A smaller one lowers only the capacity of a node, which
    /// lets an experiment fill it.
    pub const SMALLEST: MemoryBudget = MemoryBudget(90 * MIB);

    /// The bytes for the replicated state, which is mostly the index of the messages.
    pub fn capacity_bytes(self) -> u64 {
        ((self.0 - RESERVE_BYTES.min(self.0 / 2)) / PEAK_PERCENT * 100).max(1)
    }

    /// The distance between snapshots, in bytes of log. Under full load it can be four times as much.
    pub fn snapshot_log_bytes(self) -> u64 {
        (self.0 / 32).clamp(4 * MIB, 64 * MIB)
    }

    /// The limit for the batches of triggers; the responses of their functions get as much again. It is low because a
    /// batch has three copies, and a node or a router may run in the same process.
    pub fn batches_bytes(self) -> usize {
        as_usize(self.share(32))
    }

    /// The limit for the bodies of a node's open requests; responses get as much again. It is low because a body has up to
    /// three copies.
    pub fn bodies_bytes(self) -> u64 {
        self.share(32).min(MAX_BODIES_BYTES)
    }

    /// Like [`Self::bodies_bytes`], for a regional router. Its share is larger, because it has no state and copies no
    /// body.
    pub fn bodies_bytes_of_router(self) -> u64 {
        self.share(12).min(MAX_BODIES_BYTES)
    }

    /// The limit for the requests that wait at the leader of a group. The open requests of three nodes of this size fit
    /// into it.
    pub fn backlog_bytes(self) -> usize {
        as_usize(self.share(10).max(self.bodies_bytes() * 9 / 2))
    }

    /// The size of the cache for the latest log entries of all groups. The events of messages get as much again.
    pub fn cache_bytes(self) -> usize {
        as_usize(self.share(20))
    }

    /// The limit of client connections.
    pub(crate) fn connections(self) -> usize {
        as_usize((self.share(1) - NON_CONNECTION_BYTES) / CONNECTION_BYTES)
    }

    /// The limit of connections whose request has a large head. These heads get as much memory as a node's request bodies.
    pub(crate) fn large_heads(self) -> usize {
        as_usize(self.bodies_bytes()) / MAX_HEAD_BYTES
    }

    /// The limit of open requests to HTTP endpoints. A published message usually has at most 256 KiB, and three copies.
    pub fn deliveries(self) -> usize {
        as_usize(self.share(2 * MIB))
    }

    fn share(self, divisor: u64) -> u64 {
        self.0.max(MemoryBudget::SMALLEST.0) / divisor
    }
}

fn as_usize(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}
