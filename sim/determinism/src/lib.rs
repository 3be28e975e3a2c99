//! Replaces the system's random numbers and clock in a simulated process.
//!
//! Libraries use random numbers (openraft's election timeouts, the keys of `HashMap`, tokio's `select!`) and read the
//! time (the `Date` header). This crate overrides `getrandom`, `getentropy` and `clock_gettime` of the C library. They
//! behave normally until [`begin`] is called, and then use a seed and a simulated clock.
//!
//! A [`ProcessCopy`] continues a simulation in a fork.
//!
//! Never link this crate into the server.

mod copy;
#[cfg(target_os = "linux")]
mod linux;

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

pub use crate::copy::ProcessCopy;
#[cfg(target_os = "linux")]
pub use crate::linux::{clock_gettime, getentropy, getrandom, wall_elapsed};

/// Whether this crate can replace the clock and the randomness of this system. If not, [`begin`] has no effect.
pub const IS_SUPPORTED: bool = cfg!(target_os = "linux");

static IS_SIMULATED: AtomicBool = AtomicBool::new(false);
static NOW_NANOS: AtomicU64 = AtomicU64::new(0);
static STATE: Mutex<u64> = Mutex::new(0);

/// From now on, all randomness of this process comes from `seed`, and time stands still at `now`
/// after 1970 until [`advance`] is called.
pub fn begin(seed: u64, now: Duration) {
    *STATE
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner) = seed;
    advance(now);
    IS_SIMULATED.store(true, Ordering::SeqCst);
}

/// Sets the simulated clock.
pub fn advance(now: Duration) {
    let nanos = u64::try_from(now.as_nanos()).unwrap_or(u64::MAX);
    NOW_NANOS.store(nanos, Ordering::SeqCst);
}

/// Time of the real world since some fixed moment, for measuring the simulator itself.
#[cfg(not(target_os = "linux"))]
pub fn wall_elapsed() -> Duration {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default()
}
