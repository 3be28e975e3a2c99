//! Sends at a fixed rate, whatever the server does.
//!
//! A client that waits for each response sends less while the server stalls, and so hides the stall from the
//! percentiles. Here each request has a planned time, from which its latency counts.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use tokio::sync::Semaphore;

/// The planned times of the requests of all senders.
#[derive(Debug)]
pub struct Schedule {
    messages_per_second: u64,
    batch: u64,
    /// A permit for each request that is due, and that no sender has taken.
    due: Semaphore,
    taken: AtomicU64,
}

impl Schedule {
    /// A schedule for requests with `batch` messages each.
    pub fn new(messages_per_second: u32, batch: usize) -> Arc<Schedule> {
        Arc::new(Schedule {
            messages_per_second: messages_per_second.max(1).into(),
            batch: batch.max(1) as u64,
            due: Semaphore::new(0),
            taken: AtomicU64::new(0),
        })
    }

    /// Lets requests become due, until the schedule is dropped. This needs its own thread: the timers of tokio are up
    /// to 2 ms late, which is more than a request takes.
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub fn start(self: &Arc<Self>, begun: Instant) -> io::Result<()> {
        let weak = Arc::downgrade(self);
        let pace = move || {
            for request in 1.. {
                let Some(next) = weak.upgrade().map(|schedule| {
                    schedule.due.add_permits(1);
                    begun + schedule.time_of(request)
                }) else {
                    return;
                };
                thread::sleep(next.saturating_duration_since(Instant::now()));
            }
        };
        thread::Builder::new().name("schedule".to_owned()).spawn(pace).map(drop)
    }

    /// Waits until a request is due. Returns its planned time since the start.
    pub async fn next(&self) -> Duration {
        // Acquiring cannot fail, because the semaphore is never closed.
        if let Ok(permit) = self.due.acquire().await {
            permit.forget();
        }
        self.time_of(self.taken.fetch_add(1, Relaxed))
    }

    fn time_of(&self, request: u64) -> Duration {
        let messages = request * self.batch;
        let rate = self.messages_per_second;
        Duration::from_secs(messages / rate) + Duration::from_nanos(messages % rate * 1_000_000_000 / rate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn requests_keep_their_planned_times_when_senders_are_late_and_are_never_early() {
        let schedule = Schedule::new(1_000, 10);
        let begun = Instant::now().checked_sub(Duration::from_secs(1)).expect("the machine has run for a second");
        schedule.start(begun).expect("a thread");
        for request in 0..103 {
            let planned = schedule.next().await;
            assert_eq!(planned, Duration::from_millis(10 * request));
            assert!(begun.elapsed() >= planned);
        }
    }
}
