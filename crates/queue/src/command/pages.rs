//! Lists of queues, topics and subscriptions, of which each group knows a part. A page token is a name, so every group
//! can continue from the same one.

use super::{Command, Outcome};
use crate::topics::command::{SubscriptionsOf, TopicCommand, TopicOutcome};

impl Command {
    /// The size of a page, if the command lists what may be in any group.
    pub fn limit_across_groups(&self) -> Option<u16> {
        match self {
            Command::ListQueues { limit, .. }
            | Command::ListDeadLetterSourceQueues { limit, .. } => Some(*limit),
            Command::Topic(command) => match **command {
                TopicCommand::List { limit, .. }
                | TopicCommand::ListSubscriptions {
                    of: SubscriptionsOf::Account { .. },
                    limit,
                    ..
                } => Some(limit),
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
            (
                Outcome::Queues { names, more },
                Outcome::Queues {
                    names: others,
                    more: goes_on,
                },
            ) => {
                *more |= goes_on | merge(names, others, limit, Clone::clone);
            }
            (
                Outcome::DeadLetterSourceQueues { queues, more },
                Outcome::DeadLetterSourceQueues {
                    queues: others,
                    more: goes_on,
                },
            ) => *more |= goes_on | merge(queues, others, limit, Clone::clone),
            (Outcome::Topic(own), Outcome::Topic(other)) => match (&mut **own, *other) {
                (
                    TopicOutcome::Topics { names, more },
                    TopicOutcome::Topics {
                        names: others,
                        more: goes_on,
                    },
                ) => {
                    *more |= goes_on | merge(names, others, limit, Clone::clone);
                }
                (
                    TopicOutcome::Subscriptions { found, more },
                    TopicOutcome::Subscriptions {
                        found: others,
                        more: goes_on,
                    },
                ) => *more |= goes_on | merge(found, others, limit, |it| (it.topic.clone(), it.id)),
                _ => {}
            },
            _ => {}
        }
    }
}

/// Returns whether elements were cut off.
fn merge<T, K: Ord>(page: &mut Vec<T>, others: Vec<T>, limit: u16, key: impl Fn(&T) -> K) -> bool {
    page.extend(others);
    page.sort_by_cached_key(&key);
    // Every partition of a spread queue lists it.
    page.dedup_by_key(|it| key(it));
    let is_longer = page.len() > limit.into();
    page.truncate(limit.into());
    is_longer
}
