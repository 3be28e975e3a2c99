//! Requests that do not fit into the next entry wait here, and sends that would wait too long are refused.
//!
//! This is self-clocked fair queuing. Each queue and topic has a flow, and all flows get the same share of the
//! [work](Size::work). So a request of a quiet queue waits for little, however much a busy one has waiting. Requests that
//! add no messages get a far larger share, and are never refused.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::{Command, CommandError};
use zonemq_queue::ids::{GroupId, QueueKey, TopicKey};

use super::batch::WaitingRequest;
use super::capacity::{Throughput, WINDOW_TTL, Window};
use super::size::Size;

/// Tenths of the request timeout within which a send must be expected to commit, if others of its flow wait before it.
const TENTHS_TO_JOIN: u32 = 4;
/// The same for the first send of a flow, and for sends that wait already. The rest is for wrong estimates.
const TENTHS_TO_STAY: u32 = 6;
/// Requests that add no messages get the share of so many queues.
const WEIGHT_OF_OTHERS: u64 = 32;
/// The throughput is measured in so many periods for each request timeout.
const PERIODS_PER_TIMEOUT: u32 = 25;

/// Requests that keep their order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Flow {
    Queue(QueueKey),
    Topic(TopicKey),
    /// Its messages are acknowledged already.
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
    since: Instant,
    may_be_refused: bool,
}

/// The waiting requests of one group.
#[derive(Debug)]
pub(crate) struct Backlog {
    /// By their virtual finish time, and then by their arrival.
    queued: BTreeMap<(u64, u64), Queued>,
    /// The finish time of the last request of each flow that has one.
    flows: BTreeMap<Flow, u64>,
    /// The latest finish time of a request that has left, or may no longer be passed.
    virtual_time: u64,
    arrivals: u64,
    size: Size,
    throughput: Throughput,
    commit_time: Duration,
    reviewed: Instant,
    /// When the last request has left.
    served: Instant,
    request_timeout: Duration,
    max_work: usize,
}

impl Backlog {
    /// No send waits behind more than `max_work`.
    pub(crate) fn new(request_timeout: Duration, max_work: usize) -> Backlog {
        Backlog {
            queued: BTreeMap::new(),
            flows: BTreeMap::new(),
            virtual_time: 0,
            arrivals: 0,
            size: Size::default(),
            throughput: Throughput::default(),
            commit_time: Duration::ZERO,
            reviewed: Instant::now(),
            served: Instant::now(),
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

    /// Adds a request, or refuses it. The retry of a request that `was_executed` must get its reply.
    pub(crate) fn push(&mut self, request: WaitingRequest, was_executed: bool) {
        let now = Instant::now();
        // By then, the window has shrunk, and would limit the rate again.
        if self.is_empty() && now - self.served > WINDOW_TTL / 2 {
            self.throughput = Throughput::default();
        }
        // Without commits, nothing else removes the requests whose callers have gone.
        if now - self.reviewed >= self.period() {
            self.review(now);
        }
        let flow = Flow::of(&request.request.command);
        let cost = match flow {
            Flow::Other => request.size.work() as u64 / WEIGHT_OF_OTHERS,
            _ => request.size.work() as u64,
        };
        let previous = self.flows.get(&flow).copied();
        let finish = previous.unwrap_or(0).max(self.virtual_time) + cost;
        let may_be_refused = matches!(flow, Flow::Queue(_) | Flow::Topic(_)) && !was_executed;
        if may_be_refused && !self.is_in_time(finish, previous.is_none()) {
            return refuse(request);
        }
        self.flows.insert(flow.clone(), finish);
        self.size += request.size;
        self.arrivals += 1;
        let queued = Queued {
            request,
            flow,
            since: now,
            may_be_refused,
        };
        self.queued.insert((finish, self.arrivals), queued);
    }

    /// Takes the request whose turn it is.
    pub(crate) fn pop(&mut self) -> Option<WaitingRequest> {
        let ((finish, _), queued) = self.queued.pop_first()?;
        self.virtual_time = self.virtual_time.max(finish);
        self.size -= queued.request.size;
        self.served = Instant::now();
        if self.flows.get(&queued.flow) == Some(&finish) {
            self.flows.remove(&queued.flow);
        }
        Some(queued.request)
    }

    /// Whether requests wait, and there is no rate yet by which to refuse them.
    pub(crate) fn lacks_rate(&self) -> bool {
        !self.is_empty() && !self.throughput.is_known() && !is_injected(Bug::WindowTakenForCapacity)
    }

    /// Discards a rate that the window has limited. To be called before [`entry_ended`](Self::entry_ended).
    pub(crate) fn follow(&mut self, window: &Window) {
        if !is_injected(Bug::WindowTakenForCapacity) {
            self.throughput.follow(window);
        }
    }

    /// An entry has committed this work, or has failed. Commits take `commit_time` on average.
    pub(crate) fn entry_ended(&mut self, work: Option<usize>, commit_time: Duration) {
        self.commit_time = commit_time;
        match work {
            Some(_) if self.is_empty() => self.throughput.interrupt(self.request_timeout / 2),
            None => self.throughput = Throughput::default(),
            Some(work) => {
                let now = Instant::now();
                if self.throughput.committed(now, work, self.period()) {
                    self.review(now);
                }
            }
        }
    }

    fn period(&self) -> Duration {
        self.request_timeout / PERIODS_PER_TIMEOUT
    }

    /// The most work that may be ahead of a send that has waited so long.
    fn allowed_ahead(&self, tenths: u32, waited: Duration) -> usize {
        if is_injected(Bug::OverloadNotRefused) {
            return usize::MAX;
        }
        let tenth = self.request_timeout / 10;
        let left = (tenth * tenths).saturating_sub(self.commit_time + waited);
        // If the time has passed in a stall, a short backlog is not to blame.
        let work = self.throughput.work_in(left.max(tenth));
        work.unwrap_or(usize::MAX).min(self.max_work)
    }

    fn is_in_time(&self, finish: u64, is_first: bool) -> bool {
        let tenths = if is_first {
            TENTHS_TO_STAY
        } else {
            TENTHS_TO_JOIN
        };
        let (allowed, all) = (self.allowed_ahead(tenths, Duration::ZERO), self.size.work());
        let (place, work) = ((finish, u64::MAX), |(_, it): (_, &Queued)| {
            it.request.size.work()
        });
        // Counted from the end that is likely to be near.
        let ahead = || {
            if is_first {
                self.queued.range(..place).map(work).sum()
            } else {
                all - self.queued.range(place..).map(work).sum::<usize>()
            }
        };
        all <= allowed || ahead() <= allowed
    }

    /// Whether a send that has waited so long has at most a tenth of the timeout left. Unless it is refused, only that much
    /// work is ahead of it. But new requests could pass it for ever.
    fn is_due(&self, waited: Duration) -> bool {
        let tenth = self.request_timeout / 10;
        self.commit_time + waited >= tenth * (TENTHS_TO_STAY - 1)
            && self.throughput.work_in(tenth).is_some()
    }

    /// Removes the requests whose callers have gone, and refuses those that would be late by the latest measurement.
    fn review(&mut self, now: Instant) {
        (self.reviewed, self.size) = (now, Size::default());
        self.flows.clear();
        for (place, queued) in std::mem::take(&mut self.queued) {
            let allowed = self.allowed_ahead(TENTHS_TO_STAY, now - queued.since);
            if queued.may_be_refused && self.size.work() > allowed {
                refuse(queued.request);
            } else if !queued.request.is_abandoned() {
                if queued.may_be_refused && self.is_due(now - queued.since) {
                    self.virtual_time = self.virtual_time.max(place.0);
                }
                self.size += queued.request.size;
                self.flows.insert(queued.flow.clone(), place.0);
                self.queued.insert(place, queued);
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

    fn push(
        backlog: &mut Backlog,
        (request, reply): (WaitingRequest, PendingReply),
    ) -> PendingReply {
        backlog.push(request, false);
        reply
    }

    fn crowd(backlog: &mut Backlog, sends: usize) -> Vec<PendingReply> {
        (0..sends)
            .map(|at| push(backlog, send_to("busy", at, BYTES)))
            .collect()
    }

    fn refused(replies: &mut [PendingReply]) -> usize {
        let replies = replies.iter_mut().map(|it| it.0.try_recv());
        replies
            .filter(|it| *it == Ok(Ok(Err(CommandError::Overloaded))))
            .count()
    }

    /// Commits so many sends of the crowd in each of three seconds.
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
        assert_eq!(
            (refused(&mut burst[40..]), backlog.size().requests),
            (60, 40)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn consumers_quiet_queues_and_executed_retries_are_not_refused() {
        let mut backlog = backlog();
        let _first = crowd(&mut backlog, 1);
        measure(&mut backlog, 10).await;
        let _crowd = crowd(&mut backlog, 100);
        let (retry, reply) = send_to("busy", 200, BYTES);
        backlog.push(retry, true);
        let others = [
            send_to("quiet", 201, 100),
            send_to("large", 202, 1 << 20),
            delete(203),
        ];
        let mut others = others.map(|it| push(&mut backlog, it));
        assert_eq!(refused(&mut others) + refused(&mut [reply]), 0);
        let first = [(); 3].map(|()| backlog.pop().unwrap().request.id.sequence);
        assert_eq!(first, [203, 201, 0], "they pass the crowd");
    }

    #[tokio::test(start_paused = true)]
    async fn send_that_has_waited_for_five_seconds_is_no_longer_passed() {
        let mut backlog = backlog();
        let _send = crowd(&mut backlog, 1);
        let mut served = Vec::new();
        for id in [201, 202] {
            measure(&mut backlog, 10).await;
            let _delete = push(&mut backlog, delete(id));
            served.push(backlog.pop().unwrap().request.id.sequence);
        }
        assert_eq!(served, [201, 0]);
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
