//! Counts the messages that were published to each topic while this node led, and their result in each subscription.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::Serialize;
use zonemq_queue::command::{Command, Event};
use zonemq_queue::ids::{QueueKey, SubscriptionId, TopicKey};
use zonemq_queue::time::Millis;
use zonemq_queue::topics::Topics;
use zonemq_queue::topics::command::TopicCommand;
use zonemq_queue::topics::omission::Omission;
use zonemq_queue::topics::report::{CopyResult, Rejection};
use zonemq_queue::topics::subscription::{Filter, Subscription};

use crate::mistakes::{Mistake, Mistakes};

/// A rate is the mean over this many whole seconds, like the rates of queues.
const RATE_SECONDS: u32 = 10;

/// The counts of the topics in one group.
#[derive(Debug, Default)]
pub(crate) struct TopicCounts(Mutex<BTreeMap<Arc<TopicKey>, TopicTraffic>>);

#[derive(Clone, Debug, Default)]
pub(crate) struct TopicTraffic {
    pub(crate) published: Rate,
    /// The deliveries to all subscriptions together.
    pub(crate) delivered: Rate,
    pub(crate) subscriptions: BTreeMap<SubscriptionId, SubscriptionTraffic>,
}

/// A counter that also keeps its counts of the last seconds, to compute a rate.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rate {
    pub(crate) total: u64,
    /// The recent seconds in which something was counted, each with its count, oldest first.
    recent: Vec<(u64, u32)>,
}

impl Rate {
    fn add_one(&mut self, now: Millis) {
        self.total += 1;
        let second = now.as_seconds();
        match self.recent.last_mut() {
            Some((last, count)) if *last >= second => *count += 1,
            _ => {
                self.recent.retain(|(at, _)| at + u64::from(RATE_SECONDS) >= second);
                self.recent.push((second, 1));
            }
        }
    }

    pub(crate) fn per_second(&self, now: Millis) -> f64 {
        let seconds = now.as_seconds().saturating_sub(RATE_SECONDS.into())..now.as_seconds();
        let counts = self.recent.iter().filter(|(at, _)| seconds.contains(at));
        counts.fold(0.0, |sum, (_, count)| sum + f64::from(*count)) / f64::from(RATE_SECONDS)
    }
}

/// The number of a subscription's messages with each result. Tools read it, so its format must stay stable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct CopyCounts {
    pub(crate) delivered: u64,
    pub(crate) filtered: u64,
    pub(crate) duplicate: u64,
    pub(crate) dead_lettered: u64,
    pub(crate) dropped: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct SubscriptionTraffic {
    pub(crate) counts: CopyCounts,
    /// The last failure since the last delivery.
    failure: Option<Failure>,
    /// Why a recent message was filtered out, and the subscription as it was then.
    omission: Option<(Omission, Arc<Subscription>)>,
    is_filtered_since_delivery: bool,
}

#[derive(Clone, Debug)]
enum Failure {
    Queue(Arc<QueueKey>, Rejection),
    Endpoint(String),
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Queue(queue, why) => write!(f, "the queue {} {why}", queue.arn()),
            Failure::Endpoint(why) => write!(f, "the endpoint has not taken a message: {why}"),
        }
    }
}

impl SubscriptionTraffic {
    /// Why the subscription does not get its messages, and whether that needs attention. The text quotes no value of a
    /// message. A problem that was repaired meanwhile, by another filter or by creating the queue, needs no attention.
    pub(crate) fn reason(&self, filter: Option<&Filter>, has_queue: bool) -> Option<(String, bool)> {
        let omission =
            self.omission.as_ref().filter(|(_, by)| self.is_filtered_since_delivery && filter == by.filter.as_ref());
        let omission = omission.map(|(why, ..)| (why.to_string(), why.is_format_mismatch()));
        let failure = self.failure.as_ref().map(|failure| match failure {
            Failure::Queue(queue, Rejection::NoQueue) if has_queue => {
                (format!("the queue {} did not exist yet", queue.name), false)
            }
            _ => (failure.to_string(), true),
        });
        // If both are equally urgent, the filter's reason wins, since the filter stops messages first.
        failure.into_iter().chain(omission).max_by_key(|(_, needs_attention)| *needs_attention)
    }
}

impl TopicTraffic {
    fn add(&mut self, id: SubscriptionId, result: &CopyResult, now: Millis) -> &mut SubscriptionTraffic {
        let subscription = self.subscriptions.entry(id).or_default();
        match result {
            CopyResult::Delivered => {
                self.delivered.add_one(now);
                subscription.counts.delivered += 1;
                subscription.failure = None;
                subscription.is_filtered_since_delivery = false;
            }
            CopyResult::Filtered(_) => {
                subscription.counts.filtered += 1;
                subscription.is_filtered_since_delivery = true;
            }
            CopyResult::Rejected(queue, why) => {
                subscription.failure = Some(Failure::Queue(queue.clone(), *why));
                subscription.is_filtered_since_delivery = false;
            }
            CopyResult::Duplicate(_) => subscription.counts.duplicate += 1,
            CopyResult::DeadLettered => subscription.counts.dead_lettered += 1,
            CopyResult::Dropped => subscription.counts.dropped += 1,
        }
        subscription
    }
}

impl TopicCounts {
    /// Counts the publishes and their results among the events of a log entry. Messages that were dropped after a queue
    /// had rejected them are also reported to `mistakes`.
    pub(crate) fn count(&self, events: &[Event], now: Millis, mistakes: &Mistakes) {
        for event in events {
            let Event::FannedOut(report) = event else {
                continue;
            };
            let mut topics = self.0.lock();
            let traffic = topics.entry(report.topic.clone()).or_default();
            if report.published.is_some() {
                traffic.published.add_one(now);
            }
            for (id, result) in &report.results {
                let it = traffic.add(*id, result, now);
                if let (CopyResult::Dropped, Some(Failure::Queue(queue, why))) = (result, &it.failure) {
                    mistakes.note(Mistake::Dropped(report.topic.clone(), queue.clone(), *why));
                } else if let (CopyResult::Filtered(filtering), Some(publish)) = (result, &report.published)
                    && let Some(why) = publish.omissions.get(id)
                    && it
                        .omission
                        .as_ref()
                        .is_none_or(|(old, old_subscription)| old != why || !Arc::ptr_eq(old_subscription, filtering))
                {
                    it.omission = Some((why.clone(), Arc::clone(filtering)));
                }
            }
        }
    }

    /// Counts a message that has left the queue of an HTTP endpoint.
    pub(crate) fn count_for_endpoint(
        &self,
        topic: &Arc<TopicKey>,
        id: SubscriptionId,
        result: &CopyResult,
        now: Millis,
    ) {
        self.0.lock().entry(topic.clone()).or_default().add(id, result, now);
    }

    /// Notes why a call of an HTTP endpoint has failed.
    pub(crate) fn note_failed_call(&self, topic: &Arc<TopicKey>, id: SubscriptionId, why: String) {
        let mut topics = self.0.lock();
        let subscriptions = &mut topics.entry(topic.clone()).or_default().subscriptions;
        subscriptions.entry(id).or_default().failure = Some(Failure::Endpoint(why));
    }

    pub(crate) fn of(&self, topic: &TopicKey) -> TopicTraffic {
        self.0.lock().get(topic).cloned().unwrap_or_default()
    }

    /// Why a subscription has not taken a message since its last delivery.
    pub(crate) fn failure_of(&self, topic: &TopicKey, id: SubscriptionId) -> Option<String> {
        let topics = self.0.lock();
        let failure = topics.get(topic)?.subscriptions.get(&id)?.failure.as_ref();
        failure.map(ToString::to_string)
    }

    /// Reads the counts of each topic that has any.
    pub(crate) fn for_each(&self, mut read: impl FnMut(&Arc<TopicKey>, &TopicTraffic)) {
        self.0.lock().iter().for_each(|(key, it)| read(key, it));
    }

    /// Forgets a topic's counts if the command deletes it. [`Self::retain`] would not notice a topic that is created again
    /// at once.
    pub(crate) fn forget_if_deleted_by(&self, command: &Command) {
        if let Command::Topic(command) = command
            && let TopicCommand::Delete { topic } = &**command
        {
            self.0.lock().remove(topic);
        }
    }

    /// Forgets deleted topics and subscriptions.
    pub(crate) fn retain(&self, existing: impl FnOnce() -> Topics) {
        let mut topics = self.0.lock();
        // Read the topics under the lock, so that they include every topic that has been counted.
        let existing = existing();
        topics.retain(|key, traffic| {
            let ids: BTreeSet<_> = existing.subscriptions_to(key).map(|(id, _)| id).collect();
            traffic.subscriptions.retain(|id, _| ids.contains(id));
            existing.get(key).is_some()
        });
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::testing::queue_key;
    use zonemq_queue::topics::subscription::{DeliveryFormat, FilterScope};

    use super::*;

    #[test]
    fn rate_is_that_of_the_last_ten_whole_seconds() {
        let mut rate = Rate::default();
        for tenth in 0..305 {
            rate.add_one(Millis(tenth * 100));
        }
        let rates = [30_500, 36_000, 41_000].map(|at| rate.per_second(Millis(at)).to_string());
        assert_eq!((rate.total, rates.join(" ")), (305, "10 4.5 0".to_owned()));
    }

    #[test]
    fn failure_needs_attention_until_the_next_delivery_or_a_repair() {
        let mut traffic = TopicTraffic::default();
        let rejected = CopyResult::Rejected(Arc::new(queue_key("q")), Rejection::NoQueue);
        let repaired = traffic.add(SubscriptionId(1), &rejected, Millis(0)).reason(None, true);
        assert_eq!(repaired, Some(("the queue q did not exist yet".to_owned(), false)));
        let results = [
            rejected,
            CopyResult::Dropped,
            CopyResult::Filtered(Arc::new(Subscription {
                queue: Arc::new(queue_key("q")),
                form: DeliveryFormat::Raw,
                scope: FilterScope::MessageBody,
                filter: None,
            })),
            CopyResult::Delivered,
        ];
        let reasons = results.map(|it| traffic.add(SubscriptionId(1), &it, Millis(0)).reason(None, false));
        assert_eq!(reasons.map(|it| it.is_some_and(|it| it.1)), [true, true, true, false]);
    }
}
