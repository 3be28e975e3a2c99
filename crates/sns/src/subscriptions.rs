//! The operations on subscriptions, and their attributes.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};
use zonemq_queue::command::Command;
use zonemq_queue::ids::{QueueKey, SubscriptionId, TopicKey, partition_of};
use zonemq_queue::topics::command::{Subscriber, SubscriptionChange, SubscriptionsOf, TopicCommand, TopicOutcome};
use zonemq_queue::topics::endpoint::{Endpoint, NewSubscriber, Token};
use zonemq_queue::topics::subscription::{DeliveryFormat, Filter, FilterScope, SubscriptionOptions};
use zonemq_sqs::json_size;
use zonemq_sqs::shared::{RequestCaller, arn_of_queue, arn_of_topic, queue_of_arn};

use crate::answer::{ResponseEncoder, ResultXml};
use crate::arn;
use crate::delivery_policy::validation;
use crate::endpoint::endpoint;
use crate::endpoint_url::{URL_BYTES, without_password};
use crate::error::{Error, filter_policy};
use crate::parameters::Parameters;
use crate::topics::{PAGE_SIZE, decode_next_token, encode, topic_command};

const DELIVERY_POLICY_BYTES: usize = 4 << 10;
/// The maximum size of a filter policy. It limits the size of snapshots, which contain all filter policies.
const FILTER_POLICY_BYTES: usize = 128 << 10;

pub(crate) fn subscribe(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let topic = arn::topic(input.text("TopicArn"), "TopicArn", &caller.region)?;
    let endpoint = endpoint(input, &topic, caller)?;
    let subscriber = subscriber(endpoint, &input.map("Attributes"));
    let subscriber = subscriber.map_err(|reason| Error::invalid(format!("Attributes Reason: {reason}")))?;
    let topic_key = topic.clone();
    let called_at = caller.endpoint.clone();
    let is_http_endpoint = matches!(subscriber.endpoint, Endpoint::Http(_));
    let subscriber = Box::new(subscriber);
    let command = if is_http_endpoint && called_at.len() <= URL_BYTES {
        TopicCommand::SubscribeHttpEndpoint { topic: topic_key, subscriber, called_at }
    } else {
        TopicCommand::SubscribeWith { topic: topic_key, subscriber }
    };
    let wants_arn = input.text("ReturnSubscriptionArn") == Some("true");
    let answer = encode(move |outcome| {
        let arn = match outcome {
            TopicOutcome::Pending(_) if !wants_arn => "pending confirmation".to_owned(),
            TopicOutcome::Pending(id) | TopicOutcome::Subscribed(id) => arn::arn_of_subscription(&topic, id),
            _ => return None,
        };
        Some(ResultXml::new().text("SubscriptionArn", &arn))
    });
    Ok((topic_command(command), answer))
}

/// Builds a subscriber from its attributes.
fn subscriber(endpoint: Endpoint, attributes: &BTreeMap<String, String>) -> Result<NewSubscriber, String> {
    let scope = attributes.get("FilterPolicyScope");
    let scope = scope.map(|scope| filter_scope(scope)).transpose()?;
    let mut subscriber = NewSubscriber {
        endpoint,
        wanted: SubscriptionOptions { scope, ..SubscriptionOptions::default() },
        dead_letter_queue: None,
        delivery_policy: None,
    };
    let wanted = &mut subscriber.wanted;
    let is_function = matches!(&subscriber.endpoint, Endpoint::Http(url) if url.function().is_some());
    for (name, value) in attributes {
        match change(name, value, &format!("Unknown attribute {name}"))? {
            SubscriptionChange::Form(DeliveryFormat::Raw) if is_function => {
                return Err("Delivery protocol [lambda] does not support raw message delivery.".to_owned());
            }
            SubscriptionChange::Form(form) => wanted.form = Some(form),
            SubscriptionChange::Scope(_) | SubscriptionChange::Filter(None) => {}
            SubscriptionChange::Filter(Some(text)) => {
                let filter = Filter::parse(&text, scope.unwrap_or_default());
                let filter = filter.map_err(|error| filter_policy(&error.to_string()))?;
                wanted.filter = Some(filter);
            }
            SubscriptionChange::DeadLetterQueue(queue) => subscriber.dead_letter_queue = queue,
            SubscriptionChange::DeliveryPolicy(Some(_))
                if is_function || !matches!(subscriber.endpoint, Endpoint::Http(_)) =>
            {
                return Err("DeliveryPolicy: only subscriptions of HTTP endpoints can have this attribute".to_owned());
            }
            SubscriptionChange::DeliveryPolicy(policy) => subscriber.delivery_policy = policy,
        }
    }
    Ok(subscriber)
}

fn filter_scope(scope: &str) -> Result<FilterScope, String> {
    match scope {
        "MessageAttributes" => Ok(FilterScope::MessageAttributes),
        "MessageBody" => Ok(FilterScope::MessageBody),
        _ => Err(format!(
            "FilterPolicyScope: Invalid value [{scope}]. Please use either MessageBody or MessageAttributes"
        )),
    }
}

/// Parses a new value for an attribute. `unknown` is the error if there is no attribute of this name.
fn change(name: &str, value: &str, unknown: &str) -> Result<SubscriptionChange, String> {
    match name {
        "RawMessageDelivery" => match value.to_lowercase().as_str() {
            "true" => Ok(SubscriptionChange::Form(DeliveryFormat::Raw)),
            "false" => Ok(SubscriptionChange::Form(DeliveryFormat::Envelope)),
            _ => Err(format!("RawMessageDelivery: Invalid value [{value}]. Must be true or false.")),
        },
        "FilterPolicyScope" => filter_scope(value).map(SubscriptionChange::Scope),
        "FilterPolicy" if value.len() > FILTER_POLICY_BYTES => Err(filter_policy("Filter policy is too complex")),
        "FilterPolicy" => {
            let is_empty = value.is_empty() || value == "{}";
            if !is_empty {
                // Reports errors that do not depend on the scope.
                let filter = Filter::parse(value, FilterScope::MessageBody);
                filter.map_err(|error| filter_policy(&error.to_string()))?;
            }
            Ok(SubscriptionChange::Filter((!is_empty).then(|| value.to_owned())))
        }
        "RedrivePolicy" => redrive_policy(value).map(SubscriptionChange::DeadLetterQueue),
        "DeliveryPolicy" if value.is_empty() => Ok(SubscriptionChange::DeliveryPolicy(None)),
        "DeliveryPolicy" => {
            let policy: Option<Value> = json_size::parse(value.as_bytes());
            let policy = policy.filter(|it| value.len() <= DELIVERY_POLICY_BYTES && it.is_object());
            let policy = policy.ok_or("DeliveryPolicy: failed to parse JSON.")?;
            validation::of_subscription(&policy).map_err(|why| format!("DeliveryPolicy: {why}"))?;
            Ok(SubscriptionChange::DeliveryPolicy(Some(value.to_owned())))
        }
        "ReplayPolicy" => Err("ReplayPolicy: not supported, because topics do not archive messages".to_owned()),
        _ => Err(unknown.to_owned()),
    }
}

/// Parses a redrive policy. Returns its dead-letter queue, or nothing if the policy is empty.
fn redrive_policy(text: &str) -> Result<Option<QueueKey>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    let policy: Value = json_size::parse(text.as_bytes()).ok_or("RedrivePolicy: failed to parse JSON.")?;
    let queue = policy["deadLetterTargetArn"].as_str().and_then(queue_of_arn);
    queue.map(Some).ok_or_else(|| "RedrivePolicy: deadLetterTargetArn is an invalid arn".to_owned())
}

/// `ConfirmSubscription`, which is called through the link in the confirmation request or by an operator.
pub(crate) fn confirm(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let topic = arn::topic(input.text("TopicArn"), "Topic", &caller.region);
    let topic = topic.map_err(|_| Error::invalid("Topic"))?;
    let token = Token::parse(input.text("Token").unwrap_or_default());
    let token = token.ok_or_else(|| Error::invalid("Token"))?;
    let authenticates_unsubscribe = input.text("AuthenticateOnUnsubscribe");
    let authenticates_unsubscribe = authenticates_unsubscribe.is_some_and(|it| it.eq_ignore_ascii_case("true"));
    let answer = encode(|outcome| match outcome {
        TopicOutcome::Confirmed(topic, id) => {
            let arn = arn::arn_of_subscription(&topic, id);
            Some(ResultXml::new().text("SubscriptionArn", &arn))
        }
        _ => None,
    });
    let command = TopicCommand::ConfirmWith {
        topic,
        token,
        authenticated_by: authenticates_unsubscribe.then(|| caller.account.clone()),
    };
    Ok((topic_command(command), answer))
}

fn subscription_parameter(input: &Parameters, caller: &RequestCaller) -> Result<(TopicKey, SubscriptionId), Error> {
    arn::subscription(input.given("SubscriptionArn"), &caller.region)
}

pub(crate) fn unsubscribe(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let (topic, subscription) = subscription_parameter(input, caller)?;
    let command = TopicCommand::Unsubscribe { topic, subscription };
    Ok((topic_command(command), ResponseEncoder::done()))
}

pub(crate) fn set(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let (topic, subscription) = subscription_parameter(input, caller)?;
    let name = input.text("AttributeName").unwrap_or_default();
    let value = input.text("AttributeValue").unwrap_or_default();
    let command = TopicCommand::SetSubscription {
        topic,
        subscription,
        change: change(name, value, "AttributeName").map_err(Error::invalid)?,
    };
    Ok((topic_command(command), ResponseEncoder::done()))
}

pub(crate) fn describe(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let (topic, id) = subscription_parameter(input, caller)?;
    let command = TopicCommand::DescribeSubscription { topic: topic.clone(), subscription: id };
    let answer = encode(move |outcome| match outcome {
        TopicOutcome::Subscription(subscriber) => {
            let attributes = attributes(&subscriber);
            let attributes = attributes.iter().map(|(name, value)| (*name, value.as_str()));
            Some(ResultXml::new().map("Attributes", attributes))
        }
        _ => None,
    });
    Ok((topic_command(command), answer))
}

/// The protocol and the endpoint of a subscriber.
fn endpoint_of(subscriber: &Subscriber) -> (&'static str, String) {
    match &subscriber.http_endpoint {
        Some(server) => (server.protocol(), without_password(server.unmasked_address())),
        None => ("sqs", arn_of_queue(&subscriber.subscription.queue)),
    }
}

fn attributes(subscriber: &Subscriber) -> Vec<(&'static str, String)> {
    let Subscriber { topic, id, subscription, .. } = subscriber;
    let account = &topic.account;
    let (protocol, endpoint) = endpoint_of(subscriber);
    let mut attributes = vec![
        ("SubscriptionArn", arn::arn_of_subscription(topic, *id)),
        ("TopicArn", arn_of_topic(topic)),
        ("Owner", account.clone()),
        ("Protocol", protocol.to_owned()),
        ("Endpoint", endpoint),
        // Terraform waits until this is false.
        ("PendingConfirmation", (!subscriber.is_confirmed()).to_string()),
        ("ConfirmationWasAuthenticated", subscriber.was_authenticated().to_string()),
        ("RawMessageDelivery", (subscription.form == DeliveryFormat::Raw).to_string()),
        ("SubscriptionPrincipal", format!("arn:{}:iam::{account}:user/zonemq", partition_of(&topic.region))),
    ];
    if let Some(filter) = &subscription.filter {
        let scope = match subscription.scope {
            FilterScope::MessageAttributes => "MessageAttributes",
            FilterScope::MessageBody => "MessageBody",
        };
        attributes.push(("FilterPolicy", filter.text().to_owned()));
        attributes.push(("FilterPolicyScope", scope.to_owned()));
    }
    if let Some(queue) = &subscriber.dead_letter_queue {
        let policy = json!({"deadLetterTargetArn": arn_of_queue(queue)});
        attributes.push(("RedrivePolicy", policy.to_string()));
    }
    let policy = subscriber.http_endpoint.as_ref();
    if let Some(policy) = policy.and_then(|server| server.delivery_policy.clone()) {
        attributes.push(("DeliveryPolicy", policy));
    }
    attributes
}

pub(crate) fn list(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let of = SubscriptionsOf::Account { account: caller.account.clone(), region: caller.region.clone() };
    page(of, input, caller)
}

pub(crate) fn list_by_topic(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let topic = arn::topic(input.text("TopicArn"), "TopicArn", &caller.region)?;
    page(SubscriptionsOf::Topic(topic), input, caller)
}

fn page(of: SubscriptionsOf, input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let after = input.given("NextToken").map(|token| {
        let last = decode_next_token(token)?;
        let last = arn::subscription(Some(&last), &caller.region);
        last.map_err(|_| Error::invalid("NextToken"))
    });
    let command = TopicCommand::ListSubscriptions { of, after: after.transpose()?, limit: PAGE_SIZE };
    let answer = encode(|outcome| match outcome {
        TopicOutcome::Subscriptions { found, more } => {
            let arn = |it: &Subscriber| arn::arn_of_subscription(&it.topic, it.id);
            let last = found.last().filter(|_| more);
            let token = last.map(|last| BASE64.encode(arn(last)));
            let members = found.iter().map(|subscriber| {
                let (protocol, endpoint) = endpoint_of(subscriber);
                let arn = if subscriber.is_confirmed() { arn(subscriber) } else { "PendingConfirmation".to_owned() };
                ResultXml::new()
                    .text("SubscriptionArn", &arn)
                    .text("Owner", &subscriber.topic.account)
                    .text("Protocol", protocol)
                    .text("Endpoint", &endpoint)
                    .text("TopicArn", &arn_of_topic(&subscriber.topic))
            });
            let page = ResultXml::new().list("Subscriptions", members);
            Some(match token {
                Some(token) => page.text("NextToken", &token),
                None => page,
            })
        }
        _ => None,
    });
    Ok((topic_command(command), answer))
}
