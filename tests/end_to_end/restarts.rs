//! Deduplication ids, receive attempts, dead letters, cooldowns, the clock and the protections of `up` survive failovers
//! and a restart of all nodes. The rules themselves are tested in the crate `queue`.

use std::time::Duration;

use aws_sdk_sqs::Client;
use aws_sdk_sqs::operation::create_queue::{CreateQueueError, CreateQueueOutput};
use aws_sdk_sqs::operation::purge_queue::{PurgeQueueError, PurgeQueueOutput};
use aws_sdk_sqs::operation::send_message::SendMessageOutput;
use aws_sdk_sqs::types::{Message, MessageSystemAttributeName as Name, QueueAttributeName};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Counts, Queue, bodies, sequence, system};
use zonemq_tests::raw_http::Api;

const DAY: Duration = Duration::from_hours(24);
/// Longer than this test takes: what is received stays hidden, and young messages are kept.
const HOUR: Duration = Duration::from_hours(1);
const HOUR_IN_SECONDS: &str = "3600";

#[tokio::test(flavor = "multi_thread")]
async fn deduplication_receives_and_cooldowns_survive_failovers_and_restarts() {
    let cluster = TestCluster::start_with(&["--aws-cooldowns", "on"]);
    let client = cluster.client(1);
    // From here on, queue time differs from the time of every machine.
    cluster.advance_clock(1, 100 * DAY).await;
    let duplicates = Duplicates::send(&client).await;
    let attempt = Attempt::receive(&client).await;
    let letter = DeadLetter::receive(&client).await;
    let retention = [(QueueAttributeName::MessageRetentionPeriod, HOUR_IN_SECONDS)];
    let young = Queue::create(&client, "young", &retention).await;
    young.send("young").await;
    duplicates.assert_known(&cluster, "before all").await;

    first_short_poll_after_a_failover_finds_acknowledged_messages(&cluster).await;
    duplicates.assert_known(&cluster, "after leader kills").await;
    attempt.assert_repeated(&cluster, "after leader kills").await;
    letter.die().await;

    let cooldowns = Cooldowns::begin(&cluster).await;
    cluster.kill_and_restart_all().await;
    cooldowns.assert_last(&cluster).await;
    duplicates.assert_known(&cluster, "after a restart of all nodes").await;
    duplicates.assert_older_than_the_next().await;
    attempt.assert_repeated(&cluster, "after a restart of all nodes").await;
    letter.assert_dead().await;
    assert_eq!(young.counts().await, Counts::visible(1), "not 100 days old");
    young.send("younger").await;
    assert_eq!(young.counts().await, Counts::visible(2));

    cluster.advance_clock(2, HOUR).await;
    assert_eq!(young.counts().await, Counts::NONE);
    cooldowns.assert_over(&cluster).await;
}

async fn first_short_poll_after_a_failover_finds_acknowledged_messages(cluster: &TestCluster) {
    let queue = cluster.create_queue(1, "polled").await;
    for round in 0..3 {
        let leader = cluster.leader().await;
        let status = cluster.status();
        let pid = status.nodes.iter().find(|node| node.id == leader);
        let pid = pid.and_then(|node| node.pid).expect("it runs");
        let others = cluster.clients_except(leader);
        let body = format!("round {round}");
        queue.through(&cluster.client(leader)).send(&body).await;
        kill(Pid::from_raw(pid), Signal::SIGKILL).expect("it runs");
        let found = queue.through(&others[0]).receive().await;
        assert_eq!(bodies(&found), [body]);
        queue.through(&others[0]).delete(&found[0]).await;
        cluster.fault("restart", &format!("n{leader}"));
        cluster.caught_up().await;
    }
}

/// Two messages that are sent again and again: one waits in its queue, the other was deleted.
struct Duplicates {
    queue: Queue,
    sent: Vec<(&'static str, SendMessageOutput)>,
}

impl Duplicates {
    async fn send(client: &Client) -> Duplicates {
        let queue = Queue::create_fifo(client, "durable.fifo", &[]).await;
        let mut sent = Vec::new();
        for name in ["kept", "deleted"] {
            sent.push((name, queue.send_to(name, name, name).await));
        }
        for message in queue.receive().await {
            if message.body() == Some("deleted") {
                queue.delete(&message).await;
            } else {
                queue.change_visibility(&message, 0).await;
            }
        }
        Duplicates { queue, sent }
    }

    async fn assert_known(&self, cluster: &TestCluster, when: &str) {
        for id in 1..=3 {
            let queue = self.queue.through(&cluster.client(id));
            for (name, original) in &self.sent {
                let answer = queue.send_to(name, name, name).await;
                assert_eq!(answer.message_id(), original.message_id(), "{when}");
                let numbers = [&answer, original].map(SendMessageOutput::sequence_number);
                assert_eq!(numbers[0], numbers[1], "{when}");
            }
            assert_eq!(queue.counts().await, Counts::visible(1), "{when}");
        }
    }

    async fn assert_older_than_the_next(&self) {
        let number = |sent: &SendMessageOutput| sequence(sent.sequence_number().expect("one"));
        let last = self.sent.iter().map(|(_, sent)| number(sent)).max();
        let next = self.queue.send_to("kept", "next", "next").await;
        assert!(Some(number(&next)) > last, "sequence numbers grow");
        assert_eq!(bodies(&self.queue.receive().await), ["kept", "next"]);
    }
}

/// A receive whose response was lost: repeating its attempt id returns the same messages and receipt handles.
struct Attempt {
    queue: Queue,
    first: Vec<Message>,
}

impl Attempt {
    async fn receive(client: &Client) -> Attempt {
        let hidden = [(QueueAttributeName::VisibilityTimeout, HOUR_IN_SECONDS)];
        let queue = Queue::create_fifo(client, "attempts.fifo", &hidden).await;
        for body in ["a1", "a2", "a3"] {
            queue.send_to("a", body, body).await;
        }
        let first = Attempt::under(&queue, "lost-answer").await;
        assert_eq!(bodies(&first), ["a1", "a2"]);
        Attempt { queue, first }
    }

    async fn under(queue: &Queue, id: &str) -> Vec<Message> {
        let receive = queue.receiver().max_number_of_messages(2);
        let received = receive.receive_request_attempt_id(id).send().await;
        received.expect("received").messages.unwrap_or_default()
    }

    async fn assert_repeated(&self, cluster: &TestCluster, when: &str) {
        for id in 1..=3 {
            let queue = self.queue.through(&cluster.client(id));
            let another = Attempt::under(&queue, "another").await;
            assert_eq!(another, [], "the group is locked {when}");
            let again = Attempt::under(&queue, "lost-answer").await;
            // Handles, ids and counts: it is the same delivery.
            assert_eq!(again, self.first, "{when}");
        }
    }
}

/// A message that was received too often, and its dead-letter queue.
struct DeadLetter {
    orders: Queue,
    dead_letters: Queue,
    sent: SendMessageOutput,
    delivered: Message,
}

impl DeadLetter {
    async fn receive(client: &Client) -> DeadLetter {
        let dead_letters = Queue::create(client, "graves", &[]).await;
        let target = dead_letters.arn().await;
        let policy = serde_json::json!({ "deadLetterTargetArn": target, "maxReceiveCount": 1 });
        let policy = policy.to_string();
        let attributes = [
            (QueueAttributeName::RedrivePolicy, policy.as_str()),
            (QueueAttributeName::VisibilityTimeout, HOUR_IN_SECONDS),
        ];
        let orders = Queue::create(client, "orders", &attributes).await;
        let sent = orders.send("poison").await;
        let delivered = orders.receive_one().await;
        DeadLetter { orders, dead_letters, sent, delivered }
    }

    async fn die(&self) {
        self.orders.change_visibility(&self.delivered, 0).await;
        assert_eq!(self.orders.receive().await, []);
    }

    async fn assert_dead(&self) {
        let dead = self.dead_letters.receive_one().await;
        assert_eq!(dead.message_id(), self.sent.message_id());
        assert_eq!(system(&dead, &Name::ApproximateReceiveCount), "2");
        let source = system(&dead, &Name::DeadLetterQueueSourceArn);
        assert_eq!(source, self.orders.arn().await);
    }
}

/// With AWS cooldowns, recreating or purging a queue again must wait for a minute, even across restarts.
struct Cooldowns {
    purged: Queue,
}

impl Cooldowns {
    async fn begin(cluster: &TestCluster) -> Cooldowns {
        let purged = cluster.create_queue(1, "purged").await;
        let deleted = cluster.create_queue(1, "deleted").await;
        purge(cluster, &purged).await.expect("the first purge");
        let delete = cluster.client(3).delete_queue().queue_url(deleted.url);
        delete.send().await.expect("deleted");
        Cooldowns { purged }
    }

    async fn assert_last(&self, cluster: &TestCluster) {
        let too_soon = create(cluster, "deleted").await.expect_err("too soon");
        assert!(too_soon.is_queue_deleted_recently(), "{too_soon:?}");
        let too_soon = purge(cluster, &self.purged).await.expect_err("too soon");
        assert!(too_soon.is_purge_queue_in_progress(), "{too_soon:?}");
    }

    async fn assert_over(&self, cluster: &TestCluster) {
        create(cluster, "deleted").await.expect("it has been long");
        let purged = purge(cluster, &self.purged).await;
        purged.expect("it has been long");
    }
}

async fn create(cluster: &TestCluster, name: &str) -> Result<CreateQueueOutput, Box<CreateQueueError>> {
    let create = cluster.client(1).create_queue().queue_name(name).send();
    create.await.map_err(|it| Box::new(it.into_service_error()))
}

async fn purge(cluster: &TestCluster, queue: &Queue) -> Result<PurgeQueueOutput, Box<PurgeQueueError>> {
    let purge = cluster.client(2).purge_queue().queue_url(&queue.url).send();
    purge.await.map_err(|it| Box::new(it.into_service_error()))
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_up_keeps_signatures_and_tls_until_they_get_another_value() {
    let mut cluster = TestCluster::start_with(&["--zones", "a", "--auth", "on", "--tls", "auto"]);
    for (arguments, is_protected) in [(&[][..], true), (&["--auth", "off", "--tls", "off"], false), (&[], false)] {
        cluster.down();
        cluster.up(arguments);
        let unsigned = Api::of(&cluster, 1).call("ListQueues", &json!({})).await;
        assert_eq!(unsigned.status != 200, is_protected, "{arguments:?}");
        assert_eq!(cluster.zonemq(&["ca"]).status.success(), is_protected);
    }
    cluster.down();
    cluster.stdout(&["up", "--detach", "--auth", "on"]);
    cluster.stdout(&["down"]);
    let failed = cluster.zonemq(&["up", "--detach", "--auth", "off", "--kms-keys", "missing"]);
    assert!(!failed.status.success());
    let printed = cluster.stdout(&["up", "--detach"]);
    assert!(printed.starts_with("As at the last start: --auth on."), "{printed}");
}
