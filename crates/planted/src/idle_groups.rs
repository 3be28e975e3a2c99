//! Raft groups without queues, which the simulator's build can add to each node. They share its log, threads and
//! connections, and hold elections, so that faults hit several groups at once.

/// The number of idle groups on each node. A released program has none.
#[cfg(not(feature = "plant"))]
#[inline]
pub const fn idle_groups() -> u32 {
    0
}

#[cfg(feature = "plant")]
pub use adding::{add_idle_groups, idle_groups};

#[cfg(feature = "plant")]
mod adding {
    use std::sync::OnceLock;

    /// One number per process, because all nodes of a simulation must agree.
    static GROUPS: OnceLock<u32> = OnceLock::new();

    /// The number of idle groups on each node.
    pub fn idle_groups() -> u32 {
        GROUPS.get().copied().unwrap_or(0)
    }

    /// Adds idle groups to all nodes of the process, for good. Returns `false` if this was done before.
    pub fn add_idle_groups(groups: u32) -> bool {
        GROUPS.set(groups).is_ok()
    }
}
