//! Applies the queue file (`--queues`): creates its queues and topics, and updates existing ones to its values. Anything
//! that the file does not mention is left unchanged. The changes are made as SQS and SNS requests, which are decoded and
//! executed like those of a client, so the same validation applies.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::Ipv4Addr;
use std::time::Duration;

use axum::http::header::CONTENT_TYPE;
use axum::http::{Request, request};
use bytes::Bytes;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use zonemq_queue::cluster::requester::{Transport, VerifiedIdentity};
use zonemq_queue::command::{Command, CommandError, Cooldown, Outcome};
use zonemq_queue::ids::TopicKey;
use zonemq_queue::queues::attributes::{AttributeChanges, Change, RedrivePolicy};
use zonemq_queue::topics::command::{Subscriber, SubscriptionsOf, TopicCommand, TopicOutcome};
use zonemq_queue::topics::endpoint::{EndpointAddress, Scheme};
use zonemq_sns::HasOtherAttributes;
use zonemq_sqs::shared::{arn_of_queue, arn_of_topic};
use zonemq_sqs::{Defaults, Identity, OutcomeCode};

use super::bulk::run_all;
use super::context::ApiContext;
use super::execution;
use super::service_call::{self, Call};
use crate::access::authentication::verified_caller;
use crate::config::setup::{Attributes, QueueDefinition, TopicDefinition, is_fifo, is_http_endpoint};
use crate::routing::dispatcher::Unavailable;

const REDRIVE: &str = "RedrivePolicy";
const RETENTION: &str = "MessageRetentionPeriod";
const RULES_PAUSE: Duration = Duration::from_millis(100);

/// Why a file cannot be applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApplyError {
    #[error("the {what} cannot be created: {why}")]
    Refused { what: String, why: String },
    #[error(
        "the queue {queue} keeps messages for {stored} s, and {wanted} s could delete some: change its \
         MessageRetentionPeriod with SetQueueAttributes first, or start without the existing data"
    )]
    ShorterRetention { queue: String, stored: u64, wanted: u64 },
}

/// An error response of SQS or SNS to one of this module's requests.
#[derive(Debug)]
struct Refusal {
    code: &'static str,
    message: String,
    /// Whether the topic or subscription already exists with different attributes.
    is_for_other_attributes: bool,
}

impl Refusal {
    fn because(why: impl Display) -> Refusal {
        Refusal { code: "", message: why.to_string(), is_for_other_attributes: false }
    }

    fn into_error(self, what: String) -> ApplyError {
        let why = self.message;
        ApplyError::Refused { what, why }
    }
}

/// Applies the node's queue file, if it has one. If the file would shorten the retention of an existing queue, which could
/// delete messages, fails before anything is changed.
pub(crate) async fn apply(node: &ApiContext) -> Result<(), ApplyError> {
    let Some(file) = &node.config.setup.file else {
        return Ok(());
    };
    let queue_error = |name: &str, refusal: Refusal| refusal.into_error(format!("queue {name}"));
    let checks = file.queues.iter().map(|(name, queue)| async move {
        let stored = attributes_of(node, name).await;
        let stored = stored.map_err(|it| queue_error(name, it))?;
        let check = |stored| check_retention(name, stored, &queue.attributes);
        stored.as_ref().map(check).transpose()?;
        Ok(stored)
    });
    let existing = run_all(checks.collect()).await?;
    let queues = file.queues.iter().zip(existing).map(|((name, queue), stored)| async move {
        let queue = &mut queue.clone();
        queue.attributes.remove(REDRIVE);
        let result = match &stored {
            Some(stored) => update_queue(node, name, queue, stored).await,
            None => create_queue(node, name, queue).await,
        };
        result.map_err(|it| queue_error(name, it))
    });
    run_all(queues.collect()).await?;
    // Redrive policies are set when all dead-letter queues exist.
    let policies = file.queues.iter().map(|(name, queue)| async move {
        let set = set_dead_letters(node, name, queue).await;
        set.map_err(|it| queue_error(name, it))
    });
    run_all(policies.collect()).await?;
    apply_topics(node, &file.topics).await
}

/// Creates a missing queue from a template of the file. The template's dead-letter queue is created and set too, unless it
/// is this queue itself.
pub(crate) async fn create_on_demand(
    node: &ApiContext,
    name: &str,
    template: &QueueDefinition,
) -> Result<(), ApplyError> {
    let creating = async {
        create_queue(node, name, template).await?;
        let target = template.dead_letters.as_ref().map(|(target, _)| target);
        let Some(target) = target.filter(|it| *it != name) else {
            return Ok(());
        };
        if attributes_of(node, target).await?.is_none() {
            let own = node.config.setup.file.as_ref().and_then(|file| file.template(target));
            create_queue(node, target, own.unwrap_or(template)).await?;
        }
        if is_fifo(target) != is_fifo(name) {
            tracing::warn!(
                queue = name,
                dead_letter_queue = target,
                "AWS would refuse this pair, because only one is FIFO"
            );
        }
        set_dead_letters(node, name, template).await
    };
    let created: Result<(), Refusal> = creating.await;
    created.map_err(|refusal| refusal.into_error(format!("queue {name}")))
}

fn check_retention(name: &str, stored: &Value, wanted: &Attributes) -> Result<(), ApplyError> {
    let stored = stored[RETENTION].as_str().and_then(|it| it.parse().ok());
    let wanted = wanted.get(RETENTION).and_then(|it| it.parse().ok());
    match (stored, wanted) {
        (Some(stored), Some(wanted)) if wanted < stored => {
            Err(ApplyError::ShorterRetention { queue: name.to_owned(), stored, wanted })
        }
        _ => Ok(()),
    }
}

/// Returns all attributes of a queue, or `None` if the queue does not exist.
async fn attributes_of(node: &ApiContext, name: &str) -> Result<Option<Value>, Refusal> {
    let input = json!({ "QueueUrl": name, "AttributeNames": ["All"] });
    match sqs(node, "GetQueueAttributes", &input).await {
        Ok(mut output) => Ok(Some(output["Attributes"].take())),
        Err(refusal) if refusal.code.ends_with("NonExistentQueue") || name.is_empty() => Ok(None),
        Err(refusal) => Err(refusal),
    }
}

async fn create_queue(node: &ApiContext, name: &str, queue: &QueueDefinition) -> Result<(), Refusal> {
    let input = json!({ "QueueName": name, "Attributes": queue.attributes, "tags": queue.tags });
    sqs(node, "CreateQueue", &input).await.map(drop)
}

async fn update_queue(node: &ApiContext, name: &str, queue: &QueueDefinition, stored: &Value) -> Result<(), Refusal> {
    let mut changed = queue.attributes.clone();
    changed.retain(|name, value| match stored[name].as_str() {
        Some(stored) => stored != value,
        // Standard queues do not report `FifoQueue`, and it cannot be set, so `false` is no change.
        None => (name.as_str(), value.as_str()) != ("FifoQueue", "false"),
    });
    if !changed.is_empty() {
        let input = json!({ "QueueUrl": name, "Attributes": changed });
        sqs(node, "SetQueueAttributes", &input).await?;
    }
    if !queue.tags.is_empty() {
        let input = json!({ "QueueUrl": name, "Tags": queue.tags });
        sqs(node, "TagQueue", &input).await?;
    }
    Ok(())
}

async fn set_dead_letters(node: &ApiContext, name: &str, queue: &QueueDefinition) -> Result<(), Refusal> {
    if let Some((target, max_receive_count)) = &queue.dead_letters
        && is_fifo(target) != is_fifo(name)
        && node.config.setup.file.as_ref().is_some_and(|file| file.is_of_elasticmq)
    {
        let dead_letter_queue = node.default_queue(target);
        let policy = RedrivePolicy { dead_letter_queue, max_receive_count: *max_receive_count };
        return set_dead_letters_of_other_type(node, name, policy).await;
    }
    let dead_letter_policy = queue.dead_letters.as_ref().map(|(target, max_receive_count)| {
        let target = arn_of_queue(&node.default_queue(target));
        json!({ "deadLetterTargetArn": target, "maxReceiveCount": max_receive_count }).to_string()
    });
    let Some(policy) = dead_letter_policy.as_ref().or(queue.attributes.get(REDRIVE)) else {
        return Ok(());
    };
    let input = json!({ "QueueUrl": name, "Attributes": { REDRIVE: policy } });
    sqs(node, "SetQueueAttributes", &input).await.map(drop)
}

/// Pairs a FIFO queue with a standard queue, as only ElasticMQ allows. The SQS protocol would refuse this request.
async fn set_dead_letters_of_other_type(node: &ApiContext, name: &str, policy: RedrivePolicy) -> Result<(), Refusal> {
    let changes = AttributeChanges { redrive_policy: Some(Change::Set(policy)), ..AttributeChanges::default() };
    let command = Command::SetQueueAttributes { queue: node.default_queue(name), changes: Box::new(changes) };
    let deadline = Instant::now() + node.config.request_timeout;
    loop {
        match node.dispatcher.execute_borrowed(&command, None).await.map_err(Refusal::because)? {
            // The data of the last release gets the rules for this pair shortly after the start.
            Err(CommandError::DeadLetterQueueOfOtherType) if Instant::now() < deadline => sleep(RULES_PAUSE).await,
            reply => return reply.map(drop).map_err(Refusal::because),
        }
    }
}

async fn apply_topics(node: &ApiContext, topics: &BTreeMap<String, TopicDefinition>) -> Result<(), ApplyError> {
    let key = |name: &str| TopicKey {
        account: node.defaults.account.clone(),
        region: node.defaults.region.clone(),
        name: name.to_owned(),
    };
    let mut creations = vec![];
    let mut subscriptions = vec![];
    let mut confirmations = vec![];
    for (name, topic) in topics {
        creations.push(async move {
            let created = create_topic(node, &key(name), &topic.attributes).await;
            created.map_err(|it| it.into_error(format!("topic {name}")))
        });
        for (subscriber, attributes) in &topic.subscribers {
            subscriptions.push(async move {
                let result = subscribe(node, &arn_of_topic(&key(name)), subscriber, attributes).await;
                let shown = EndpointAddress::from(subscriber.as_str());
                result.map_err(|it| it.into_error(format!("subscription of {shown} to the topic {name}")))
            });
        }
        confirmations.push(async move {
            let confirmed = confirm_endpoints(node, &key(name), topic).await;
            confirmed.map_err(|it| it.into_error(format!("subscriptions to the topic {name}")))
        });
    }
    run_all(creations).await?;
    run_all(subscriptions).await?;
    run_all(confirmations).await.map(drop)
}

async fn create_topic(node: &ApiContext, key: &TopicKey, attributes: &Attributes) -> Result<(), Refusal> {
    match sns(node, "CreateTopic", &[("Name", &key.name)], attributes).await {
        Err(refusal) if refusal.is_for_other_attributes => {
            let arn = arn_of_topic(key);
            let mut attributes = attributes.clone();
            attributes.remove("FifoTopic");
            set_each(node, "SetTopicAttributes", ("TopicArn", &arn), &attributes).await
        }
        created => created.map(drop),
    }
}

async fn subscribe(node: &ApiContext, topic: &str, subscriber: &str, attributes: &Attributes) -> Result<(), Refusal> {
    let (protocol, endpoint) = match Scheme::of(subscriber) {
        Some(scheme) => (scheme.as_str(), subscriber.to_owned()),
        None => ("sqs", arn_of_queue(&node.default_queue(subscriber))),
    };
    let input =
        [("TopicArn", topic), ("Protocol", protocol), ("Endpoint", &endpoint), ("ReturnSubscriptionArn", "true")];
    match sns(node, "Subscribe", &input, attributes).await {
        Err(refusal) if refusal.is_for_other_attributes => {
            let existing = sns(node, "Subscribe", &input, &Attributes::new()).await?;
            let arn = element(&existing, "SubscriptionArn").unwrap_or_default();
            let subscription = ("SubscriptionArn", arn.as_str());
            set_each(node, "SetSubscriptionAttributes", subscription, attributes).await
        }
        result => result.map(drop),
    }
}

/// Confirms the subscriptions of the file's HTTP endpoints on their behalf. The operator has named these endpoints, and
/// they may start only after the server is ready.
async fn confirm_endpoints(node: &ApiContext, key: &TopicKey, topic: &TopicDefinition) -> Result<(), Refusal> {
    if !topic.subscribers.keys().any(|it| is_http_endpoint(it)) {
        return Ok(());
    }
    let stored = subscribers(node, key).await.map_err(Refusal::because)?;
    for endpoint in stored.into_iter().filter_map(|it| it.http_endpoint) {
        if topic.subscribers.contains_key(endpoint.url.unmasked()) && !endpoint.confirmation.is_given() {
            let arn = arn_of_topic(key);
            let token = endpoint.token.to_string();
            let input = [("TopicArn", arn.as_str()), ("Token", &token)];
            sns(node, "ConfirmSubscription", &input, &Attributes::new()).await?;
        }
    }
    Ok(())
}

/// The stored subscriptions of a topic.
pub(crate) async fn subscribers(node: &ApiContext, topic: &TopicKey) -> Result<Vec<Subscriber>, Unavailable> {
    let list =
        TopicCommand::ListSubscriptions { of: SubscriptionsOf::Topic(topic.clone()), after: None, limit: u16::MAX };
    Ok(match ask_topics(node, list).await? {
        Some(TopicOutcome::Subscriptions { found, .. }) => found,
        _ => Vec::new(),
    })
}

/// Executes a command about topics, and returns its outcome, or `None` if the command was rejected.
pub(crate) async fn ask_topics(node: &ApiContext, command: TopicCommand) -> Result<Option<TopicOutcome>, Unavailable> {
    let command = Command::Topic(Box::new(command));
    Ok(match node.dispatcher.execute(command, None).await? {
        Ok(Outcome::Topic(outcome)) => Some(*outcome),
        _ => None,
    })
}

/// Sets attributes one at a time, as SNS requires. A filter policy and its scope must fit each other after each step, so an
/// attribute that is refused is tried again after the others.
async fn set_each(
    node: &ApiContext,
    action: &str,
    resource: (&str, &str),
    attributes: &Attributes,
) -> Result<(), Refusal> {
    let mut refused = Vec::new();
    let no_others = Attributes::new();
    for (name, value) in attributes {
        let input = [resource, ("AttributeName", name), ("AttributeValue", value)];
        if sns(node, action, &input, &no_others).await.is_err() {
            refused.push(input);
        }
    }
    for input in refused {
        sns(node, action, &input, &no_others).await?;
    }
    Ok(())
}

async fn sqs(node: &ApiContext, operation: &str, input: &Value) -> Result<Value, Refusal> {
    let request = Request::post("/")
        .header(CONTENT_TYPE, "application/x-amz-json-1.0")
        .header("x-amz-target", format!("AmazonSQS.{operation}"));
    let output = call(node, request, input.to_string()).await?;
    Ok(serde_json::from_str(&output).unwrap_or_default())
}

async fn sns(
    node: &ApiContext,
    action: &str,
    parameters: &[(&str, &str)],
    attributes: &Attributes,
) -> Result<String, Refusal> {
    let entries = (1..).zip(attributes).flat_map(|(number, (name, value))| {
        let entry = format!("Attributes.entry.{number}");
        [(format!("{entry}.key"), name), (format!("{entry}.value"), value)]
    });
    let form = form_urlencoded::Serializer::new(String::new())
        .extend_pairs([("Action", action), ("Version", "2010-03-31")])
        .extend_pairs(parameters)
        .extend_pairs(entries)
        .finish();
    let request = Request::post("/").header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    call(node, request, form).await
}

/// Executes a request as the operator, and returns the body of the response.
async fn call(node: &ApiContext, request: request::Builder, body: String) -> Result<String, Refusal> {
    let request = request.body(Bytes::from(body));
    let request = request.expect("the path and the headers are valid constants");
    let defaults = Defaults {
        // A reset may have deleted the queues just now, and they must be created again without the usual wait.
        cooldown: Cooldown::Off,
        is_for_tests: false,
        ..node.defaults.clone()
    };
    let identity = if node.authenticator.requires_signatures() {
        Identity::Signed {
            account: defaults.account.clone(),
            access_key: "queue-file".to_owned(),
            region: defaults.region.clone(),
            who: VerifiedIdentity::Root,
        }
    } else {
        Identity::Unverified
    };
    let response = match service_call::decode(&request, &defaults, &identity) {
        Ok(mut call) => {
            // The missing address is how `webhooks` tells the file's subscriptions from those of clients. It asks for
            // no confirmation of the file's subscriptions.
            if let Call::Topics(call) = &mut call {
                call.forget_called_address();
            }
            let by = verified_caller(identity, Transport::default(), &defaults).map(Box::new);
            // Boxed, because thousands of these futures may wait for their turn.
            let answering = execution::answer(node, Ipv4Addr::LOCALHOST.into(), call, by, "");
            let answered = Box::pin(answering).await;
            answered.unwrap_or_else(|missed| missed.into_response(""))
        }
        Err(failure) => failure.into_response(""),
    };
    let body = String::from_utf8_lossy(response.body()).into_owned();
    if response.status().is_success() {
        return Ok(body);
    }
    let json: Value = serde_json::from_str(&body).unwrap_or_default();
    let in_json = json["message"].as_str().or(json["Message"].as_str());
    let message = in_json.map(str::to_owned).or_else(|| element(&body, "Message"));
    Err(Refusal {
        code: OutcomeCode::of(&response).0,
        message: message.unwrap_or(body),
        is_for_other_attributes: response.extensions().get::<HasOtherAttributes>().is_some(),
    })
}

/// The text of the first element of this name in a response of SNS.
fn element(xml: &str, name: &str) -> Option<String> {
    let (_, after) = xml.split_once(&format!("<{name}>"))?;
    let (text, _) = after.split_once('<')?;
    let escapes = [("&quot;", "\""), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
    let unescape = |text: String, (from, to): &(&str, &str)| text.replace(from, to);
    Some(escapes.iter().fold(text.to_owned(), unescape))
}
