//! A message move task survives leader failures, and moves each message once.
//!
//! `ZONEMQ_MOVED_MESSAGES` sets the number of messages. The default is 3000, and a long run uses 100000.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use aws_sdk_sqs::Client;
use aws_sdk_sqs::types::{ListMessageMoveTasksResultEntry as Task, QueueAttributeName, SendMessageBatchRequestEntry};
use tokio::task::JoinSet;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::drain::{assert_empty, drain};
use zonemq_tests::queue::Queue;

const DEFAULT_MOVED_MESSAGES: usize = 3000;
const LEADER_KILLS: usize = 3;
/// Without a rate limit, the task would finish before the first kill. The task catches up after a time without a
/// leader, and a busy machine needs seconds for each restart.
const MOVED_PER_SECOND: i32 = 150;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

fn moved_messages() -> usize {
    std::env::var("ZONEMQ_MOVED_MESSAGES")
        .map_or(DEFAULT_MOVED_MESSAGES, |text| text.parse().expect("ZONEMQ_MOVED_MESSAGES is a number"))
}

/// A dead-letter queue, and another one.
struct Queues {
    dead_letters: Queue,
    elsewhere: Queue,
}

impl Queues {
    async fn create(client: &Client) -> Queues {
        let dead_letters = Queue::create(client, "graves", &[]).await;
        let target = dead_letters.arn().await;
        let policy = serde_json::json!({ "deadLetterTargetArn": target, "maxReceiveCount": 1 }).to_string();
        let attributes = [(QueueAttributeName::RedrivePolicy, policy.as_str())];
        Queue::create(client, "orders", &attributes).await;
        Queues { elsewhere: Queue::create(client, "elsewhere", &[]).await, dead_letters }
    }

    /// Starts to move the dead letters elsewhere, and returns the task's handle.
    async fn start_move(&self, per_second: Option<i32>) -> String {
        let start = self.dead_letters.client.start_message_move_task();
        let start = start
            .source_arn(self.dead_letters.arn().await)
            .destination_arn(self.elsewhere.arn().await)
            .set_max_number_of_messages_per_second(per_second);
        let started = start.send().await.expect("started");
        started.task_handle.expect("a handle")
    }
}

/// Waits until the latest task of this queue meets the condition, and returns it.
async fn until_task(client: &Client, source: &str, deadline: Instant, condition: impl Fn(&Task) -> bool) -> Task {
    loop {
        let list = client.list_message_move_tasks().source_arn(source);
        let listed = list.max_results(1).send().await.expect("listed");
        let task = listed.results.unwrap_or_default().remove(0);
        if condition(&task) {
            return task;
        }
        assert!(Instant::now() < deadline, "not in time: {task:?}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Sends this many messages, in batches through all clients at once, and returns their bodies.
async fn send_many(clients: &[Client], queue: &Queue, count: usize) -> BTreeSet<String> {
    const ENTRIES: usize = 10;
    const TASKS: usize = 12;
    let bodies: Vec<String> = (0..count).map(|number| format!("letter {number}")).collect();
    let mut tasks = JoinSet::new();
    for (task, client) in (0..TASKS).zip(clients.iter().cycle()) {
        let queue = queue.through(client);
        let batches: Vec<Vec<String>> =
            bodies.chunks(ENTRIES).skip(task).step_by(TASKS).map(<[String]>::to_vec).collect();
        tasks.spawn(async move {
            for batch in batches {
                let mut send = queue.client.send_message_batch().queue_url(&queue.url);
                for (index, body) in batch.iter().enumerate() {
                    let entry = SendMessageBatchRequestEntry::builder();
                    let entry = entry.id(index.to_string()).message_body(body).build();
                    send = send.entries(entry.expect("whole"));
                }
                let answer = send.send().await.expect("sent");
                assert_eq!(answer.failed, [], "all {} are sent", batch.len());
            }
        });
    }
    tasks.join_all().await;
    bodies.into_iter().collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn move_task_moves_each_message_exactly_once_despite_leader_kills() {
    let count = moved_messages();
    // Twice what the rate needs, and the pauses without a leader.
    let seconds = u64::try_from(2 * count).expect("small") / u64::from(MOVED_PER_SECOND.unsigned_abs());
    let within = Duration::from_mins(2) + Duration::from_secs(seconds);
    let cluster = TestCluster::start();
    let clients = cluster.clients_except(0);
    let queues = Queues::create(&clients[0]).await;
    let sent = send_many(&clients, &queues.dead_letters, count).await;
    assert_eq!(sent.len(), count);
    let source = queues.dead_letters.arn().await;

    let began = Instant::now();
    let handle = queues.start_move(Some(MOVED_PER_SECOND)).await;
    for kill in 1..=LEADER_KILLS {
        // Early, so that the last one dies while much is left, however slow the machine is.
        let goal = i64::try_from(count * kill / (4 * LEADER_KILLS)).expect("small");
        let killed = cluster.leader().await;
        let survivor = &cluster.clients_except(killed)[0];
        let has_reached = |task: &Task| task.approximate_number_of_messages_moved() >= goal;
        let task = until_task(survivor, &source, began + within, has_reached).await;
        assert_eq!(task.status(), Some("RUNNING"), "kill {kill} comes too late");
        assert_eq!(task.task_handle(), Some(handle.as_str()));
        cluster.fault("kill", &format!("n{killed}"));
        // The survivors elect another leader, which goes on; only then the dead one returns.
        cluster.leader().await;
        cluster.fault("restart", &format!("n{killed}"));
    }
    let is_completed = |task: &Task| task.status() == Some("COMPLETED");
    let completed = until_task(&clients[0], &source, Instant::now() + within, is_completed).await;
    println!("{count} messages moved through {LEADER_KILLS} leader kills in {:.0?}", began.elapsed());
    let moved = completed.approximate_number_of_messages_moved();
    assert_eq!(usize::try_from(moved), Ok(count));

    assert_empty(&clients[1], &queues.dead_letters.url).await;
    let came_out = drain(&clients, &queues.elsewhere.url).await;
    let mut once = BTreeSet::new();
    for (_, body) in came_out {
        assert!(once.insert(body.clone()), "{body:?} was moved twice");
    }
    let lost: Vec<_> = sent.difference(&once).collect();
    assert!(lost.is_empty(), "lost: {lost:?}");
    let unknown: Vec<_> = once.difference(&sent).collect();
    assert!(unknown.is_empty(), "never sent: {unknown:?}");
    assert_empty(&clients[2], &queues.elsewhere.url).await;
}
