//! Compatibility with the files, scripts, readiness checks and queue URLs of ElasticMQ and LocalStack
//! (`docs/migrate.md`).

use std::fmt::Write as _;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::{Value, json};
use tempfile::TempDir;
use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;

const WITHIN: Duration = Duration::from_mins(1);
const TOPIC: &str = "arn:aws:sns:us-east-1:000000000000:events";

/// `zonemq test` in a folder with some files, from the moment at which its port is known.
struct Server {
    process: Child,
    folder: TempDir,
    api: Api,
}

impl Server {
    async fn start(files: &[(&str, &str)], options: &str) -> Server {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, text) in files {
            let file = folder.path().join(name);
            fs::create_dir_all(file.parent().expect("a parent")).expect("writable");
            fs::write(&file, text).expect("writable");
            if name.starts_with("bin/") {
                fs::set_permissions(file, fs::Permissions::from_mode(0o755)).expect("ours");
            }
        }
        let path = format!("{}/bin:/usr/bin:/bin", folder.path().display());
        let process = binary::command()
            .args("test --local --port 0 --json --stop-with-input".split(' '))
            .args(options.split_whitespace())
            .current_dir(folder.path())
            .env_clear()
            .env("TMPDIR", folder.path())
            .env("PATH", path)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn();
        let address = until(async || {
            let mut entries = fs::read_dir(folder.path()).ok()?.flatten();
            let text = entries.find_map(|it| fs::read(it.path().join("cluster.json")).ok())?;
            let cluster: Value = serde_json::from_slice(&text).ok()?;
            cluster["nodes"][0]["api"].as_str()?.parse().ok()
        });
        Server { api: Api::at(address.await), process: process.expect("it starts"), folder }
    }

    /// Waits for the first response with status 200, and returns its body.
    async fn until_ok(&self, path: &str) -> String {
        until(async || {
            let response = self.api.request(Method::GET, path).send().await.ok()?;
            response.error_for_status().ok()?.text().await.ok()
        })
        .await
    }

    async fn ready(files: &[(&str, &str)], options: &str) -> Server {
        let server = Server::start(files, options).await;
        server.until_ok("/_localstack/init/ready").await;
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        let _ = self.process.wait();
    }
}

async fn until<T>(ask: impl AsyncFn() -> Option<T>) -> T {
    let deadline = Instant::now() + WITHIN;
    loop {
        if let Some(found) = ask().await {
            return found;
        }
        assert!(Instant::now() < deadline, "not within {WITHIN:?}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

async fn attributes(api: &Api, url: &str) -> Value {
    let input = json!({"QueueUrl": url, "AttributeNames": ["All"]});
    api.call("GetQueueAttributes", &input).await.value()["Attributes"].take()
}

async fn sns(api: &Api, form: &str) -> String {
    let answer = api.form("/", format!("Version=2010-03-31&{form}")).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.body
}

async fn publish(api: &Api, message: &str) {
    sns(api, &format!("Action=Publish&TopicArn={TOPIC}&Message={message}")).await;
}

async fn receive(api: &Api, url: &str) -> Value {
    let received = api.call("ReceiveMessage", &json!({"QueueUrl": url})).await;
    received.value()["Messages"][0]["Body"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn server_reports_ready_only_after_the_queue_file_is_applied() {
    let mut file = "[topics.events]\nsubscribers.last = {}\n".to_owned();
    (0..30).for_each(|number| writeln!(file, "[queues.a{number}]").expect("written"));
    for sign in ["/health", "/", "/_localstack/health", "/?Action=ListQueues"] {
        let server = Server::start(&[("q.toml", &file)], "--queues q.toml").await;
        server.until_ok(sign).await;
        // This path does not wait for the file.
        let (_, topics) = server.api.page(Method::GET, "/admin/topics").await;
        assert!(topics.contains("last"), "after {sign}: {topics}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_queues_from_an_elasticmq_config_are_found_by_name_alone() {
    let file = "aws { region = us-west-2, accountId = \"123456789012\" }\nqueues { orders { delay = 5s } }";
    let server = Server::ready(&[("q.conf", file)], "--queues q.conf").await;
    let arn = "arn:aws:sqs:us-west-2:123456789012:orders";
    let elsewhere = server.api.claiming("x", "eu-central-1", "sqs");
    let worker = server.api.claiming("111111111111", "eu-central-1", "sqs");
    let orders = json!({"QueueName": "orders"});
    let own = json!({"QueueName": "own"});
    elsewhere.call("CreateQueue", &orders).await.value();
    for client in [&server.api, &elsewhere, &worker] {
        let response = client.call("GetQueueUrl", &orders).await.value();
        let response = response["QueueUrl"].as_str().expect("a URL");
        for url in [response, "http://h/queue/orders", "http://h/000000000000/orders"] {
            assert_eq!(attributes(client, url).await["QueueArn"], arn, "{url}");
        }
    }

    elsewhere.call("CreateQueue", &own).await.value();
    assert_eq!(worker.call("GetQueueUrl", &own).await.status, 400);
    let url = |name| format!("http://{}/123456789012/{name}", server.api.address);
    let listed = elsewhere.call("ListQueues", &json!({})).await.value();
    assert_eq!(listed["QueueUrls"], json!([url("orders"), url("own")]));

    worker.call("CreateQueue", &orders).await.value();
    let separate = "arn:aws:sqs:eu-central-1:111111111111:orders";
    assert_eq!(attributes(&worker, "orders").await["QueueArn"], separate);

    let server = Server::ready(&[("q.conf", file)], "--queues q.conf --region us-east-1").await;
    let arn = "arn:aws:sqs:us-east-1:123456789012:orders";
    assert_eq!(attributes(&server.api, "orders").await["QueueArn"], arn);
}

#[tokio::test(flavor = "multi_thread")]
async fn arn_with_the_name_of_a_queue_from_an_elasticmq_config_means_that_queue() {
    let file = "aws { region = us-west-2, accountId = \"123456789012\" }\nqueues { orders {}, dead {} }";
    let server = Server::ready(&[("q.conf", file)], "--queues q.conf --queue-groups 3").await;
    let client = |key, service| server.api.claiming(key, "us-east-1", service);
    let sqs = client("x", "sqs");
    let topics = client("x", "sns");
    let topic = topics.create_topic("events", &[]).await;
    let guessed = |name| format!("arn:aws:sqs:us-east-1:000000000000:{name}");
    topics.subscribe_raw(&topic, &guessed("orders")).await;
    topics.publish(&topic, "published").await;
    assert_eq!(receive(&sqs, "orders").await, "published");

    let real = attributes(&sqs, "dead").await["QueueArn"].take();
    let redrive = |target: &Value| {
        let policy = json!({"deadLetterTargetArn": target, "maxReceiveCount": 1});
        json!({"RedrivePolicy": policy.to_string()})
    };
    let own = json!({"QueueName": "own", "Attributes": redrive(&real)});
    sqs.call("CreateQueue", &own).await.value();
    let of_file = json!({"QueueUrl": "orders", "Attributes": redrive(&guessed("dead").into())});
    sqs.call("SetQueueAttributes", &of_file).await.value();
    let send = json!({"QueueUrl": "own", "MessageBody": "poison"});
    sqs.call("SendMessage", &send).await.value();
    for _ in 0..2 {
        let at_once = json!({"QueueUrl": "own", "VisibilityTimeout": 0});
        sqs.call("ReceiveMessage", &at_once).await.value();
    }
    assert_eq!(attributes(&sqs, "dead").await["ApproximateNumberOfMessages"], "1");
    sqs.call("StartMessageMoveTask", &json!({"SourceArn": real})).await.value();
    let returned = json!({"QueueUrl": "own", "WaitTimeSeconds": 20});
    let returned = sqs.call("ReceiveMessage", &returned).await.value();
    assert_eq!(returned["Messages"][0]["Body"], "poison");
}

#[tokio::test(flavor = "multi_thread")]
async fn other_accounts_keep_their_own_arns_beside_an_elasticmq_config() {
    let file = "aws.region = us-west-2\nqueues { orders {}, dead {} }";
    let server = Server::ready(&[("q.conf", file)], "--queues q.conf").await;
    let worker = server.api.claiming("111111111111", "us-east-1", "sqs");
    let own = |name| format!("arn:aws:sqs:us-east-1:111111111111:{name}");
    let create = async |api: &Api, name: &str, attribute: &str, value: Value| {
        let input = json!({"QueueName": name, "Attributes": {attribute: value.to_string()}});
        api.call("CreateQueue", &input).await.status
    };
    let redrive = json!({"deadLetterTargetArn": own("dead"), "maxReceiveCount": 1});

    // The subscription and the redrive allow policy both name a queue that does not exist yet.
    let topics = server.api.claiming("111111111111", "us-east-1", "sns");
    let topic = "arn:aws:sns:us-east-1:111111111111:events";
    sns(&topics, "Action=CreateTopic&Name=events").await;
    let queue = format!("Protocol=sqs&Endpoint={}", own("orders"));
    sns(&topics, &format!("Action=Subscribe&TopicArn={topic}&{queue}")).await;
    let allowed = json!({"redrivePermission": "byQueue", "sourceQueueArns": [own("orders")]});
    assert_eq!(create(&worker, "dead", "RedriveAllowPolicy", allowed).await, 200);
    assert_eq!(create(&worker, "orders", "RedrivePolicy", redrive.clone()).await, 200);

    // Another account subscribes the queue, which now exists.
    let shared = server.api.create_topic("events", &[]).await;
    server.api.subscribe(&shared, &own("orders"), &[]).await;
    server.api.publish(&shared, "shared").await;
    sns(&topics, &format!("Action=Publish&TopicArn={topic}&Message=own")).await;
    assert_eq!(attributes(&worker, "orders").await["ApproximateNumberOfMessages"], "2");

    let stranger = server.api.claiming("222222222222", "us-east-1", "sqs");
    assert_eq!(create(&stranger, "orders", "RedrivePolicy", redrive).await, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn start_names_each_stored_setting_that_has_left_the_queue_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("q.toml").display().to_string();
    let before = "[queues.orders]\nattributes = { DelaySeconds = 10, VisibilityTimeout = 5 }\ntags.team = 'shop'\n\
                  dead_letters = { queue = 'dead', after = 3 }\n[queues.'jobs.fifo']\n[topics.old]\n\
                  [topics.'news.fifo']\nsubscribers.'jobs.fifo' = {}\n\
                  [topics.events]\nattributes.DisplayName = 'Events'\nsubscribers.dead = {}\n\
                  subscribers.orders = { raw = true, filter = { kind = ['paid'] } }\n";
    fs::write(&file, before).expect("writable");
    let mut cluster = TestCluster::start_with(&["--zones", "a", "--queues", &file]);
    cluster.down();
    let named_at_start = || {
        let up = cluster.zonemq(&["up", "--detach", "--port", "0", "--queues", &file]);
        assert!(up.status.success(), "{up:?}");
        cluster.stdout(&["down"]);
        String::from_utf8(up.stderr).expect("UTF-8")
    };
    assert_eq!(named_at_start(), "");
    let after = "[queues.orders]\nattributes.VisibilityTimeout = 7\n[topics.'news.fifo']\n\
                 subscribers.'jobs.fifo' = {}\n[topics.events]\nsubscribers.orders = { raw = true }\n";
    fs::write(&file, after).expect("writable");
    let named = named_at_start();
    assert_eq!(
        named.lines().skip(1).map(str::trim).collect::<Vec<_>>(),
        [
            "queue orders: DelaySeconds, RedrivePolicy, tag \"team\"",
            "topic events: DisplayName, subscription of dead",
            "subscription of orders to events: FilterPolicy",
            "queues: dead",
            "topics: old",
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn fifo_queue_of_an_elasticmq_config_can_have_a_standard_dead_letter_queue() {
    let file = "queues.jobs { fifo = true, deadLettersQueue { name = failed, maxReceiveCount = 1 } }";
    let server = Server::ready(&[("q.conf", file)], "--queues q.conf").await;
    let api = &server.api;
    let send =
        json!({"QueueUrl": "jobs.fifo", "MessageBody": "m", "MessageGroupId": "g", "MessageDeduplicationId": "d"});
    api.call("SendMessage", &send).await.value();
    api.call("ReceiveMessage", &json!({"QueueUrl": "jobs.fifo", "VisibilityTimeout": 0})).await.value();
    assert_eq!(api.call("ReceiveMessage", &json!({"QueueUrl": "jobs.fifo"})).await.value(), json!({}));
    assert_eq!(receive(api, "failed").await, "m");

    let policy = attributes(api, "jobs.fifo").await["RedrivePolicy"].take();
    let set = json!({"QueueUrl": "jobs.fifo", "Attributes": {"RedrivePolicy": policy}});
    let refused = api.call("SetQueueAttributes", &set).await;
    assert!(refused.body.contains("must be same type of queue"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn elasticmq_config_can_enable_creating_queues_on_first_use() {
    let file = "auto-create-queues { enabled = true, template { defaultVisibilityTimeout = 7s } }";
    let server = Server::ready(&[("q.conf", file)], "--queues q.conf").await;
    let elsewhere = server.api.claiming("x", "eu-central-1", "sqs");
    let send = json!({"QueueUrl": "http://h/queue/new", "MessageBody": "m"});
    elsewhere.call("SendMessage", &send).await.value();
    assert_eq!(receive(&server.api, "new").await, "m");
    let fifo = attributes(&server.api, "new.fifo").await;
    assert_eq!(fifo["FifoQueue"], "true");
    assert_eq!(fifo["VisibilityTimeout"], "7");
}

#[tokio::test(flavor = "multi_thread")]
async fn reset_can_recreate_the_queues_and_topics_of_the_queue_file() {
    let file = "[topics.events]\nsubscribers.orders = { raw = true }\n";
    let server = Server::ready(&[("q.toml", file)], "--queues q.toml --aws-cooldowns on").await;
    let api = &server.api;
    publish(api, "before").await;
    let other = json!({"QueueName": "other"});
    api.call("CreateQueue", &other).await.value();
    let (status, text) = api.page(Method::POST, "/admin/reset?recreate").await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(api.call("GetQueueUrl", &other).await.status, 400);
    publish(api, "after").await;
    assert_eq!(receive(api, "orders").await, "after");
    api.page(Method::POST, "/admin/reset").await;
    assert_eq!(api.call("ListQueues", &json!({})).await.value(), json!({}));
}

#[tokio::test(flavor = "multi_thread")]
async fn resets_at_the_same_moment_all_succeed() {
    let file = "[topics.events]\nsubscribers.orders = { raw = true }\n";
    let server = Server::ready(&[("q.toml", file)], "--queues q.toml").await;
    let reset = async || server.api.page(Method::POST, "/admin/reset?recreate").await;
    for _ in 0..30 {
        for (status, text) in <[_; 3]>::from(tokio::join!(reset(), reset(), reset())) {
            assert_eq!(status, 200, "{text}");
        }
    }
    publish(&server.api, "after").await;
    assert_eq!(receive(&server.api, "orders").await, "after");
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_queue_file_is_applied_unless_it_could_delete_messages() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("q.toml").display().to_string();
    let write = |seconds: u32, retention: u32, subscriber: &str| {
        let text = format!(
            "[queues.a]\nattributes.VisibilityTimeout = {seconds}\n\
             [queues.orders]\nattributes.MessageRetentionPeriod = {retention}\n\
             [topics.events]\nattributes.DisplayName = 'v{seconds}'\nsubscribers.a = {subscriber}\n"
        );
        fs::write(&file, text).expect("writable");
    };
    write(10, 600, "{ filter = { kind = ['never'] } }");
    let mut cluster = TestCluster::start_with(&["--queues", &file]);
    cluster.down();
    let in_body = "attributes.FilterPolicyScope = 'MessageBody'";
    write(20, 900, &format!("{{ raw = true, filter = {{ a.b = [1] }}, {in_body} }}"));
    cluster.up(&["--queues", &file]);
    let api = Api::of(&cluster, 3);
    assert_eq!(attributes(&api, "a").await["VisibilityTimeout"], "20");
    let topic = sns(&api, &format!("Action=GetTopicAttributes&TopicArn={TOPIC}")).await;
    assert!(topic.contains("v20"), "{topic}");
    publish(&api, r#"{"a":{"b":1}}"#).await;
    assert_eq!(receive(&api, "a").await, r#"{"a":{"b":1}}"#);
    cluster.down();

    write(30, 60, "{}");
    let refused = cluster.zonemq(&["up", "--queues", &file]);
    let why = String::from_utf8_lossy(&refused.stderr);
    assert!(why.contains("orders keeps messages for 900 s"), "{why}");
    cluster.up(&[]);
    let api = Api::of(&cluster, 1);
    assert_eq!(attributes(&api, "a").await["VisibilityTimeout"], "20");
}

#[tokio::test(flavor = "multi_thread")]
async fn localstack_readiness_checks_wait_for_init_scripts() {
    let gate = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = gate.local_addr().expect("an address").port();
    let waits = format!("#!/usr/bin/env bash\nread -r < /dev/tcp/127.0.0.1/{port}\nexit 3\n");
    let calls = "aws --endpoint-url=http://localhost:4566 sqs a\nawslocal s3 b\n";
    let files =
        [("ready.d/1.sh", waits.as_str()), ("ready.d/2.sh", calls), ("bin/aws", "#!/bin/sh\necho \"$@\" >> calls\n")];
    let server = Server::start(&files, "--init-scripts ready.d").await;
    let first_script = tokio::task::spawn_blocking(move || gate.accept());
    let first_script = tokio::time::timeout(WITHIN, first_script).await;
    let (mut first_script, _) = first_script.expect("in time").expect("no panic").expect("it calls");

    let health = server.until_ok("/_localstack/health").await;
    for text in [
        r#""services":{"sns":"running","sqs":"running","sts":"running"}"#,
        r#""sqs": "running""#,
        r#""sqs": "available""#,
    ] {
        assert!(health.contains(text), "{health}");
    }
    serde_json::from_str::<Value>(&health).expect("JSON");
    let (status, init) = server.api.page(Method::GET, "/_localstack/init/ready").await;
    assert_eq!(status, 503);
    assert!(init.starts_with(r#"{"completed": false, "#), "{init}");

    first_script.write_all(b"\n").expect("it waits");
    assert_eq!(first_script.read(&mut [0]).expect("it ends"), 0);
    let init: Value = serde_json::from_str(&server.until_ok("/_localstack/init").await).expect("JSON");
    assert_eq!(init["completed"]["READY"], true);
    let script = |name, state| json!({"stage": "READY", "name": name, "state": state});
    assert_eq!(init["scripts"], json!([script("1.sh", "ERROR"), script("2.sh", "SUCCESSFUL")]));
    let here = format!("--endpoint-url http://{}", server.api.address);
    assert_eq!(
        fs::read_to_string(server.folder.path().join("calls")).expect("written"),
        format!("--endpoint-url=http://localhost:4566 sqs a {here}\n{here} s3 b\n")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn localstack_peek_endpoint_shows_messages_without_receiving_them() {
    let file = "[queues.orders]\n[topics.events]\n";
    let server = Server::ready(&[("q.toml", file)], "--queues q.toml").await;
    let api = &server.api;
    let by_url = "Protocol=sqs&Endpoint=http://localstack:4566/000000000000/orders";
    sns(api, &format!("Action=Subscribe&TopicArn={TOPIC}&{by_url}")).await;
    for (body, delay) in [("in flight", 0), ("delayed", 900)] {
        let send = json!({"QueueUrl": "orders", "MessageBody": body, "DelaySeconds": delay});
        api.call("SendMessage", &send).await.value();
    }
    assert_eq!(receive(api, "orders").await, "in flight");
    publish(api, "visible").await;
    let peek = async |rest: &str| {
        let request = api.request(Method::GET, &format!("/_aws/sqs/messages{rest}"));
        let response = request.header("accept", "application/json").send().await;
        let mut document: Value = response.expect("an answer").json().await.expect("JSON");
        document["ReceiveMessageResponse"]["ReceiveMessageResult"]["Message"].take()
    };
    let visible = peek("?QueueUrl=http://h/queue/orders").await;
    let all = peek("/us-east-1/000000000000/orders?ShowInvisible=true&ShowDelayed=true").await;
    assert_eq!(all.as_array().map(Vec::len), Some(3), "{all}");
    let of_first = all[0]["Attribute"].as_array().expect("attributes");
    assert!(of_first.contains(&json!({"Name": "IsVisible", "Value": "false"})), "{all}");
    assert_eq!(all[1]["Body"], "delayed");
    let envelope = |body: &str| serde_json::from_str::<Value>(body).expect("JSON");
    let listed = envelope(visible["Body"].as_str().expect("a body"));
    let mut received = envelope(receive(api, "orders").await.as_str().expect("a body"));
    received["Signature"] = "".into();
    received["SigningCertURL"] = listed["SigningCertURL"].clone();
    assert_eq!(listed, received);
    let purge = "/_aws/sqs/messages?QueueUrl=orders&Action=PurgeQueue";
    assert_eq!(api.get(purge).await.status, 400);
}
