//! Decides whether a caller may execute a command, by the policy evaluation logic of AWS IAM.
//!
//! Two policies can apply: the resource policy of the queue or topic, and the identity policy of the caller's access key. A
//! key without a policy has all permissions of its account. An explicit deny in either policy wins. Otherwise, within the
//! owner's account one allow is enough, while a caller from another account needs both. The owner's root user can always
//! repair a policy. The leader evaluates policies, since it has the newest ones. If signatures are not required, none
//! applies.

pub(crate) mod deliveries;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Display, Write as _};
use std::sync::Arc;

use parking_lot::Mutex;
use zonemq_policy::{Caller, Decision as PolicyDecision, Kind, Policy, Request};
use zonemq_queue::cluster::access_keys::KeyStatus;
use zonemq_queue::cluster::legacy_policies::PolicyOf;
use zonemq_queue::cluster::requester::{Requester, VerifiedIdentity};
use zonemq_queue::command::{Command, CommandError};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;

use super::condition_keys::{RequestContext, arn};
use super::requested_actions::{RequestedAction, requested_actions};

/// The capacity of each cache of parsed policies, which is cleared when it is full. A busy node needs fewer.
const MAX_POLICIES: usize = 1_000;
/// Actions that no policy can allow to other accounts, as in AWS.
const OWNER_ONLY: [&str; 19] = [
    "sns:CreateTopic",
    "sns:GetSubscriptionAttributes",
    "sns:ListTagsForResource",
    "sns:SetSubscriptionAttributes",
    "sns:TagResource",
    "sns:Unsubscribe",
    "sns:UntagResource",
    "sqs:AddPermission",
    "sqs:CancelMessageMoveTask",
    "sqs:CreateQueue",
    "sqs:DeleteQueue",
    "sqs:ListMessageMoveTasks",
    "sqs:ListQueueTags",
    "sqs:ListQueues",
    "sqs:RemovePermission",
    "sqs:SetQueueAttributes",
    "sqs:StartMessageMoveTask",
    "sqs:TagQueue",
    "sqs:UntagQueue",
];
/// The actions with which the root user can repair a policy that locks out all callers.
const POLICY_REPAIR_ACTIONS: [&str; 4] =
    ["sqs:GetQueueAttributes", "sqs:SetQueueAttributes", "sns:GetTopicAttributes", "sns:SetTopicAttributes"];

/// Evaluates policies, and caches them in parsed form. Clones share the cache.
#[derive(Clone, Debug, Default)]
pub(crate) struct Authorizer(Arc<Mutex<BTreeMap<(Kind, Age), Policies>>>);

/// Parsed policies by their text; `None` for an invalid policy.
type Policies = BTreeMap<String, Option<Arc<Policy>>>;

/// The rules version under which a policy was set. A policy keeps the meaning that it had then, so that an upgrade changes
/// no decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Age {
    /// The policy was set when requests had [fewer condition keys](Policy::legacy).
    Legacy,
    /// The policy was set when ARNs had [no AWS partitions](Policy::without_partitions) such as `aws-iso`.
    WithoutPartitions,
    Current,
}

/// The policy attached to the caller's access key.
#[derive(Clone, Copy)]
struct AttachedPolicy<'r> {
    text: &'r str,
    age: Age,
}

/// The decision on an action, and the kind of policy that caused it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Decision {
    Allowed,
    Denied(Kind),
    NotAllowed(Kind),
}

/// The separate decisions of the resource policy and the identity policy.
struct PolicyResults {
    resource: PolicyDecision,
    /// `None` if the access key has no policy, and so all permissions of its account.
    identity: Option<PolicyDecision>,
}

/// The replicated states from which policies are read.
#[derive(Clone, Copy)]
pub(crate) struct States<'s> {
    /// The state of the Raft group that holds the queue or topic.
    pub(crate) resources: &'s State,
    /// The state of the cluster's own group, which holds the access keys.
    pub(crate) keys: &'s State,
}

impl<'s> From<&'s State> for States<'s> {
    /// Uses one state for both, as for a queue or topic in the cluster's own group.
    fn from(state: &'s State) -> States<'s> {
        States { resources: state, keys: state }
    }
}

impl Authorizer {
    /// Rejects a command if the caller may not perform one of its actions.
    pub(crate) fn check<'s>(
        &self,
        states: impl Into<States<'s>>,
        by: &Requester,
        command: &Command,
        now: Millis,
    ) -> Result<(), CommandError> {
        let Some(who) = &by.verified else {
            return Ok(());
        };
        let States { resources: state, keys } = states.into();
        let key_policy = match who {
            VerifiedIdentity::User(_) => {
                // The node that received the request may not know yet that the key was disabled.
                let id = by.principal.as_deref().unwrap_or_default();
                let key = keys.access_keys().get(id);
                if key.is_none_or(|key| key.status == KeyStatus::Inactive) {
                    let why = "The security token included in the request is invalid.";
                    return Err(CommandError::AccessDenied(why.into()));
                }
                attached_policy(keys, id)
            }
            VerifiedIdentity::Root | VerifiedIdentity::Anonymous => None,
        };
        let context = RequestContext { state, by, who, command: Some(command), now };
        for requested in requested_actions(state, by, command) {
            let action = display_name(&requested.action);
            let allows = |(topic, queue)| self.allows_topic(state, topic, queue, now);
            let why = match self.decide(&requested, &context, key_policy).0 {
                Decision::Allowed => continue,
                _ if requested.delivery.is_some_and(allows) => continue,
                Decision::Denied(Kind::Resource) => "with an explicit deny in a resource-based policy".to_owned(),
                Decision::Denied(Kind::Identity) => "with an explicit deny in an identity-based policy".to_owned(),
                Decision::NotAllowed(Kind::Resource) => {
                    format!("because no resource-based policy allows the {action} action")
                }
                Decision::NotAllowed(Kind::Identity) => {
                    format!("because no identity-based policy allows the {action} action")
                }
            };
            return Err(refusal(by, who, &requested, why));
        }
        Ok(())
    }

    /// Decides on an action of a caller, whose access key has the policy `key_policy`, or none.
    fn decide(
        &self,
        requested: &RequestedAction<'_>,
        context: &RequestContext<'_>,
        key_policy: Option<AttachedPolicy<'_>>,
    ) -> (Decision, PolicyResults) {
        let RequestContext { state, by, who, .. } = context;
        let account = &by.account;
        let request = Request {
            caller: match who {
                VerifiedIdentity::Anonymous => Caller::Anonymous,
                VerifiedIdentity::Root => Caller::Root { account },
                VerifiedIdentity::User(name) => Caller::User { account, name },
            },
            action: &requested.action,
            resource: &requested.resource,
            context: &|key| context.value(requested, key),
        };
        let evaluate = |kind, text: &str, age, action: &str| match self.read(kind, text, age) {
            Some(policy) => policy.evaluate(&Request { action, ..request }),
            // An invalid policy counts as a deny, since it might have been meant to deny the request.
            None => PolicyDecision::Deny(None),
        };
        let age = requested.of.map_or(Age::Current, |of| age_of(state, of));
        let identity_decision = |key_policy: AttachedPolicy<'_>| {
            let own_decision = evaluate(Kind::Identity, key_policy.text, key_policy.age, &requested.action);
            match requested.legacy_action {
                Some(action) if own_decision == PolicyDecision::Nothing && key_policy.age == Age::Legacy => {
                    evaluate(Kind::Identity, key_policy.text, key_policy.age, action)
                }
                _ => own_decision,
            }
        };
        let results = PolicyResults {
            resource: requested
                .policy
                .map_or(PolicyDecision::Nothing, |text| evaluate(Kind::Resource, text, age, &requested.action)),
            identity: key_policy.map(identity_decision),
        };
        let is_owner = **who != VerifiedIdentity::Anonymous && by.account == requested.owner;
        let is_root_repair =
            is_owner && **who == VerifiedIdentity::Root && POLICY_REPAIR_ACTIONS.contains(&&*requested.action);
        let is_owner_only = OWNER_ONLY.contains(&&*requested.action);
        let identity_allows = matches!(results.identity, None | Some(PolicyDecision::Allow(_)));
        let decision = match (&results.resource, &results.identity) {
            _ if is_root_repair => Decision::Allowed,
            (PolicyDecision::Deny(_), _) => Decision::Denied(Kind::Resource),
            (_, Some(PolicyDecision::Deny(_))) => Decision::Denied(Kind::Identity),
            // Within one account, either policy is sufficient.
            (PolicyDecision::Allow(_), _) if is_owner => Decision::Allowed,
            (PolicyDecision::Allow(_) | PolicyDecision::AllowAccount(_), _) if !is_owner && !is_owner_only => {
                if identity_allows {
                    Decision::Allowed
                } else {
                    Decision::NotAllowed(Kind::Identity)
                }
            }
            _ if !is_owner => Decision::NotAllowed(Kind::Resource),
            _ if identity_allows => Decision::Allowed,
            _ => Decision::NotAllowed(Kind::Identity),
        };
        (decision, results)
    }

    /// Explains the decision on an action for each access key of a user; `None` if the queue does not exist.
    pub(crate) fn explain<'s>(
        &self,
        states: impl Into<States<'s>>,
        by: &Requester,
        action: &str,
        queue: &QueueKey,
        now: Millis,
    ) -> Option<String> {
        let States { resources: state, keys: cluster } = states.into();
        let who = by.verified.as_ref().unwrap_or(&VerifiedIdentity::Anonymous);
        let mut requested = RequestedAction::of_queue(state, queue, "")?;
        action.clone_into(&mut requested.action);
        let context = RequestContext { state, by, who, command: None, now };
        let keys = cluster.access_keys().iter();
        let keys =
            keys.filter(|(_, key)| key.account == by.account && *who == VerifiedIdentity::User(key.user.clone()));
        let decisions: Vec<(&str, String)> =
            keys.map(|(id, _)| (id, self.explain_to(&requested, &context, attached_policy(cluster, id)))).collect();
        Some(match &decisions[..] {
            [] => self.explain_to(&requested, &context, None),
            [(_, first), others @ ..] if others.iter().all(|(_, other)| other == first) => first.clone(),
            decisions => {
                let lines = decisions.iter().map(|(id, decision)| format!("{id}: {decision}"));
                lines.collect::<Vec<_>>().join("\n")
            }
        })
    }

    fn explain_to(
        &self,
        requested: &RequestedAction<'_>,
        context: &RequestContext<'_>,
        key_policy: Option<AttachedPolicy<'_>>,
    ) -> String {
        let (decision, PolicyResults { resource, identity }) = self.decide(requested, context, key_policy);
        let statement_name = |sid: Option<String>| match sid {
            Some(sid) => format!("the statement {sid:?}"),
            None => "a statement without a Sid".to_owned(),
        };
        let parse_error = |kind, text: Option<&str>| {
            let read = Policy::read(kind, text.unwrap_or_default());
            read.err().map(|error| error.to_string())
        };
        let key_policy = key_policy.map(|key_policy| key_policy.text);
        let explanation = match (decision, resource, identity) {
            (Decision::Allowed, PolicyDecision::Deny(_), _) => {
                "allowed: the operator can always repair a policy".to_owned()
            }
            (Decision::Allowed, PolicyDecision::Allow(sid) | PolicyDecision::AllowAccount(sid), _) => {
                format!("allowed: {} allows it", statement_name(sid))
            }
            (Decision::Allowed, PolicyDecision::Nothing, Some(PolicyDecision::Allow(sid))) => {
                format!("allowed: {} of the access key's policy allows it", statement_name(sid))
            }
            (Decision::Allowed, PolicyDecision::Nothing, _) => {
                "allowed: the queue is of the same account, and no statement denies it".to_owned()
            }
            (Decision::Denied(Kind::Resource), PolicyDecision::Deny(sid), _) => {
                match parse_error(Kind::Resource, requested.policy) {
                    None => format!("denied: {} denies it", statement_name(sid)),
                    Some(why) => format!("denied: the policy is invalid: {why}"),
                }
            }
            (Decision::Denied(_), _, Some(PolicyDecision::Deny(sid))) => {
                match parse_error(Kind::Identity, key_policy) {
                    None => format!("denied: {} of the access key's policy denies it", statement_name(sid)),
                    Some(why) => {
                        format!("denied: the policy of the access key is invalid: {why}")
                    }
                }
            }
            (Decision::NotAllowed(Kind::Identity), ..) => {
                "denied: the policy of the access key does not allow it".to_owned()
            }
            (Decision::NotAllowed(_), PolicyDecision::Allow(_) | PolicyDecision::AllowAccount(_), _) => {
                "denied: this is for the queue's own account, whatever a policy says".to_owned()
            }
            _ => "denied: no statement allows it".to_owned(),
        };
        explanation + &absent_keys(requested.policy, key_policy)
    }

    /// The parsed policy; `None` if it is invalid.
    fn read(&self, kind: Kind, text: &str, age: Age) -> Option<Arc<Policy>> {
        let mut all = self.0.lock();
        let policies = all.entry((kind, age)).or_default();
        if let Some(policy) = policies.get(text) {
            return policy.clone();
        }
        if policies.len() >= MAX_POLICIES {
            policies.clear();
        }
        let policy = Policy::read(kind, text).ok();
        let policy = policy.map(|policy| match age {
            Age::Legacy => policy.legacy(),
            Age::WithoutPartitions => policy.without_partitions(),
            Age::Current => policy,
        });
        let policy = policy.map(Arc::new);
        policies.insert(text.to_owned(), policy.clone());
        policy
    }
}

/// The suffix of an explanation. It names the condition keys in either policy that are never present in a request.
fn absent_keys(resource_policy: Option<&str>, key_policy: Option<&str>) -> String {
    let policies = [(Kind::Resource, resource_policy), (Kind::Identity, key_policy)];
    let policies = policies.map(|(kind, text)| Policy::read(kind, text?).ok());
    let keys: BTreeSet<&str> = policies.iter().flatten().flat_map(Policy::absent_keys).collect();
    keys.iter().fold(String::new(), |mut text, key| {
        let _ = write!(text, "; the condition key {} is never present", key.escape_debug());
        text
    })
}

fn attached_policy<'r>(state: &'r State, id: &'r str) -> Option<AttachedPolicy<'r>> {
    let age = || age_of(state, PolicyOf::AccessKey(id));
    let text = state.access_keys().policy(id);
    text.map(|text| AttachedPolicy { text, age: age() })
}

fn age_of(state: &State, of: PolicyOf<'_>) -> Age {
    if state.is_legacy_policy(of) {
        Age::Legacy
    } else if state.is_policy_without_partitions(of) {
        Age::WithoutPartitions
    } else {
        Age::Current
    }
}

/// The name of an action in error messages, which differs by service.
fn display_name(action: &str) -> String {
    match action.strip_prefix("sns:") {
        Some(name) => format!("SNS:{name}"),
        None => action.to_lowercase(),
    }
}

fn refusal(by: &Requester, who: &VerifiedIdentity, requested: &RequestedAction<'_>, why: impl Display) -> CommandError {
    let message = if *who == VerifiedIdentity::Anonymous && requested.action == "sns:Unsubscribe" {
        "This subscription may only be deleted by an authorized user.".to_owned()
    } else if *who == VerifiedIdentity::Anonymous {
        format!("Access to the resource {} is denied.", requested.resource)
    } else {
        let arn = arn(by, who, requested);
        let action = display_name(&requested.action);
        let resource = &requested.resource;
        format!("User: {arn} is not authorized to perform: {action} on resource: {resource} {why}")
    };
    CommandError::AccessDenied(message.into())
}

#[cfg(test)]
mod tests;
