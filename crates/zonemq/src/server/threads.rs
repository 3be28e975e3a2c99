//! The threads that run a node's tasks.

use std::io;
use std::num::NonZero;

use tokio::runtime::{Builder, Runtime};

/// Number of tasks that run on a single thread before it polls the sockets. With a larger number, more requests are
/// processed together: with tokio's default of 61, the throughput of a follower's clients is 5 % lower.
const TASKS_BETWEEN_POLLS: u32 = 256;

/// Creates a runtime with this number of threads. By default, one core is left to the log and the kernel: on two cores,
/// a second thread costs more in handing tasks over than it gains.
pub(crate) fn runtime(threads: Option<NonZero<usize>>) -> io::Result<Runtime> {
    let spare_cores = || std::thread::available_parallelism().map_or(0, |cores| cores.get() - 1);
    match threads.map_or_else(spare_cores, NonZero::get) {
        // Without handing tasks to other threads and waking them, the throughput of a follower's clients is 5 %
        // higher.
        0 | 1 => Builder::new_current_thread()
            .event_interval(TASKS_BETWEEN_POLLS)
            .enable_all()
            .build(),
        threads => Builder::new_multi_thread()
            .worker_threads(threads)
            .enable_all()
            .build(),
    }
}
