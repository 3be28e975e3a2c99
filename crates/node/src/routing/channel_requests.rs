//! Delivers the items of [channels](zonemq_queue::channels) between groups, and keeps later requests from overtaking
//! them.
//!
//! A publish is answered after a second even if its messages have not arrived. A purge, or a FIFO send to the same message
//! group, therefore waits for them.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::channels::Delivery;
use zonemq_queue::command::{Command, CommandError, Reply};
use zonemq_queue::ids::QueueKey;

use super::dispatcher::{Dispatcher, Unavailable};
use super::route::Route;
use super::routed_request::RoutedRequest;

impl Dispatcher {
    /// Executes a delivery in the receiving group. If that group still lacks its partition of a spread queue, the reply
    /// is `QueueDoesNotExist`, and the caller tries again later. If the queue was deleted, the delivery goes ahead.
    pub(crate) async fn deliver(&self, delivery: Delivery) -> Result<Reply, Unavailable> {
        let route = self.groups.route(delivery.to);
        let command = Command::Deliver(Box::new(delivery));
        let reply = self.execute_borrowed(&command, None).await?;
        let (Err(CommandError::QueueDoesNotExist), Command::Deliver(delivery)) = (&reply, &command) else {
            return Ok(reply);
        };
        let sender = self.groups.route(delivery.from).local_service();
        for queue in delivery.destinations().collect::<BTreeSet<_>>() {
            let home = self.groups.route_to_queue(queue);
            // The queue's home group answers no question while it believes that a recovery has set it back. If it has
            // in fact deleted the queue, the sending group has acknowledged that, and no longer knows the queue as
            // spread.
            if home.id == route.id && sender.iter().any(|it| it.spread_of(queue).is_none()) {
                continue;
            }
            if !self.knows_as_spread(route, queue).await? && self.knows_as_spread(home, queue).await? {
                return Ok(reply);
            }
        }
        self.execute_group_part(route, &command, None).await
    }

    /// Whether the confirmed leader of a group knows a queue as spread.
    pub(super) async fn knows_as_spread(&self, route: &Route, queue: &QueueKey) -> Result<bool, Unavailable> {
        let queue = queue.clone();
        let known = self.check(route, &Command::GetQueueUrl { queue }, None).await?;
        Ok(matches!(known, Err(CommandError::IsSpread(_))))
    }

    /// Whether a command could overtake earlier messages, and must [wait for channels](Self::await_channels). The purge
    /// of a spread queue does that itself.
    pub(super) fn may_overtake(&self, command: &Command) -> bool {
        match command {
            Command::SendMessages { queue, .. } => queue.is_fifo() && !self.groups.lagging_routes().is_empty(),
            Command::PurgeQueue { .. } => self.known_spread(command).is_none(),
            _ => false,
        }
    }

    /// Waits until the earlier messages for the command's queue have left the channels: for a purge those of all groups
    /// with queues, and for a send those of the lagging groups. Groups that this node cannot reach are skipped, so that
    /// they do not block the queue.
    pub(super) async fn await_channels(&self, command: &Command) -> Result<(), Unavailable> {
        let (queue, routes, message_groups) = match command {
            Command::SendMessages { queue, messages } => {
                let message_groups = messages.iter().filter_map(|it| it.message_group.clone());
                (queue, self.groups.lagging_routes(), Some(message_groups.collect::<Vec<_>>()))
            }
            Command::PurgeQueue { queue, .. } => (queue, self.groups.routes_to_queues().collect(), None),
            _ => return Ok(()),
        };
        let message_groups = message_groups.as_deref();
        try_join_all(routes.into_iter().map(|it| self.await_channels_of(it, queue, message_groups, false)))
            .await
            .map(drop)
    }

    /// Waits until the messages for a queue, or for some of its `message_groups`, have left the channels of the Raft
    /// group `route`. Unless `is_needed` is set, the wait also ends when this node cannot reach that group.
    pub(super) async fn await_channels_of(
        &self,
        route: &Route,
        queue: &QueueKey,
        message_groups: Option<&[String]>,
        is_needed: bool,
    ) -> Result<(), Unavailable> {
        if is_injected(Bug::OwnerNotAwaited) {
            return Ok(());
        }
        let request = RoutedRequest::AwaitChannels(queue, message_groups);
        tokio::select! {
            biased;
            reply = self.until_done(route, &request) => match reply {
                Err(_) if self.groups.reaches(route) => Err(Unavailable::because(&format!(
                    "Earlier messages for the queue still wait in queue group {}. Nothing was changed. Try again.",
                    route.id.0
                ))),
                Err(unavailable) if is_needed => Err(unavailable),
                _ => Ok(()),
            },
            () = self.groups.until_lost(route), if !is_needed => Ok(()),
        }
    }
}
