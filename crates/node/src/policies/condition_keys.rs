//! Values of the condition keys of policies, for one request.

use axum::http::HeaderMap;
use axum::http::header::{REFERER, USER_AGENT};
use zonemq_policy::{ConditionKey, ContextValue};
use zonemq_queue::cluster::legacy_policies::PolicyOf;
use zonemq_queue::cluster::requester::{Requester, Transport, VerifiedIdentity};
use zonemq_queue::command::Command;
use zonemq_queue::ids::{AWS_PARTITION, TopicKey};
use zonemq_queue::queues::attributes::Tags;
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;
use zonemq_queue::topics::Topic;
use zonemq_queue::topics::command::{Subscriber, TopicCommand};
use zonemq_queue::topics::endpoint::{Endpoint, Scheme};
use zonemq_signature::UnixSeconds;

use super::requested_actions::RequestedAction;

/// The service principal that delivers messages of topics.
pub(super) const SNS_PRINCIPAL: &str = "sns.amazonaws.com";
/// Value of `aws:PrincipalAccount` and `aws:userid` for unsigned requests.
const ANONYMOUS: &str = "anonymous";
/// Header values are cut off after this many bytes.
const MAX_HEADER_BYTES: usize = 1_024;

/// The facts about a client's request to which the conditions of a policy can refer.
#[derive(Clone, Copy)]
pub(super) struct RequestContext<'r> {
    pub(super) state: &'r State,
    pub(super) by: &'r Requester,
    pub(super) who: &'r VerifiedIdentity,
    /// The command of the request; `None` if an operator only asks for an explanation.
    pub(super) command: Option<&'r Command>,
    pub(super) now: Millis,
}

impl RequestContext<'_> {
    /// The value of a condition key, for one of the actions that the request needs.
    pub(super) fn value(&self, requested: &RequestedAction<'_>, key: &ConditionKey) -> Option<ContextValue> {
        let by = self.by;
        let who = self.who;
        let is_signed = *who != VerifiedIdentity::Anonymous;
        match key {
            ConditionKey::PrincipalAccount | ConditionKey::UserId if !is_signed => Some(ANONYMOUS.into()),
            ConditionKey::PrincipalAccount => Some(by.account.clone().into()),
            ConditionKey::PrincipalArn => is_signed.then(|| arn(by, who, requested).into()),
            ConditionKey::PrincipalIsAwsService => is_signed.then(|| false.into()),
            ConditionKey::PrincipalType => Some(match who {
                VerifiedIdentity::Anonymous => "Anonymous".into(),
                VerifiedIdentity::Root => "Account".into(),
                VerifiedIdentity::User(_) => "User".into(),
            }),
            ConditionKey::UserId => by.principal.clone().map(Into::into),
            ConditionKey::UserName => match who {
                VerifiedIdentity::User(name) => Some(name.clone().into()),
                VerifiedIdentity::Root | VerifiedIdentity::Anonymous => None,
            },
            ConditionKey::SourceIp => by.address.map(|address| address.to_string().into()),
            ConditionKey::SecureTransport => Some((by.transport == Transport::Tls).into()),
            ConditionKey::UserAgent => Some(by.user_agent.clone().unwrap_or_default().into()),
            ConditionKey::Referer => by.referer.clone().map(Into::into),
            ConditionKey::TagKeys => {
                let keys = self.command.map(tag_keys).filter(|keys| !keys.is_empty());
                keys.map(ContextValue::Many)
            }
            ConditionKey::RequestTag(tag) => tag_value(request_tags(self.command?)?, tag),
            ConditionKey::SnsEndpoint => Some(self.subscriber()?.1.into()),
            ConditionKey::SnsProtocol => Some(self.subscriber()?.0.into()),
            // These keys are present only when a topic delivers to a queue.
            ConditionKey::PrincipalServiceName
            | ConditionKey::PrincipalServiceNamesList
            | ConditionKey::SourceAccount
            | ConditionKey::SourceArn
            | ConditionKey::SourceOwner => None,
            ConditionKey::CurrentTime
            | ConditionKey::EpochTime
            | ConditionKey::RequestedRegion
            | ConditionKey::ResourceAccount
            | ConditionKey::ResourceTag(_)
            | ConditionKey::ViaAwsService => common_value(self.state, requested, self.now, key),
        }
    }

    /// Protocol and endpoint of the subscription that the request refers to.
    fn subscriber(&self) -> Option<(&'static str, String)> {
        let Some(Command::Topic(command)) = self.command else {
            return None;
        };
        let existing = |topic, id| self.state.topics().subscriber(topic, id).map(|it| endpoint_of(&it));
        match &**command {
            TopicCommand::Subscribe { queue, .. } => Some(("sqs", queue.arn())),
            TopicCommand::SubscribeWith { subscriber, .. } | TopicCommand::SubscribeHttpEndpoint { subscriber, .. } => {
                Some(match &subscriber.endpoint {
                    Endpoint::Queue(queue) => ("sqs", queue.arn()),
                    Endpoint::Http(url) => match url.function() {
                        Some(arn) => ("lambda", arn.to_owned()),
                        None => (protocol_of(url.unmasked()), url.unmasked().to_owned()),
                    },
                    Endpoint::Email(protocol, address) => (protocol.as_str(), address.unmasked().to_owned()),
                })
            }
            TopicCommand::Unsubscribe { topic, subscription }
            | TopicCommand::DescribeSubscription { topic, subscription }
            | TopicCommand::SetSubscription { topic, subscription, .. } => existing(topic, *subscription),
            _ => None,
        }
    }
}

/// The ARN of the caller, in the AWS partition (such as `aws` or `aws-cn`) of the resource.
pub(super) fn arn(by: &Requester, who: &VerifiedIdentity, requested: &RequestedAction<'_>) -> String {
    let partition = requested.resource.split(':').nth(1).unwrap_or(AWS_PARTITION);
    let account = &by.account;
    match who {
        VerifiedIdentity::User(name) => format!("arn:{partition}:iam::{account}:user/{name}"),
        VerifiedIdentity::Root | VerifiedIdentity::Anonymous => {
            format!("arn:{partition}:iam::{account}:root")
        }
    }
}

/// Adds the headers that condition keys refer to, for the leader.
pub(crate) fn with_headers(by: Requester, headers: &HeaderMap) -> Requester {
    let value = |name| {
        let value = headers.get(name)?.as_bytes();
        let value = &value[..value.len().min(MAX_HEADER_BYTES)];
        Some(String::from_utf8_lossy(value).into_owned())
    };
    Requester { user_agent: value(USER_AGENT), referer: value(REFERER), ..by }
}

/// The value of a condition key when a topic delivers to a queue.
pub(super) fn delivery_value(
    state: &State,
    topic: &TopicKey,
    requested: &RequestedAction<'_>,
    now: Millis,
    key: &ConditionKey,
) -> Option<ContextValue> {
    match key {
        // A delivery counts as secure transport, because it stays inside the cluster.
        ConditionKey::PrincipalIsAwsService | ConditionKey::SecureTransport => Some(true.into()),
        ConditionKey::PrincipalServiceName => Some(SNS_PRINCIPAL.into()),
        ConditionKey::PrincipalServiceNamesList => Some(ContextValue::Many(vec![SNS_PRINCIPAL.to_owned()])),
        ConditionKey::SourceAccount | ConditionKey::SourceOwner => Some(topic.account.clone().into()),
        ConditionKey::SourceArn => Some(topic.arn().into()),
        key => common_value(state, requested, now, key),
    }
}

/// Values that do not depend on the caller.
fn common_value(
    state: &State,
    requested: &RequestedAction<'_>,
    now: Millis,
    key: &ConditionKey,
) -> Option<ContextValue> {
    let seconds = UnixSeconds(now.0 / 1_000);
    match key {
        ConditionKey::CurrentTime => Some(seconds.to_string().into()),
        ConditionKey::EpochTime => Some(seconds.0.to_string().into()),
        // Queues and topics are addressed in their own region.
        ConditionKey::RequestedRegion => requested.resource.split(':').nth(3).map(Into::into),
        ConditionKey::ResourceAccount => Some(requested.owner.into()),
        ConditionKey::ResourceTag(tag) => {
            let tags = match requested.of? {
                PolicyOf::Queue(queue) => state.queue_tags(queue),
                PolicyOf::Topic(topic) => state.topics().get(topic).map(Topic::tags),
                PolicyOf::AccessKey(_) => None,
            };
            tag_value(tags?, tag)
        }
        // There are no AWS services that forward requests.
        ConditionKey::ViaAwsService => Some(false.into()),
        _ => None,
    }
}

/// The value of the tag that a condition key names. Condition keys are case-insensitive, while tag keys are not. So an
/// exact match wins, and otherwise exactly one tag must match in another case.
fn tag_value(tags: &Tags, key: &str) -> Option<ContextValue> {
    let exact = tags.get(key);
    let mut ignoring_case = tags.iter().filter(|(tag, _)| tag.eq_ignore_ascii_case(key));
    let only_match = match (ignoring_case.next(), ignoring_case.next()) {
        (Some((_, value)), None) => Some(value),
        _ => None,
    };
    exact.or(only_match).map(|value| value.clone().into())
}

fn request_tags(command: &Command) -> Option<&Tags> {
    match command {
        Command::CreateQueue { tags, .. } | Command::TagQueue { tags, .. } => Some(tags),
        Command::Topic(command) => match &**command {
            TopicCommand::Create { tags, .. } | TopicCommand::Tag { tags, .. } => Some(tags),
            _ => None,
        },
        _ => None,
    }
}

/// Keys of tags that a request sets or removes.
fn tag_keys(command: &Command) -> Vec<String> {
    match command {
        Command::UntagQueue { keys, .. } => return keys.clone(),
        Command::Topic(command) => {
            if let TopicCommand::Untag { keys, .. } = &**command {
                return keys.clone();
            }
        }
        _ => {}
    }
    let tags = request_tags(command).into_iter().flatten();
    tags.map(|(key, _)| key.clone()).collect()
}

fn endpoint_of(subscriber: &Subscriber) -> (&'static str, String) {
    match &subscriber.http_endpoint {
        Some(server) => (server.protocol(), server.unmasked_address().to_owned()),
        None => ("sqs", subscriber.subscription.queue.arn()),
    }
}

fn protocol_of(url: &str) -> &'static str {
    // URLs of other schemes were rejected before.
    Scheme::of(url).map_or("http", Scheme::as_str)
}
