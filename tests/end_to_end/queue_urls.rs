//! A queue URL contains no region, but still identifies its queue on every node.

use reqwest::Method;
use serde_json::{Value, json};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;

use super::path_access::console_session;

const MISSING: &str = "AWS.SimpleQueueService.NonExistentQueue";

#[tokio::test(flavor = "multi_thread")]
async fn unsigned_request_finds_a_queue_in_the_default_region_or_by_unique_name() {
    // Half of these nodes have no replica of the queue.
    let cluster = TestCluster::start_with(&["--nodes-per-zone", "2", "--queue-groups", "2"]);
    let first = Api::of(&cluster, 1);
    let create = async |region| {
        let client = first.claiming("key", region, "sqs");
        let created = client.call("CreateQueue", &json!({"QueueName": "orders"})).await;
        created.value()["QueueUrl"].take()
    };
    let url = create("eu-west-1").await;
    assert_eq!(url, format!("http://{}/000000000000/orders", first.address));
    let send = json!({"QueueUrl": url, "MessageBody": "m"});
    for id in 1..=6 {
        let node = Api::of(&cluster, id);
        node.call("SendMessage", &send).await.value();
        let peek = "/_aws/sqs/messages?QueueUrl=http://h/000000000000/orders";
        let (_, seen) = node.page(Method::GET, peek).await;
        assert_eq!(seen.matches("<Body>m<").count() as u64, id, "{seen}");
    }
    let with_region = json!({"QueueUrl": "http://h/queue/us-east-1/000000000000/orders"});
    let of_emulator = json!({"QueueUrl": "http://h/queue/orders"});
    for other in [with_region, of_emulator] {
        let refused = first.call("PurgeQueue", &other).await;
        refused.assert_json_error("QueueDoesNotExist", MISSING, 400);
    }

    create("eu-west-2").await;
    let ambiguous = first.call("SendMessage", &send).await;
    ambiguous.assert_json_error("QueueDoesNotExist", MISSING, 400);

    create("us-east-1").await;
    let describe = json!({"QueueUrl": url, "AttributeNames": ["QueueArn"]});
    let found = first.call("GetQueueAttributes", &describe).await.value();
    let arn = "arn:aws:sqs:us-east-1:000000000000:orders";
    assert_eq!(found["Attributes"]["QueueArn"], arn);
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_queue_error_names_the_region_that_has_such_a_queue() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let node = Api::of(&cluster, 1);
    let orders = json!({"QueueName": "orders"});
    let owner = node.claiming("111111111111", "eu-west-1", "sqs");
    owner.call("CreateQueue", &orders).await.value();
    let place = "exists in region eu-west-1 of account 111111111111";
    let in_json = node.call("GetQueueUrl", &orders).await;
    in_json.assert_json_error("QueueDoesNotExist", MISSING, 400);
    assert!(in_json.body.contains(place), "{in_json:?}");
    let in_xml = node.get("/?Action=GetQueueUrl&QueueName=orders").await;
    assert!(in_xml.body.contains(place), "{in_xml:?}");
    let nowhere = node.call("GetQueueUrl", &json!({"QueueName": "x"})).await;
    assert!(nowhere.body.contains("not exist.\""), "{nowhere:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn with_auth_on_public_queues_are_found_and_errors_reveal_no_regions() {
    let cluster = TestCluster::start_with(&["--zones", "a", "--auth", "on"]);
    let (id, secret) = &cluster.access_key(&["keys", "root"]);
    let client = zonemq_tests::client::connect_as(cluster.api(1), id, secret);
    let everybody = json!({"Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage", "Resource": "*",
    }]});
    let node = Api::of(&cluster, 1);
    for (name, policy, status) in [("public", Some(everybody), 200), ("private", None, 403)] {
        let policy = policy.as_ref().map(Value::to_string);
        let attributes = policy.map(|it| [("Policy".into(), it)].into());
        let create = client.create_queue().queue_name(name);
        let region = aws_sdk_sqs::config::Region::new("eu-west-1");
        let elsewhere = aws_sdk_sqs::Config::builder().region(region);
        let create = create.set_attributes(attributes).customize();
        let created = create.config_override(elsewhere).send().await;
        let send = json!({"QueueUrl": created.expect("created").queue_url, "MessageBody": "m"});
        let answer = node.call("SendMessage", &send).await;
        assert_eq!(answer.status, status, "{answer:?}");
    }
    let operator = console_session(&cluster, node.address).await;
    let ask = node.request(Method::GET, "/?Action=GetQueueUrl&QueueName=private");
    let missing = zonemq_tests::raw_http::answer(ask.headers(operator)).await;
    assert!(missing.body.contains(MISSING), "{missing:?}");
    assert!(!missing.body.contains("eu-west-1"), "{missing:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn region_in_a_queue_url_is_tried_before_the_region_of_the_signature() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let api = Api::of(&cluster, 1);
    let client = api.claiming("key", "us-west-1", "sqs");
    let url = "http://sqs.eu-west-2.localhost.localstack.cloud:4566/000000000000/orders";
    let describe = json!({"QueueUrl": url, "AttributeNames": ["QueueArn"]});
    for region in ["us-west-1", "eu-west-2"] {
        api.claiming("key", region, "sqs").call("CreateQueue", &json!({"QueueName": "orders"})).await.value();
        let found = client.call("GetQueueAttributes", &describe).await.value();
        assert_eq!(found["Attributes"]["QueueArn"], format!("arn:aws:sqs:{region}:000000000000:orders"));
    }
}
