//! Reads and merges the replies of the partitions of a queue.
//!
//! The [glossary](crate#glossary) explains *home*, *partition*, *dispatcher* and *spread queue*.

use super::Spread;
use crate::command::{CommandError, Outcome, Reply};
use crate::messages::redrive::move_task::{MoveTask, MoveTaskStatus};

impl Spread {
    /// The facts about a spread queue that an [`IsSpread`](CommandError::IsSpread) error in this reply carries. A
    /// dispatcher learns from them that the queue is spread, or that its own facts are outdated.
    pub fn from_reply(reply: &Reply) -> Option<Spread> {
        let spread_in = |error: &CommandError| match error {
            CommandError::IsSpread(spread) => Some(**spread),
            _ => None,
        };
        match reply {
            Ok(Outcome::Sent(results)) => results.iter().find_map(|it| spread_in(it.as_ref().err()?)),
            Ok(_) => None,
            Err(error) => spread_in(error),
        }
    }
}

impl Outcome {
    /// Adds the outcome of another partition to that of the home.
    pub fn merge_partition(&mut self, other: Outcome) {
        match (self, other) {
            (Outcome::Described(total), Outcome::Described(part)) => {
                total.visible += part.visible;
                total.in_flight += part.in_flight;
                total.delayed += part.delayed;
                // A message group can be noisy in several partitions.
                total.noisy_groups = total.noisy_groups.max(part.noisy_groups);
            }
            (Outcome::MoveTasks(tasks), Outcome::MoveTasks(parts)) => {
                for part in parts {
                    if let Some(task) = tasks.iter_mut().find(|task| task.id == part.id) {
                        task.add_part(&part);
                    }
                }
            }
            (Outcome::MessagesMoved { count }, Outcome::MessagesMoved { count: more }) => {
                *count += more;
            }
            (Outcome::DeletedById(total), Outcome::DeletedById(more)) => total.extend(more),
            _ => {}
        }
    }
}

impl MoveTask {
    /// Whether the task has not ended.
    pub fn is_running(&self) -> bool {
        self.status == MoveTaskStatus::Running
    }

    /// Adds another partition's part of this task. The task runs as long as any part does, and is completed only if all
    /// are.
    fn add_part(&mut self, part: &MoveTask) {
        self.moved += part.moved;
        self.to_move += part.to_move;
        let precedence = |status: &MoveTaskStatus| match status {
            MoveTaskStatus::Completed => 0,
            MoveTaskStatus::Cancelled => 1,
            MoveTaskStatus::Failed(_) => 2,
            MoveTaskStatus::Running => 3,
        };
        self.status = std::cmp::max_by_key(part.status, self.status, precedence);
    }
}
