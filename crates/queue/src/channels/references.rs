//! Commands that refer to a second queue: redrive policies, subscriptions and move tasks.
//!
//! A group can check only its own queues when it applies a command. So the dispatcher first asks the other groups to
//! check their queues, without a log entry. Such a queue may be deleted before the command is applied. That does no
//! harm, since it could just as well be deleted a moment afterwards.
//!
//! The [glossary](crate#glossary) explains *partition*, *queue group*, *dispatcher*, *spread queue* and *stamp*.

use crate::command::{Command, CommandError, Outcome, Reply};
use crate::ids::QueueKey;
use crate::queues::attributes::Change;
use crate::state::State;
use crate::time::Millis;
use crate::topics::command::{SubscriptionChange, TopicCommand, TopicError};
use crate::topics::endpoint::{Endpoint, Token};

impl Command {
    /// Whether the command may need checks or data from groups other than the one that executes it.
    pub fn spans_groups(&self) -> bool {
        self.limit_across_groups().is_some()
            || matches!(self, Command::StartMessageMoveTask { .. })
            || !self.referenced_queues().is_empty()
    }

    /// The token of a ConfirmSubscription, which may belong to a topic of another group than the one that it names.
    pub fn confirmation_token(&self) -> Option<Token> {
        match self {
            Command::Topic(command) => match **command {
                TopicCommand::ConfirmWith { token, .. } => Some(token),
                _ => None,
            },
            _ => None,
        }
    }

    /// The queues that the command names as targets for messages: a dead-letter queue, a subscriber, or the destination
    /// of a move.
    pub fn referenced_queues(&self) -> Vec<&QueueKey> {
        match self {
            Command::CreateQueue { attributes: changes, .. } | Command::SetQueueAttributes { changes, .. } => {
                match &changes.redrive_policy {
                    Some(Change::Set(policy)) => vec![&policy.dead_letter_queue],
                    _ => Vec::new(),
                }
            }
            Command::StartMessageMoveTask { destination, .. } => Vec::from_iter(destination.as_deref()),
            Command::Topic(command) => match &**command {
                TopicCommand::Subscribe { queue, .. }
                | TopicCommand::SetSubscription { change: SubscriptionChange::DeadLetterQueue(Some(queue)), .. } => {
                    vec![queue]
                }
                TopicCommand::SubscribeWith { subscriber, .. }
                | TopicCommand::SubscribeHttpEndpoint { subscriber, .. } => {
                    let queue = match &subscriber.endpoint {
                        Endpoint::Queue(queue) => Some(queue),
                        Endpoint::Http(_) | Endpoint::Email(..) => None,
                    };
                    let queues = queue.into_iter().chain(&subscriber.dead_letter_queue);
                    queues.collect()
                }
                _ => Vec::new(),
            },
            _ => Vec::new(),
        }
    }
}

impl State {
    /// Checks the preconditions of a command that depend on this group's state, whichever group will apply the command.
    /// This needs no log entry.
    ///
    /// | command | result |
    /// |---|---|
    /// | CreateQueue, SetQueueAttributes | fails if its dead-letter queue belongs here, and is missing or unsuitable |
    /// | StartMessageMoveTask | checks its queues, and names a queue here whose dead letters go to the source, if any |
    /// | ConfirmSubscription | fails if the token is unknown here |
    /// | GetQueueUrl | fails with `IsSpread` if the queue is spread |
    /// | PurgeQueue | fails if the cooldown has not ended at `stamp` |
    /// | SendMessages to a spread queue | the replies to the duplicates that this partition knows |
    /// | ReceiveMessages | `Exists` if its attempt id is known here |
    pub fn check_references(&self, command: &Command, stamp: Millis) -> Reply {
        let token = command.confirmation_token();
        if token.is_some_and(|token| self.topics.topic_of_token(token).is_none()) {
            return Err(TopicError::TokenIsUnknown.into());
        }
        let mut referenced = command.referenced_queues();
        referenced.retain(|queue| self.is_home_of(queue));
        match command {
            Command::CreateQueue { queue, .. } | Command::SetQueueAttributes { queue, .. } => {
                for target in referenced {
                    self.catalog.check_dead_letter_queue(queue, target, self.cluster.rules)?;
                }
                Ok(Outcome::Done)
            }
            Command::StartMessageMoveTask { source, .. } => {
                if self.is_home_of(source) && self.catalog.find(source).is_err() {
                    return Err(CommandError::MoveSourceDoesNotExist);
                }
                for destination in referenced {
                    self.check_move_destination(source, destination)?;
                }
                Ok(Outcome::DeadLetterSourceQueues {
                    queues: self.catalog.sources_of_dead_letters(source, 1),
                    more: false,
                })
            }
            Command::GetQueueUrl { queue } => match self.spread_of(queue) {
                Some(spread) => Err(CommandError::IsSpread(Box::new(spread))),
                None => Ok(Outcome::Done),
            },
            Command::PurgeQueue { queue, cooldown } => {
                let entry = self.catalog.find(queue)?;
                entry.check_purge(self.clock.at(stamp), *cooldown)?;
                Ok(Outcome::Done)
            }
            Command::SendMessages { queue, messages } => self.find_duplicates(queue, messages),
            Command::ReceiveMessages { queue, attempt_id: Some(id), .. }
                if self.partitions.find(queue)?.messages.knows_attempt(id) =>
            {
                Ok(Outcome::Exists)
            }
            _ => Ok(Outcome::Done),
        }
    }
}
