//! Authentication with access keys, and authorization with policies.

use std::fs;
use std::net::SocketAddr;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use aws_sdk_sqs::error::ProvideErrorMetadata;
use aws_sdk_sqs::primitives::{DateTime, DateTimeFormat};
use zonemq_tests::benchmark;
use zonemq_tests::binary::{self, words};
use zonemq_tests::client::{connect_as, create_queue};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;
use zonemq_tests::web;

/// Runs `zonemq keys`, and returns the access key and the secret that it prints.
fn printed(cluster: &TestCluster, words: &[&str]) -> (String, String) {
    let reported = cluster.stdout(&[&["keys"], words].concat());
    let value = |name: &str| {
        let line = reported.lines().find_map(|line| line.strip_prefix(name));
        line.expect(&reported).to_owned()
    };
    (value("export AWS_ACCESS_KEY_ID="), value("export AWS_SECRET_ACCESS_KEY="))
}

/// The error code with which a node rejects a key, or `None` if it accepts the key.
async fn refusal(api: SocketAddr, (id, secret): &(String, String)) -> Option<String> {
    let listed = connect_as(api, id, secret).list_queues().send().await;
    listed.err().and_then(|error| error.code().map(str::to_owned))
}

#[tokio::test]
async fn access_key_is_valid_on_every_node_until_it_is_disabled() {
    let cluster = &TestCluster::start_with(&["--auth", "on"]);
    let nodes: Vec<SocketAddr> = cluster.status().nodes.iter().map(|node| node.api).collect();
    let made = printed(cluster, &["create", "billing"]);
    let root = printed(cluster, &["root"]);
    for api in &nodes {
        assert_eq!(refusal(*api, &made).await, None);
        assert_eq!(refusal(*api, &root).await, None);
        let wrong = (made.0.clone(), root.1.clone());
        let refused = refusal(*api, &wrong).await;
        assert_eq!(refused.as_deref(), Some("SignatureDoesNotMatch"));
        let any = ("zonemq".to_owned(), "zonemq".to_owned());
        let refused = refusal(*api, &any).await;
        assert_eq!(refused.as_deref(), Some("InvalidClientTokenId"));
    }
    let entries = || {
        let nodes = cluster.status().nodes.into_iter();
        nodes.filter_map(|node| node.last_log_index).max().expect("a log")
    };
    let before = entries();
    for _ in 0..20 {
        let stranger = ("nobody".to_owned(), "nothing".to_owned());
        assert!(refusal(nodes[0], &stranger).await.is_some());
    }
    assert!(entries() < before + 20, "strangers fill the log");

    cluster.stdout(&["keys", "disable", &made.0]);
    let began = Instant::now();
    for api in &nodes {
        // A follower learns of the change with the next heartbeat.
        while refusal(*api, &made).await.is_none() {
            assert!(began.elapsed() < Duration::from_mins(1), "{api} accepts it");
        }
    }
    benchmark::at_most("disabling a key", began.elapsed(), Duration::from_secs(5));
}

#[tokio::test]
async fn console_login_link_authenticates_only_same_origin_requests() {
    let cluster = &TestCluster::start_with(&["--auth", "on", "--zones", "a"]);
    let link = cluster.stdout(&["console"]).trim().to_owned();
    let browser = web::builder().redirect(reqwest::redirect::Policy::none());
    let browser = browser.no_proxy().build().expect("a client");
    let entered = browser.get(&link).send().await.expect("an answer");
    let cookie = entered.headers()["set-cookie"].to_str().expect("text");
    let (cookie, _) = cookie.split_once(';').expect("it has an end");

    let node = cluster.api(1);
    let asks = async |cookie: &str, page: &str| {
        let asked = browser
            .post(format!("http://{node}/"))
            .header("x-amz-target", "AmazonSQS.ListQueues")
            .header("content-type", "application/x-amz-json-1.0")
            .header("cookie", cookie)
            .header("origin", page)
            .body("{}");
        asked.send().await.expect("an answer").status().as_u16()
    };
    let own = format!("http://{node}");
    assert_eq!(asks(cookie, &own).await, 200);
    assert_eq!(asks(cookie, "http://localhost:3000").await, 403);
    assert_eq!(asks("", &own).await, 403);
    let old = link.replace("pass=", "pass=1");
    let refused = browser.get(old).send().await.expect("an answer");
    assert_eq!(refused.status().as_u16(), 403);
}

#[tokio::test]
async fn queue_policy_grants_another_account_only_the_listed_actions() {
    let cluster = &TestCluster::start_with(&["--auth", "on"]);
    let nodes: Vec<SocketAddr> = cluster.status().nodes.iter().map(|node| node.api).collect();
    let (id, secret) = printed(cluster, &["root"]);
    let owner = connect_as(nodes[0], &id, &secret);
    let queue = create_queue(&owner, "orders").await;
    let (id, secret) = printed(cluster, &["create", "shop", "--account", "222222222222"]);
    let send = async |api: SocketAddr| {
        let shop = connect_as(api, &id, &secret);
        let sent = shop.send_message().queue_url(&queue).message_body("shoes");
        let refused = sent.send().await.err();
        refused.map(|error| (error.code().map(str::to_owned), error.message().map(str::to_owned)))
    };
    let why = "User: arn:aws:iam::222222222222:user/shop is not authorized to perform: sqs:sendmessage on \
               resource: arn:aws:sqs:us-east-1:000000000000:orders because no resource-based policy allows the \
               sqs:sendmessage action";
    let refusal = Some((Some("AccessDenied".to_owned()), Some(why.to_owned())));
    for api in &nodes {
        assert_eq!(send(*api).await, refusal);
    }

    let permit = owner.add_permission().queue_url(&queue).label("shop");
    let permit = permit.aws_account_ids("222222222222").actions("SendMessage");
    permit.send().await.expect("it is the owner's");
    for api in &nodes {
        assert_eq!(send(*api).await, None, "the leader decides");
    }
    let explain = "policy explain orders SendMessage --account 222222222222 --user shop";
    let reported = cluster.stdout(&words(explain));
    assert_eq!(reported, "allowed: the statement \"shop\" allows it\n");

    let shop = connect_as(nodes[1], &id, &secret);
    let began = Instant::now();
    let received = shop.receive_message().queue_url(&queue).wait_time_seconds(20);
    let refused = received.send().await.expect_err("only sends are allowed");
    assert_eq!(refused.code(), Some("AccessDenied"));
    assert!(began.elapsed() < Duration::from_secs(10), "nobody waits for a refusal");

    let asked = format!("http://{}/?Action=ReceiveMessage&QueueUrl={queue}", nodes[0]);
    let stranger = web::get(asked).await.expect("an answer");
    assert_eq!(stranger.status().as_u16(), 403);
    let reported = stranger.text().await.expect("text");
    assert!(reported.contains(&format!("Access to the resource http://{}/ is denied.", nodes[0])), "{reported}");
}

#[tokio::test]
async fn scoped_access_key_is_limited_to_its_actions_and_queues() {
    let cluster = &TestCluster::start_with(&["--auth", "on", "--zones", "a"]);
    let api = cluster.api(1);
    let (id, secret) = printed(cluster, &["root"]);
    let owner = connect_as(api, &id, &secret);
    let orders = create_queue(&owner, "orders-eu").await;
    let refunds = create_queue(&owner, "refunds").await;
    let shop = ["create", "shop", "--may", "send", "--queue", "orders*"];
    let (id, secret) = printed(cluster, &shop);
    let shop = connect_as(api, &id, &secret);

    let send = |queue: &str| shop.send_message().queue_url(queue).message_body("shoes").send();
    send(&orders).await.expect("it is for this");
    let refused = send(&refunds).await.expect_err("not for that");
    let why = "User: arn:aws:iam::000000000000:user/shop is not authorized to perform: sqs:sendmessage on resource: \
               arn:aws:sqs:us-east-1:000000000000:refunds because no identity-based policy allows the \
               sqs:sendmessage action";
    assert_eq!((refused.code(), refused.message()), (Some("AccessDenied"), Some(why)));
    let receive = shop.receive_message().queue_url(&orders).send().await;
    assert_eq!(receive.expect_err("it may only send").code(), Some("AccessDenied"));

    let list = cluster.stdout(&["keys", "list"]);
    assert!(list.contains("send: queues orders*"), "{list}");
    let list = cluster.stdout(&["keys", "list", "--json"]);
    let keys: Vec<serde_json::Value> = serde_json::from_str(&list).expect("JSON");
    assert!(keys.iter().any(|key| key["user"] == "shop"), "{list}");
    let explain = |queue| cluster.stdout(&["policy", "explain", queue, "SendMessage", "--user", "shop"]);
    assert_eq!(explain("orders-eu"), "allowed: a statement without a Sid of the access key's policy allows it\n");
    assert_eq!(explain("refunds"), "denied: the policy of the access key does not allow it\n");
}

#[tokio::test]
async fn imported_access_key_is_accepted_and_cannot_replace_the_root_key() {
    let cluster = &TestCluster::start_with(&["--auth", "on", "--zones", "a"]);
    let api = cluster.api(1);
    let key = ("AKIDEXAMPLE".to_owned(), "a/secret+of=his".to_owned());
    assert_eq!(refusal(api, &key).await.as_deref(), Some("InvalidClientTokenId"));
    let import = |id: &str, secret: &str| {
        let import = binary::command()
            .args(["keys", "import", "baker", "--data"])
            .arg(cluster.data())
            .env("AWS_ACCESS_KEY_ID", id)
            .env("AWS_SECRET_ACCESS_KEY", secret)
            .env_remove("AWS_SESSION_TOKEN")
            .output();
        import.expect("it runs")
    };
    let imported = import(&key.0, &key.1);
    assert!(imported.status.success(), "{imported:?}");
    assert!(!String::from_utf8_lossy(&imported.stdout).contains(&key.1));
    assert_eq!(refusal(api, &key).await, None);
    let root = printed(cluster, &["root"]);
    assert!(!import(&root.0, "mine").status.success(), "the operator's stays his");
    assert_eq!(refusal(api, &root).await, None);
}

#[tokio::test]
async fn invalid_key_is_rejected_before_the_body_is_read() {
    let cluster = &TestCluster::start_with(&["--auth", "on", "--zones", "a"]);
    let api = cluster.api(1);
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).expect("later");
    let now = DateTime::from_secs(since_1970.as_secs().try_into().expect("a time"));
    let now = now.fmt(DateTimeFormat::DateTime).expect("a date").replace(['-', ':'], "");
    let day = &now[..8];
    let head = format!(
        "POST / HTTP/1.1\r\nhost: {api}\r\nx-amz-date: {now}\r\nexpect: 100-continue\r\ncontent-length: 1000000\r\n\
         content-type: application/x-amz-json-1.0\r\nx-amz-target: AmazonSQS.ListQueues\r\n\
         authorization: AWS4-HMAC-SHA256 Credential=nobody/{day}/us-east-1/sqs/aws4_request, SignedHeaders=host, \
         Signature=00\r\n\r\n"
    );
    let answer = Api::at(api).exchange(head.as_bytes()).await;
    assert!(answer.starts_with("HTTP/1.1 403"), "{answer}");
    assert!(answer.contains("UnrecognizedClientException"), "{answer}");
}

#[tokio::test]
async fn auth_advise_mode_serves_invalid_signatures_and_logs_them() {
    let cluster = TestCluster::start_with(&["--auth", "advise", "--zones", "a"]);
    let api = cluster.api(1);
    let (id, secret) = printed(&cluster, &["root"]);
    let run = || {
        let log = cluster.node_folder(1).join("node.log");
        let log = fs::read_to_string(log).expect("a log");
        log.matches("a request would be refused").count()
    };
    assert_eq!(refusal(api, &(id.clone(), secret)).await, None);
    assert_eq!(run(), 0);
    assert_eq!(refusal(api, &(id, "another".to_owned())).await, None);
    assert_eq!(refusal(api, &("any".to_owned(), "any".to_owned())).await, None);
    assert_eq!(run(), 2);
}
