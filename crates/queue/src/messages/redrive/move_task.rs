//! Message move tasks: their status and history.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::ids::{MoveTaskId, QueueKey};
use crate::time::Millis;

/// Tasks that are kept for each queue: as many as ListMessageMoveTasks can return.
const TASKS_PER_QUEUE: usize = 10;

/// A task that moves the messages of a dead-letter queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct MoveTask {
    pub id: MoveTaskId,
    /// The destination. Default: each message returns to its source queue.
    pub destination: Option<QueueKey>,
    /// The rate limit, if any.
    pub max_per_second: Option<u16>,
    pub status: MoveTaskStatus,
    /// Messages moved so far.
    pub moved: u64,
    /// Messages in the queue when the task started.
    pub to_move: u64,
    pub started_at: Millis,
}

/// The status of a move task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum MoveTaskStatus {
    Running,
    Completed,
    Cancelled,
    Failed(MoveFailure),
}

/// Why a move task failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MoveFailure {
    /// A message was sent to the dead-letter queue directly, so it has no source queue.
    CouldNotDetermineMessageSource,
    /// The destination queue was deleted.
    DestinationQueueDoesNotExist,
}

/// All tasks by source queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct MoveTasks {
    /// Newest first.
    by_source: BTreeMap<QueueKey, VecDeque<MoveTask>>,
    running: BTreeSet<QueueKey>,
    started: u64,
}

impl MoveTasks {
    pub(crate) fn running(&self) -> impl Iterator<Item = (&QueueKey, MoveTaskId)> {
        self.running
            .iter()
            .filter_map(|source| Some((source, self.by_source.get(source)?.front()?.id)))
    }

    /// The tasks of a queue, newest first.
    pub(super) fn of(&self, source: &QueueKey) -> impl Iterator<Item = &MoveTask> {
        self.by_source.get(source).into_iter().flatten()
    }

    /// Starts a task. `None` if one is running for the queue.
    pub(super) fn start(
        &mut self,
        source: &QueueKey,
        destination: Option<&QueueKey>,
        max_per_second: Option<u16>,
        to_move: u64,
        now: Millis,
    ) -> Option<MoveTaskId> {
        if !self.running.insert(source.clone()) {
            return None;
        }
        self.started += 1;
        let id = MoveTaskId(self.started);
        let tasks = self.by_source.entry(source.clone()).or_default();
        tasks.push_front(MoveTask {
            id,
            destination: destination.cloned(),
            max_per_second,
            status: MoveTaskStatus::Running,
            moved: 0,
            to_move,
            started_at: now,
        });
        tasks.truncate(TASKS_PER_QUEUE);
        Some(id)
    }

    /// Drops the tasks of a deleted queue.
    pub(crate) fn forget(&mut self, source: &QueueKey) {
        self.by_source.remove(source);
        self.running.remove(source);
    }

    /// The running task with this id. Only the latest task of a queue can be running.
    pub(super) fn find_running(
        &mut self,
        source: &QueueKey,
        id: MoveTaskId,
    ) -> Option<&mut MoveTask> {
        let latest = self.by_source.get_mut(source)?.front_mut()?;
        (latest.id == id && latest.status == MoveTaskStatus::Running).then_some(latest)
    }

    /// Counts a message that has arrived in another group, even if its task has ended since. A refusal ends the task.
    pub(crate) fn settle(&mut self, source: &QueueKey, id: MoveTaskId, is_refused: bool) {
        let mut tasks = self.by_source.get_mut(source).into_iter().flatten();
        let Some(task) = tasks.find(|task| task.id == id) else {
            return;
        };
        if is_refused {
            let failure = MoveFailure::DestinationQueueDoesNotExist;
            return self.end(source, id, MoveTaskStatus::Failed(failure));
        }
        task.moved += 1;
        if task.moved == task.to_move {
            self.end(source, id, MoveTaskStatus::Completed);
        }
    }

    /// Whether this task exists and has ended.
    pub(super) fn has_ended(&self, source: &QueueKey, id: MoveTaskId) -> bool {
        let mut tasks = self.of(source);
        tasks.any(|task| task.id == id && task.status != MoveTaskStatus::Running)
    }

    pub(super) fn end(&mut self, source: &QueueKey, id: MoveTaskId, status: MoveTaskStatus) {
        if let Some(task) = self.find_running(source, id) {
            task.status = status;
            self.running.remove(source);
        }
    }
}
