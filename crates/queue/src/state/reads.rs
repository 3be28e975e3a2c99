//! Answers the commands that change nothing without a log entry (section 6.4 of the Raft dissertation).
//!
//! The reply is the one that the command would get in the next batch. It is current only on a leader that has confirmed
//! its leadership since the request arrived.

use super::State;
use crate::command::{Command, CommandError, Outcome, Reply};
use crate::ids::QueueKey;
use crate::message::ContentLocation;
use crate::time::Millis;

impl State {
    /// The reply to a command in a batch with this stamp, or `None` if the command needs that batch.
    pub fn read(&self, command: &Command, stamp: Millis) -> Option<Reply> {
        let reply = match command {
            _ if command.changes_state() => return None,
            _ if self.is_misdirected(command) => Err(CommandError::NeedsDirectory),
            Command::GetQueueAttributes { queue } if self.are_counts_outdated(queue, stamp) => {
                return None;
            }
            _ => self.query(command)?,
        };
        Some(reply.map(|it| it.with_contents(Vec::new())))
    }

    /// Whether time alone may have changed the counts of a queue since its last command.
    fn are_counts_outdated(&self, queue: &QueueKey, stamp: Millis) -> bool {
        self.partitions.find(queue).is_ok_and(|it| {
            let now = self.clock.at(stamp);
            let rules = self.cluster.rules;
            it.messages.noisy_groups() > 0 || it.messages.is_behind(now, &it.attributes, &self.skipped, rules)
        })
    }

    /// The reply to a command that only reads queues or topics, as of the last command. `None` for all others.
    pub(super) fn query(&self, command: &Command) -> Option<Reply<ContentLocation>> {
        Some(match command {
            Command::GetQueueUrl { queue } => self.catalog.find(queue).map(|_| Outcome::Exists),
            Command::ListQueues { account, region, prefix, after, limit } => {
                Ok(self.catalog.list(account, region, prefix, after.as_deref(), *limit))
            }
            Command::GetQueueAttributes { queue } => self.describe_queue(queue),
            Command::ListQueueTags { queue } => {
                let entry = self.catalog.find(queue);
                entry.map(|it| Outcome::Tags(it.tags.clone()))
            }
            Command::ListDeadLetterSourceQueues { queue, after, limit } => {
                self.list_dead_letter_sources(queue, after.as_deref(), *limit)
            }
            Command::ListMessageMoveTasks { source, limit } => self.list_move_tasks(source, *limit),
            Command::Topic(command) => self.query_topics(command)?.map_err(CommandError::from),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::rules::RulesVersion;
    use crate::testing::{self, LoggedState};
    use crate::time::Seconds;

    #[test]
    fn counts_are_read_without_an_entry_until_a_delay_a_timeout_or_the_retention_period_ends() {
        let mut logged = LoggedState::new(RulesVersion::NEWEST);
        let queue = || testing::queue_key("q");
        let mut message = testing::message("body");
        message.delay = Some(Seconds(10));
        let send = Command::SendMessages { queue: queue(), messages: vec![message] };
        let receive = Command::ReceiveMessages {
            queue: queue(),
            max_messages: 1,
            visibility_timeout: Some(Seconds(20)),
            wait_time: None,
            attempt_id: None,
        };
        let describe = Command::GetQueueAttributes { queue: queue() };
        logged.execute(testing::create_queue(queue())).unwrap();
        let four_days = 4 * 24 * 3_600_000;
        for (command, ends) in [(send, 10_000), (receive, 30_000), (describe.clone(), four_days)] {
            logged.execute(command).unwrap();
            logged.now = Millis(ends - 1);
            let read = logged.state.read(&describe, logged.now);
            assert_eq!(read, Some(logged.execute(describe.clone())));
            logged.now = Millis(ends);
            assert_eq!(logged.state.read(&describe, logged.now), None);
            assert_ne!(read, Some(logged.execute(describe.clone())));
        }
    }
}
