//! A sender of jobs. Each job has a task of its own, so that no response delays a later one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;
use zonemq_scenario::WaitFor;
use zonemq_world::{Network, Random};

use super::JobBoard;
use crate::recorded_client::{CallResult, RecordedClient};

/// The longest pause before a retry, as in the SDKs of AWS.
const MAX_BACKOFF: Duration = Duration::from_secs(20);
/// The maximum number of idle connections that all senders together keep for later jobs, in addition to one for each
/// sender.
const MAX_IDLE_CONNECTIONS: usize = 100;
/// A job that begins more than this after its due time counts as late.
const TOLERATED_DELAY: Duration = Duration::from_millis(100);

struct Sender<N: Network, C> {
    board: Arc<JobBoard>,
    /// The client that is copied for each new connection. It makes no calls itself.
    template: Mutex<RecordedClient<N, C>>,
    idle: Mutex<Vec<RecordedClient<N, C>>>,
}

/// Sends the jobs of the sender at this position, until the last one has had all its attempts.
pub(crate) async fn send_jobs<N: Network, C: Random>(
    board: Arc<JobBoard>,
    mut client: RecordedClient<N, C>,
    position: usize,
) {
    client.timeout = Duration::from_millis(board.settings.arrivals.timeout_millis);
    let sender = Arc::new(Sender {
        board: board.clone(),
        template: Mutex::new(client.sibling()),
        idle: Mutex::new(vec![client]),
    });
    let mut running = JoinSet::new();
    for number in (position..board.plan.len()).step_by(board.senders) {
        let due = board.plan[number].due;
        if !board.wait_while_working(due).await {
            break;
        }
        board.state().late += usize::from(board.recorder.elapsed() > due + TOLERATED_DELAY);
        while running.try_join_next().is_some() {}
        running.spawn(sender.clone().submit(number));
    }
    running.join_all().await;
}

impl<N: Network, C: Random> Sender<N, C> {
    async fn submit(self: Arc<Self>, number: usize) {
        let board = &self.board;
        let arrivals = &self.board.settings.arrivals;
        let mut backoff = Duration::from_millis(arrivals.backoff_millis);
        for attempt in 1..=arrivals.attempts {
            let deadline = board.recorder.elapsed() + Duration::from_millis(arrivals.timeout_millis);
            if self.send(number, attempt).await {
                let now = board.recorder.elapsed();
                board.state().job_results[number].acknowledged.get_or_insert(now);
                if arrivals.wait_for == WaitFor::Acknowledgement
                    || !board.wait_while_working(deadline).await
                    || board.is_done(number)
                {
                    return;
                }
            }
            let share = (self.template.lock().random.next_u64() % 1_000) as u32;
            let pause = backoff.min(MAX_BACKOFF) * share / 1_000;
            if attempt == arrivals.attempts || !board.wait_while_working(board.recorder.elapsed() + pause).await {
                return;
            }
            backoff *= 2;
        }
    }

    /// Makes one attempt to send a job. Returns whether it was acknowledged.
    async fn send(&self, number: usize, attempt: u64) -> bool {
        let board = &self.board;
        let Ok(_open) = board.open.try_acquire() else {
            board.state().skipped += 1;
            return false;
        };
        // Reuse the most recently used client, which is the most likely to be connected to a working node.
        let idle = self.idle.lock().pop();
        let mut client = idle.unwrap_or_else(|| self.template.lock().sibling());
        let message = board.message(number, attempt);
        let result = if board.settings.has_topic {
            let queues: Vec<&str> = board.settings.queues.iter().map(|it| it.name.as_str()).collect();
            client.publish(board.target(), &queues, &message).await
        } else {
            client.send(board.target(), vec![message]).await
        };
        let mut idle = self.idle.lock();
        if idle.len() > MAX_IDLE_CONNECTIONS / board.senders {
            idle.remove(0);
        }
        idle.push(client);
        result == CallResult::Done
    }
}
