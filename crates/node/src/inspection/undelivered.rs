//! `/admin/undelivered`: counts the published messages that subscribers have not received. The counts come from the
//! message events that this node has recorded. These events outlast a deleted topic, so the result is still there after
//! a test has cleaned up.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use zonemq_admin::messages::{MissedCopies, Undelivered};
use zonemq_queue::ids::{MessageId, TopicKey};
use zonemq_world::World;

use super::context::InspectionContext;
use super::message_timeline::not_delivered;
use super::subscriber_names::SubscriberNames;
use crate::statistics::message_events::{EventKind, MessageEvent};

/// The maximum number of topics in the response, and of subscribers for each topic.
const MAX_LISTED: usize = 100;

#[derive(Default)]
struct Sums {
    topics: BTreeMap<Arc<TopicKey>, Undelivered>,
    /// The latest publish: its id, its topic, and whether any subscriber took it. The events of its subscribers follow
    /// it directly.
    current: Option<(MessageId, Arc<TopicKey>, bool)>,
}

impl Sums {
    fn add(&mut self, event: &MessageEvent, names: &SubscriberNames) {
        match (&event.kind, &event.queue, &self.current) {
            (EventKind::Published { message, topic, is_taken, .. }, ..) => {
                let sum = self.topics.entry(topic.clone()).or_default();
                sum.published += 1;
                if !is_taken {
                    sum.untaken += 1;
                    sum.last_untaken = Some(message.to_string());
                    sum.why_untaken.clear();
                }
                self.current = Some((*message, topic.clone(), *is_taken));
            }
            (EventKind::NotCopied { original, why }, Some(queue), Some((id, topic, is_taken))) if original == id => {
                let sum = self.topics.entry(topic.clone()).or_default();
                let name = names.of(queue).name;
                let explanation = not_delivered(&name, why);
                if !is_taken && sum.why_untaken.len() < MAX_LISTED {
                    sum.why_untaken.push(explanation.clone());
                }
                if sum.subscribers.len() < MAX_LISTED || sum.subscribers.contains_key(&name) {
                    let missed: &mut MissedCopies = sum.subscribers.entry(name).or_default();
                    missed.count += 1;
                    missed.last = explanation;
                }
            }
            _ => {}
        }
    }

    fn into_list(self) -> Vec<Undelivered> {
        let all = self.topics.into_iter().map(|(topic, sum)| Undelivered { topic: topic.name.clone(), ..sum });
        all.filter(|it| it.untaken > 0 || !it.subscribers.is_empty()).take(MAX_LISTED).collect()
    }
}

/// `GET /admin/undelivered`: the topics with messages that some subscriber has not received.
pub(super) async fn list(State(node): State<Arc<InspectionContext>>) -> Json<Vec<Undelivered>> {
    let replicas = node.groups.with_queues();
    let states: Vec<_> = replicas.iter().map(|it| it.group.read(Clone::clone)).collect();
    let sum_up = move || {
        let names = SubscriberNames::in_all(&states);
        let mut sums = Sums::default();
        for replica in replicas {
            replica.statistics.message_counters.events.for_each(|it| sums.add(it, &names));
        }
        sums.into_list()
    };
    Json(node.world.compute(sum_up).await.unwrap_or_default())
}
