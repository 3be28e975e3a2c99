//! Pagination across Raft groups, each of which knows only some of the queues, topics and subscriptions.
//!
//! Every group returns its own first page after the same page token, which names the last element of the previous page.
//! The pages are merged, sorted and cut to the limit, which gives the first page of the whole list.
//!
//! The [glossary](crate#glossary) explains *partition*, *queue group* and *spread queue*.

use super::{Command, Outcome};
use crate::topics::command::{SubscriptionsOf, TopicCommand, TopicOutcome};

impl Command {
    /// The size of a page, if the command is a list whose elements may be in any Raft group.
    pub fn limit_across_groups(&self) -> Option<u16> {
        match self {
            Command::ListQueues { limit, .. } | Command::ListDeadLetterSourceQueues { limit, .. } => Some(*limit),
            Command::Topic(command) => match **command {
                TopicCommand::List { limit, .. }
                | TopicCommand::ListSubscriptions { of: SubscriptionsOf::Account { .. }, limit, .. } => Some(limit),
                _ => None,
            },
            _ => None,
        }
    }
}

impl Outcome {
    /// Adds the page that another group has returned for the same command, and keeps the first `limit` elements.
    pub fn merge_page(&mut self, other: Outcome, limit: u16) {
        match (self, other) {
            (Outcome::Queues { names, more }, Outcome::Queues { names: others, more: has_more }) => {
                *more |= has_more | merge(names, others, limit, Clone::clone);
            }
            (
                Outcome::DeadLetterSourceQueues { queues, more },
                Outcome::DeadLetterSourceQueues { queues: others, more: has_more },
            ) => *more |= has_more | merge(queues, others, limit, Clone::clone),
            (Outcome::Topic(own_page), Outcome::Topic(other)) => match (&mut **own_page, *other) {
                (TopicOutcome::Topics { names, more }, TopicOutcome::Topics { names: others, more: has_more }) => {
                    *more |= has_more | merge(names, others, limit, Clone::clone);
                }
                (
                    TopicOutcome::Subscriptions { found, more },
                    TopicOutcome::Subscriptions { found: others, more: has_more },
                ) => {
                    *more |= has_more | merge(found, others, limit, |it| (it.topic.clone(), it.id));
                }
                _ => {}
            },
            _ => {}
        }
    }
}

/// Adds `others` to `page`, sorted by `key` and cut to `limit` elements. Returns whether elements were cut off.
fn merge<T, K: Ord>(page: &mut Vec<T>, others: Vec<T>, limit: u16, key: impl Fn(&T) -> K) -> bool {
    page.extend(others);
    page.sort_by_cached_key(&key);
    // A spread queue is listed by every group that has a partition of it.
    page.dedup_by_key(|it| key(it));
    let is_truncated = page.len() > limit.into();
    page.truncate(limit.into());
    is_truncated
}
