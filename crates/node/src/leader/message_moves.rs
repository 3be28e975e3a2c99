//! Drives message move tasks: while this node leads, it proposes their next steps. Such a task, from
//! `StartMessageMoveTask`, moves messages out of a dead-letter queue.
//!
//! The state machine decides how many messages a step moves. So an extra step of a former leader does no harm.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval, timeout_at};
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::{MoveTaskId, QueueKey};
use zonemq_raft::{Group, Leadership, ProposeError};
use zonemq_requests::Session;
use zonemq_world::Ticks;

use super::service::LeaderService;

/// The interval between steps that fail or move nothing, for example because a task has reached its rate limit.
const PAUSE: Duration = Duration::from_millis(100);
/// Pause between checks for tasks that were started at an earlier leader.
const IDLE_PAUSE: Duration = Duration::from_secs(1);

/// Runs until the group ends. `service.move_task_started` wakes it when this node has started a task.
pub(crate) async fn run(me: u64, ticks: Ticks, service: Arc<LeaderService>) {
    let group = &service.group;
    let mut pauses = interval(PAUSE);
    pauses.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut leadership = group.leadership();
    let leads = |now: &Leadership| now.leader == Some(me);
    while leadership.wait_for(leads).await.is_ok() {
        if group.read(|state| state.running_move_tasks().next().is_none()) {
            // Whether notified or timed out, the tasks are checked again.
            let _ = timeout_at(ticks.next(IDLE_PAUSE), service.move_task_started.notified()).await;
            continue;
        }
        match steps(group, &service.session).await {
            Ok(1..) => continue,
            // A step that moved nothing waits for its rate limit.
            Ok(0) => {}
            Err(error) => tracing::debug!(%error, "a step of a message move task failed"),
        }
        pauses.tick().await;
    }
}

/// Takes one step of each task; returns the number of moved messages.
async fn steps(group: &Group, session: &Arc<Session>) -> Result<u64, ProposeError> {
    let tasks: Vec<(QueueKey, MoveTaskId)> = group.read(|state| {
        let tasks = state.running_move_tasks();
        tasks.map(|(source, task)| (source.clone(), task)).collect()
    });
    let mut moved = 0;
    for (source, task) in tasks {
        let ticket = session.begin();
        let step = ticket.request(Command::MoveMessages { source, task });
        // An error means that the task has ended meanwhile.
        if let Ok(Outcome::MessagesMoved { count }) = group.propose(step).await? {
            moved += count;
        }
    }
    Ok(moved)
}
