//! Decides whether the policy of a queue lets a topic deliver to it.

use zonemq_policy::{Caller, Decision, Kind, Request};
use zonemq_queue::cluster::legacy_policies::PolicyOf;
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;

use super::{Age, Authorizer, age_of};
use crate::policies::condition_keys::{SNS_PRINCIPAL, common_value, delivery_value};
use crate::policies::requested_actions::RequestedAction;

/// A delivery of a topic to a queue, as policies see it.
struct Delivery<'d> {
    authorizer: &'d Authorizer,
    state: &'d State,
    topic: &'d TopicKey,
    requested: RequestedAction<'d>,
    now: Millis,
}

impl Delivery<'_> {
    /// The decision of a policy, if the caller is the service or the account of the topic.
    fn decision(&self, caller: Caller<'_>, text: Option<&str>, age: Age) -> Decision {
        let (state, requested, now) = (self.state, &self.requested, self.now);
        let policy = text.and_then(|text| self.authorizer.read(Kind::Resource, text, age));
        policy.map_or(Decision::Nothing, |policy| {
            policy.evaluate(&Request {
                caller,
                action: &requested.action,
                resource: &requested.resource,
                context: &|key| match caller {
                    Caller::Service(_) => delivery_value(state, self.topic, requested, now, key),
                    _ => common_value(state, requested, now, key),
                },
            })
        })
    }

    fn current_decision(&self, caller: Caller<'_>, queue: &QueueKey) -> Decision {
        let age = age_of(self.state, PolicyOf::Queue(queue));
        self.decision(caller, self.requested.policy, age)
    }
}

fn is_allow(decision: &Decision) -> bool {
    matches!(decision, Decision::Allow(_) | Decision::AllowAccount(_))
}

impl Authorizer {
    fn delivery<'d>(
        &'d self,
        state: &'d State,
        topic: &'d TopicKey,
        queue: &'d QueueKey,
        now: Millis,
    ) -> Delivery<'d> {
        Delivery {
            authorizer: self,
            state,
            topic,
            requested: RequestedAction::to_deliver(state, topic, queue),
            now,
        }
    }

    /// Whether the policy of a queue allows a topic to send to it.
    pub(super) fn allows_delivery(
        &self,
        state: &State,
        topic: &TopicKey,
        queue: &QueueKey,
        now: Millis,
    ) -> bool {
        let delivery = self.delivery(state, topic, queue, now);
        let decision = delivery.current_decision(Caller::Service(SNS_PRINCIPAL), queue);
        matches!(decision, Decision::Allow(_))
    }

    /// Whether a [guarded queue](zonemq_queue::queues::withdrawn_grants) refuses the messages of a topic: its policy
    /// denies them, or has withdrawn their permission.
    pub(crate) fn denies_delivery(
        &self,
        state: &State,
        topic: &TopicKey,
        queue: &QueueKey,
        now: Millis,
    ) -> bool {
        let Some(withdrawn) = state.withdrawn_grants(queue) else {
            return false;
        };
        let delivery = self.delivery(state, topic, queue, now);
        let was_allowed = |caller| {
            let mut policies = withdrawn.policies.iter();
            policies.any(|it| is_allow(&delivery.decision(caller, Some(it), Age::Current)))
        };
        let service = Caller::Service(SNS_PRINCIPAL);
        match delivery.current_decision(service, queue) {
            Decision::Deny(_) => true,
            Decision::Allow(_) => false,
            _ if was_allowed(service) => true,
            _ if topic.account == queue.account => false,
            // Another account can also subscribe a queue because it may send to it. The queue's owner cannot list such a
            // subscription, so one whose permission may be among the forgotten withdrawals is stopped too.
            _ => {
                let account = Caller::Root {
                    account: &topic.account,
                };
                match delivery.current_decision(account, queue) {
                    Decision::Allow(_) | Decision::AllowAccount(_) => false,
                    _ => withdrawn.is_incomplete || was_allowed(account),
                }
            }
        }
    }
}
