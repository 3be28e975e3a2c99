//! Processes expired delays, visibility timeouts and retention periods of idle queues while this node leads.
//!
//! Each node counts messages as of the last command. Without this, a message that was received and never deleted
//! would stay in flight for all observers.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;
use zonemq_raft::{Group, Leadership};

use super::service::LeaderService;

/// Pause between two checks of all queues.
const PAUSE: Duration = Duration::from_millis(500);
/// With very many queues, the pause is this many times as long as a check.
const PAUSE_FACTOR: u32 = 100;
/// Queues to update at once; the next check finds the others.
const MAX_QUEUES_PER_CHECK: usize = 1_000;

/// Runs until the group ends.
pub(crate) async fn run(me: u64, service: Arc<LeaderService>) {
    let group = &service.group;
    let mut leadership = group.leadership();
    let leads = |now: &Leadership| now.leader == Some(me);
    while leadership.wait_for(leads).await.is_ok() {
        let began = Instant::now();
        let mut expired = expired(group);
        // Its retention period may have been raised since.
        expired.retain(|queue| !service.is_set_back(queue));
        let pause = PAUSE.max(began.elapsed() * PAUSE_FACTOR);
        join_all(expired.into_iter().map(|queue| refresh(&service, queue))).await;
        sleep(pause).await;
    }
}

fn expired(group: &Group) -> Vec<QueueKey> {
    let now = group.time().now();
    group.read(|state| {
        state
            .queues_with_due_maintenance(now)
            .take(MAX_QUEUES_PER_CHECK)
            .cloned()
            .collect()
    })
}

async fn refresh(service: &LeaderService, queue: QueueKey) {
    let get = Command::GetQueueAttributes { queue };
    // The next leader repeats it, and a deleted queue needs nothing.
    let _ = service.propose_own(get).await;
}
