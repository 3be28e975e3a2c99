//! Checks that all messages, settings and receipt handles that were stored in format 1 survive an upgrade.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use aws_sdk_sqs::Client;
use aws_sdk_sqs::types::{Message, MessageSystemAttributeName, QueueAttributeName as Attribute};
use clap::Args;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Queue, sequence, system};

use crate::report::Report;
use crate::upgrade::duplicates::Duplicates;
use crate::upgrade::queue_groups;

#[derive(Args, Clone, Debug)]
pub struct Format1Args {
    /// The program of format 1, which was built from commit bf29015
    #[arg(long, value_name = "PROGRAM")]
    pub from: PathBuf,
}

/// Longer than the whole check.
const HELD_SECONDS: &str = "3600";
/// Enough for a snapshot and further log entries.
const LARGE_MESSAGES: usize = 90;
const LARGE_BYTES: usize = 1 << 20;
const MOVED_PER_SECOND: i32 = 1;
const LETTERS: usize = 30;
const WORK: usize = 20;
/// Twice as long as moving all dead letters takes.
const MOVED_WITHIN: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// All queues of the cluster.
struct Queues {
    letters: Queue,
    work: Queue,
    orders: Queue,
    large: Queue,
    later: Queue,
}

impl Queues {
    fn all(&self) -> [&Queue; 5] {
        [
            &self.letters,
            &self.work,
            &self.orders,
            &self.large,
            &self.later,
        ]
    }

    async fn create(client: &Client) -> Queues {
        let letters = Queue::create(client, "letters", &[]).await;
        let redrive = format!(
            r#"{{"deadLetterTargetArn":"{}","maxReceiveCount":"1"}}"#,
            letters.arn().await
        );
        let settings = [
            (Attribute::VisibilityTimeout, HELD_SECONDS),
            (Attribute::RedrivePolicy, redrive.as_str()),
        ];
        Queues {
            work: Queue::create(client, "work", &settings).await,
            orders: Queue::create_fifo(client, "orders.fifo", &[]).await,
            large: Queue::create(client, "large", &[]).await,
            later: Queue::create(client, "later", &[]).await,
            letters,
        }
    }

    fn through(&self, client: &Client) -> Queues {
        Queues {
            letters: self.letters.through(client),
            work: self.work.through(client),
            orders: self.orders.through(client),
            large: self.large.through(client),
            later: self.later.through(client),
        }
    }

    /// Settings, tags and counts of all queues, without those of the two between which messages move.
    async fn described(&self) -> Vec<BTreeMap<String, String>> {
        let mut all = Vec::new();
        for queue in self.all() {
            let (client, url) = (&queue.client, &queue.url);
            let read = client.get_queue_attributes().queue_url(url);
            let read = read.attribute_names(Attribute::All).send().await;
            let attributes = read.expect("read").attributes.unwrap_or_default();
            let tags = client.list_queue_tags().queue_url(url).send().await;
            let tags = tags.expect("read").tags.unwrap_or_default();
            let moves = |name: &str| {
                name == "ApproximateNumberOfMessages"
                    && (url.contains("letters") || url.contains("work"))
            };
            let attributes = attributes.into_iter();
            let attributes = attributes.map(|(name, value)| (name.as_str().to_owned(), value));
            // Format 1 reports encryption, but does not encrypt.
            let is_true = |name: &str| name != Attribute::SqsManagedSseEnabled.as_str();
            let attributes = attributes.filter(|(name, _)| !moves(name) && is_true(name));
            let tags = tags
                .into_iter()
                .map(|(key, value)| (format!("tag {key}"), value));
            all.push(attributes.chain(tags).collect());
        }
        all
    }
}

/// Fills a cluster of the earlier release, stops it, starts it with this build, and drains all queues.
pub async fn run(args: &Format1Args, report: &mut Report) -> anyhow::Result<()> {
    let mut cluster = TestCluster::started_by(&args.from);
    let queues = Queues::create(&cluster.client(1)).await;
    let stored = Stored::fill(&queues).await?;
    let snapshots = cluster.node_folder(1).join("store/snapshots");
    let snapshot = snapshots.join("group-0.snapshot");
    cluster
        .wait_until("n1 has taken a snapshot", |_| snapshot.exists())
        .await;
    let mut duplicates = Duplicates::begin(&cluster.client(1)).await;
    let stopped = cluster.run(&args.from, &["down"]);
    assert!(stopped.status.success(), "down: {stopped:?}");
    let snapshots = std::fs::read_dir(snapshots)?.count();
    report.figure(
        "snapshots of n1",
        "one, and entries behind it",
        snapshots,
        snapshots > 0,
    );

    cluster.up(&[]);
    let client = cluster.client(2);
    duplicates.go_on(&client, "the first start").await;
    // The new rules come into force meanwhile.
    duplicates.go_on(&client, "the second round").await;
    queue_groups::check_after_upgrade(&cluster, report).await;
    stored.check(&queues.through(&client), report).await;
    duplicates.go_on(&client, "the end").await;
    duplicates.report_results(report);
    cluster.down();
    Ok(())
}

/// The messages in the queues, and the responses to their sends.
struct Stored {
    /// Received, and not yet deleted.
    held: Vec<Message>,
    /// Ids and sequence numbers.
    orders: Vec<(Option<String>, Option<String>)>,
    described: Vec<BTreeMap<String, String>>,
}

impl Stored {
    async fn fill(queues: &Queues) -> anyhow::Result<Stored> {
        let tagged = queues.work.client.tag_queue().queue_url(&queues.work.url);
        tagged.tags("team", "naïve ✓").send().await?;
        // Received once and made visible again, so the next receive moves them to the dead-letter queue.
        for number in 0..LETTERS {
            queues.work.send(&format!("letter {number}")).await;
        }
        let mut returned = 0;
        while returned < LETTERS {
            for message in queues.work.receive().await {
                queues.work.change_visibility(&message, 0).await;
                returned += 1;
            }
        }
        while queues.letters.counts().await.visible < LETTERS as u64 {
            let received = queues.work.receive().await;
            assert!(received.is_empty(), "each was received once");
        }
        for number in 0..WORK {
            queues.work.send(&format!("work {number}")).await;
        }
        let held = queues.work.receive().await;
        let orders = send_orders(&queues.orders).await;
        for number in 0..LARGE_MESSAGES {
            queues.large.send(&large(number)).await;
        }
        let delayed = queues.later.message("later").delay_seconds(900);
        delayed.send().await?;
        let move_task = queues.letters.client.start_message_move_task();
        let move_task = move_task.source_arn(queues.letters.arn().await);
        let move_task = move_task.max_number_of_messages_per_second(MOVED_PER_SECOND);
        move_task.send().await?;
        Ok(Stored {
            held,
            orders,
            described: queues.described().await,
        })
    }

    async fn check(&self, queues: &Queues, report: &mut Report) {
        let described = queues.described().await;
        let are_same = described == self.described;
        report.figure("settings, tags and counts", "as before", are_same, are_same);
        if !are_same {
            let seen = format!("{:#?}, then {described:#?}", self.described);
            report.note("they were", seen);
        }
        let are_known = send_orders(&queues.orders).await == self.orders;
        report.figure(
            "duplicates in the FIFO queue",
            "known",
            are_known,
            are_known,
        );
        for message in &self.held {
            queues.work.delete(message).await;
        }
        let held = queues.work.counts().await.in_flight;
        report.equal("in flight, once old handles deleted", 0, held);

        let large_bodies = emptied(&queues.large).await.into_iter();
        let mut bodies: Vec<String> = large_bodies.filter_map(|message| message.body).collect();
        bodies.sort_unstable();
        let sent: Vec<String> = (0..LARGE_MESSAGES).map(large).collect();
        report.figure("bodies of 1 MiB", sent.len(), bodies.len(), bodies == sent);

        let orders = emptied(&queues.orders).await.into_iter().map(|order| {
            let number = system(&order, &MessageSystemAttributeName::SequenceNumber);
            let number = Some(number.to_owned());
            (order.message_id, number)
        });
        let mut orders: Vec<_> = orders.collect();
        orders.sort_by_key(|(_, number)| number.as_deref().map(sequence));
        let are_same = orders == self.orders;
        report.figure(
            "orders, ids and numbers",
            self.orders.len(),
            orders.len(),
            are_same,
        );

        // The move task continues where it stopped.
        let moving = async {
            while queues.letters.counts().await.visible > 0 {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let is_over = tokio::time::timeout(MOVED_WITHIN, moving).await.is_ok();
        report.figure("the move task", "goes on to its end", is_over, is_over);
        let rest = emptied(&queues.work).await.len();
        let expected = WORK - self.held.len() + LETTERS;
        report.equal("letters that are back, other work", expected, rest);
    }
}

/// The result is deterministic.
async fn send_orders(queue: &Queue) -> Vec<(Option<String>, Option<String>)> {
    let mut sent = Vec::new();
    for number in 0..10 {
        let (group, body) = (format!("g{}", number % 2), format!("order-{number}"));
        let order = queue.send_to(&group, &body, &body).await;
        sent.push((order.message_id, order.sequence_number));
    }
    sent
}

/// A body of 1 MiB that is unique for each number.
fn large(number: usize) -> String {
    let mut body = format!("{number:08}").repeat(LARGE_BYTES / 8);
    body.truncate(LARGE_BYTES);
    body
}

/// Receives and deletes until nothing comes.
async fn emptied(queue: &Queue) -> Vec<Message> {
    let mut all = Vec::new();
    loop {
        let received = queue.receive().await;
        if received.is_empty() {
            return all;
        }
        for message in &received {
            queue.delete(message).await;
        }
        all.extend(received);
    }
}
