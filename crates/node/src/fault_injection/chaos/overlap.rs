//! The rendezvous of the two receivers that get the same message under the behaviour `overlap`.
//!
//! The first receiver *offers* its message, and waits. The second takes a copy in place of a message from the queue, which lets
//! both responses go out together. The queue delivers the message only once, so no receive of a redrive policy is used up.

use std::sync::Arc;

use tokio::sync::oneshot;
use zonemq_queue::command::Notified;

/// The rendezvous of one queue.
#[derive(Debug, Default)]
pub(crate) struct Overlap {
    stage: Stage,
    /// Each receive that waits for a message has a clone, so the reference count is their number.
    seat: Arc<()>,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Ahead,
    /// The channel is closed once the first receiver has stopped waiting.
    Offered(Box<Notified>, oneshot::Sender<()>),
    Done,
}

impl Overlap {
    /// Counts a receive as waiting while it keeps the result. Returns `None` once two receivers have met.
    pub(crate) fn seat(&self) -> Option<Arc<()>> {
        (!matches!(self.stage, Stage::Done)).then(|| self.seat.clone())
    }

    /// Offers a message. The result resolves when another receiver has taken it. After an offer that nobody took, the next
    /// is made only if a receiver waits: a single receiver must not be delayed for each message.
    pub(crate) fn offer(&mut self, message: &Notified) -> Option<oneshot::Receiver<()>> {
        let is_due = match &self.stage {
            Stage::Ahead => true,
            Stage::Offered(_, first) => first.is_closed() && Arc::strong_count(&self.seat) > 1,
            Stage::Done => false,
        };
        is_due.then(|| {
            let (first, taken) = oneshot::channel();
            self.stage = Stage::Offered(Box::new(message.clone()), first);
            taken
        })
    }

    /// Takes the offered message, if its first receiver still waits.
    pub(crate) fn take(&mut self) -> Option<Notified> {
        match std::mem::replace(&mut self.stage, Stage::Done) {
            Stage::Offered(message, first) if !first.is_closed() => {
                // If the first receiver has left at this moment, the message is still a legal duplicate.
                let _ = first.send(());
                Some(*message)
            }
            other => {
                self.stage = other;
                None
            }
        }
    }
}
