//! Adapts the allocator, mimalloc, to a server. Its own functions for that need `unsafe`.

use std::hint::black_box;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use rustix::process::{Resource, getrlimit};

/// One round frees the pages, and the next one returns them.
const PAUSE: Duration = Duration::from_secs(2);
/// The default of mimalloc's option `generic_collect`. They take about 0.2 ms.
const ALLOCATIONS: usize = 10_000;
/// Allocations of up to 1 KiB take the fast path.
const BYTES: usize = 2 << 10;

/// With the value 0, mimalloc makes its address space writable only as it is used.
const EAGER_COMMIT: &str = "MIMALLOC_ARENA_EAGER_COMMIT";

/// Under `ulimit -d`, executes this program again with an allocator that fits that limit.
///
/// The limit counts writable address space. By default, mimalloc takes that in pieces of at least 128 MiB, which leave
/// nothing for threads. If no piece fits, it maps each page by itself, and soon has four times as much as it uses. It
/// reads its options before `main` begins.
pub(crate) fn fit_into_data_limit() {
    if getrlimit(Resource::Data).current.is_some()
        && std::env::var_os(EAGER_COMMIT).is_none()
        && let Ok(program) = std::env::current_exe()
    {
        let mut words = std::env::args_os();
        let mut again = Command::new(program);
        again.arg0(words.next().unwrap_or_default()).args(words);
        // It returns only if it fails, and the program then goes on as it is.
        let _ = again.env(EAGER_COMMIT, "0").exec();
    }
}

/// Lets an idle server return its free memory to the system. Runs until it is dropped.
///
/// mimalloc has no thread of its own. It returns free pages after every 10,000 allocations that miss its fast path, so a
/// server would keep the buffers of its last burst for minutes. This function makes these allocations.
pub(super) async fn return_free_memory() -> ! {
    loop {
        tokio::time::sleep(PAUSE).await;
        for _ in 0..ALLOCATIONS {
            black_box(Vec::<u8>::with_capacity(BYTES));
        }
    }
}
