//! The way of a request into the log. What the leader must add to a request is added here, so that no caller can forget it.

use zonemq_queue::channels::GroupCommand;
use zonemq_queue::command::{Command, Reply, Request};
use zonemq_raft::ProposeError;

use super::service::LeaderService;
use crate::policies::authorizer::deliveries::Delivery;

/// Whether a command may put published messages into queues, whose policies can deny that.
fn may_offer_publications(command: &Command) -> bool {
    match command {
        Command::Publish { .. } | Command::Deliver(_) => true,
        // Messages that another group has refused go to the dead-letter queues of their subscriptions.
        Command::Group(command) => matches!(&**command, GroupCommand::Acknowledge(it) if !it.refused.is_empty()),
        _ => false,
    }
}

fn carries_messages(command: &Command) -> bool {
    match command {
        Command::SendMessages { .. } | Command::Publish { .. } => true,
        Command::Deliver(delivery) => !delivery.has_only_spread_changes(),
        _ => false,
    }
}

impl LeaderService {
    /// Proposes a request with the denials of queue policies. Its messages are encrypted where encryption applies, and
    /// share their entry with the receives that wait for them.
    pub(super) async fn propose(&self, mut request: Box<Request>) -> Result<Reply, ProposeError> {
        // The rare paths are boxed, so that the future of a send stays small.
        if may_offer_publications(&request.command) {
            Box::pin(self.add_denials(&mut request)).await?;
        }
        if !carries_messages(&request.command) {
            return self.group.propose(request).await;
        }
        // Only now is it known which queues get a publish, and so whether there is memory for it.
        if matches!(request.command, Command::Publish { .. })
            && let Some(refusal) = Box::pin(self.refusal_for_memory(&request)).await?
        {
            return Ok(Err(refusal));
        }
        if let Err(why) = self.encryption.encrypt(&mut request.command, &self.group) {
            return Ok(Err(why.into()));
        }
        let (receives, _announcements) = self.waiting_receives(&request);
        self.group.propose_with(request, receives).await
    }

    /// Proposes a command of this node itself, and ignores its result.
    pub(super) async fn propose_own(&self, command: Command) -> Result<(), ProposeError> {
        let ticket = self.session.begin();
        self.propose(ticket.request(command)).await.map(drop)
    }

    /// Proposes a command of this node about the group or its channels to other groups, and ignores its result.
    pub(crate) async fn maintain(&self, command: GroupCommand) -> Result<(), ProposeError> {
        self.propose_own(Command::Group(Box::new(command))).await
    }

    /// Adds to a request which queues deny the published messages that it may offer them. A request that begins after a
    /// change of a policy has returned sees that change, so the state machine need not check these decisions.
    async fn add_denials(&self, request: &mut Request) -> Result<(), ProposeError> {
        let cluster = self.cluster_group.as_ref().unwrap_or(&self.group);
        self.ensure_current().await?;
        if !self.authentication.requires_signatures(cluster) {
            return Ok(());
        }
        let now = self.group.time().now();
        self.group.read(|state| {
            for (topic, queue) in state.guarded_deliveries(&request.command) {
                if self.authorizer.denies_delivery(&Delivery { state, topic, queue, now }) {
                    let denied = &mut request.decisions.get_or_insert_default().denied;
                    denied.entry(topic.clone()).or_default().insert(queue.clone());
                }
            }
        });
        Ok(())
    }
}
