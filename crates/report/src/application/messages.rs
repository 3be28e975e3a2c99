//! Joins the receives, deletes and ends of processes into the history of each message.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::event::{Event, EventKind, MessageName};
use super::seconds;

/// The maximum number of deliveries that are described for one message. A poison message can have thousands.
const MAX_DESCRIBED: usize = 6;

/// The deliveries of a message from one queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct MessageHistory {
    pub queue: String,
    pub id: String,
    pub deliveries: Vec<Delivery>,
}

/// A receive of a message, and what its receiver did with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Delivery {
    pub copy: String,
    pub received_millis: u64,
    pub end: DeliveryEnd,
    /// When it was deleted, or else when its receiver ended.
    pub ended_millis: Option<u64>,
    /// How the receiver ended, if it held the message then or had just deleted it.
    pub copy_ended: Option<CopyEnd>,
}

/// The end of a receiver's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct CopyEnd {
    pub how: String,
    pub at_millis: u64,
}

/// Whether a receiver has deleted its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum DeliveryEnd {
    NotDeleted,
    /// The delete got an error or no response, and may have taken effect.
    DeleteUnconfirmed,
    Deleted,
}

/// The history of each message that was received, in the order of their first receives. Times count from `began`.
pub fn message_histories(events: &[Event], began: u64) -> Vec<MessageHistory> {
    let mut histories: Vec<MessageHistory> = Vec::new();
    let mut by_name = BTreeMap::new();
    let mut by_handle = BTreeMap::new();
    for Event { at_millis, client, kind } in events {
        let at = at_millis.saturating_sub(began);
        match kind {
            EventKind::Received { queue, id, handle } => {
                let name = MessageName { queue: queue.clone(), id: id.clone() };
                let place = *by_name.entry(name).or_insert_with(|| {
                    histories.push(MessageHistory { queue: queue.clone(), id: id.clone(), deliveries: Vec::new() });
                    histories.len() - 1
                });
                let deliveries = &mut histories[place].deliveries;
                by_handle.insert(*handle, (place, deliveries.len()));
                deliveries.push(Delivery {
                    copy: client.clone(),
                    received_millis: at,
                    end: DeliveryEnd::NotDeleted,
                    ended_millis: None,
                    copy_ended: None,
                });
            }
            EventKind::Deleted { handle, is_confirmed } => {
                let delivery = by_handle.get(handle).map(|&(place, number)| &mut histories[place].deliveries[number]);
                if let Some(delivery) = delivery.filter(|it| it.end != DeliveryEnd::Deleted) {
                    delivery.end = if *is_confirmed { DeliveryEnd::Deleted } else { DeliveryEnd::DeleteUnconfirmed };
                    delivery.ended_millis = Some(at);
                }
            }
            EventKind::Ended(ending) => {
                for place in ending.held.iter().chain(&ending.deleted).filter_map(|it| by_name.get(it)) {
                    if let Some(delivery) = histories[*place].deliveries.iter_mut().rfind(|it| it.copy == *client) {
                        delivery.copy_ended = Some(CopyEnd { how: ending.how.clone(), at_millis: at });
                        delivery.ended_millis.get_or_insert(at);
                    }
                }
            }
            _ => {}
        }
    }
    histories
}

impl MessageHistory {
    pub(super) fn needs_attention(&self) -> bool {
        !matches!(&self.deliveries[..], [only] if only.end == DeliveryEnd::Deleted && only.copy_ended.is_none())
    }

    /// A sentence for each delivery.
    pub fn sentences(&self) -> Vec<String> {
        let more = self.deliveries.len().saturating_sub(MAX_DESCRIBED);
        let more = (more > 0).then(|| format!("and {more} more deliveries"));
        self.deliveries.iter().take(MAX_DESCRIBED).map(Delivery::sentence).chain(more).collect()
    }
}

impl Delivery {
    fn sentence(&self) -> String {
        let at = |millis| format!(" at {}", seconds(millis));
        format!("{} received it{}, {}", self.copy, at(self.received_millis), self.fate(at))
    }

    /// What the receiver did next, as the end of a sentence. `at` gives the words for a time.
    pub fn fate(&self, at: impl Fn(u64) -> String) -> String {
        let time = self.ended_millis.map_or_default(&at);
        let delete = match self.end {
            DeliveryEnd::NotDeleted => "did not delete it".to_owned(),
            DeliveryEnd::DeleteUnconfirmed => format!("got no confirmation of its delete{time}"),
            DeliveryEnd::Deleted => format!("deleted it{time}"),
        };
        match &self.copy_ended {
            Some(CopyEnd { how, at_millis }) if self.ended_millis > Some(*at_millis) => {
                format!("and {how}{} while its delete was on the way", at(*at_millis))
            }
            Some(CopyEnd { how, at_millis }) => format!("{delete}, and {how}{}", at(*at_millis)),
            None => format!("and {delete}"),
        }
    }
}
