//! Decides whether the policy of a queue lets a topic deliver to it.

use std::sync::Arc;

use zonemq_policy::{Caller, Decision, Kind, Policy, Request};
use zonemq_queue::cluster::legacy_policies::PolicyOf;
use zonemq_queue::cluster::requester::{Requester, Transport, VerifiedIdentity};
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;

use super::{Age, Authorizer, age_of};
use crate::policies::condition_keys::{RequestContext, SNS_PRINCIPAL, delivery_value};
use crate::policies::requested_actions::RequestedAction;

/// A delivery of a topic to a queue, as policies see it.
pub(crate) struct Delivery<'d> {
    pub(crate) state: &'d State,
    pub(crate) topic: &'d TopicKey,
    pub(crate) queue: &'d QueueKey,
    pub(crate) now: Millis,
}

impl Delivery<'_> {
    /// The decision of a policy on the delivery, whose caller is the service.
    fn decision_of(&self, policy: &Policy) -> Decision {
        let requested = RequestedAction::to_deliver(self.state, self.topic, self.queue);
        policy.evaluate(&Request {
            caller: Caller::Service(SNS_PRINCIPAL),
            action: &requested.action,
            resource: &requested.resource,
            context: &|key| delivery_value(self.state, self.topic, &requested, self.now, key),
        })
    }

    /// Calls `evaluate` with a send of the topic's account to the queue.
    fn as_send_of_account<T>(&self, evaluate: impl FnOnce(&Request<'_>) -> T) -> T {
        let requested = RequestedAction::to_deliver(self.state, self.topic, self.queue);
        let account = &self.topic.account;
        let context = RequestContext {
            state: self.state,
            by: &Requester { account: account.clone(), transport: Transport::Tls, ..Requester::default() },
            who: &VerifiedIdentity::Root,
            command: None,
            now: self.now,
        };
        evaluate(&Request {
            caller: Caller::Root { account },
            action: &requested.action,
            resource: &requested.resource,
            context: &|key| context.value(&requested, key),
        })
    }
}

impl Authorizer {
    fn policy_for(&self, delivery: &Delivery<'_>) -> Option<Arc<Policy>> {
        let Delivery { state, queue, .. } = delivery;
        let age = age_of(state, PolicyOf::Queue(queue));
        self.read(Kind::Resource, state.queue_policy(queue)??, age)
    }

    /// Whether the policy of a queue allows a topic to send to it.
    pub(super) fn allows_topic(&self, state: &State, topic: &TopicKey, queue: &QueueKey, now: Millis) -> bool {
        let delivery = &Delivery { state, topic, queue, now };
        let decision = self.policy_for(delivery).map(|it| delivery.decision_of(&it));
        matches!(decision, Some(Decision::Allow(_)))
    }

    /// Whether a [guarded queue](zonemq_queue::queues::withdrawn_grants) refuses the messages of the topic: its policy
    /// denies them, or has withdrawn their permission.
    pub(crate) fn denies_delivery(&self, delivery: &Delivery<'_>) -> bool {
        let Some(grants) = delivery.state.withdrawn_grants(delivery.queue) else {
            return false;
        };
        let withdrawn = || {
            let texts = grants.policies.iter();
            texts.filter_map(|it| self.read(Kind::Resource, it, Age::Current))
        };
        let current = self.policy_for(delivery);
        let account = &delivery.topic.account;
        match current.as_ref().map(|it| delivery.decision_of(it)) {
            Some(Decision::Deny(_)) => true,
            Some(Decision::Allow(_)) => false,
            _ if withdrawn().any(|it| matches!(delivery.decision_of(&it), Decision::Allow(_))) => true,
            _ if *account == delivery.queue.account => false,
            // A user of another account can also subscribe a queue because it may send to it. The queue's owner cannot list
            // such a subscription, so it is also stopped if its permission may be among the forgotten withdrawals.
            _ => delivery.as_send_of_account(|send| match current {
                Some(it) if matches!(it.evaluate(send), Decision::Deny(_)) => true,
                Some(it) if it.could_allow(account, send) => false,
                _ => grants.is_incomplete || withdrawn().any(|it| it.could_allow(account, send)),
            }),
        }
    }
}
