//! Reads the messages that are left in the queues when the command has ended. The requests alone do not show them: a
//! publish does not say which queues get it, and nobody may have received a dead letter.

use std::time::Duration;

use serde::Deserialize;
use zonemq_admin::messages::Peeked;
use zonemq_recording::micros;
use zonemq_workload::Recorder;

use crate::application::fields;
use crate::client::status::best_node;
use crate::client::view::View;
use crate::failure::Failure;
use crate::lab::fault;
use crate::lab::run::test_cluster::TestCluster;

/// The maximum number of pages of 100 messages that are read from a queue. The backlog of a longer queue is unknown.
const MAX_PAGES: usize = 1_000;
const TIMEOUT: Duration = Duration::from_secs(10);

/// The messages in a queue.
#[derive(Debug, Default, Deserialize)]
pub(super) struct QueueCount {
    pub(super) name: String,
    pub(super) visible: usize,
    pub(super) in_flight: usize,
    delayed: usize,
    #[serde(default)]
    pub(super) dead_letter_sources: Vec<String>,
    /// The visibility timeout in microseconds, if the queue has a dead-letter queue and the messages were asked for.
    #[serde(skip)]
    pub(super) visibility_timeout: Option<u64>,
    /// The messages themselves, if they were asked for.
    #[serde(skip)]
    pub(super) found: Vec<Leftover>,
}

/// A message in a queue.
#[derive(Debug)]
pub(super) struct Leftover {
    pub(super) id: String,
    /// When it was sent, in microseconds of the scenario.
    pub(super) sent: u64,
    pub(super) dead_letter_source: Option<String>,
}

impl QueueCount {
    pub(super) fn messages(&self) -> usize {
        self.visible + self.in_flight + self.delayed
    }
}

/// Undoes all faults, and counts the messages in the queues. With the scenario's `clock`, it also lists them.
pub(super) async fn of(test_cluster: &TestCluster, clock: Option<&Recorder>) -> Result<Vec<QueueCount>, Failure> {
    #[derive(Deserialize)]
    struct Page {
        queues: Vec<QueueCount>,
    }
    fault::heal_quietly(&test_cluster.data).await?;
    let mut view = View::local(&test_cluster.folder, &test_cluster.cluster)?;
    let node = best_node(&view).await?.clone();
    view.client = view.client.with_timeout(TIMEOUT);
    // One page is enough, because queues with messages come first.
    let page = view.get_text(&node, "/admin/queues?limit=500").await?;
    let Page { mut queues } = serde_json::from_str(&page)?;
    let Some(clock) = clock else {
        return Ok(queues);
    };
    let sources: Vec<String> = queues.iter().flat_map(|it| it.dead_letter_sources.clone()).collect();
    for queue in queues.iter_mut().filter(|it| sources.contains(&it.name)) {
        let form = format!("Action=GetQueueAttributes&AttributeName.1=VisibilityTimeout&QueueUrl={}", queue.name);
        let response = view.client.call(&node.url("/"), ("sqs", &test_cluster.cluster.service.region), form).await?;
        let seconds = fields::of_messages(response.text.as_bytes(), "Value").pop().and_then(|it| it.parse().ok());
        queue.visibility_timeout = seconds.map(|it| micros(Duration::from_secs(it)));
    }
    for queue in queues.iter_mut().filter(|it| it.messages() > 0) {
        let mut after = String::new();
        for _ in 0..MAX_PAGES {
            let path = format!("/admin/queues/{}/messages?limit=100{after}", queue.name);
            // This fails if several queues have the name. The backlog is then unknown.
            let Ok(page) = view.get_text(&node, &path).await else {
                break;
            };
            let (now, page): (_, Peeked) = (micros(clock.elapsed()), serde_json::from_str(&page)?);
            queue.found.extend(page.messages.into_iter().map(|it| Leftover {
                sent:
                    now.saturating_sub(page.now_millis.saturating_sub(it.message.sent_at_millis).saturating_mul(1_000)),
                id: it.message.id,
                dead_letter_source: it.message.dead_letter_source,
            }));
            match page.last.filter(|_| page.more) {
                Some(last) => after = format!("&after={last}"),
                None => break,
            }
        }
    }
    Ok(queues)
}
