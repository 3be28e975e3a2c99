//! Commands that make many runs: to find a failure, to shrink one, or to prove that faults and injected bugs have an effect.

#[cfg(unix)]
pub(crate) mod bit_flips;
pub(crate) mod bugs;
pub(crate) mod explore;
pub(crate) mod kinds;
pub(crate) mod shrink;
pub(crate) mod syncs;
