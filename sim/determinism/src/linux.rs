//! Overrides functions of the C library, which is possible only on Linux.

use std::ffi::{c_int, c_long, c_uint, c_void};
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::{IS_SIMULATED, NOW_NANOS, fill};

/// Time of the real world since some fixed moment, for measuring the simulator itself.
pub fn wall_elapsed() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` outlives the call, and the system fills it.
    unsafe { system_clock(libc::CLOCK_MONOTONIC, &raw mut time) };
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    Duration::new(seconds, u32::try_from(time.tv_nsec).unwrap_or(0))
}

unsafe fn system_clock(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    // SAFETY: the caller vouches for `time`.
    let code = unsafe { libc::syscall(libc::SYS_clock_gettime, c_long::from(clock), time) };
    c_int::try_from(code).unwrap_or(-1)
}

/// `getrandom(2)`.
///
/// # Safety
///
/// `buffer` must be valid for writes of `length` bytes, as for the C library's function.
#[unsafe(no_mangle)]
#[inline(never)]
pub unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    if !IS_SIMULATED.load(Ordering::SeqCst) {
        // SAFETY: the caller vouches for the buffer.
        let code = unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) };
        return isize::try_from(code).unwrap_or(-1);
    }
    if buffer.is_null() || length == 0 {
        return 0;
    }
    // SAFETY: the caller vouches for the buffer.
    fill(unsafe { std::slice::from_raw_parts_mut(buffer.cast::<u8>(), length) });
    isize::try_from(length).unwrap_or(isize::MAX)
}

/// `getentropy(3)`.
///
/// # Safety
///
/// `buffer` must be valid for writes of `length` bytes, as for the C library's function.
#[unsafe(no_mangle)]
#[inline(never)]
pub unsafe extern "C" fn getentropy(buffer: *mut c_void, length: usize) -> c_int {
    // SAFETY: the caller vouches for the buffer.
    if length <= 256 && unsafe { getrandom(buffer, length, 0) } >= 0 { 0 } else { -1 }
}

/// `clock_gettime(2)`.
///
/// # Safety
///
/// `time` must be valid for writes, as for the C library's function.
#[unsafe(no_mangle)]
#[inline(never)]
pub unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    if !IS_SIMULATED.load(Ordering::SeqCst) {
        // SAFETY: the caller vouches for `time`.
        return unsafe { system_clock(clock, time) };
    }
    let now = Duration::from_nanos(NOW_NANOS.load(Ordering::SeqCst));
    let simulated = libc::timespec {
        tv_sec: libc::time_t::try_from(now.as_secs()).unwrap_or(libc::time_t::MAX),
        tv_nsec: c_long::from(now.subsec_nanos()),
    };
    // SAFETY: the caller vouches for `time`.
    unsafe { time.write(simulated) };
    0
}
