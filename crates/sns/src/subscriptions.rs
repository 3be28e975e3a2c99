//! The operations on subscriptions, and their attributes.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};
use zonemq_queue::command::Command;
use zonemq_queue::ids::{QueueKey, SubscriptionId, TopicKey, partition_of};
use zonemq_queue::topics::command::{
    Subscriber, SubscriptionChange, SubscriptionsOf, TopicCommand, TopicOutcome,
};
use zonemq_queue::topics::endpoint::{EmailProtocol, Endpoint, NewSubscriber, Token};
use zonemq_queue::topics::subscription::{
    DeliveryFormat, Filter, FilterScope, SubscriptionOptions,
};
use zonemq_sqs::json_size;
use zonemq_sqs::shared::{
    RequestCaller, arn_of_queue, arn_of_topic, name_in_emulator_url, queue_of_arn,
};

use crate::answer::{ResponseEncoder, ResultXml};
use crate::arn;
use crate::delivery_policy::validation;
use crate::endpoint_url::{EndpointUrl, URL_BYTES, without_password};
use crate::error::{Error, filter_policy};
use crate::parameters::Parameters;
use crate::topics::{PAGE, after, asked, encode};

/// The limit of SMTP.
const EMAIL_ADDRESS_BYTES: usize = 254;
const DELIVERY_POLICY_BYTES: usize = 4 << 10;
/// Limits the size of snapshots, which contain all filter policies.
const FILTER_POLICY_BYTES: usize = 128 << 10;

pub(crate) fn subscribe(
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(Command, ResponseEncoder), Error> {
    let topic = arn::topic(input.text("TopicArn"), "TopicArn", &caller.region)?;
    let endpoint = endpoint(input, &topic, caller)?;
    let subscriber = subscriber(endpoint, &input.map("Attributes"));
    let subscriber =
        subscriber.map_err(|wrong| Error::invalid(format!("Attributes Reason: {wrong}")))?;
    let (of, called_at) = (topic.clone(), caller.endpoint.clone());
    let is_http_endpoint = matches!(subscriber.endpoint, Endpoint::Http(_));
    let subscriber = Box::new(subscriber);
    let command = if is_http_endpoint && called_at.len() <= URL_BYTES {
        TopicCommand::SubscribeHttpEndpoint {
            topic: of,
            subscriber,
            called_at,
        }
    } else {
        TopicCommand::SubscribeWith {
            topic: of,
            subscriber,
        }
    };
    let wants_arn = input.text("ReturnSubscriptionArn") == Some("true");
    let answer = encode(move |outcome| {
        let arn = match outcome {
            TopicOutcome::Pending(_) if !wants_arn => "pending confirmation".to_owned(),
            TopicOutcome::Pending(id) | TopicOutcome::Subscribed(id) => {
                arn::arn_of_subscription(&topic, id)
            }
            _ => return None,
        };
        Some(ResultXml::new().text("SubscriptionArn", &arn))
    });
    Ok((asked(command), answer))
}

/// Reads the endpoint of a subscription.
fn endpoint(
    input: &Parameters,
    topic: &TopicKey,
    caller: &RequestCaller,
) -> Result<Endpoint, Error> {
    let wanted = input.text("Endpoint").unwrap_or_default();
    let refuse = |why: String| Err(Error::invalid(why));
    match input.text("Protocol").unwrap_or_default() {
        "sqs" => {
            let by_url = || {
                let name = name_in_emulator_url(wanted)?;
                let is_url = caller.is_for_tests && wanted.starts_with("http");
                is_url.then(|| QueueKey {
                    account: topic.account.clone(),
                    region: topic.region.clone(),
                    name: name.to_owned(),
                })
            };
            // LocalStack ignores the service in an ARN, so many init scripts have this mistake.
            let misnamed = || {
                queue_of_arn(&wanted.replacen(":sns:", ":sqs:", 1)).filter(|_| caller.is_for_tests)
            };
            let queue = queue_of_arn(wanted).or_else(by_url).or_else(misnamed);
            let queue = queue.ok_or_else(|| Error::invalid("SQS endpoint ARN"))?;
            if queue.is_fifo() && !topic.is_fifo() {
                return refuse(
                    "Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS \
                     topics"
                        .to_owned(),
                );
            }
            Ok(Endpoint::Queue(queue))
        }
        "http" | "https" if topic.is_fifo() => Err(only_queues()),
        protocol @ ("http" | "https") => {
            let url = EndpointUrl::parse(wanted).filter(|url| url.scheme.as_str() == protocol);
            let no_url = || Error::invalid("Endpoint must match the specified protocol");
            url.ok_or_else(no_url)
                .map(|_| Endpoint::Http(wanted.to_owned()))
        }
        "email" if caller.is_for_tests => email(EmailProtocol::Text, wanted, topic),
        "email-json" if caller.is_for_tests => email(EmailProtocol::Json, wanted, topic),
        known @ ("email" | "email-json" | "sms" | "application" | "lambda" | "firehose") => {
            let advice = match known {
                "lambda" => {
                    ". To call a function, name the topic under [functions] in the file of --queues"
                }
                _ => "",
            };
            refuse(format!(
                "Protocol Reason: {known} is not supported, only queues (sqs) and HTTP endpoints (http, https){advice}"
            ))
        }
        other => refuse(format!(
            "Amazon SNS does not support this protocol string: {other}"
        )),
    }
}

fn only_queues() -> Error {
    Error::invalid("Protocol Reason: FIFO topics only deliver to queues")
}

/// Reads an e-mail address. Only its outline is checked, since nothing is sent to it.
fn email(protocol: EmailProtocol, address: &str, topic: &TopicKey) -> Result<Endpoint, Error> {
    if topic.is_fifo() {
        return Err(only_queues());
    }
    let is_allowed = |it: char| !it.is_whitespace() && !it.is_control() && !"@:,;<>".contains(it);
    let is_part = |part: &str| !part.is_empty() && part.chars().all(is_allowed);
    let parts = address
        .split_once('@')
        .filter(|_| address.len() <= EMAIL_ADDRESS_BYTES);
    match parts {
        Some((user, host)) if is_part(user) && is_part(host) => {
            Ok(Endpoint::Email(protocol, address.to_owned()))
        }
        _ => Err(Error::invalid("Email address")),
    }
}

/// Builds a subscriber from its attributes.
fn subscriber(
    endpoint: Endpoint,
    attributes: &BTreeMap<String, String>,
) -> Result<NewSubscriber, String> {
    let scope = attributes.get("FilterPolicyScope");
    let scope = scope.map(|scope| filter_scope(scope)).transpose()?;
    let mut subscriber = NewSubscriber {
        endpoint,
        wanted: SubscriptionOptions {
            scope,
            ..SubscriptionOptions::default()
        },
        dead_letter_queue: None,
        delivery_policy: None,
    };
    let wanted = &mut subscriber.wanted;
    for (name, value) in attributes {
        match change(name, value, &format!("Unknown attribute {name}"))? {
            SubscriptionChange::Form(form) => wanted.form = Some(form),
            SubscriptionChange::Scope(_) | SubscriptionChange::Filter(None) => {}
            SubscriptionChange::Filter(Some(text)) => {
                let filter = Filter::parse(&text, scope.unwrap_or_default());
                let filter = filter.map_err(|error| filter_policy(&error.to_string()))?;
                wanted.filter = Some(filter);
            }
            SubscriptionChange::DeadLetterQueue(queue) => subscriber.dead_letter_queue = queue,
            SubscriptionChange::DeliveryPolicy(Some(_))
                if !matches!(subscriber.endpoint, Endpoint::Http(_)) =>
            {
                return Err(
                    "DeliveryPolicy: only subscriptions of HTTP endpoints can have this attribute"
                        .to_owned(),
                );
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
            _ => Err(format!(
                "RawMessageDelivery: Invalid value [{value}]. Must be true or false."
            )),
        },
        "FilterPolicyScope" => filter_scope(value).map(SubscriptionChange::Scope),
        "FilterPolicy" if value.len() > FILTER_POLICY_BYTES => {
            Err(filter_policy("Filter policy is too complex"))
        }
        "FilterPolicy" => {
            let is_none = value.is_empty() || value == "{}";
            if !is_none {
                // Reports errors that do not depend on the scope.
                let filter = Filter::parse(value, FilterScope::MessageBody);
                filter.map_err(|error| filter_policy(&error.to_string()))?;
            }
            Ok(SubscriptionChange::Filter(
                (!is_none).then(|| value.to_owned()),
            ))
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
        "ReplayPolicy" => {
            Err("ReplayPolicy: not supported, because topics do not archive messages".to_owned())
        }
        _ => Err(unknown.to_owned()),
    }
}

/// Parses a redrive policy. Returns its dead-letter queue, or nothing if the policy is empty.
fn redrive_policy(text: &str) -> Result<Option<QueueKey>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    let policy: Value =
        json_size::parse(text.as_bytes()).ok_or("RedrivePolicy: failed to parse JSON.")?;
    let queue = policy["deadLetterTargetArn"]
        .as_str()
        .and_then(queue_of_arn);
    queue
        .map(Some)
        .ok_or_else(|| "RedrivePolicy: deadLetterTargetArn is an invalid arn".to_owned())
}

/// `ConfirmSubscription`, which is called through the link in the confirmation request or by an operator.
pub(crate) fn confirm(
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(Command, ResponseEncoder), Error> {
    let topic = arn::topic(input.text("TopicArn"), "Topic", &caller.region);
    let topic = topic.map_err(|_| Error::invalid("Topic"))?;
    let token = Token::parse(input.text("Token").unwrap_or_default());
    let token = token.ok_or_else(|| Error::invalid("Token"))?;
    let only_signed = input.text("AuthenticateOnUnsubscribe");
    let only_signed = only_signed.is_some_and(|it| it.eq_ignore_ascii_case("true"));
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
        authenticated_by: only_signed.then(|| caller.account.clone()),
    };
    Ok((asked(command), answer))
}

fn the_subscription(
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(TopicKey, SubscriptionId), Error> {
    arn::subscription(input.given("SubscriptionArn"), &caller.region)
}

pub(crate) fn unsubscribe(
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(Command, ResponseEncoder), Error> {
    let (topic, subscription) = the_subscription(input, caller)?;
    let command = TopicCommand::Unsubscribe {
        topic,
        subscription,
    };
    Ok((asked(command), ResponseEncoder::done()))
}

pub(crate) fn set(
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(Command, ResponseEncoder), Error> {
    let (topic, subscription) = the_subscription(input, caller)?;
    let name = input.text("AttributeName").unwrap_or_default();
    let value = input.text("AttributeValue").unwrap_or_default();
    let command = TopicCommand::SetSubscription {
        topic,
        subscription,
        change: change(name, value, "AttributeName").map_err(Error::invalid)?,
    };
    Ok((asked(command), ResponseEncoder::done()))
}

pub(crate) fn describe(
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(Command, ResponseEncoder), Error> {
    let (topic, id) = the_subscription(input, caller)?;
    let command = TopicCommand::DescribeSubscription {
        topic: topic.clone(),
        subscription: id,
    };
    let answer = encode(move |outcome| match outcome {
        TopicOutcome::Subscription(subscriber) => {
            let attributes = attributes(&subscriber);
            let attributes = attributes
                .iter()
                .map(|(name, value)| (*name, value.as_str()));
            Some(ResultXml::new().map("Attributes", attributes))
        }
        _ => None,
    });
    Ok((asked(command), answer))
}

/// The protocol and the endpoint of a subscriber.
fn endpoint_of(subscriber: &Subscriber) -> (&'static str, String) {
    match &subscriber.http_endpoint {
        Some(server) => (server.protocol(), without_password(&server.url)),
        None => ("sqs", arn_of_queue(&subscriber.subscription.queue)),
    }
}

fn attributes(subscriber: &Subscriber) -> Vec<(&'static str, String)> {
    let Subscriber {
        topic,
        id,
        subscription,
        ..
    } = subscriber;
    let account = &topic.account;
    let (protocol, endpoint) = endpoint_of(subscriber);
    let mut attributes = vec![
        ("SubscriptionArn", arn::arn_of_subscription(topic, *id)),
        ("TopicArn", arn_of_topic(topic)),
        ("Owner", account.clone()),
        ("Protocol", protocol.to_owned()),
        ("Endpoint", endpoint),
        // Terraform waits until this is false.
        (
            "PendingConfirmation",
            (!subscriber.is_confirmed()).to_string(),
        ),
        (
            "ConfirmationWasAuthenticated",
            subscriber.was_authenticated().to_string(),
        ),
        (
            "RawMessageDelivery",
            (subscription.form == DeliveryFormat::Raw).to_string(),
        ),
        (
            "SubscriptionPrincipal",
            format!(
                "arn:{}:iam::{account}:user/zonemq",
                partition_of(&topic.region)
            ),
        ),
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

pub(crate) fn list(
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(Command, ResponseEncoder), Error> {
    let of = SubscriptionsOf::Account {
        account: caller.account.clone(),
        region: caller.region.clone(),
    };
    page(of, input, caller)
}

pub(crate) fn list_by_topic(
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(Command, ResponseEncoder), Error> {
    let topic = arn::topic(input.text("TopicArn"), "TopicArn", &caller.region)?;
    page(SubscriptionsOf::Topic(topic), input, caller)
}

fn page(
    of: SubscriptionsOf,
    input: &Parameters,
    caller: &RequestCaller,
) -> Result<(Command, ResponseEncoder), Error> {
    let after = input.given("NextToken").map(|token| {
        let last = after(token)?;
        let last = arn::subscription(Some(&last), &caller.region);
        last.map_err(|_| Error::invalid("NextToken"))
    });
    let command = TopicCommand::ListSubscriptions {
        of,
        after: after.transpose()?,
        limit: PAGE,
    };
    let answer = encode(|outcome| match outcome {
        TopicOutcome::Subscriptions { found, more } => {
            let arn = |it: &Subscriber| arn::arn_of_subscription(&it.topic, it.id);
            let last = found.last().filter(|_| more);
            let token = last.map(|last| BASE64.encode(arn(last)));
            let members = found.iter().map(|subscriber| {
                let (protocol, endpoint) = endpoint_of(subscriber);
                let arn = if subscriber.is_confirmed() {
                    arn(subscriber)
                } else {
                    "PendingConfirmation".to_owned()
                };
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
    Ok((asked(command), answer))
}
