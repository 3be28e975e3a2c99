//! Tests that queues and topics in several queue groups behave as one service. The simulator tests them with faults.

mod cluster;
mod config;

use std::time::Duration;

use serde_json::{Value, json};

use cluster::{Cluster, queue_arn, topic_arn};

impl Cluster {
    async fn create(&self, queue: &str, attributes: Value) -> Result<Value, String> {
        let input = json!({"QueueName": queue, "Attributes": attributes});
        self.sqs("CreateQueue", input).await
    }

    async fn send(&self, queue: &str, body: &str) {
        let input = json!({"QueueUrl": self.url(queue), "MessageBody": body});
        self.sqs("SendMessage", input).await.unwrap();
    }

    /// The bodies that a receive returns. They are visible again at once.
    async fn receive(&self, queue: &str, wait_seconds: u32) -> Vec<Value> {
        let input = json!({
            "QueueUrl": self.url(queue),
            "MaxNumberOfMessages": 10,
            "VisibilityTimeout": 0,
            "WaitTimeSeconds": wait_seconds,
        });
        let response = self.sqs("ReceiveMessage", input).await.unwrap();
        let messages = response["Messages"].as_array().into_iter().flatten();
        messages.map(|message| message["Body"].clone()).collect()
    }

    async fn subscribe(&self, topic: &str, queue: &str) -> Result<String, String> {
        self.sns("CreateTopic", &[("Name", topic)]).await?;
        let input = [
            ("TopicArn", &*topic_arn(topic)),
            ("Protocol", "sqs"),
            ("Endpoint", &queue_arn(queue)),
            ("Attributes.entry.1.key", "RawMessageDelivery"),
            ("Attributes.entry.1.value", "true"),
        ];
        self.sns("Subscribe", &input).await
    }

    /// Returns the id of the message.
    async fn publish(&self, topic: &str, body: &str) -> String {
        let input = [("TopicArn", &*topic_arn(topic)), ("Message", body)];
        let response = self.sns("Publish", &input).await.unwrap();
        response.split_once("<MessageId>").unwrap().1[..36].to_owned()
    }

    /// Asks for a path below `/admin` until the response is as wanted. The replicas of a node may lag behind.
    async fn shown(&self, path: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        let asking = async {
            loop {
                let response = self.try_admin(&format!("/admin/{path}"), None).await;
                let shown = response.map(|text| serde_json::from_str(&text).unwrap());
                if let Some(shown) = shown.ok().filter(&is_wanted) {
                    return shown;
                }
            }
        };
        tokio::time::timeout(Duration::from_secs(30), asking).await.expect(path)
    }

    async fn start_move(&self, source: &str, destination: &str) -> Result<Value, String> {
        let input = json!({"SourceArn": queue_arn(source), "DestinationArn": queue_arn(destination)});
        self.sqs("StartMessageMoveTask", input).await
    }
}

fn dead_letters_to(queue: &str) -> Value {
    let policy = json!({"deadLetterTargetArn": queue_arn(queue), "maxReceiveCount": 1});
    json!({"RedrivePolicy": policy.to_string()})
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, String>, words: &str) {
    let error = result.unwrap_err();
    assert!(error.contains(words), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn published_dead_lettered_and_redriven_messages_reach_other_queue_groups() {
    let cluster = Cluster::start(&[("news", "fruit"), ("fruit", "dead"), ("dead", "basket")]).await;
    for queue in ["dead", "basket"] {
        cluster.create(queue, json!({})).await.unwrap();
    }
    cluster.create("fruit", dead_letters_to("dead")).await.unwrap();
    cluster.subscribe("news", "fruit").await.unwrap();
    cluster.publish("news", "apple").await;
    assert_eq!(cluster.receive("fruit", 20).await, ["apple"]);
    assert_eq!(cluster.receive("fruit", 0).await, [""; 0]);
    assert_eq!(cluster.receive("dead", 20).await, ["apple"]);
    cluster.start_move("dead", "basket").await.unwrap();
    assert_eq!(cluster.receive("basket", 20).await, ["apple"]);

    // The letter returns from a deleted queue, and leaves again when the queue is back.
    let input = json!({"QueueUrl": cluster.url("dead")});
    cluster.sqs("DeleteQueue", input).await.unwrap();
    cluster.send("fruit", "pear").await;
    for _ in 0..3 {
        assert_eq!(cluster.receive("fruit", 20).await, ["pear"]);
    }
    cluster.create("dead", json!({})).await.unwrap();
    while cluster.receive("dead", 1).await != ["pear"] {
        cluster.receive("fruit", 0).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn referenced_queue_and_its_policy_are_checked_by_its_own_queue_group() {
    let cluster = Cluster::start(&[("news", "locked"), ("fruit", "dead"), ("dead", "locked")]).await;
    let missing = "Dead letter target does not exist";
    assert_refused(cluster.create("fruit", dead_letters_to("dead")).await, missing);
    let input = json!({"QueueUrl": cluster.url("fruit"), "Attributes": dead_letters_to("dead")});
    assert_refused(cluster.sqs("SetQueueAttributes", input).await, "QueueDoesNotExist");

    cluster.create("dead", json!({})).await.unwrap();
    assert_refused(cluster.start_move("dead", "locked").await, "ResourceNotFound");
    cluster.create("basket", json!({})).await.unwrap();
    assert_refused(cluster.start_move("dead", "basket").await, "Dead Letter Queue");

    cluster.create("fruit", dead_letters_to("dead")).await.unwrap();
    let statement = json!({"Effect": "Deny", "Principal": "*", "Action": "sqs:SendMessage", "Resource": "*"});
    let policy = json!({"Version": "2012-10-17", "Statement": [statement]});
    cluster.create("locked", json!({"Policy": policy.to_string()})).await.unwrap();
    assert_refused(cluster.start_move("dead", "locked").await, "explicit deny");
    assert_refused(cluster.subscribe("news", "locked").await, "explicit deny");

    // A queue that exists can be created again, whatever has become of its dead-letter queue.
    let input = json!({"QueueUrl": cluster.url("dead")});
    cluster.sqs("DeleteQueue", input).await.unwrap();
    cluster.create("fruit", dead_letters_to("dead")).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn list_requests_metrics_clock_advance_and_reset_cover_all_queue_groups() {
    let cluster = Cluster::start(&[("q-00", "q-01"), ("q-00", "dead")]).await;
    cluster.create("dead", json!({})).await.unwrap();
    let names: Vec<String> = (0..20).map(|number| format!("q-{number:02}")).collect();
    for name in &names {
        cluster.create(name, dead_letters_to("dead")).await.unwrap();
        cluster.subscribe(name, name).await.unwrap();
    }
    let urls: Vec<String> = names.iter().map(|name| cluster.url(name)).collect();
    for (action, mut input, field) in [
        ("ListQueues", json!({"QueueNamePrefix": "q"}), "QueueUrls"),
        ("ListDeadLetterSourceQueues", json!({"QueueUrl": cluster.url("dead")}), "queueUrls"),
    ] {
        input["MaxResults"] = 7.into();
        for (at, expected) in urls.chunks(7).enumerate() {
            let page = cluster.sqs(action, input.clone()).await.unwrap();
            assert_eq!(page[field], json!(expected));
            assert_eq!(page["NextToken"].is_null(), at == 2);
            input["NextToken"] = page["NextToken"].clone();
        }
    }
    for action in ["ListTopics", "ListSubscriptions"] {
        let page = cluster.sns(action, &[]).await.unwrap();
        let indexes = names.iter().map(|name| page.find(&topic_arn(name)));
        assert!(indexes.collect::<Option<Vec<_>>>().unwrap().is_sorted());
    }

    for name in &names {
        let input = json!({"QueueUrl": cluster.url(name), "MessageBody": "late", "DelaySeconds": 900});
        cluster.sqs("SendMessage", input).await.unwrap();
    }
    let advance = json!({"millis": 900_000});
    cluster.admin("/admin/clock/advance", Some(advance)).await;
    for name in &names {
        assert_eq!(cluster.receive(name, 0).await, ["late"]);
    }

    let metrics = cluster.admin("/metrics", None).await;
    assert!(names.iter().all(|name| metrics.contains(name)));
    let deleted = cluster.admin("/admin/reset", Some(json!({}))).await;
    assert_eq!(deleted, json!({"queues": 21, "topics": 20}).to_string());
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leaderless_queue_group_fails_list_requests_but_blocks_no_other_group() {
    let cluster = Cluster::start(&[("news", "fruit"), ("news", "basket"), ("fruit", "basket")]).await;
    for queue in ["fruit", "basket"] {
        cluster.create(queue, json!({})).await.unwrap();
        cluster.subscribe("news", queue).await.unwrap();
    }
    cluster.stop_group_of("fruit").await;
    let others = async {
        cluster.publish("news", "apple").await;
        assert_eq!(cluster.receive("basket", 20).await, ["apple"]);
    };
    let (listed, ()) = tokio::join!(cluster.sqs("ListQueues", json!({})), others);
    assert_refused(listed, "ServiceUnavailable");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn peek_shows_messages_in_transit_between_queue_groups() {
    let apart = [("news", "fruit"), ("news", "basket"), ("fruit", "basket")];
    let cluster = Cluster::start(&apart).await;
    cluster.create("fruit", json!({})).await.unwrap();
    cluster.create("basket", dead_letters_to("fruit")).await.unwrap();
    for queue in ["fruit", "basket"] {
        cluster.subscribe("news", queue).await.unwrap();
    }
    cluster.shown("queues/fruit/messages", |_| true).await;
    cluster.stop_group_of("fruit").await;
    let event = json!({"specversion": "1.0", "id": "apple"}).to_string();
    let published = cluster.publish("news", &event).await;
    let trace = cluster
        .shown(&format!("messages/{published}"), |it| it["copies"] != json!([]) && it["on_its_way_to"] != json!([]))
        .await;
    assert_eq!([&trace["copies"], &trace["on_its_way_to"]], [&json!(["basket"]), &json!(["fruit"])]);
    let trace = cluster.shown("correlations/apple", |_| true).await;
    assert_eq!(trace["events"].as_array().map(Vec::len), Some(1));
    assert_eq!(trace["events"][0]["held_by"], json!(["basket"]));

    assert_eq!(cluster.receive("basket", 20).await, [&*event]);
    assert_eq!(cluster.receive("basket", 0).await, [""; 0]);
    let peeked = cluster.shown("queues/fruit/messages", |it| !it["in_channels"][1].is_null()).await;
    let waiting = [0, 1].map(|at| ["from", "to", "body"].map(|field| &peeked["in_channels"][at][field]));
    assert_eq!(waiting, [["news", "fruit", &event], ["basket", "fruit", &event]]);
    let letter = &peeked["in_channels"][1]["id"];
    let of_source = cluster.shown("queues/basket/messages", |_| true).await;
    assert_eq!(of_source["in_channels"][0]["id"], *letter);
    let trace = cluster.shown(&format!("messages/{}", letter.as_str().unwrap()), |_| true).await;
    assert_eq!(trace["on_its_way_to"], json!(["fruit"]));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_cluster_still_requires_signatures_after_queue_groups_are_bootstrapped() {
    let cluster = Cluster::start(&[]).await;
    assert_eq!(cluster.unsigned().await, 403);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn subscription_token_is_accepted_with_a_topic_arn_of_another_queue_group() {
    let topic = "news";
    let missing = "fruit";
    let cluster = Cluster::start(&[(topic, missing)]).await;
    cluster.sns("CreateTopic", &[("Name", topic)]).await.unwrap();
    let endpoint = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", endpoint.local_addr().unwrap());
    let (topic_arn, missing_arn) = (topic_arn(topic), topic_arn(missing));
    let subscribe = [("TopicArn", &*topic_arn), ("Protocol", "http"), ("Endpoint", &url)];
    cluster.sns("Subscribe", &subscribe).await.unwrap();
    let confirm = async |token: &str| {
        let input = [("TopicArn", &*missing_arn), ("Token", token)];
        cluster.sns("ConfirmSubscription", &input).await
    };
    let refused = confirm(&"0".repeat(32)).await.unwrap_err();
    assert!(refused.contains("Invalid parameter: Token"), "{refused}");
    let confirmed = confirm(&cluster.token_of(topic).await).await.unwrap();
    assert!(confirmed.contains(&format!("{topic_arn}:")), "{confirmed}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_of_many_queues_do_not_wait_for_one_commit_each() {
    let cluster = Cluster::start(&[]).await;
    let mut queries = Vec::new();
    for name in (0..100).map(|number| format!("q{number}")) {
        cluster.create(&name, json!({})).await.unwrap();
        let metric = json!({
            "Namespace": "AWS/SQS",
            "MetricName": "ApproximateNumberOfMessagesVisible",
            "Dimensions": [{"Name": "QueueName", "Value": name}],
        });
        let statistic = json!({"Metric": metric, "Period": 60, "Stat": "Maximum"});
        queries.push(json!({"Id": name, "MetricStat": statistic}));
    }
    let input = json!({"MetricDataQueries": queries, "StartTime": 0, "EndTime": 60});
    let (response, entries) = cluster.metric_data(input).await;
    assert_eq!(response["MetricDataResults"].as_array().unwrap().len(), 100);
    assert!(entries < 90, "{entries}");
    cluster.stop().await;
}
