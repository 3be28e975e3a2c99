//! Lets an idle node return its free memory to the system.
//!
//! mimalloc has no thread of its own. It returns free pages after every 10,000 allocations that miss its fast path, so a
//! node would keep the buffers of its last burst for minutes. Its function `mi_collect` needs `unsafe`, so the node makes
//! these allocations instead.

use std::convert::Infallible;
use std::hint::black_box;
use std::time::Duration;

/// One round frees the pages, and the next one returns them.
const PAUSE: Duration = Duration::from_secs(2);
/// The default of mimalloc's option `generic_collect`. They take about 0.2 ms.
const ALLOCATIONS: usize = 10_000;
/// Allocations of up to 1 KiB take the fast path.
const BYTES: usize = 2 << 10;

/// Runs until it is dropped.
pub(super) async fn return_free_memory() -> Infallible {
    loop {
        tokio::time::sleep(PAUSE).await;
        for _ in 0..ALLOCATIONS {
            black_box(Vec::<u8>::with_capacity(BYTES));
        }
    }
}
