//! Message move tasks: their status and history.
//!
//! The [glossary](crate#glossary) explains *home*, *partition* and *spread queue*.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::ids::{GroupId, MoveTaskId, QueueKey};
use crate::time::Millis;

/// The number of tasks that are kept for each queue, which is the most that ListMessageMoveTasks can return.
const TASKS_PER_QUEUE: usize = 10;

/// The low bits of a task id, which count the tasks of a Raft group. For a spread queue, the bits above are the number of
/// its home plus one, so that the id differs from those of all other tasks in every partition.
const COUNTER_BITS: u32 = 48;

impl MoveTaskId {
    pub(super) fn is_of_spread_queue(self) -> bool {
        self.0 >> COUNTER_BITS > 0
    }
}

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
    /// The number of messages that were visible in the queue when the task started.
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
    /// The destination queue was deleted, or its Raft group has refused a message.
    DestinationQueueDoesNotExist,
}

/// All tasks by source queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct MoveTasks {
    /// The latest tasks of each source queue, newest first.
    by_source: BTreeMap<QueueKey, VecDeque<MoveTask>>,
    /// The source queues whose latest task is running.
    running: BTreeSet<QueueKey>,
    /// The number of tasks that this Raft group has ever started.
    started: u64,
}

impl MoveTasks {
    /// Takes the tasks of each queue out, for a snapshot, so that the rest has a fixed size.
    pub(crate) fn take_tasks(&mut self) -> BTreeMap<QueueKey, VecDeque<MoveTask>> {
        self.running.clear();
        std::mem::take(&mut self.by_source)
    }

    /// Restores the tasks of a queue. `None` if it has some already.
    pub(crate) fn restore_tasks(&mut self, source: QueueKey, tasks: VecDeque<MoveTask>) -> Option<()> {
        if tasks.front().is_some_and(MoveTask::is_running) {
            self.running.insert(source.clone());
        }
        self.by_source.insert(source, tasks).is_none().then_some(())
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = (&QueueKey, MoveTaskId)> {
        self.running.iter().filter_map(|source| Some((source, self.by_source.get(source)?.front()?.id)))
    }

    /// The tasks of a queue, newest first.
    pub(super) fn of(&self, source: &QueueKey) -> impl Iterator<Item = &MoveTask> {
        self.by_source.get(source).into_iter().flatten()
    }

    pub(crate) fn latest(&self, source: &QueueKey) -> Option<&MoveTask> {
        self.of(source).next()
    }

    /// The id of the next task. `home` is this Raft group if the source queue is spread, and `None` otherwise.
    pub(super) fn next_id(&self, home: Option<GroupId>) -> MoveTaskId {
        let prefix = home.map_or(0, |home| u64::from(home.0) + 1);
        MoveTaskId((prefix << COUNTER_BITS) + self.started + 1)
    }

    /// Starts a task. `None` if one is running for the queue.
    pub(super) fn start(&mut self, source: &QueueKey, task: MoveTask) -> Option<MoveTaskId> {
        if !self.running.insert(source.clone()) {
            return None;
        }
        debug_assert!(self.latest(source).is_none_or(|it| !it.is_running()), "a queue has one running task");
        self.started += 1;
        let id = task.id;
        let tasks = self.by_source.entry(source.clone()).or_default();
        tasks.push_front(task);
        tasks.truncate(TASKS_PER_QUEUE);
        Some(id)
    }

    /// Starts this partition's part of a task that the home of a spread queue has started. A running part of an earlier
    /// task is cancelled.
    pub(crate) fn start_part(&mut self, source: &QueueKey, task: &MoveTask, to_move: u64, now: Millis) {
        if let Some(earlier) = self.latest(source).map(|it| it.id) {
            self.end(source, earlier, MoveTaskStatus::Cancelled);
        }
        let part = MoveTask { to_move, started_at: now, ..task.clone() };
        self.start(source, part);
    }

    /// Drops the tasks of a deleted queue.
    pub(crate) fn forget(&mut self, source: &QueueKey) {
        self.by_source.remove(source);
        self.running.remove(source);
    }

    /// The running task with this id. Only the latest task of a queue can be running.
    pub(super) fn find_running(&mut self, source: &QueueKey, id: MoveTaskId) -> Option<&mut MoveTask> {
        let latest = self.by_source.get_mut(source)?.front_mut()?;
        (latest.id == id && latest.status == MoveTaskStatus::Running).then_some(latest)
    }

    /// Records the acknowledgement of a message that went to another Raft group. The message counts as moved even if its
    /// task has ended since. If the destination refused it, the task fails.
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
