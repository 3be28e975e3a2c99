//! Admission control for large groups of clients that act at the same moment.
//!
//! A runtime polls its tasks in the order in which they become ready. When ten thousand receivers connect, time out or
//! disconnect at once, Raft's tasks would have to wait for all of them, and the peers would elect another leader.
//! Admission control lets only a few of these tasks continue at a time, so that other ready tasks are polled in
//! between.
//!
//! The mechanism is a fair semaphore: a task takes a slot, yields to the runtime once, and gives the slot back. So at most
//! [`MAX_CONCURRENT`] tasks pass in each round of the scheduler.

use std::sync::Arc;

use tokio::sync::Semaphore;
use tokio::task::yield_now;

/// The number of slots. This many tasks together do far less than a millisecond of work.
const MAX_CONCURRENT: usize = 8;
/// A task that handles a large body takes one slot for each 64 KiB, up to all slots.
const BYTES_PER_TASK: u64 = 64 << 10;

/// The semaphore of admission control. Clones share it.
#[derive(Clone, Debug)]
pub struct Admission(Arc<Semaphore>);

impl Default for Admission {
    fn default() -> Admission {
        Admission(Arc::new(Semaphore::new(MAX_CONCURRENT)))
    }
}

impl Admission {
    /// Resolves when the caller may continue, in the order of the calls. Callers must await or drop the future: while
    /// it is not polled, it may hold a slot that other tasks need.
    pub async fn admitted(&self) {
        self.admitted_with(1).await;
    }

    /// Like [`Self::admitted`], for a task that is about to decode or encode `bytes` bytes.
    pub async fn admitted_with(&self, bytes: u64) {
        let slots = u32::try_from(bytes.div_ceil(BYTES_PER_TASK).min(MAX_CONCURRENT as u64)).unwrap_or(1);
        // Acquiring fails only if the semaphore is closed, which never happens.
        let _slots = self.0.acquire_many(slots).await;
        yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;
    use std::sync::atomic::Ordering::Relaxed;

    use super::*;

    #[tokio::test]
    async fn admission_control_releases_a_burst_of_tasks_in_small_batches() {
        const BURST_SIZE: usize = 1000;
        let admission = Admission::default();
        let continued = Arc::new(AtomicUsize::new(0));
        for _ in 0..BURST_SIZE {
            let admission = admission.clone();
            let continued = continued.clone();
            tokio::spawn(async move {
                admission.admitted().await;
                continued.fetch_add(1, Relaxed);
            });
        }
        let mut before = 0;
        while before < BURST_SIZE {
            yield_now().await;
            let now = continued.load(Relaxed);
            assert!(now - before <= MAX_CONCURRENT, "{before} and then {now}");
            before = now;
        }
    }
}
