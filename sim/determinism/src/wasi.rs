//! The exports with which the host of a WebAssembly module answers WASI's `clock_time_get` and `random_get`.

use std::sync::atomic::Ordering;

use crate::{NOW_NANOS, fill};

/// The simulated time, in nanoseconds since 1970.
#[unsafe(no_mangle)]
pub extern "C" fn simulated_nanos() -> u64 {
    NOW_NANOS.load(Ordering::SeqCst)
}

/// Fills a buffer with the next random numbers of the seed.
///
/// # Safety
///
/// `buffer` must be valid for writes of `length` bytes, as for `random_get`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn simulated_random(buffer: *mut u8, length: usize) {
    if length > 0 {
        // SAFETY: the caller vouches for the buffer.
        fill(unsafe { std::slice::from_raw_parts_mut(buffer, length) });
    }
}
