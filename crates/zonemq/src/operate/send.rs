//! `zonemq send` and `zonemq publish`: one message from the command line, without an SDK.

use std::io::{self, IsTerminal, Read};
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use zonemq_world::real::RealWorld;
use zonemq_world::{Random, World};

use crate::client::status::best_node;
use crate::client::view::View;
use crate::failure::Failure;
use crate::http::{Client, no_response};
use crate::options::{ClusterArgs, seconds};
use crate::terminal::output::print_line;

/// The time limit of a request, which is longer than a node waits for a leader by default.
const TIMEOUT: Duration = Duration::from_mins(1);
/// The largest body. No queue or topic accepts more.
const MAX_BODY_BYTES: u64 = 1 << 20;

#[derive(Args, Debug)]
pub(crate) struct SendArgs {
    /// Name of the queue
    queue: String,
    #[command(flatten)]
    message: MessageArgs,
    /// Seconds until the message can be received, up to 900, or a time such as `10s`
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    delay: Option<u32>,
}

#[derive(Args, Debug)]
pub(crate) struct PublishArgs {
    /// Name of the topic
    topic: String,
    #[command(flatten)]
    message: MessageArgs,
    /// Subject of the message
    #[arg(long, value_name = "TEXT")]
    subject: Option<String>,
}

#[derive(Args, Debug)]
struct MessageArgs {
    /// Body of the message [default: the standard input]
    body: Option<String>,
    /// A message attribute, as `colour=red` or with its type as `price:Number=12`. Can be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = attribute)]
    attribute: Vec<Attribute>,
    /// Message group id [default for FIFO: default]
    #[arg(long, value_name = "ID")]
    group: Option<String>,
    /// Message deduplication id [default for FIFO: a random one]
    #[arg(long, value_name = "ID")]
    deduplication_id: Option<String>,
    /// Create the queue or topic if it does not exist
    #[arg(long)]
    create: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Clone, Debug)]
struct Attribute {
    name: String,
    data_type: String,
    value: String,
}

fn attribute(text: &str) -> Result<Attribute, String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE, as in colour=red")?;
    let (name, data_type) = name.split_once(':').unwrap_or((name, "String"));
    Ok(Attribute { name: name.to_owned(), data_type: data_type.to_owned(), value: value.to_owned() })
}

/// The parameters of a request in the Query protocol.
type Parameters = Vec<(String, String)>;

fn parameter(name: &str, value: &(impl ToString + ?Sized)) -> (String, String) {
    (name.to_owned(), value.to_string())
}

pub(crate) async fn send(args: SendArgs) -> Result<(), Failure> {
    let name = &args.queue;
    let mut message = args.message.parameters(name, "MessageBody", "MessageAttribute")?;
    let sqs = Service::of(&args.message.cluster, "sqs").await?;
    let mut queue = vec![parameter("QueueName", name)];
    let url = match sqs.call("GetQueueUrl", &queue, "QueueUrl").await? {
        Some(url) => Some(url),
        None if args.message.create => {
            if is_fifo(name) {
                queue.extend([parameter("Attribute.1.Name", "FifoQueue"), parameter("Attribute.1.Value", "true")]);
            }
            sqs.call("CreateQueue", &queue, "QueueUrl").await?
        }
        None => None,
    };
    let url = sqs.required(url, "queue", name).await?;
    message.push(parameter("QueueUrl", &url));
    message.extend(args.delay.map(|seconds| parameter("DelaySeconds", &seconds)));
    let id = sqs.call("SendMessage", &message, "MessageId").await?;
    print_line!("{}", sqs.required(id, "queue", name).await?);
    Ok(())
}

pub(crate) async fn publish(args: PublishArgs) -> Result<(), Failure> {
    let name = &args.topic;
    let mut message = args.message.parameters(name, "Message", "MessageAttributes.entry")?;
    let sns = Service::of(&args.message.cluster, "sns").await?;
    let mut arn = sns.find_topic(name).await?;
    if arn.is_none() && args.message.create {
        let mut topic = vec![parameter("Name", name)];
        if is_fifo(name) {
            topic.extend([
                parameter("Attributes.entry.1.key", "FifoTopic"),
                parameter("Attributes.entry.1.value", "true"),
            ]);
        }
        arn = sns.call("CreateTopic", &topic, "TopicArn").await?;
    }
    let arn = sns.required(arn, "topic", name).await?;
    message.push(parameter("TopicArn", &arn));
    message.extend(args.subject.map(|subject| parameter("Subject", &subject)));
    let id = sns.call("Publish", &message, "MessageId").await?;
    print_line!("{}", sns.required(id, "topic", name).await?);
    Ok(())
}

fn is_fifo(name: &str) -> bool {
    name.strip_suffix(".fifo").is_some()
}

impl MessageArgs {
    /// The message for this queue or topic. SQS and SNS have different names for its `body` and its `attributes`.
    fn parameters(&self, to: &str, body: &str, attributes: &str) -> Result<Parameters, Failure> {
        let mut all = vec![parameter(body, &self.body.clone().map_or_else(read_input, Ok)?)];
        for (number, it) in (1..).zip(&self.attribute) {
            let kind = if it.data_type.starts_with("Binary") { "Value.BinaryValue" } else { "Value.StringValue" };
            let parts = [("Name", &it.name), ("Value.DataType", &it.data_type), (kind, &it.value)];
            all.extend(parts.map(|(part, value)| parameter(&format!("{attributes}.{number}.{part}"), value)));
        }
        let random = || format!("{:016x}", RealWorld::new().random().next_u64());
        let group = self.group.clone().or_else(|| is_fifo(to).then(|| "default".to_owned()));
        let deduplication_id = self.deduplication_id.clone().or_else(|| is_fifo(to).then(random));
        all.extend(group.map(|id| parameter("MessageGroupId", &id)));
        all.extend(deduplication_id.map(|id| parameter("MessageDeduplicationId", &id)));
        Ok(all)
    }
}

fn read_input() -> Result<String, Failure> {
    if io::stdin().is_terminal() {
        return Err(Failure::usage("the body is missing: give it as an argument, or through a pipe"));
    }
    let mut body = Vec::new();
    io::stdin()
        .take(MAX_BODY_BYTES + 1)
        .read_to_end(&mut body)
        .map_err(|error| anyhow!("the standard input cannot be read: {error}"))?;
    if body.len() as u64 > MAX_BODY_BYTES {
        return Err(Failure::usage("the body is longer than 1 MiB"));
    }
    String::from_utf8(body)
        .map_err(|_| Failure::usage("the body is not UTF-8 text: convert it, or encode it with base64"))
}

/// A server error is tried again, as SDKs do, unless the node itself has already tried for a while.
const ATTEMPTS: u32 = 3;
const RETRY_WITHIN: Duration = Duration::from_secs(2);

/// SQS or SNS at one node, in its default region.
struct Service {
    name: &'static str,
    region: String,
    url: String,
    client: Client,
}

impl Service {
    async fn of(cluster: &ClusterArgs, name: &'static str) -> Result<Service, Failure> {
        let view = View::of(cluster).await?;
        let node = best_node(&view).await?;
        let status: Value = serde_json::from_str(&view.get_text(node, "/admin/status").await?)?;
        let region = status["region"].as_str().unwrap_or("us-east-1").to_owned();
        Ok(Service { name, region, url: node.url("/"), client: view.client.with_timeout(TIMEOUT) })
    }

    /// One element of the response; `None` if the queue or topic does not exist.
    async fn call(&self, action: &str, parameters: &Parameters, wanted: &str) -> Result<Option<String>, Failure> {
        let response = self.request(action, parameters).await?;
        Ok(response.and_then(|xml| elements(&xml, wanted).next()))
    }

    async fn request(&self, action: &str, parameters: &Parameters) -> Result<Option<String>, Failure> {
        let version = if self.name == "sqs" { "2012-11-05" } else { "2010-03-31" };
        let mut form = vec![format!("Action={action}&Version={version}")];
        form.extend(
            parameters.iter().map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC))),
        );
        let form = form.join("&");
        let began = std::time::Instant::now();
        let mut attempts = 0;
        let response = loop {
            let response = self.client.call(&self.url, (self.name, &self.region), form.clone()).await;
            let response = response.map_err(|error| no_response(&self.url, error))?;
            attempts += 1;
            if !response.status.is_server_error() || attempts == ATTEMPTS || began.elapsed() > RETRY_WITHIN {
                break response;
            }
        };
        if response.status.is_success() {
            return Ok(Some(response.text));
        }
        let code = elements(&response.text, "Code").next().unwrap_or_default();
        if code.ends_with("NonExistentQueue") || code == "NotFound" {
            return Ok(None);
        }
        let why = elements(&response.text, "Message")
            .next()
            .map_or_else(|| response.message(), |why| format!("{code}: {why}"));
        Err(if response.status.is_client_error() { Failure::Usage(why) } else { anyhow!(why).into() })
    }

    /// Returns the value in `found`, or the error for a missing queue or topic.
    async fn required(&self, found: Option<String>, kind: &str, name: &str) -> Result<String, Failure> {
        if let Some(found) = found {
            return Ok(found);
        }
        let url = format!("{}admin/near-match?{kind}={}", self.url, utf8_percent_encode(name, NON_ALPHANUMERIC));
        let advice = self.client.get(&url).await.ok().filter(|it| it.status.is_success() && !it.text.is_empty());
        let advice = advice.map_or_default(|it| format!(". {}", it.text));
        Err(Failure::Usage(format!("there is no {kind} {name}: add --create to create it{advice}")))
    }

    async fn find_topic(&self, name: &str) -> Result<Option<String>, Failure> {
        let mut next = Vec::new();
        loop {
            let page = self.request("ListTopics", &next).await?.unwrap_or_default();
            let found = elements(&page, "TopicArn").find(|arn| arn.rsplit(':').next() == Some(name));
            match (found, elements(&page, "NextToken").next()) {
                (None, Some(token)) => next = vec![parameter("NextToken", &token)],
                (found, _) => return Ok(found),
            }
        }
    }
}

/// The texts of all elements with this name, in a response of our own server.
fn elements(xml: &str, name: &str) -> impl Iterator<Item = String> + use<> {
    let parsed = roxmltree::Document::parse(xml).ok();
    let found = parsed.iter().flat_map(roxmltree::Document::descendants).filter(|it| it.has_tag_name(name));
    found.filter_map(|it| Some(it.text()?.to_owned())).collect::<Vec<_>>().into_iter()
}
