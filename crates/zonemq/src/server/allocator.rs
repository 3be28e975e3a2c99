//! Adapts the allocator, mimalloc, to a server. mimalloc's own functions for this need `unsafe`, so they are not used.

use std::hint::black_box;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use rustix::process::{Resource, getrlimit};

/// The pause between two rounds of [`return_free_memory`]. One round frees pages, and the next returns them to the
/// system.
const PAUSE: Duration = Duration::from_secs(2);
/// The allocations in each round, which take about 0.2 ms. This is the default of mimalloc's option `generic_collect`.
const ALLOCATIONS: usize = 10_000;
/// The size of each allocation. It must exceed 1 KiB, because smaller allocations take the fast path.
const ALLOCATION_BYTES: usize = 2 << 10;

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
        let mut command = Command::new(program);
        command.arg0(words.next().unwrap_or_default()).args(words);
        // `exec` returns only if it fails. The program then continues with the default options.
        let _ = command.env(EAGER_COMMIT, "0").exec();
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
            black_box(Vec::<u8>::with_capacity(ALLOCATION_BYTES));
        }
    }
}
