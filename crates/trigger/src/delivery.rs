//! Takes a received batch to the function, and deletes the messages that have succeeded.

use std::collections::BTreeSet;
use std::ops::AddAssign;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::event::{self, Record};
use crate::function::{CallError, Function};
use crate::mapping::{MAX_TIMEOUT, Mapping, Source};
use crate::notice::Notice;
use crate::queue::{Description, Queue, RETRY_PAUSE, SqsError};
use crate::remarks::{Attempt, Remarks};
use crate::response::Outcome;
use crate::server::Turn;

/// The visibility timeout of a batch that waits for its function. It is renewed after a third of this time.
const HOLD_TIMEOUT: Duration = Duration::from_mins(1);
/// A shorter pause is not reported: a function may start a moment after its trigger.
const REPORT_PAUSE_AFTER: Duration = Duration::from_secs(3);
/// A batch that waits longer than this for its turn gets the visibility timeout [`HOLD_TIMEOUT`].
const HOLD_AFTER: Duration = Duration::from_millis(100);
/// The visibility timeout of a long call of the bridge. It is short, so that messages return soon after a crash, and is
/// renewed after a third of this time.
const OPEN_CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The time that a receive and a renewal may take together on slow disks.
const RENEWAL_MARGIN: Duration = Duration::from_secs(1);
/// A shorter visibility timeout can end before its first renewal is committed.
const RENEWABLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The counters of a trigger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Deliveries of messages that the function has handled.
    pub succeeded: u64,
    /// Deliveries of messages that have failed.
    pub failed: u64,
    /// Requests to SQS.
    pub requests: u64,
}

impl AddAssign for Totals {
    fn add_assign(&mut self, other: Totals) {
        self.succeeded += other.succeeded;
        self.failed += other.failed;
        self.requests += other.requests;
    }
}

/// The state that the poller shares with its open calls.
#[derive(Debug)]
pub(crate) struct Delivery {
    pub(crate) mapping: Mapping,
    pub(crate) queue: Queue,
    pub(crate) function: Function,
    pub(crate) notices: mpsc::Sender<Notice>,
    /// The trigger stops when this becomes true, or its sender is dropped.
    pub(crate) stop: watch::Receiver<bool>,
    /// Whether [`Notice::IgnoredFailures`] has been reported.
    pub(crate) has_warned: AtomicBool,
    /// Whether messages have failed in the last call.
    pub(crate) is_failing: AtomicBool,
    /// Since when nothing can be delivered, and whether that has been reported.
    pub(crate) pause: watch::Sender<Option<(Instant, bool)>>,
}

impl Delivery {
    /// Calls the function once, or several times if the records are too large for one event.
    pub(crate) async fn deliver(&self, queue: &Description, mut records: Vec<Record>) -> Totals {
        let (mut totals, received_at) = (Totals::default(), Instant::now());
        let limit =
            if self.function.is_trusted { MAX_TIMEOUT } else { self.mapping.timeout_with(queue.visibility_timeout) };
        while !records.is_empty() {
            let turn = self.wait_for_turn(queue, &mut records).await;
            if records.is_empty() {
                break;
            }
            let count = event::count_fitting(&records);
            let call = self.function.call(event::event(&records[..count]), limit, turn);
            let (called, is_renewed) = tokio::select! {
                called = self.keep_hidden(queue, &records, received_at, call) => called,
                () = self.until_abandoned(), if self.function.is_trusted => {
                    // The bridge stops next, so the messages need not wait for their timeout after its next start.
                    let _ = self.queue.hide(queue, &records, Duration::ZERO).await;
                    break;
                }
            };
            let (outcome, mut remarks) = match called {
                Ok(response) => {
                    let ids: BTreeSet<&str> = records[..count].iter().map(|it| it.id.as_str()).collect();
                    let outcome = response.outcome(&ids, self.mapping.batching().partial_failures);
                    (outcome, response.remarks)
                }
                Err(CallError::Failed(reason)) => (Outcome::Failed(reason), Remarks::default()),
                Err(CallError::NotStarted(reason)) => {
                    self.note_pause(reason).await;
                    records = self.hold(queue, records).await;
                    continue;
                }
            };
            self.note_progress().await;
            let [delivered, filtered] = remarks.split(records.drain(..count));
            if !filtered.is_empty() {
                // As on AWS, these are deleted even if the function has failed.
                let ids = filtered.iter().map(|it| it.id.clone()).collect();
                let at = Instant::now().into_std();
                self.delete(queue, &filtered).await;
                self.notify(Notice::Filtered { ids, at }).await;
            }
            if self.mapping.is_fifo() {
                // Later messages of a group must wait for a failed one, and return with it.
                let failed = delivered.iter().filter(|it| outcome.has_failed(&it.id));
                let blocked: BTreeSet<_> = failed.map(|it| &it.group).collect();
                records.retain(|it| !blocked.contains(&it.group));
            }
            let topic_record = delivered.first().filter(|_| self.mapping.source == Source::Topic);
            remarks.attempt = remarks.attempt.or(topic_record.map(Attempt::of_topic));
            if is_renewed && remarks.attempt.is_none() && delivered.iter().any(|it| outcome.has_failed(&it.id)) {
                // Failed messages return as if their timeout had not been renewed.
                let failed: Vec<_> = delivered.iter().filter(|it| outcome.has_failed(&it.id)).cloned().collect();
                let rest = self.queue.visibility_timeout(queue).await.saturating_sub(received_at.elapsed());
                let _ = self.queue.hide(queue, &failed, Duration::from_secs_f64(rest.as_secs_f64().ceil())).await;
            }
            if !delivered.is_empty() {
                totals += self.settle(queue, delivered, &outcome, remarks).await;
            }
        }
        totals
    }

    /// The visibility timeout for a receive, if that of the queue is too short to be renewed in time. Only a FIFO queue
    /// needs it, because it refuses a late delete, and would repeat the batch for ever.
    pub(crate) fn timeout_of_receive(&self, queue: &Description) -> Option<Duration> {
        let is_needed = self.function.is_trusted && self.mapping.is_fifo();
        (is_needed && queue.visibility_timeout < RENEWABLE_TIMEOUT).then_some(OPEN_CALL_TIMEOUT)
    }

    /// Awaits a call. The messages of the bridge stay hidden meanwhile, because nothing limits the time that a pipe or a
    /// save takes. Also returns whether they no longer have the visibility timeout of their queue.
    async fn keep_hidden<T>(
        &self,
        queue: &Description,
        records: &[Record],
        received_at: Instant,
        call: impl Future<Output = T>,
    ) -> (T, bool) {
        let mut call = pin!(call);
        let first_timeout = self.timeout_of_receive(queue);
        if !self.function.is_trusted {
            return (call.await, false);
        }
        if let Ok(called) = timeout(HOLD_AFTER, &mut call).await {
            return (called, first_timeout.is_some());
        }
        // No request is cancelled: a scenario would count it as failed, and a late renewal could undo the timeout that
        // is set after the call.
        let time = match first_timeout {
            Some(time) => time,
            None => self.queue.visibility_timeout(queue).await,
        };
        let renewal = received_at + (time / 2).saturating_sub(self.mapping.batching().window + RENEWAL_MARGIN);
        if let Ok(called) = timeout_at(renewal, &mut call).await {
            return (called, first_timeout.is_some());
        }
        loop {
            let _ = self.queue.hide(queue, records, OPEN_CALL_TIMEOUT).await;
            if let Ok(called) = timeout(OPEN_CALL_TIMEOUT / 3, &mut call).await {
                return (called, true);
            }
        }
    }

    /// Waits for the open call of another function with the same URL. The messages stay hidden meanwhile, and then get
    /// their whole visibility timeout. Messages whose receipt handle has become invalid are removed from `records`. If
    /// the trigger stops, all messages are removed.
    async fn wait_for_turn(&self, queue: &Description, records: &mut Vec<Record>) -> Option<Turn> {
        let mut waiting = pin!(self.function.turn());
        let mut renewal = None;
        loop {
            let turn = timeout(HOLD_AFTER, &mut waiting).await;
            let time = match &turn {
                Ok(_) if renewal.is_none() => return turn.ok().flatten(),
                _ if self.is_stopped() => Duration::ZERO,
                Ok(_) => queue.visibility_timeout,
                // Without a visibility timeout, the messages are no longer in flight, and cannot be hidden.
                Err(_) if queue.visibility_timeout.is_zero() => continue,
                Err(_) if renewal.is_some_and(|at| Instant::now() < at) => continue,
                Err(_) => HOLD_TIMEOUT,
            };
            renewal = Some(Instant::now() + HOLD_TIMEOUT / 3);
            let hidden = self.queue.hide(queue, records, time).await;
            *records = hidden.unwrap_or_default();
            if self.is_stopped() && time.is_zero() {
                records.clear();
                return None;
            }
            if let Ok(turn) = turn {
                return turn;
            }
        }
    }

    /// Keeps messages hidden until the function answers, so that their receive count does not grow. Returns the
    /// messages whose receipt handles are still valid then. Gives the messages back to their queue if the trigger stops,
    /// or if other functions wait for their memory.
    async fn hold(&self, queue: &Description, mut records: Vec<Record>) -> Vec<Record> {
        let mut renewal = Instant::now();
        while !records.is_empty() {
            if Instant::now() >= renewal {
                records = self.queue.hide(queue, &records, HOLD_TIMEOUT).await.unwrap_or_default();
                renewal = Instant::now() + HOLD_TIMEOUT / 3;
            }
            if self.is_stopped() || self.function.memory.is_awaited() {
                // If this fails, the messages return after `HOLD_TIMEOUT`.
                let _ = self.queue.hide(queue, &records, Duration::ZERO).await;
                break;
            }
            let Err(reason) = self.function.probe().await else {
                let hidden = self.queue.hide(queue, &records, queue.visibility_timeout).await;
                return hidden.unwrap_or_default();
            };
            self.note_pause(reason).await;
        }
        Vec::new()
    }

    /// Deletes the messages that have succeeded, schedules retries, and reports the outcome of a call.
    async fn settle(&self, queue: &Description, records: Vec<Record>, outcome: &Outcome, remarks: Remarks) -> Totals {
        let batch_size = records.len();
        let at = Instant::now().into_std();
        let (failed, mut done): (Vec<_>, Vec<_>) = records.into_iter().partition(|it| outcome.has_failed(&it.id));
        let totals = Totals { succeeded: done.len() as u64, failed: failed.len() as u64, requests: 0 };
        let reason = match outcome {
            Outcome::Failed(reason) => reason.clone(),
            _ => remarks.reason.unwrap_or_else(|| "the function listed them in batchItemFailures".to_owned()),
        };
        let notice = match (failed.first(), remarks.attempt) {
            (Some(_), None) => Some(Notice::BatchFailed {
                failed: failed.iter().map(|it| it.id.clone()).collect(),
                of: batch_size,
                at,
                reason,
            }),
            (Some(only), Some(attempt)) => {
                let retry_in = attempt.retry_in();
                match retry_in {
                    // If this fails, the visibility timeout is the delay.
                    Some(delay) => drop(self.queue.hide(queue, &failed, delay).await),
                    None => done.push(only.clone()),
                }
                Some(Notice::AttemptFailed {
                    id: attempt.id,
                    copy: only.id_in_queue.clone(),
                    at,
                    attempt: attempt.number,
                    retry_in,
                    kept_in: attempt.kept_in,
                    reason,
                })
            }
            (None, None) if *outcome == Outcome::IgnoredFailures => {
                (!self.has_warned.swap(true, Ordering::Relaxed)).then_some(Notice::IgnoredFailures)
            }
            // Only the bridge's calls need this notice. For other functions, `zonemq trace` shows the delete in their
            // queue.
            (None, Some(Attempt { id, .. })) if self.function.is_trusted => Some(Notice::Handled { id, at }),
            (None, _) => None,
        };
        self.delete(queue, &done).await;
        if let Some(target) = remarks.target.filter(|_| !done.is_empty()) {
            let ids = done.into_iter().map(|it| it.id).collect();
            self.notify(Notice::PassedOn { ids, target, at }).await;
        }
        if let Some(notice) = notice {
            self.notify(notice).await;
        }
        if self.is_failing.swap(!failed.is_empty(), Ordering::Relaxed) && failed.is_empty() {
            self.notify(Notice::Recovered).await;
        }
        totals
    }

    async fn delete(&self, queue: &Description, records: &[Record]) {
        let (count, reason) = match self.queue.delete(queue, records).await {
            Ok(0) | Err(SqsError::NoQueue(_)) => return,
            Ok(late) => (late, "the delete came after their visibility timeout: raise VisibilityTimeout".to_owned()),
            Err(error) => (records.len(), error.to_string()),
        };
        self.notify(Notice::NotDeleted { count, reason }).await;
    }

    /// Notes that nothing can be delivered, reports that once if it lasts, and waits a moment.
    pub(crate) async fn note_pause(&self, reason: String) {
        let should_report = self.pause.send_if_modified(|pause| {
            let (since, is_reported) = pause.get_or_insert((Instant::now(), false));
            since.elapsed() >= REPORT_PAUSE_AFTER && !std::mem::replace(is_reported, true)
        });
        if should_report {
            self.notify(Notice::Paused(reason)).await;
        }
        sleep(RETRY_PAUSE).await;
    }

    /// Ends a pause.
    pub(crate) async fn note_progress(&self) {
        if let Some((_, true)) = self.pause.send_replace(None) {
            self.notify(Notice::Resumed).await;
        }
    }

    pub(crate) async fn notify(&self, notice: Notice) {
        // Deliveries continue even if the receiver of notices is gone.
        let _ = self.notices.send(notice).await;
    }

    pub(crate) async fn until_stopped(&self) {
        // An error means that the sender is gone, which stops the trigger too.
        let _ = self.stop.clone().wait_for(|it| *it).await;
    }

    /// Resolves when the sender of `stop` is gone.
    async fn until_abandoned(&self) {
        let _ = self.stop.clone().wait_for(|_| false).await;
    }

    pub(crate) fn is_stopped(&self) -> bool {
        *self.stop.borrow() || self.stop.has_changed().is_err()
    }
}
