//! The threads and rate limits for background work. All groups of a node share them, so the background work of several
//! groups slows clients no more than that of one group.

pub(crate) mod background_drop;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use tokio::sync::{Mutex, mpsc};
use tokio::time::sleep;
use zonemq_world::{Disk, Urgency, World};

use crate::background::background_drop::BackgroundDrop;

/// One thread for each kind of work, so that a long job delays only jobs of its own kind. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Background {
    pub(crate) snapshot_writer: Worker,
    pub(crate) snapshot_reader: Worker,
    pub(crate) state_hashes: Worker,
    pub(crate) scrub: Worker,
    pub(crate) compactor: Worker,
    pub(crate) drop: BackgroundDrop,
    pub(crate) scrub_pace: Pace,
    pub(crate) compaction_pace: Pace,
    pub(crate) first_copy_pace: Pace,
}

impl Background {
    pub(crate) fn start<W: World>(world: &W) -> io::Result<Background> {
        let worker = |name| Worker::start(world.disk(), name);
        Ok(Background {
            snapshot_writer: worker("snapshots")?,
            snapshot_reader: worker("snapshot-reader")?,
            state_hashes: worker("state-hashes")?,
            scrub: worker("scrub")?,
            compactor: worker("compactor")?,
            drop: BackgroundDrop::start(world)?,
            scrub_pace: Pace::default(),
            compaction_pace: Pace::default(),
            first_copy_pace: Pace::default(),
        })
    }
}

/// A thread for tasks that block on the disk or compute for a long time. It ends when all clones are dropped and all
/// tasks have ended.
#[derive(Clone, Debug)]
pub(crate) struct Worker {
    // Unbounded, because tasks are few: a group starts one, or one for each snapshot that it takes or opens.
    tasks: mpsc::UnboundedSender<BoxFuture<'static, ()>>,
}

impl Worker {
    fn start(disk: &impl Disk, name: &str) -> io::Result<Worker> {
        let (tasks, mut submitted) = mpsc::unbounded_channel();
        disk.spawn(name, Urgency::Background, async move {
            let mut running = FuturesUnordered::new();
            loop {
                tokio::select! {
                    biased;
                    Some(task) = submitted.recv() => running.push(task),
                    Some(()) = running.next() => {}
                    else => return,
                }
            }
        })?;
        Ok(Worker { tasks })
    }

    /// Runs a task beside the others.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        // If the thread has ended, the task is dropped, and its callers find their channels closed.
        let _ = self.tasks.send(task.boxed());
    }
}

/// A rate limit for tasks that pause after each portion of their work. Their pauses never overlap, so several tasks
/// together work no faster than one. Clones share the limit.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pace(Arc<Mutex<()>>);

impl Pace {
    /// Pauses for `time`, after the pauses of all earlier callers have ended.
    pub(crate) async fn pause(&self, time: Duration) {
        let _turn = self.0.lock().await;
        sleep(time).await;
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use futures_util::future::join_all;
    use tokio::sync::oneshot;
    use tokio::time::Instant;
    use zonemq_world::real::RealWorld;

    use super::*;

    #[tokio::test]
    async fn tasks_share_one_thread_and_a_waiting_task_does_not_hold_up_the_next() {
        let worker = Worker::start(RealWorld::new().disk(), "test").unwrap();
        let (second_ran, of_second) = oneshot::channel();
        let (both_ran, threads) = oneshot::channel();
        worker.spawn(async move {
            let second = of_second.await.unwrap();
            both_ran.send([thread::current().id(), second]).unwrap();
        });
        worker.spawn(async move { second_ran.send(thread::current().id()).unwrap() });
        drop(worker);
        let [first, second] = threads.await.unwrap();
        assert_eq!(first, second);
        assert_ne!(first, thread::current().id());
    }

    #[tokio::test(start_paused = true)]
    async fn background_tasks_share_one_rate_limit() {
        let pace = Pace::default();
        let began = Instant::now();
        let task = async |_| {
            for _ in 0..5 {
                pace.pause(Duration::from_secs(1)).await;
            }
        };
        join_all((0..12).map(task)).await;
        assert_eq!(began.elapsed(), Duration::from_mins(1));
    }
}
