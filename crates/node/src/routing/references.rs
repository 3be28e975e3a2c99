//! Checks the queues in other groups that a command [mentions](Command::referenced_queues), such as a dead-letter
//! queue. Before the command is executed, the leaders of those groups check what it requires of the queues, and whether
//! the caller may use them.

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::topics::command::TopicError;

use super::dispatcher::{Dispatcher, Unavailable};
use super::route::Route;

impl Dispatcher {
    /// Checks the queues that a command mentions in other groups than its own (`home`). Returns the error for the
    /// command, if any.
    pub(super) async fn check_references(
        &self,
        home: &Route,
        command: &Command,
        by: Option<&Requester>,
    ) -> Result<Option<CommandError>, Unavailable> {
        let referenced = command.referenced_queues().into_iter();
        let mut others: Vec<&Route> = referenced.map(|it| self.groups.route_to_queue(it)).collect();
        others.retain(|other| other.id != home.id);
        let is_move = matches!(command, Command::StartMessageMoveTask { .. });
        if others.is_empty() && !is_move {
            return Ok(None);
        }
        // The command's own group comes first: a caller who is denied there learns nothing of other queues.
        let mut has_sources = false;
        for route in [home].into_iter().chain(others) {
            match self.check(route, command, by).await? {
                Ok(outcome) => has_sources |= names_a_source(&outcome),
                Err(error) => return self.unless_irrelevant(error, command).await,
            }
        }
        if is_move && !has_sources && !self.has_sources_anywhere(command).await? {
            return Ok(Some(CommandError::MoveSourceIsNotDeadLetterQueue));
        }
        Ok(None)
    }

    /// Executes a ConfirmSubscription in the group that has its token, which is usually that of the topic it names.
    pub(super) async fn confirm_anywhere(
        &self,
        home: &Route,
        command: &Command,
        by: Option<&Requester>,
    ) -> Result<Reply, Unavailable> {
        let unknown: Reply = Err(TopicError::TokenIsUnknown.into());
        let reply = self.execute_single_group(home, command, by).await?;
        if reply != unknown {
            return Ok(reply);
        }
        // Ask the other groups with checks, which need no log entry. Otherwise, a wrong token would cause an entry in
        // every group.
        let others = self.groups.routes_to_queues().filter(|it| it.id != home.id);
        let mut checks = FuturesUnordered::new();
        for route in others {
            checks.push(async move { (route, self.check(route, command, by).await) });
        }
        while let Some((route, checked)) = checks.next().await {
            if checked.is_ok_and(|checked| checked != unknown) {
                let reply = self.execute_single_group(route, command, by).await?;
                // Under earlier rules versions, only the group of the named topic may confirm.
                if !matches!(reply, Err(CommandError::NeedsDirectory)) {
                    return Ok(reply);
                }
            }
        }
        Ok(unknown)
    }

    /// Returns an `error` about a referenced dead-letter queue, unless the command never gets that far: it creates a
    /// queue that exists, or changes one that does not.
    async fn unless_irrelevant(
        &self,
        error: CommandError,
        command: &Command,
    ) -> Result<Option<CommandError>, Unavailable> {
        let is_relevant = match command {
            _ if matches!(error, CommandError::AccessDenied(_)) => true,
            Command::CreateQueue { queue, .. } => !self.exists(queue).await?,
            Command::SetQueueAttributes { queue, .. } => self.exists(queue).await?,
            _ => true,
        };
        Ok(is_relevant.then_some(error))
    }

    async fn exists(&self, queue: &QueueKey) -> Result<bool, Unavailable> {
        let route = self.groups.route_to_queue(queue);
        let queue = queue.clone();
        let lookup = Command::GetQueueUrl { queue };
        Ok(self.execute_single_group(route, &lookup, None).await?.is_ok())
    }

    /// Whether the source of a move task is the dead-letter queue of any queue. Only the answer `false` needs all
    /// groups to respond.
    async fn has_sources_anywhere(&self, command: &Command) -> Result<bool, Unavailable> {
        let groups = self.groups.routes_to_queues();
        let mut answers: FuturesUnordered<_> = groups.map(|it| self.check(it, command, None)).collect();
        let mut found = Ok(false);
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(Ok(outcome)) if names_a_source(&outcome) => return Ok(true),
                Ok(_) => {}
                Err(unavailable) => found = Err(unavailable),
            }
        }
        found
    }
}

fn names_a_source(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::DeadLetterSourceQueues { queues, .. } if !queues.is_empty())
}
