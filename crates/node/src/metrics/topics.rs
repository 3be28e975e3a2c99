//! Metrics of topics and their subscriptions. Their series have a size limit, so those of the least busy topics may be
//! left out. A subscription is named by its id, because the URL of an endpoint can contain a password.

use std::cmp::Reverse;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use zonemq_queue::ids::TopicKey;

use super::gauge::{gauge_value, metric};
use crate::routing::groups::Groups;
use crate::statistics::topic_counts::CopyCounts;

/// The size limit for all series of topics and subscriptions. About 1,000 subscriptions fit.
const MAX_SERIES_BYTES: usize = 750_000;
/// The greatest length of one series in the text, without the account, region and name of its topic.
const EMPTY_SERIES_BYTES: usize = 155;

type Labels = Vec<(&'static str, String)>;

#[derive(Debug)]
pub(super) struct TopicMetrics {
    published: Family<Labels, Counter>,
    copies: Family<Labels, Counter>,
    left_out: Gauge,
}

impl TopicMetrics {
    pub(super) fn new(registry: &mut Registry) -> TopicMetrics {
        TopicMetrics {
            published: metric(
                registry,
                "topic_messages_published",
                "Messages published to a topic while this node led",
            ),
            copies: metric(
                registry,
                "subscription_messages",
                "Messages for a subscription while this node led, by their result",
            ),
            left_out: metric(
                registry,
                "other_topic_series",
                "Series of topics and subscriptions that are left out, because there are too many",
            ),
        }
    }

    pub(super) fn read(&self, groups: &Groups) {
        let mut all = Vec::new();
        for replica in groups.replicas() {
            replica.statistics.topic_counts.for_each(|topic, traffic| {
                let published = traffic.published.total;
                all.push((topic.clone(), published, None));
                let subscriptions = traffic.subscriptions.iter();
                all.extend(subscriptions.map(|(id, it)| (topic.clone(), published, Some((*id, it.counts)))));
            });
        }
        // Subscriptions that have dropped messages come first, then topics, and then the other subscriptions.
        all.sort_by_key(|(_, published, it)| {
            Reverse((it.is_some_and(|it| it.1.dropped > 0), it.is_none(), *published))
        });
        self.published.clear();
        self.copies.clear();
        let mut bytes = 0;
        let mut left_out = 0;
        for (topic, published, subscription) in all {
            let series = subscription.map_or(1, |(_, counts)| by_result(counts).len());
            bytes += series * (EMPTY_SERIES_BYTES + topic.account.len() + topic.region.len() + topic.name.len());
            if bytes > MAX_SERIES_BYTES {
                left_out += series as u64;
            } else if let Some((id, counts)) = subscription {
                for (result, count) in by_result(counts) {
                    let mut labels = labels(&topic);
                    labels.extend([("subscription", id.to_string()), ("result", result.to_owned())]);
                    self.copies.get_or_create(&labels).inc_by(count);
                }
            } else {
                self.published.get_or_create(&labels(&topic)).inc_by(published);
            }
        }
        self.left_out.set(gauge_value(left_out));
    }
}

fn labels(topic: &TopicKey) -> Labels {
    let TopicKey { account, region, name } = topic.clone();
    vec![("account", account), ("region", region), ("topic", name)]
}

fn by_result(counts: CopyCounts) -> [(&'static str, u64); 5] {
    [
        ("delivered", counts.delivered),
        ("filtered", counts.filtered),
        ("duplicate", counts.duplicate),
        ("dead_lettered", counts.dead_lettered),
        ("dropped", counts.dropped),
    ]
}
