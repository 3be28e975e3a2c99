//! Replaces the system's random numbers and clock in a simulated process.
//!
//! Libraries use random numbers (openraft's election timeouts, the keys of `HashMap`, tokio's `select!`) and read the
//! time (the `Date` header). This crate overrides `getrandom`, `getentropy` and `clock_gettime` of the C library. They
//! behave normally until [`begin`] is called, and then use a seed and a simulated clock.
//!
//! In WebAssembly, the clock and the random numbers are imports. The page answers them with two exports of this crate.
//!
//! A [`ProcessCopy`] continues a simulation in a fork.
//!
//! Never link this crate into the server.

#[cfg(unix)]
mod copy;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "wasi")]
mod wasi;

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

#[cfg(unix)]
pub use crate::copy::ProcessCopy;
#[cfg(target_os = "linux")]
pub use crate::linux::{clock_gettime, getentropy, getrandom, wall_elapsed};

/// Whether this crate can replace the clock and the randomness of this system. If not, [`begin`] has no effect.
pub const IS_SUPPORTED: bool = cfg!(any(target_os = "linux", target_os = "wasi"));

static IS_SIMULATED: AtomicBool = AtomicBool::new(false);
static NOW_NANOS: AtomicU64 = AtomicU64::new(0);
static STATE: Mutex<u64> = Mutex::new(0);

/// From now on, all randomness of this process comes from `seed`, and time stands still at `now`
/// after 1970 until [`advance`] is called.
pub fn begin(seed: u64, now: Duration) {
    *STATE.lock().unwrap_or_else(std::sync::PoisonError::into_inner) = seed;
    advance(now);
    IS_SIMULATED.store(true, Ordering::SeqCst);
}

/// Sets the simulated clock.
pub fn advance(now: Duration) {
    let nanos = u64::try_from(now.as_nanos()).unwrap_or(u64::MAX);
    NOW_NANOS.store(nanos, Ordering::SeqCst);
}

/// Fills the bytes with the next random numbers of the seed, by SplitMix64.
#[cfg(any(target_os = "linux", target_os = "wasi"))]
fn fill(bytes: &mut [u8]) {
    let mut state = STATE.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    for chunk in bytes.chunks_mut(8) {
        *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = *state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        chunk.copy_from_slice(&(mixed ^ (mixed >> 31)).to_le_bytes()[..chunk.len()]);
    }
}

/// Time of the real world since some fixed moment, for measuring the simulator itself.
#[cfg(not(target_os = "linux"))]
pub fn wall_elapsed() -> Duration {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default()
}
