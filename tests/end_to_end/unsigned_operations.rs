//! With authentication on, unsigned requests get only the access that `docs/security.md` lists, even from localhost or
//! through a proxy.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::SocketAddr;

use reqwest::Client;
use reqwest::header::{CONTENT_TYPE, HeaderMap};
use serde_json::{Value, json};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::{FORM, JSON};
use zonemq_tests::web;

use super::path_access::{console_session, proxy_to, rows};

const ACCOUNT: &str = "000000000000";

/// A valid request for one operation.
struct Call {
    operation: &'static str,
    is_of_topics: bool,
    input: Value,
}

/// Calls a node without an SDK, which would sign.
struct Caller {
    node: SocketAddr,
    http: Client,
    headers: HeaderMap,
}

impl Caller {
    async fn call(&self, asked: &Call) -> (u16, String) {
        let Call { operation, input, .. } = asked;
        let url = format!("http://{}/", self.node);
        let call = self.http.post(url).headers(self.headers.clone());
        let call = if asked.is_of_topics {
            let input: BTreeMap<String, String> = serde_json::from_value(input.clone()).expect("texts");
            let mut form = format!("Action={operation}&Version=2010-03-31");
            for (name, value) in input {
                // Writing to a string cannot fail.
                let _ = write!(form, "&{name}=");
                for byte in value.bytes() {
                    let _ = write!(form, "%{byte:02X}");
                }
            }
            call.header(CONTENT_TYPE, FORM).body(form)
        } else {
            let call = call.header("x-amz-target", format!("AmazonSQS.{operation}"));
            call.header(CONTENT_TYPE, JSON).body(input.to_string())
        };
        let answer = call.send().await.expect("an answer");
        let status = answer.status().as_u16();
        (status, answer.text().await.expect("text"))
    }

    /// The answer of SQS to a call that is allowed.
    async fn asked(&self, operation: &'static str, input: Value) -> Value {
        let call = Call { operation, is_of_topics: false, input };
        let (status, answer) = self.call(&call).await;
        assert_eq!(status, 200, "{operation}: {answer}");
        serde_json::from_str(&answer).unwrap_or_default()
    }

    /// The answer of SNS to a call that is allowed.
    async fn asked_of_topics(&self, operation: &'static str, input: Value) -> String {
        let call = Call { operation, is_of_topics: true, input };
        let (status, answer) = self.call(&call).await;
        assert_eq!(status, 200, "{operation}: {answer}");
        answer
    }
}

/// All operations that the page names, and whether they are of SNS.
fn operations() -> impl Iterator<Item = (&'static str, bool)> {
    let is_operation = |documented_access: &str| {
        ["if the ", "never", "with the link"].iter().any(|it| documented_access.starts_with(it))
    };
    let rows = rows().filter(move |(_, _, cells)| cells.len() == 1 && is_operation(cells[0]));
    rows.flat_map(|(first, names, _)| {
        let names = names.into_iter();
        let names = names.filter(|name| name.starts_with(|it: char| it.is_ascii_uppercase()));
        names.map(move |name| (name, first.starts_with("SNS: ")))
    })
}

/// One resource of each kind that operations refer to.
struct Resources {
    queue: String,
    dead_letters: String,
    receipt: String,
    task: String,
    topic: String,
    subscription: String,
}

impl Resources {
    async fn made_by(operator: &Caller) -> Resources {
        let create = async |name: &str| {
            let made = operator.asked("CreateQueue", json!({ "QueueName": name })).await;
            made["QueueUrl"].as_str().expect("a URL").to_owned()
        };
        let queue = create("orders").await;
        let dead_letters = create("dead").await;
        let redrive = json!({ "deadLetterTargetArn": arn("sqs", "dead"), "maxReceiveCount": 9 });
        let attributes = json!({ "RedrivePolicy": redrive.to_string() });
        let set = json!({ "QueueUrl": queue, "Attributes": attributes });
        operator.asked("SetQueueAttributes", set).await;
        let send = json!({ "QueueUrl": queue, "MessageBody": "one" });
        operator.asked("SendMessage", send).await;
        let receive = json!({ "QueueUrl": queue, "VisibilityTimeout": 600 });
        let received = operator.asked("ReceiveMessage", receive).await;
        let receipt = received["Messages"][0]["ReceiptHandle"].as_str();
        // A task that goes on for as long as it is needed here.
        for _ in 0..10 {
            let entries = (0..10).map(|id| json!({ "Id": id.to_string(), "MessageBody": "one" }));
            let entries: Vec<Value> = entries.collect();
            let send = json!({ "QueueUrl": dead_letters, "Entries": entries });
            operator.asked("SendMessageBatch", send).await;
        }
        let start = json!({
            "SourceArn": arn("sqs", "dead"),
            "DestinationArn": arn("sqs", "orders"),
            "MaxNumberOfMessagesPerSecond": 1,
        });
        let started = operator.asked("StartMessageMoveTask", start).await;
        let topic = arn("sns", "news");
        for (operation, input) in [
            ("CreateTopic", json!({ "Name": "news" })),
            ("Subscribe", json!({ "TopicArn": topic, "Protocol": "sqs", "Endpoint": arn("sqs", "orders") })),
        ] {
            operator.asked_of_topics(operation, input).await;
        }
        let listed = operator.asked_of_topics("ListSubscriptions", json!({})).await;
        let subscription = listed.split("<SubscriptionArn>").nth(1).expect("it is there");
        Resources {
            receipt: receipt.expect("a receipt").to_owned(),
            task: started["TaskHandle"].as_str().expect("a task").to_owned(),
            subscription: subscription.split('<').next().expect("an end").to_owned(),
            queue,
            dead_letters,
            topic,
        }
    }

    /// Lets everybody do everything that a policy can allow to everybody.
    async fn open(&self, operator: &Caller) {
        let policy = |action: &str, resource: &str| {
            let statement = json!({
                "Effect": "Allow", "Principal": "*", "Action": action, "Resource": resource,
            });
            json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string()
        };
        for (url, name) in [(&self.queue, "orders"), (&self.dead_letters, "dead")] {
            let attributes = json!({ "Policy": policy("SQS:*", &arn("sqs", name)) });
            let set = json!({ "QueueUrl": url, "Attributes": attributes });
            operator.asked("SetQueueAttributes", set).await;
        }
        let policy = policy("SNS:*", &self.topic);
        let set = json!({ "TopicArn": self.topic, "AttributeName": "Policy", "AttributeValue": policy });
        operator.asked_of_topics("SetTopicAttributes", set).await;
    }

    /// A request for each operation, in an order in which each could be done.
    fn requests(&self) -> Vec<Call> {
        let asked = |is_of_topics| move |(operation, input)| Call { operation, is_of_topics, input };
        let of_queues = self.of_queues().into_iter().map(asked(false));
        let of_topics = self.of_topics().into_iter().map(asked(true));
        of_queues.chain(of_topics).collect()
    }

    fn of_queues(&self) -> Vec<(&'static str, Value)> {
        let Resources { queue, dead_letters, receipt, task, .. } = self;
        let source = arn("sqs", "dead");
        let hidden = json!({ "Id": "a", "ReceiptHandle": receipt, "VisibilityTimeout": 600 });
        let gone = json!({ "Id": "a", "ReceiptHandle": receipt });
        vec![
            ("GetQueueUrl", json!({ "QueueName": "orders" })),
            ("GetQueueAttributes", json!({ "QueueUrl": queue, "AttributeNames": ["All"] })),
            ("ListDeadLetterSourceQueues", json!({ "QueueUrl": dead_letters })),
            ("SendMessage", json!({ "QueueUrl": queue, "MessageBody": "two" })),
            ("SendMessageBatch", json!({ "QueueUrl": queue, "Entries": [{ "Id": "a", "MessageBody": "three" }] })),
            ("ReceiveMessage", json!({ "QueueUrl": queue })),
            (
                "ChangeMessageVisibility",
                json!({ "QueueUrl": queue, "ReceiptHandle": receipt, "VisibilityTimeout": 600 }),
            ),
            ("ChangeMessageVisibilityBatch", json!({ "QueueUrl": queue, "Entries": [hidden] })),
            ("DeleteMessageBatch", json!({ "QueueUrl": queue, "Entries": [gone] })),
            ("DeleteMessage", json!({ "QueueUrl": queue, "ReceiptHandle": receipt })),
            ("PurgeQueue", json!({ "QueueUrl": queue })),
            ("ListQueues", json!({})),
            ("TagQueue", json!({ "QueueUrl": queue, "Tags": { "a": "b" } })),
            ("ListQueueTags", json!({ "QueueUrl": queue })),
            ("UntagQueue", json!({ "QueueUrl": queue, "TagKeys": ["a"] })),
            (
                "AddPermission",
                json!({ "QueueUrl": queue, "Label": "a", "AWSAccountIds": ["222222222222"], "Actions": ["SendMessage"] }),
            ),
            ("RemovePermission", json!({ "QueueUrl": queue, "Label": "a" })),
            ("SetQueueAttributes", json!({ "QueueUrl": queue, "Attributes": { "VisibilityTimeout": "40" } })),
            ("ListMessageMoveTasks", json!({ "SourceArn": source })),
            ("CancelMessageMoveTask", json!({ "TaskHandle": task })),
            ("StartMessageMoveTask", json!({ "SourceArn": source })),
            ("CreateQueue", json!({ "QueueName": "other" })),
            ("DeleteQueue", json!({ "QueueUrl": dead_letters })),
        ]
    }

    fn of_topics(&self) -> Vec<(&'static str, Value)> {
        let Resources { topic, subscription, .. } = self;
        vec![
            ("GetTopicAttributes", json!({ "TopicArn": topic })),
            ("ListSubscriptionsByTopic", json!({ "TopicArn": topic })),
            ("ListTopics", json!({})),
            ("ListSubscriptions", json!({})),
            ("Publish", json!({ "TopicArn": topic, "Message": "one" })),
            (
                "PublishBatch",
                json!({
                    "TopicArn": topic,
                    "PublishBatchRequestEntries.member.1.Id": "a",
                    "PublishBatchRequestEntries.member.1.Message": "one",
                }),
            ),
            ("Subscribe", json!({ "TopicArn": topic, "Protocol": "sqs", "Endpoint": arn("sqs", "orders") })),
            ("GetSubscriptionAttributes", json!({ "SubscriptionArn": subscription })),
            (
                "SetSubscriptionAttributes",
                json!({
                    "SubscriptionArn": subscription,
                    "AttributeName": "RawMessageDelivery",
                    "AttributeValue": "true",
                }),
            ),
            (
                "SetTopicAttributes",
                json!({ "TopicArn": topic, "AttributeName": "DisplayName", "AttributeValue": "News" }),
            ),
            ("TagResource", json!({ "ResourceArn": topic, "Tags.member.1.Key": "a", "Tags.member.1.Value": "b" })),
            ("ListTagsForResource", json!({ "ResourceArn": topic })),
            ("UntagResource", json!({ "ResourceArn": topic, "TagKeys.member.1": "a" })),
            (
                "AddPermission",
                json!({
                    "TopicArn": topic,
                    "Label": "a",
                    "AWSAccountId.member.1": "222222222222",
                    "ActionName.member.1": "Publish",
                }),
            ),
            ("RemovePermission", json!({ "TopicArn": topic, "Label": "a" })),
            ("CreateTopic", json!({ "Name": "other" })),
            ("DeleteTopic", json!({ "TopicArn": topic })),
        ]
    }
}

fn arn(service: &str, name: &str) -> String {
    format!("arn:aws:{service}:us-east-1:{ACCOUNT}:{name}")
}

/// What the page says of an operation without a signature.
fn documented_access(operation: &str, is_of_topics: bool) -> &'static str {
    let mut found =
        rows().filter(|(first, names, _)| first.starts_with("SNS: ") == is_of_topics && names.contains(&operation));
    let (_, _, cells) = found.next().expect(operation);
    cells[0]
}

#[tokio::test(flavor = "multi_thread")]
async fn unsigned_requests_succeed_only_where_a_policy_allows_them() {
    let cluster = TestCluster::start_with(&["--auth", "on", "--zones", "a"]);
    let node = cluster.api(1);
    let caller = |node, headers| Caller { node, http: web::client(), headers };
    let operator = caller(node, console_session(&cluster, node).await);
    let stranger = caller(node, HeaderMap::new());
    let proxied = caller(proxy_to(node).await, HeaderMap::new());

    let resources = Resources::made_by(&operator).await;
    let requests = resources.requests();
    for (name, is_of_topics) in operations() {
        // The link in a notification is its own authorization.
        let is_linked = documented_access(name, is_of_topics) == "with the link in a message";
        let mut asked = requests.iter().map(|it| (it.operation, it.is_of_topics));
        assert!(is_linked || asked.any(|it| it == (name, is_of_topics)), "{name} is not tried");
    }
    for request in &requests {
        for caller in [&stranger, &proxied] {
            let (status, answer) = caller.call(request).await;
            assert_eq!(status, 403, "{}: {answer}", request.operation);
        }
    }
    resources.open(&operator).await;
    for request in &requests {
        let (status, answer) = stranger.call(request).await;
        let is_refused = documented_access(request.operation, request.is_of_topics) == "never";
        let expected = if is_refused { 403 } else { 200 };
        assert_eq!(status, expected, "{}: {answer}", request.operation);
        if is_refused {
            let (status, answer) = operator.call(request).await;
            assert_eq!(status, 200, "{}: {answer}", request.operation);
        }
    }
}
