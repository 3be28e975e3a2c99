//! Checks that a FIFO queue keeps deduplicating repeated sends during an upgrade.

use std::time::{Duration, Instant};

use aws_sdk_sqs::Client;
use aws_sdk_sqs::types::QueueAttributeName;
use zonemq_tests::queue::Queue;

use crate::report::Report;

/// The deduplication interval is five minutes. An id that is nearly as old may expire while its send is in flight.
const DEDUPLICATED_FOR: Duration = Duration::from_secs(290);
const SENDS_PER_ROUND: usize = 20;

/// The messages sent to a queue with content-based deduplication.
#[derive(Debug)]
pub struct Duplicates {
    queue: Queue,
    sent: Vec<Sent>,
    sent_again: usize,
    taken_twice: Vec<String>,
}

#[derive(Debug)]
struct Sent {
    body: String,
    /// Before the first send.
    at: Instant,
    id: Option<String>,
}

impl Duplicates {
    /// Creates the queue, and sends the first messages.
    pub async fn begin(client: &Client) -> Duplicates {
        let by_body = [(QueueAttributeName::ContentBasedDeduplication, "true")];
        let queue = Queue::create_fifo(client, "duplicates.fifo", &by_body).await;
        let mut duplicates = Duplicates { queue, sent: Vec::new(), sent_again: 0, taken_twice: Vec::new() };
        duplicates.go_on(client, "the beginning").await;
        duplicates
    }

    /// Repeats all messages that are within the deduplication interval, and sends some new ones.
    pub async fn go_on(&mut self, client: &Client, when: &str) {
        self.queue = self.queue.through(client);
        for sent in &self.sent {
            if sent.at.elapsed() > DEDUPLICATED_FOR {
                continue;
            }
            let id = send(&self.queue, &sent.body).await;
            self.sent_again += 1;
            // The interval may have ended before the response arrived.
            if id != sent.id && sent.at.elapsed() <= DEDUPLICATED_FOR {
                let body = &sent.body;
                self.taken_twice.push(format!("{body}, again at {when}"));
            }
        }
        for number in 0..SENDS_PER_ROUND {
            let at = Instant::now();
            let body = format!("{number} of {when}");
            let id = send(&self.queue, &body).await;
            self.sent.push(Sent { body, at, id });
        }
    }

    pub fn report_results(&self, report: &mut Report) {
        let again = self.sent_again;
        report.figure("duplicates that were sent", "some", again, again > 0);
        let twice = self.taken_twice.len();
        report.equal("duplicates that were taken", 0, twice);
        for taken in self.taken_twice.iter().take(3) {
            report.note("taken twice", taken);
        }
    }
}

async fn send(queue: &Queue, body: &str) -> Option<String> {
    let send = queue.message(body).message_group_id("g").send();
    send.await.expect("sent").message_id
}
