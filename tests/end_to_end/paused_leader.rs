//! The leader is paused for longer than an election takes, and has been replaced when it resumes.

use aws_sdk_sqs::types::QueueAttributeName;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::drain::{assert_empty, assert_exactly_as_sent, drain};
use zonemq_tests::senders::Senders;

#[tokio::test(flavor = "multi_thread")]
async fn deposed_leader_causes_no_duplicates_or_stale_reads_after_a_pause() {
    let cluster = TestCluster::start();
    let queue = cluster.create_queue(1, "orders").await;
    let old = cluster.leader().await;
    let old_client = cluster.client(old);
    let others = cluster.clients_except(old);
    let mut senders = Senders::start(&others, &queue.url, 16);
    senders.acknowledge(200).await;

    // Sends are on their way to the leader at this moment.
    cluster.fault("pause", &format!("n{old}"));
    let is_new = |id: u64| id != old;
    cluster.wait_until("another node leads", |status| status.leader().is_some_and(|leader| is_new(leader.id))).await;
    senders.acknowledge(200).await;
    queue.through(&others[0]).set_attribute(QueueAttributeName::VisibilityTimeout, "77").await;

    // These requests are the first that it handles when it resumes.
    let asleep = queue.through(&old_client);
    let sent_asleep = asleep.message("sent to a sleeper").send();
    let asked_asleep = tokio::spawn(async move { asleep.attribute(QueueAttributeName::VisibilityTimeout).await });
    let sent_asleep = tokio::spawn(sent_asleep);
    // After these sends, both requests are in the socket buffers of the paused node.
    senders.acknowledge(50).await;
    cluster.fault("resume", &format!("n{old}"));

    let timeout = asked_asleep.await.expect("an answer");
    assert_eq!(timeout, "77", "the deposed leader served a stale read");
    sent_asleep.await.expect("no panic").expect("an answer");
    senders.acknowledge(200).await;
    let sent = senders.finish().await;
    assert_eq!(sent.errors, Vec::<String>::new());
    cluster.caught_up().await;

    let mut received = drain(&cluster.clients_except(0), &queue.url).await;
    let to_sleeper = received.extract_if(.., |(_, body)| body == "sent to a sleeper").count();
    assert_eq!(to_sleeper, 1);
    assert_exactly_as_sent(&sent.acknowledged, &received);
    assert_empty(&old_client, &queue.url).await;
}
