//! A script of the sandbox can stop the election timers of all nodes, and then chooses the candidates itself.

/// Whether no node may start an election by itself. In a released program, timers always run.
#[cfg(not(feature = "inject"))]
#[inline]
pub const fn are_election_timers_stopped() -> bool {
    false
}

#[cfg(feature = "inject")]
pub use switch::{are_election_timers_stopped, set_election_timers_stopped};

#[cfg(feature = "inject")]
mod switch {
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

    /// Whether the timers are stopped. The flag is global, so that it also holds for nodes that start later.
    static ARE_STOPPED: AtomicBool = AtomicBool::new(false);

    /// Whether no node may start an election by itself.
    pub fn are_election_timers_stopped() -> bool {
        ARE_STOPPED.load(Relaxed)
    }

    /// Stops the timers, or lets them run again.
    pub fn set_election_timers_stopped(are_stopped: bool) {
        ARE_STOPPED.store(are_stopped, Relaxed);
    }
}
