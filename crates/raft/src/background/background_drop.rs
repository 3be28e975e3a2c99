//! Frees large values on a thread of its own. Freeing millions of messages takes a second. If the task that applies
//! entries did it, heartbeats would be late and the leader would be replaced.

use tokio::sync::mpsc;
use zonemq_world::{Disk, Urgency, World};

/// The most values that may wait for the thread. Beyond that, the caller frees a value itself.
const QUEUE_LENGTH: usize = 16;

/// The handle by which large values are passed to the thread that frees them.
#[derive(Clone, Debug)]
pub(crate) struct BackgroundDrop {
    queue: mpsc::Sender<Garbage>,
}

type Garbage = Box<dyn Send>;

impl BackgroundDrop {
    pub(crate) fn start<W: World>(world: &W) -> std::io::Result<BackgroundDrop> {
        let (queue, mut waiting) = mpsc::channel::<Garbage>(QUEUE_LENGTH);
        world.disk().spawn("background-drop", Urgency::Background, async move {
            while let Some(value) = waiting.recv().await {
                drop(value);
            }
        })?;
        Ok(BackgroundDrop { queue })
    }

    pub(crate) fn free(&self, value: impl Send + 'static) {
        // If the queue is full, the error returns the value and it is freed here.
        drop(self.queue.try_send(Box::new(value)));
    }
}

#[cfg(test)]
mod tests {
    use std::thread::{self, ThreadId};

    use tokio::sync::oneshot;
    use zonemq_world::real::RealWorld;

    use super::*;

    /// Reports the thread that has freed it.
    struct DropProbe(Option<oneshot::Sender<ThreadId>>);

    impl Drop for DropProbe {
        fn drop(&mut self) {
            let freed_on = self.0.take().expect("freed once");
            let _ = freed_on.send(thread::current().id());
        }
    }

    #[tokio::test]
    async fn large_values_are_freed_on_another_thread() {
        let background_drop = BackgroundDrop::start(&RealWorld::new()).expect("a thread");
        let (sender, freed_on) = oneshot::channel();
        background_drop.free(DropProbe(Some(sender)));
        assert_ne!(freed_on.await.expect("freed"), thread::current().id());
    }

    #[tokio::test]
    async fn values_are_dropped_inline_if_the_background_thread_is_backlogged() {
        let (queue, _nobody) = mpsc::channel(1);
        let background_drop = BackgroundDrop { queue };
        background_drop.free(());
        let (sender, mut freed_on) = oneshot::channel();
        background_drop.free(DropProbe(Some(sender)));
        assert_eq!(freed_on.try_recv(), Ok(thread::current().id()));
    }
}
