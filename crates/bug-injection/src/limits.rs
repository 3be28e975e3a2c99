//! Limits that no simulated load reaches. The simulator's build can lower them, so that its runs cover the behaviour at
//! those limits.

/// A limit that may be lower in a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Limit {
    /// Requests in one log entry.
    RequestsInAnEntry,
    /// Steps of maintenance in one batch.
    MaintenanceSteps,
    /// Messages of one queue that are in flight.
    MessagesInFlight,
    /// Dead letters that one receive moves.
    DeadLettersInAReceive,
    /// Seconds between two reports of a disk time.
    SecondsBetweenDiskTimes,
    /// Bytes that one delivery takes from a channel.
    BytesInADelivery,
    /// Bytes of the messages that one receive takes.
    BytesInAReceive,
    /// Milliseconds of the election timeout, which a scenario can also raise.
    ElectionTimeoutMillis,
    /// Messages of one queue that are not packed.
    OpenMessages,
    /// Log entries in one message to a follower.
    EntriesInAnAppend,
    /// Bytes of the committed entries that are read at once to be applied.
    BytesInAnApplyStep,
    /// Bytes of a request or a body in one frame between the regional router and a node.
    BytesInAFrame,
}

/// The number of rules versions that only the simulator's build knows.
pub const RULES_OF_SIMULATION: u16 = if cfg!(feature = "inject") { 1 } else { 0 };

/// The limit for this process. A released program always uses `released`.
#[cfg(not(feature = "inject"))]
#[inline]
pub const fn limit(_: Limit, released: usize) -> usize {
    released
}

#[cfg(feature = "inject")]
pub use shrinking::{limit, make_small};

#[cfg(feature = "inject")]
mod shrinking {
    use std::collections::BTreeMap;
    use std::sync::OnceLock;

    use super::Limit;

    /// The lowered limits. They are global, because all nodes of a simulation must agree on them.
    static SMALL: OnceLock<BTreeMap<Limit, usize>> = OnceLock::new();

    /// The limit for this process.
    pub fn limit(limit: Limit, released: usize) -> usize {
        let small = SMALL.get().and_then(|small| small.get(&limit));
        small.copied().unwrap_or(released)
    }

    /// Lowers limits for good; the others keep their released values. Returns `false` if this was done before.
    pub fn make_small(limits: BTreeMap<Limit, usize>) -> bool {
        SMALL.set(limits).is_ok()
    }
}
