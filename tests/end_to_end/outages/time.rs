//! Timeouts and deduplication across moves, restarts and stalled channels.

use std::time::{Duration, Instant};

use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::bodies;
use zonemq_tests::raw_http::Api;
use zonemq_tests::wait::until;

use super::{grow_to_six, metric, name, queue_in_each_group};

#[tokio::test(flavor = "multi_thread")]
async fn hidden_message_does_not_return_early_after_restarts_moves_and_a_kill_of_all_nodes() {
    const HIDDEN: Duration = Duration::from_secs(20);
    let cluster = TestCluster::start_with(&["--queue-groups", "6"]);
    let queues = queue_in_each_group(&cluster, ".fifo").await;
    for (round, node) in [1, 2, 3, 1, 2, 3].into_iter().enumerate() {
        cluster.fault_nodes("restart", &[node]);
        cluster.groups_placed().await;
        for queue in &queues {
            queue.through(&cluster.client(node)).send_to("g", "m", &round.to_string()).await;
        }
    }
    grow_to_six(&cluster).await;

    let mut receivers = Vec::new();
    for queue in queues.iter().map(|queue| queue.through(&cluster.client(1))) {
        let hidden_at = Instant::now();
        let hide = queue.receiver().visibility_timeout(20).send().await;
        assert_eq!(hide.expect("received").messages().len(), 1);
        receivers.push((queue, hidden_at));
    }
    cluster.kill_and_restart_all().await;
    let returned = receivers.into_iter().map(|(queue, hidden_at)| {
        tokio::spawn(async move {
            let has_message =
                async || queue.receiver().wait_time_seconds(20).send().await.is_ok_and(|it| !it.messages().is_empty());
            while !has_message().await {
                assert!(hidden_at.elapsed() < 3 * HIDDEN, "{} stays hidden", queue.url);
            }
            hidden_at.elapsed()
        })
    });
    for returned in returned.collect::<Vec<_>>() {
        let hidden = returned.await.expect("no panic");
        println!("back after {hidden:?}");
        assert!(hidden + Duration::from_millis(200) >= HIDDEN, "{hidden:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fifo_publish_is_not_dropped_because_an_earlier_one_has_waited_in_a_channel() {
    let cluster = TestCluster::start_with(&["--queue-groups", "6"]);
    let queues = queue_in_each_group(&cluster, ".fifo").await;
    grow_to_six(&cluster).await;
    let queue = &queues[0];
    let topics = Api::of(&cluster, 1);
    let topic = topics.create_topic(name(&queues[5]), &[("FifoTopic", "true")]).await;
    topics.subscribe_raw(&topic, &queue.arn().await).await;
    let publish = async |body| {
        let ids = [("MessageGroupId", "g"), ("MessageDeduplicationId", "same")];
        topics.sns("Publish", &[&[("TopicArn", topic.as_str()), ("Message", body)], &ids[..]].concat()).await.ok();
    };

    cluster.fault_nodes("kill", &[5, 6]);
    publish("first").await;
    let published_at = Instant::now();
    let waits = async || metric(&cluster, 1, "zonemq_channel_oldest_message_seconds{group=\"6\"}").await;
    until("it has waited", async || published_at.elapsed() > Duration::from_secs(5) && waits().await != Some(0.0))
        .await;
    cluster.fault_nodes("restart", &[5, 6]);
    until("it arrives", async || queue.try_counts().await.is_some_and(|it| it.visible == 1)).await;
    let rest = Duration::from_secs(301).saturating_sub(published_at.elapsed());
    cluster.advance_clock(1, rest).await;
    publish("second").await;
    until("the channel is empty", async || {
        metric(&cluster, 1, "zonemq_channel_messages{group=\"6\"}").await != Some(1.0)
    })
    .await;
    assert_eq!(bodies(&queue.receive().await), ["first", "second"]);
}
