//! The backlog: holds the requests that do not fit into the next log entry, and refuses sends that would wait too long.
//!
//! The order is self-clocked fair queuing (Golestani, 1994). Each queue and each topic has a *flow*, and these flows
//! get the same share of the [work](Size::work). A request is tagged with a virtual finish time: its own work, plus the
//! later of the previous tag of its flow and the backlog's virtual time, which follows the tags of the requests that
//! leave. The lowest tag leaves first, so the requests of one flow keep their order. If queue A has three requests of
//! 1,000 bytes of work waiting, their tags are 1,000, 2,000 and 3,000. A request of 1,500 for queue B gets the tag
//! 1,500, and passes two of them.
//!
//! The first request of a flow is placed near its start time instead, as in start-time fair queuing. By its finish
//! time, a send of 1 MB would wait for 1 MB of every other flow, and a quiet queue would be refused beside flooded
//! ones.
//!
//! Admission control uses the measured [`Throughput`]. A send or publish is refused if the work ahead of it would not
//! commit in time, because a send that times out may be stored anyway, and its retry adds to the load. The limit is 0.4
//! of the request timeout for a send whose flow already has waiting requests, and 0.6 for the first send of a flow.
//! With a timeout of 10 s, commits of 0.5 s and 2 MiB/s, a send joins a waiting flow behind at most 3.5 s * 2 MiB/s =
//! 7 MiB. While the throughput is unknown, only a fixed limit on the work applies.
//!
//! A send that already waits can still be refused: the backlog is reviewed regularly, against 0.6 of the timeout less
//! the time that the send has waited. With or without a rate, a send is also refused once it has waited so long that
//! its own commit would end too late. Requests other than sends and publishes are never refused, and those that add no
//! messages get a far larger share.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::{Command, CommandError};
use zonemq_queue::ids::{GroupId, QueueKey, TopicKey};

use super::batch::WaitingRequest;
use super::capacity::{Throughput, WINDOW_REFRESH, Window};
use super::size::Size;

/// A send whose flow already has waiting requests is admitted if it is expected to commit within this many tenths of
/// the request timeout.
const ADMISSION_LIMIT_TENTHS: u32 = 4;
/// The limit, in tenths of the request timeout, for the first send of a flow and for sends that are already waiting.
/// The rest of the timeout is a margin for wrong estimates.
const WAITING_LIMIT_TENTHS: u32 = 6;
/// A waiting send is refused if its own commit might end after this many tenths of the request timeout.
const COMMIT_DEADLINE_TENTHS: u32 = 9;
/// All requests that add no messages share one flow, which has the weight of this many queues.
const OTHER_FLOW_WEIGHT: u64 = 32;
/// The first request of a flow is placed as if it had at most this much work. It is not zero, so that small requests
/// still pass large ones, and the virtual time advances when all flows have only one request.
const MAX_FIRST_REQUEST_COST: u64 = 4 << 10;
/// The request timeout divided by this number is the shortest period over which the throughput is measured.
const PERIODS_PER_TIMEOUT: u32 = 25;
/// When an entry commits while no request waits, the measured rate is dropped if it is older than the request timeout
/// divided by this number.
const RATE_TTL_DIVISOR: u32 = 2;

/// A class of requests that gets its own share of the work. Requests of one flow keep their order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Flow {
    Queue(QueueKey),
    Topic(TopicKey),
    /// Deliveries from another Raft group. Clients were already told that these messages are stored, so none is
    /// refused.
    Channel(GroupId),
    /// Requests that add no messages.
    Other,
}

impl Flow {
    fn of(command: &Command) -> Flow {
        match command {
            Command::SendMessages { queue, .. } => Flow::Queue(queue.clone()),
            Command::Publish { topic, .. } => Flow::Topic(TopicKey::clone(topic)),
            Command::Deliver(delivery) => Flow::Channel(delivery.from),
            _ => Flow::Other,
        }
    }
}

#[derive(Debug)]
struct Queued {
    request: WaitingRequest,
    flow: Flow,
    /// The virtual time at which the next request of the flow starts.
    finish: u64,
    arrived_at: Instant,
    may_be_refused: bool,
}

/// The waiting requests of one group.
#[derive(Debug)]
pub(crate) struct Backlog {
    /// The waiting requests, keyed by their tag and then by their arrival number.
    queued: BTreeMap<(u64, u64), Queued>,
    /// The virtual finish time of the last waiting request of each flow.
    flows: BTreeMap<Flow, u64>,
    /// The latest tag of a request that has left the backlog, or that new requests may no longer overtake.
    virtual_time: u64,
    /// The number of requests that were queued so far. It orders requests with the same tag.
    arrivals: u64,
    size: Size,
    throughput: Throughput,
    commit_time: Duration,
    /// When [`Backlog::review`] last ran.
    reviewed_at: Instant,
    /// When [`Backlog::review`] last ran after a commit. Only such a review refuses sends that have waited too long.
    waits_checked_at: Instant,
    /// When a request last left the backlog for a log entry.
    last_popped_at: Instant,
    request_timeout: Duration,
    max_work: usize,
}

impl Backlog {
    /// Creates an empty backlog. Whatever the throughput, a send is refused if more than `max_work` is ahead of it.
    pub(crate) fn new(request_timeout: Duration, max_work: usize) -> Backlog {
        Backlog {
            queued: BTreeMap::new(),
            flows: BTreeMap::new(),
            virtual_time: 0,
            arrivals: 0,
            size: Size::default(),
            throughput: Throughput::default(),
            commit_time: Duration::ZERO,
            reviewed_at: Instant::now(),
            waits_checked_at: Instant::now(),
            last_popped_at: Instant::now(),
            request_timeout,
            max_work,
        }
    }

    pub(crate) fn size(&self) -> Size {
        self.size
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queued.is_empty()
    }

    /// Adds a request, or refuses it. A retry of a request that `was_executed` is never refused: it must get its stored
    /// reply.
    pub(crate) fn push(&mut self, request: WaitingRequest, was_executed: bool) {
        let now = Instant::now();
        // Forget an old rate. The window has shrunk meanwhile, so the first commits would measure the window again.
        if self.is_empty() && now - self.last_popped_at > WINDOW_REFRESH {
            self.throughput = Throughput::default();
        }
        // Commits trigger reviews too. But while nothing commits, only this review removes abandoned requests.
        if now - self.reviewed_at >= self.period() {
            self.review(now, Duration::MAX);
        }
        let flow = Flow::of(&request.request.command);
        let cost = match flow {
            Flow::Other => request.size.work() as u64 / OTHER_FLOW_WEIGHT,
            _ => request.size.work() as u64,
        };
        let previous = self.flows.get(&flow).copied();
        let finish = previous.unwrap_or(0).max(self.virtual_time) + cost;
        let tag = match previous {
            Some(_) => finish,
            None => self.virtual_time + cost.min(MAX_FIRST_REQUEST_COST),
        };
        let may_be_refused = matches!(flow, Flow::Queue(_) | Flow::Topic(_)) && !was_executed;
        if may_be_refused && !self.would_commit_in_time(tag, previous.is_none()) {
            return refuse(request);
        }
        debug_assert!(previous.is_none_or(|it| it <= tag), "the requests of a flow keep their order");
        self.flows.insert(flow.clone(), finish);
        self.size += request.size;
        self.arrivals += 1;
        let queued = Queued { request, flow, finish, arrived_at: now, may_be_refused };
        self.queued.insert((tag, self.arrivals), queued);
    }

    /// Takes the request with the lowest tag.
    pub(crate) fn pop(&mut self) -> Option<WaitingRequest> {
        let ((tag, _), queued) = self.queued.pop_first()?;
        self.virtual_time = self.virtual_time.max(tag);
        self.size -= queued.request.size;
        self.last_popped_at = Instant::now();
        if self.flows.get(&queued.flow) == Some(&queued.finish) {
            self.flows.remove(&queued.flow);
        }
        debug_assert_eq!(
            self.flows.is_empty(),
            self.queued.is_empty(),
            "exactly the flows with waiting requests have a finish time"
        );
        debug_assert!(!self.queued.is_empty() || self.size == Size::default(), "an empty backlog has no size");
        Some(queued.request)
    }

    /// Whether requests are waiting, and the throughput that decides which of them to refuse is not known yet.
    pub(crate) fn lacks_rate(&self) -> bool {
        !self.is_empty() && !self.throughput.is_known() && !is_injected(Bug::WindowTakenForCapacity)
    }

    /// Restarts the measurement of the throughput if a small window has limited it. Call this before
    /// [`entry_ended`](Self::entry_ended).
    pub(crate) fn follow(&mut self, window: &Window) {
        if !is_injected(Bug::WindowTakenForCapacity) {
            self.throughput.follow(window);
        }
    }

    /// Records the end of an entry: `work` is what it committed, or `None` if it failed. `commit_time` is the average
    /// duration of commits.
    pub(crate) fn entry_ended(&mut self, work: Option<usize>, commit_time: Duration) {
        // Use the shorter of the last two averages, since a single stall says nothing about the next commit.
        let usual_commit = commit_time.min(self.commit_time);
        self.commit_time = commit_time;
        match work {
            Some(_) if self.is_empty() => self.throughput.interrupt(self.request_timeout / RATE_TTL_DIVISOR),
            None => self.throughput = Throughput::default(),
            Some(work) => {
                let now = Instant::now();
                let has_new_rate = self.throughput.committed(now, work, self.period());
                if has_new_rate || now - self.waits_checked_at >= self.period() {
                    self.waits_checked_at = now;
                    self.review(now, self.longest_wait(usual_commit));
                }
            }
        }
    }

    /// How long a send may have waited if its commit is still to end in time. That commit can take twice as long as
    /// usual. Half of the timeout is always allowed, or the slowest disks would get no send from the backlog.
    fn longest_wait(&self, usual_commit: Duration) -> Duration {
        if is_injected(Bug::OverloadNotRefused) {
            return Duration::MAX;
        }
        let latest_end = self.request_timeout / 10 * COMMIT_DEADLINE_TENTHS;
        let longest = latest_end.saturating_sub(usual_commit * 2);
        longest.max(self.request_timeout / 2)
    }

    fn period(&self) -> Duration {
        self.request_timeout / PERIODS_PER_TIMEOUT
    }

    /// The most work that may be ahead of a send that has already `waited`, and must commit within `tenths` of the
    /// request timeout.
    fn allowed_ahead(&self, tenths: u32, waited: Duration) -> usize {
        if is_injected(Bug::OverloadNotRefused) {
            return usize::MAX;
        }
        debug_assert!(tenths <= WAITING_LIMIT_TENTHS, "a part of the timeout is left as a margin");
        let tenth = self.request_timeout / 10;
        let left = (tenth * tenths).saturating_sub(self.commit_time + waited);
        // Always allow a tenth of the timeout: if a stall has used up the time, a short backlog is no reason to
        // refuse.
        let work = self.throughput.work_in(left.max(tenth));
        work.unwrap_or(usize::MAX).min(self.max_work)
    }

    fn would_commit_in_time(&self, tag: u64, is_first: bool) -> bool {
        let tenths = if is_first { WAITING_LIMIT_TENTHS } else { ADMISSION_LIMIT_TENTHS };
        let allowed = self.allowed_ahead(tenths, Duration::ZERO);
        let total_work = self.size.work();
        let position = (tag, u64::MAX);
        let work = |(_, it): (_, &Queued)| it.request.size.work();
        // Sum from the nearer end: the first send of a flow is usually near the front, and any other near the back.
        let work_ahead = || {
            if is_first {
                self.queued.range(..position).map(work).sum()
            } else {
                total_work - self.queued.range(position..).map(work).sum::<usize>()
            }
        };
        total_work <= allowed || work_ahead() <= allowed
    }

    /// Whether a send that has `waited` is within a tenth of the timeout of its limit. New requests may not overtake
    /// such a send, because they could otherwise delay it for ever.
    fn is_near_limit(&self, waited: Duration) -> bool {
        let tenth = self.request_timeout / 10;
        self.commit_time + waited >= tenth * (WAITING_LIMIT_TENTHS - 1) && self.throughput.work_in(tenth).is_some()
    }

    /// Removes the requests whose callers have gone, and refuses those that would be late by the latest measurement, or
    /// have exceeded the `longest_wait`.
    fn review(&mut self, now: Instant, longest_wait: Duration) {
        self.reviewed_at = now;
        self.size = Size::default();
        self.flows.clear();
        for (position, queued) in std::mem::take(&mut self.queued) {
            let waited = now - queued.arrived_at;
            let allowed = self.allowed_ahead(WAITING_LIMIT_TENTHS, waited);
            if queued.may_be_refused && (self.size.work() > allowed || waited > longest_wait) {
                refuse(queued.request);
            } else if !queued.request.is_abandoned() {
                if queued.may_be_refused && self.is_near_limit(waited) {
                    self.virtual_time = self.virtual_time.max(position.0);
                }
                self.size += queued.request.size;
                self.flows.insert(queued.flow.clone(), queued.finish);
                self.queued.insert(position, queued);
            }
        }
    }
}

fn refuse(request: WaitingRequest) {
    // The receiver is gone if the caller has stopped waiting.
    let _ = request.reply.send(Ok(Err(CommandError::Overloaded)));
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::super::batch::PendingReply;
    use super::super::batch::tests::{delete, send_to};
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const BYTES: usize = 100_000;

    fn backlog() -> Backlog {
        Backlog::new(10 * SECOND, usize::MAX)
    }

    fn push(backlog: &mut Backlog, (request, reply): (WaitingRequest, PendingReply)) -> PendingReply {
        backlog.push(request, false);
        reply
    }

    fn crowd(backlog: &mut Backlog, sends: usize) -> Vec<PendingReply> {
        (0..sends).map(|at| push(backlog, send_to("busy", at, BYTES))).collect()
    }

    fn refused(replies: &mut [PendingReply]) -> usize {
        let replies = replies.iter_mut().map(|it| it.0.try_recv());
        replies.filter(|it| *it == Ok(Ok(Err(CommandError::Overloaded)))).count()
    }

    /// Commits this many sends of the crowd in each of three seconds.
    async fn measure(backlog: &mut Backlog, sends: usize) {
        for _ in 0..3 {
            backlog.entry_ended(Some(sends * BYTES), Duration::ZERO);
            advance(SECOND).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn send_is_refused_at_once_if_four_seconds_of_work_are_ahead() {
        let mut backlog = backlog();
        let _first = crowd(&mut backlog, 1);
        measure(&mut backlog, 10).await;
        assert_eq!(refused(&mut crowd(&mut backlog, 100)), 61);
    }

    #[tokio::test(start_paused = true)]
    async fn burst_is_cut_back_as_soon_as_the_throughput_is_known() {
        let mut backlog = backlog();
        let mut burst = crowd(&mut backlog, 100);
        assert_eq!(refused(&mut burst), 0);
        measure(&mut backlog, 10).await;
        assert_eq!((refused(&mut burst[40..]), backlog.size().requests), (60, 40));
    }

    #[tokio::test(start_paused = true)]
    async fn consumers_quiet_queues_and_executed_retries_are_not_refused() {
        let mut backlog = backlog();
        let _first = crowd(&mut backlog, 1);
        measure(&mut backlog, 10).await;
        let _crowd = crowd(&mut backlog, 100);
        let (retry, reply) = send_to("busy", 200, BYTES);
        backlog.push(retry, true);
        let others = [send_to("quiet", 201, 100), send_to("large", 202, 1 << 20), delete(203)];
        let mut others = others.map(|it| push(&mut backlog, it));
        assert_eq!(refused(&mut others) + refused(&mut [reply]), 0);
        let first = [(); 3].map(|()| backlog.pop().unwrap().request.id.sequence);
        assert_eq!(first, [203, 201, 0], "they pass the crowd");
    }

    #[tokio::test(start_paused = true)]
    async fn large_send_to_a_quiet_queue_passes_the_backlogs_of_flooded_ones() {
        let mut backlog = backlog();
        let floods = (0..90).map(|at| send_to(&format!("busy-{}", at % 6), at, BYTES));
        let _floods: Vec<_> = floods.map(|it| push(&mut backlog, it)).collect();
        measure(&mut backlog, 5).await;
        for _ in 0..6 {
            backlog.pop().unwrap();
        }
        let _floods = [100, 101].map(|id| push(&mut backlog, send_to("busy-0", id, BYTES)));
        let large = push(&mut backlog, send_to("quiet", 200, 1 << 20));
        let next = push(&mut backlog, send_to("quiet", 201, 100));
        assert_eq!(refused(&mut [large]), 0);
        assert_eq!(backlog.pop().unwrap().request.id.sequence, 200);
        let last_popped_at = backlog.pop().map(|it| it.request.id.sequence);
        assert_ne!(last_popped_at, Some(201), "its flow has had its share");
        drop(next);
    }

    #[tokio::test(start_paused = true)]
    async fn send_that_has_waited_for_five_seconds_is_no_longer_passed() {
        let mut backlog = backlog();
        let _send = crowd(&mut backlog, 1);
        let mut last_popped_at = Vec::new();
        for id in [201, 202] {
            measure(&mut backlog, 10).await;
            let _delete = push(&mut backlog, delete(id));
            last_popped_at.push(backlog.pop().unwrap().request.id.sequence);
        }
        assert_eq!(last_popped_at, [201, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn send_is_refused_before_it_times_out_although_there_is_no_rate() {
        let mut backlog = backlog();
        let mut waiting = crowd(&mut backlog, 10);
        let mut refusals = Vec::new();
        for _ in 0..3 {
            advance(2 * SECOND).await;
            // Restart the measurement, as happens while the window grows.
            backlog.throughput = Throughput::default();
            backlog.entry_ended(Some(BYTES), 2 * SECOND);
            refusals.push(refused(&mut waiting));
        }
        assert_eq!(refusals, [0, 0, 10]);
    }

    #[tokio::test(start_paused = true)]
    async fn stall_is_no_overload() {
        let mut backlog = backlog();
        let mut waiting = crowd(&mut backlog, 64);
        backlog.entry_ended(Some(BYTES), Duration::ZERO);
        advance(7 * SECOND).await;
        backlog.entry_ended(Some(BYTES), 7 * SECOND);
        waiting.extend(crowd(&mut backlog, 64));
        measure(&mut backlog, 500).await;
        assert_eq!(refused(&mut waiting), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn backlog_is_bounded_and_drops_abandoned_requests_even_without_commits() {
        let mut backlog = Backlog::new(10 * SECOND, 10 * BYTES);
        assert_eq!(refused(&mut crowd(&mut backlog, 15)), 5);
        advance(SECOND).await;
        assert_eq!(refused(&mut crowd(&mut backlog, 3)), 0);
        assert_eq!(backlog.size().requests, 3);
    }
}
