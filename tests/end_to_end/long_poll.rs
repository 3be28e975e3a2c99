//! Long polls wake up on events at any node of the cluster.

use std::time::{Duration, Instant};

use aws_sdk_sqs::error::ProvideErrorMetadata;
use aws_sdk_sqs::operation::receive_message::ReceiveMessageOutput;
use aws_sdk_sqs::types::QueueAttributeName::RedrivePolicy;
use serde_json::json;
use tokio::task::JoinHandle;
use zonemq_tests::benchmark;
use zonemq_tests::client::{connect_as, create_queue};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Queue, bodies};
use zonemq_tests::raw_http::{Api, JSON};

async fn until_one_waits(cluster: &TestCluster) {
    const ARRIVES_WITHIN: Duration = Duration::from_secs(10);
    let asked = Instant::now();
    while cluster.metric("zonemq_waiting_receivers").await < 1.0 {
        assert!(asked.elapsed() < ARRIVES_WITHIN, "it does not wait");
    }
}

/// Starts the only long poll of the cluster, and returns once it is waiting.
async fn waiting_receiver(cluster: &TestCluster, queue: &Queue) -> JoinHandle<(ReceiveMessageOutput, Instant)> {
    let receive = queue.receiver().wait_time_seconds(20);
    let receiver = tokio::spawn(async move {
        let received = receive.send().await.expect("a long poll never fails");
        (received, Instant::now())
    });
    until_one_waits(cluster).await;
    assert!(!receiver.is_finished(), "there is nothing to receive yet");
    receiver
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_poll_is_woken_by_a_send_on_another_node() {
    let cluster = TestCluster::start();
    let queue = cluster.create_queue(1, "orders").await;
    let mut delays = Vec::new();
    for (receiving, sending) in [(1, 2), (2, 3), (3, 1)].repeat(3) {
        let waiting = waiting_receiver(&cluster, &queue.through(&cluster.client(receiving))).await;
        let sender = queue.through(&cluster.client(sending));
        let sent_at = Instant::now();
        sender.send("wake up").await;
        let (received, at) = waiting.await.expect("no panic");
        assert_eq!(received.messages().len(), 1);
        delays.push(at - sent_at);
    }
    delays.sort();
    let median = delays[delays.len() / 2];
    benchmark::at_most("median delivery", median, Duration::from_millis(100));
}

#[tokio::test(flavor = "multi_thread")]
async fn long_polls_survive_traffic_clock_jumps_leader_loss_and_abandoned_polls() {
    let cluster = TestCluster::start();
    long_poll_does_not_keep_other_responses_in_memory(&cluster).await;
    advancing_the_clock_past_a_delay_wakes_a_long_poll(&cluster).await;
    a_long_poll_survives_the_death_of_the_leader(&cluster).await;
    abandoned_long_polls_do_not_block_new_ones(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn message_for_a_waiting_receiver_costs_one_entry_and_its_deletion_another() {
    let cluster = TestCluster::start();
    let last_index = async || {
        let status = cluster.caught_up().await;
        status.leader().and_then(|it| it.applied_index).expect("a leader")
    };
    for node in 1..=3 {
        let queue = cluster.create_queue(node, "orders").await;
        let waiting = waiting_receiver(&cluster, &queue).await;
        // The receiver finds nothing in this entry, and waits on.
        queue.message("delayed").delay_seconds(900).send().await.expect("sent");
        until_one_waits(&cluster).await;
        let before = last_index().await;
        queue.send("now").await;
        let (received, _) = waiting.await.expect("no panic");
        assert_eq!(bodies(received.messages()), ["now"]);
        queue.delete(&received.messages()[0]).await;
        assert_eq!(last_index().await - before, 2);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn long_poll_that_moves_a_dead_letter_to_another_group_gets_the_next_message() {
    let cluster = TestCluster::start_with(&["--queue-groups", "3"]);
    let client = cluster.client(1);
    let dead = Queue::create(&client, "failed", &[]).await;
    let policy = json!({"deadLetterTargetArn": dead.arn().await, "maxReceiveCount": 1}).to_string();
    let queue = Queue::create(&client, "orders", &[(RedrivePolicy, policy.as_str())]).await;
    let group_of = async |name| {
        let queue = cluster.get_json(1, &format!("/admin/queues/{name}")).await;
        queue["group"].as_u64().expect("a group")
    };
    assert_ne!(group_of("orders").await, group_of("failed").await);
    queue.send("poison").await;
    let poison = queue.receive_one().await;
    let waiting = waiting_receiver(&cluster, &queue).await;
    queue.change_visibility(&poison, 0).await;
    let moved = dead.receiver().wait_time_seconds(20).send().await;
    assert_eq!(bodies(moved.expect("received").messages()), ["poison"]);
    queue.send("next").await;
    let answered = tokio::time::timeout(Duration::from_secs(40), waiting).await;
    let (received, _) = answered.expect("it ends").expect("no panic");
    assert_eq!(bodies(received.messages()), ["next"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn receiver_whose_key_is_deleted_while_it_waits_gets_no_message() {
    let cluster = TestCluster::start_with(&["--auth", "on"]);
    let [user, root] = [&["keys", "create", "user"][..], &["keys", "root"]].map(|words| cluster.access_key(words));
    let [as_user, as_root] = [&user, &root].map(|(id, secret)| connect_as(cluster.api(2), id, secret));
    let queue = Queue::create(&as_root, "orders", &[]).await;
    let waiting = tokio::spawn(queue.through(&as_user).receiver().wait_time_seconds(20).send());
    until_one_waits(&cluster).await;
    cluster.stdout(&["keys", "delete", &user.0]);
    queue.send("secret").await;
    let refused = waiting.await.expect("no panic").expect_err("refused");
    assert!(refused.code().is_some_and(|code| code.contains("AccessDenied")), "{refused:?}");
    assert_eq!(bodies(&queue.receive().await), ["secret"]);
}

async fn long_poll_does_not_keep_other_responses_in_memory(cluster: &TestCluster) {
    const SENDS: usize = 100;
    for node in 1..=3 {
        let quiet = cluster.create_queue(node, "quiet").await;
        let busy = Queue::create(&quiet.client, "busy", &[]).await;
        let waiting = waiting_receiver(cluster, &quiet).await;
        for _ in 0..SENDS {
            busy.send("done").await;
        }
        cluster.caught_up().await;
        let kept = cluster.metric("zonemq_remembered_replies").await;
        // The last few of each node, on each of the three.
        assert!(kept < 30.0, "{kept} replies");
        assert!(kept > 0.0, "none is kept: a retry would count twice");
        quiet.send("that is all").await;
        waiting.await.expect("no panic");
    }
}

async fn advancing_the_clock_past_a_delay_wakes_a_long_poll(cluster: &TestCluster) {
    let queue = cluster.create_queue(2, "late").await;
    let send = queue.message("late");
    send.delay_seconds(900).send().await.expect("sent");
    let waiting = waiting_receiver(cluster, &queue).await;
    cluster.advance_clock(3, Duration::from_mins(15)).await;
    let woken = tokio::time::timeout(Duration::from_secs(10), waiting).await;
    let (received, _) = woken.expect("woken").expect("no panic");
    assert_eq!(received.messages()[0].body(), Some("late"));
}

async fn a_long_poll_survives_the_death_of_the_leader(cluster: &TestCluster) {
    let queue = cluster.create_queue(1, "orders").await;
    let old = cluster.leader().await;
    let survivors = cluster.clients_except(old);
    let waiting = waiting_receiver(cluster, &queue.through(&survivors[0])).await;

    cluster.fault("kill", &format!("n{old}"));
    cluster.leader().await;
    queue.through(&survivors[1]).send("after the fall").await;

    let (received, _) = waiting.await.expect("no panic");
    assert_eq!(received.messages()[0].body(), Some("after the fall"));
    cluster.fault("restart", &format!("n{old}"));
    cluster.caught_up().await;
}

async fn abandoned_long_polls_do_not_block_new_ones(cluster: &TestCluster) {
    const BURST_SIZE: usize = 1000;
    let quiet = create_queue(&cluster.client(1), "crowded").await;
    let stayers = cluster.create_queue(1, "stayers").await;
    let body = format!(r#"{{"QueueUrl": "{quiet}", "WaitTimeSeconds": 20}}"#);
    let request = format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: {JSON}\r\n\
         X-Amz-Target: AmazonSQS.ReceiveMessage\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    for node in 1..=3 {
        let api = Api::of(cluster, node);
        for _ in 0..BURST_SIZE {
            api.send_and_disconnect(request.as_bytes()).await;
        }
        let queue = stayers.through(&cluster.client(node));
        let waiting = waiting_receiver(cluster, &queue).await;
        queue.send("stayed").await;
        let (received, _) = waiting.await.expect("no panic");
        assert_eq!(received.messages()[0].body(), Some("stayed"));
    }
}
