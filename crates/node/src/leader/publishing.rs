//! The leader's part of a publish: it checks the contract, decides who gets the messages, and proposes them encrypted.
//!
//! The state machine cannot read an encrypted body, and evaluates no access policy. So it obeys the leader's
//! [`Decisions`](zonemq_queue::command::Decisions), which are logged with the request.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_queue::command::{Command, CommandError, Outcome, Reply, Request};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_queue::topics::command::TopicError;
use zonemq_queue::topics::report::DeliveryReport;
use zonemq_raft::ProposeError;

use super::service::LeaderService;
use crate::statistics::message_events::Miss;

/// A publish whose commit took longer than this is answered without waiting for its messages to arrive in other groups.
/// They will be slow too, and the publish could time out although it is stored.
const SLOW_PUBLISH: Duration = Duration::from_secs(3);
/// How often a publish is tried again if filter policies have changed under it. Further changes wait from the first retry
/// on, so only those that were already on their way can outdate it again.
const MAX_RETRIES: usize = 4;

impl LeaderService {
    /// Executes a publish.
    pub(super) async fn publish(&self, request: Box<Request>) -> Result<Reply, ProposeError> {
        if self.refuses_sends() {
            return Ok(Err(CommandError::StorageFull));
        }
        // The contract, the policies and the key of the topic must be the current ones.
        self.ensure_current().await?;
        if let Some(why) = self.breach_of_contract(&request.command).await {
            return Ok(Err(TopicError::ContractIsBroken { why }.into()));
        }
        let began = Instant::now();
        let mut reply = self.try_publish(request.clone()).await?;
        let mut changes_held = None;
        for _ in 0..MAX_RETRIES {
            if !matches!(reply, Err(CommandError::FiltersChanged)) {
                break;
            } else if changes_held.is_none() {
                changes_held = Some(self.filter_gate.hold_changes().await);
            }
            reply = self.try_publish(request.clone()).await?;
        }
        drop(changes_held);
        Ok(match reply {
            Ok(Outcome::Sending(sending)) if began.elapsed() > SLOW_PUBLISH => Ok(sending.outcome),
            reply => self.after_arrival(reply).await,
        })
    }

    /// The outboxes of the subscriptions that a publish has passed over, because they are not confirmed.
    pub(super) fn pending_subscriptions(&self, report: &DeliveryReport) -> Vec<(Arc<QueueKey>, Miss)> {
        let Some(publish) = &report.published else {
            return Vec::new();
        };
        self.group.read(|state| {
            let topics = state.topics();
            let topic = &*report.topic;
            if topics.subscriptions_to(topic).count() == publish.subscriptions {
                return Vec::new();
            }
            let all = topics.subscriptions_to(topic);
            all.filter(|(_, it)| it.queue.is_outbox())
                .filter_map(|(id, _)| topics.subscriber(topic, id))
                .filter(|it| !it.is_confirmed())
                .map(|it| {
                    let why = if it.is_email() { Miss::Email } else { Miss::NotConfirmed };
                    (Arc::clone(&it.subscription.queue), why)
                })
                .collect()
        })
    }

    /// Why the contract of its topic refuses a publish. The state machine does not check contracts, since another release
    /// may interpret a schema differently.
    async fn breach_of_contract(&self, command: &Command) -> Option<String> {
        let Command::Publish { topic, messages } = command else {
            return None;
        };
        let contract = |state: &State| Some(state.topics().get(topic)?.contract()?.to_owned());
        let contract = self.group.read(contract)?;
        self.contracts.check(topic, contract, messages).await
    }

    /// Proposes a publish with the results of the filter policies that its topic has now.
    async fn try_publish(&self, mut request: Box<Request>) -> Result<Reply, ProposeError> {
        if let Command::Publish { topic, messages } = &request.command
            && let Some(filters) = self.group.read(|state| state.filters_of(topic))
        {
            let results = self.filters.evaluate(request.id, filters, messages).await;
            let results = results.ok_or(ProposeError::NotLeader { leader: None })?;
            request.decisions.get_or_insert_default().filters = Some(results);
        }
        self.propose(request).await
    }
}
