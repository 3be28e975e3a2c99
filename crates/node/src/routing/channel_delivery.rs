//! While this node leads a group, delivers the items of its [channels](zonemq_queue::channels) to the other groups.
//!
//! A channel is a transactional outbox: a replicated list of numbered items, such as published messages and dead
//! letters, for one other group. The leader proposes the first items in that group, and then commits the
//! acknowledgement in its own, which removes them. The state machines ignore repetitions, so a delivery may fail at any
//! step, and a former leader does no harm. Channels are served concurrently, so a group without a majority holds up no
//! other.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::channels::{Acknowledgement, Delivery, GroupCommand};
use zonemq_queue::command::{Command, CommandError, Outcome};
use zonemq_queue::ids::{GroupId, QueueKey};
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::State;
use zonemq_raft::ProposeError;

use super::dispatcher::{Dispatcher, Unavailable};
use crate::leader::arrivals::LONGEST_WAIT;
use crate::leader::service::LeaderService;

/// The pause after a failed delivery.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// If the other group has accepted all items, and none of them changes a spread queue, the acknowledgement is delayed
/// by this time, so that it also covers the next deliveries. No client waits for it.
const ACKNOWLEDGEMENT_DELAY: Duration = Duration::from_millis(100);
/// How long a channel waits for a node with a readable copy of a published message, before it skips that message.
const UNREADABLE_TIMEOUT: Duration = Duration::from_mins(1);
/// How long a channel waits for a readable copy of a message that was not published, such as a dead letter. The message
/// then returns to its source queue. After such a return, that queue moves no dead letters until
/// [`find_missing_queues`] runs again, so a short read error must not cause one.
const UNREADABLE_LETTER_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between two searches for dead-letter queues that have refused a letter.
const SEARCH_PAUSE: Duration = Duration::from_secs(5);
/// The size limit of a delivery never shrinks below this.
const MIN_DELIVERY_BYTES: usize = 32 << 10;
/// A delivery is slow, and halves the size of the next, if it takes more than this many tenths of the request timeout.
const SLOW_DELIVERY_TENTHS: u32 = 3;

/// Why a delivery has failed, and its items stay in the channel.
#[derive(Debug, thiserror::Error)]
enum Stalled {
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error("the other group takes nothing now: {0}")]
    Refused(#[from] CommandError),
    #[error(transparent)]
    Propose(#[from] ProposeError),
    #[error("the other group has given no acknowledgement")]
    NoAcknowledgement,
}

/// Serves the channels from one group once the cluster has queue groups, until the group ends.
pub(crate) async fn run(dispatcher: Dispatcher, from: Arc<LeaderService>) {
    let dispatcher = &dispatcher;
    let from = &*from;
    let directory = dispatcher.groups.until_directory().await;
    // A group also has a channel to itself, for messages that it passes on to its own partition of a spread queue.
    let channels = directory.all_groups().map(|to| Channel { dispatcher, from, to });
    let channels: Vec<Channel<'_>> = channels.collect();
    let lead = || async {
        let all = join_all(channels.iter().map(Channel::run));
        tokio::join!(all, find_missing_queues(dispatcher, from));
    };
    from.while_leading(dispatcher.me, lead).await;
}

/// Periodically checks whether missing dead-letter queues exist again, and if so, lets dead letters move to them again.
async fn find_missing_queues(dispatcher: &Dispatcher, service: &LeaderService) {
    loop {
        sleep(SEARCH_PAUSE).await;
        let missing: Vec<(QueueKey, bool)> = service.group.read(|state| {
            let missing = state.missing_dead_letter_queues();
            missing.map(|(key, named)| (key.clone(), named)).collect()
        });
        for (queue, is_named) in missing {
            let lookup = Command::GetQueueUrl { queue: queue.clone() };
            if !is_named || matches!(dispatcher.execute(lookup, None).await, Ok(Ok(_))) {
                // If this fails, the queue is still missing at the next search.
                let _ = service.maintain(GroupCommand::QueueFound(queue)).await;
            }
        }
    }
}

struct Channel<'n> {
    dispatcher: &'n Dispatcher,
    from: &'n LeaderService,
    to: GroupId,
}

/// The other group's latest answer without refusals, and when it must be committed here as an acknowledgement.
struct DelayedAcknowledgement {
    answer: Acknowledgement,
    due: Instant,
}

impl Channel<'_> {
    /// Delivers the items of the channel, one delivery at a time. After a quick delivery, the size limit is at least
    /// twice its size. After a slow one, it is half its size, because no client's request can overtake a delivery.
    async fn run(&self) {
        let group = &self.from.group;
        let to = self.to;
        let arrivals = &self.from.arrivals;
        let mut last_progress = Instant::now();
        let mut delayed: Option<DelayedAcknowledgement> = None;
        let mut max_bytes = usize::MAX;
        let mut unreadable_since = None;
        loop {
            if let Some(delayed) = delayed.as_mut().filter(|_| group.are_channels_held()) {
                delayed.due = Instant::now() + ACKNOWLEDGEMENT_DELAY;
            }
            if let Some(DelayedAcknowledgement { answer, .. }) = delayed.take_if(|it| it.due <= Instant::now()) {
                if is_injected(Bug::AcknowledgementRepeated) {
                    delayed = Some(DelayedAcknowledgement {
                        answer: answer.clone(),
                        due: Instant::now() + Duration::from_millis(1),
                    });
                }
                // If this fails, the items are delivered again.
                let _ = self.acknowledge(answer).await;
            }
            let end = delayed.as_ref().map_or(0, |it| it.answer.end);
            let (acknowledged, next) = group.read(|state| (state.acknowledged_by(to), state.next_delivery(to, end)));
            arrivals.note_left(to, acknowledged, || Some(group.read(State::channel_ends)));
            let Some(mut next) = next else {
                match &delayed {
                    Some(it) => drop(timeout_at(it.due, arrivals.until_appended(to)).await),
                    None => arrivals.until_appended(to).await,
                }
                last_progress = Instant::now();
                continue;
            };
            next.truncate(max_bytes);
            let began = Instant::now();
            let bytes = next.size_bytes();
            let result = tokio::select! {
                biased;
                result = self.deliver(next, &mut unreadable_since) => result,
                never = self.report_lag(last_progress) => match never {},
            };
            max_bytes = if began.elapsed() > self.dispatcher.request_timeout * SLOW_DELIVERY_TENTHS / 10 {
                (bytes / 2).max(MIN_DELIVERY_BYTES)
            } else {
                max_bytes.max(2 * bytes)
            };
            match result {
                Ok(answer) => {
                    last_progress = Instant::now();
                    unreadable_since = None;
                    let due = delayed.map_or(last_progress + ACKNOWLEDGEMENT_DELAY, |it| it.due);
                    delayed = answer.map(|answer| DelayedAcknowledgement { answer, due });
                }
                Err(why) => {
                    tracing::debug!(from = group.id().0, to = to.0, %why, "a channel is stalled");
                    arrivals.note_refused(to, matches!(why, Stalled::Refused(CommandError::StorageFull)));
                    let _ = timeout(RETRY_PAUSE, self.report_lag(last_progress)).await;
                }
            }
        }
    }

    /// Runs beside a delivery. Tells the other nodes if this group's channels lag. After [`LONGEST_WAIT`] without
    /// progress, marks the channel as stalled, which releases the replies that wait for it.
    async fn report_lag(&self, last_progress: Instant) -> ! {
        self.dispatcher.groups.announce_lag(self.from);
        sleep_until(last_progress + LONGEST_WAIT / 2).await;
        self.dispatcher.groups.announce_lag(self.from);
        sleep_until(last_progress + LONGEST_WAIT).await;
        self.from.arrivals.note_stalled(self.to);
        std::future::pending().await
    }

    /// Reads the bodies, and makes one delivery. Returns the other group's answer if the acknowledgement can wait.
    /// Otherwise commits the acknowledgement, and returns `None`.
    async fn deliver(
        &self,
        delivery: Delivery<ContentLocation>,
        unreadable_since: &mut Option<Instant>,
    ) -> Result<Option<Acknowledgement>, Stalled> {
        self.from.group.until_channels_are_free().await;
        let locations: Vec<ContentLocation> = delivery.contents().copied().collect();
        let contents = self.from.group.contents(&locations).await;
        let since = unreadable_since.unwrap_or_else(Instant::now);
        *unreadable_since = contents.contains(&None).then_some(since);
        if unreadable_since.is_some()
            && since.elapsed() < UNREADABLE_LETTER_TIMEOUT
            && !is_injected(Bug::UnreadableLetterReturns)
        {
            return Err(ProposeError::Unreadable.into());
        }
        let mut contents = contents.into_iter();
        let delivery = delivery.map_contents(|_| contents.next().flatten());
        if delivery.lacks_published_content() {
            if since.elapsed() < UNREADABLE_TIMEOUT {
                return Err(ProposeError::Unreadable.into());
            }
            tracing::error!(
                to = self.to.0,
                "no node has a readable copy of a published message: it does not reach its queues in another group"
            );
        }
        let has_spread_changes = delivery.has_spread_changes();
        let Outcome::Delivered(answer) = self.dispatcher.deliver(delivery).await?? else {
            return Err(Stalled::NoAcknowledgement);
        };
        if answer.refused.is_empty() && !has_spread_changes {
            self.from.arrivals.note_arrived(self.to, answer.end);
            return Ok(Some(*answer));
        }
        // Acknowledge at once: only that returns or forwards refused messages, and frees the name of a deleted queue.
        self.acknowledge(*answer).await?;
        Ok(None)
    }

    async fn acknowledge(&self, answer: Acknowledgement) -> Result<(), ProposeError> {
        self.from.maintain(GroupCommand::Acknowledge(answer)).await
    }
}
