//! The threads that run the tasks of a process.

use std::io;
use std::num::NonZero;

use tokio::runtime::{Builder, Runtime};

use crate::local::memory_limit::usable_cores;

/// Number of tasks that run on a single thread before it polls the sockets. With a larger number, more requests are
/// processed together: with tokio's default of 61, the throughput of a follower's clients is 5 % lower.
const TASKS_BETWEEN_POLLS: u32 = 256;

/// Creates the runtime of a command that is not a server, with a thread for each core.
pub(crate) fn runtime_of_command() -> io::Result<Runtime> {
    Builder::new_multi_thread().worker_threads(usable_cores()).enable_all().build()
}

/// Creates a server's runtime with this number of threads. By default, one core is left to the log and the kernel: on two cores,
/// a second thread costs more in handing tasks over than it gains.
pub(crate) fn runtime(threads: Option<NonZero<usize>>) -> io::Result<Runtime> {
    match threads.map_or_else(|| usable_cores() - 1, NonZero::get) {
        // Without handing tasks to other threads and waking them, the throughput of a follower's clients is 5 %
        // higher.
        0 | 1 => Builder::new_current_thread().event_interval(TASKS_BETWEEN_POLLS).enable_all().build(),
        threads => Builder::new_multi_thread().worker_threads(threads).enable_all().build(),
    }
}
