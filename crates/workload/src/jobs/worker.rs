//! The workers that receive and process jobs until the queues are drained.

use std::time::Duration;

use tokio::time::sleep;
use zonemq_history::event::Delivery;
use zonemq_world::{Network, Random};

use super::JobBoard;
use super::paces::Paces;
use crate::recorded_client::{CallResult, RecordedClient};

const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The number of attempts to delete a message, as in the SDKs of AWS.
const DELETE_ATTEMPTS: usize = 3;

/// Takes one job after the other from the queue at this position, as a worker in this zone.
pub(crate) async fn work<N: Network, C: Random>(
    board: &JobBoard,
    client: &mut RecordedClient<N, C>,
    position: usize,
    zone: &str,
) {
    let paces = Paces::of(&board.faults, zone);
    let queue = &board.settings.queues[position];
    let workers = &queue.workers;
    // Count only the time of the run, and not the time afterwards in which its faults are undone.
    let now = || board.recorder.elapsed().min(board.length);
    while board.wait_while_working(paces.next_start(board.recorder.elapsed())).await {
        let requested_at = now();
        for message in receive(client, &queue.name, 1).await {
            let number = board.number_of(&message.body);
            let received_at = now();
            let job = number.map(|it| &board.plan[it]);
            let work = job.map_or(Duration::ZERO, |it| workers.time_for(it));
            let end = paces.end_of(board.recorder.elapsed(), work);
            let is_working = board.wait_while_working(end.unwrap_or_else(|stop| stop)).await;
            let finished_at = now();
            let fault_failure_share = end.map_or(0.0, |end| paces.failure_share(end));
            // Draw no random number for a share of zero, because each draw changes the rest of the seed's run.
            let fails_at_random = [workers.fail_percent / 100.0, fault_failure_share]
                .into_iter()
                .any(|share| share > 0.0 && client.happens(share));
            if !is_working || !(end.is_err() || fails_at_random || job.is_some_and(|it| it.is_poison)) {
                if let Some(number) = number {
                    board.state().job_results[number].done_in |= 1 << position;
                }
                delete(client, &queue.name, &message.handle).await;
            }
            let delete_time = now().saturating_sub(finished_at);
            let effort = &mut board.state().efforts[position];
            let work_time = finished_at.saturating_sub(received_at);
            effort.work += work_time;
            if finished_at < board.length {
                effort.finished += 1;
                effort.finished_work += work_time;
            }
            // The time of a receive includes waiting for a job. Estimate the request itself by the time of the delete.
            effort.requests += delete_time + delete_time.min(received_at.saturating_sub(requested_at));
        }
    }
}

async fn delete<N: Network, C>(client: &mut RecordedClient<N, C>, queue: &str, handle: &str) {
    for _ in 0..DELETE_ATTEMPTS {
        if client.delete(queue, vec![handle.to_owned()]).await != CallResult::Unknown {
            break;
        }
    }
}

/// Receives the dead letters of the queue at this position as they arrive, so that the history has their arrival times.
pub(crate) async fn collect_dead_letters<N: Network, C>(
    board: &JobBoard,
    client: &mut RecordedClient<N, C>,
    position: usize,
) {
    let queue = board.settings.queues[position].dead_letter_queue();
    while let Some(queue) = queue.as_deref().filter(|_| board.is_working()) {
        let messages = receive(client, queue, 10).await;
        let handles: Vec<String> = messages.into_iter().map(|it| it.handle).collect();
        if !handles.is_empty() {
            client.delete(queue, handles).await;
        }
    }
}

async fn receive<N: Network, C>(client: &mut RecordedClient<N, C>, queue: &str, max_messages: usize) -> Vec<Delivery> {
    let (result, messages) = client.receive(queue, max_messages).await;
    if result != CallResult::Done {
        sleep(RETRY_PAUSE).await;
    }
    messages
}
