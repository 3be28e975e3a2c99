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
    while board.works_until(paces.next_start(board.recorder.elapsed())).await {
        let asked = now();
        for message in receive(client, &queue.name, 1).await {
            let number = board.number_of(&message.body);
            let received = now();
            let job = number.map(|it| &board.plan[it]);
            let work = job.map_or(Duration::ZERO, |it| workers.time_for(it));
            let end = paces.end_of(board.recorder.elapsed(), work);
            let is_working = board.works_until(end.unwrap_or_else(|stop| stop)).await;
            let worked = now();
            let of_faults = end.map_or(0.0, |end| paces.failure_share(end));
            // Draw no random number for a share of zero, because each draw changes the rest of the seed's run.
            let is_unlucky =
                [workers.fail_percent / 100.0, of_faults].into_iter().any(|share| share > 0.0 && client.happens(share));
            if !is_working || !(end.is_err() || is_unlucky || job.is_some_and(|it| it.is_poison)) {
                if let Some(number) = number {
                    board.state().job_results[number].done_in |= 1 << position;
                }
                delete(client, &queue.name, &message.handle).await;
            }
            let deleting = now().saturating_sub(worked);
            let effort = &mut board.state().efforts[position];
            effort.deliveries += u32::from(worked < board.length);
            effort.work += worked.saturating_sub(received);
            // The time of a receive includes waiting for a job. Estimate the request itself by the time of the delete.
            effort.requests += deleting + deleting.min(received.saturating_sub(asked));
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

async fn receive<N: Network, C>(client: &mut RecordedClient<N, C>, queue: &str, most: usize) -> Vec<Delivery> {
    let (result, messages) = client.receive(queue, most).await;
    if result != CallResult::Done {
        sleep(RETRY_PAUSE).await;
    }
    messages
}
