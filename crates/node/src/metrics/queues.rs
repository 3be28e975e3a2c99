//! Metrics of queues: their content as applied on this node, and the messages that passed through them.
//!
//! A cluster can have too many queues to give each its own series. Queues that hold messages, and those that the request
//! names, get them, up to a limit of 20,000 queues, which is about 25 MB of text. Other queues get them only if they are
//! among the busiest that fit into [`MAX_SERIES_BYTES`]. The queues without series are summed up as `other_queues`, so
//! each queue is counted exactly once.

use std::cmp::Reverse;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::inspect::QueueStatistics;

use super::gauge::gauge_value;
use super::named_queues::NamedQueues;
use crate::queue_readings::read_all_queues;
use crate::routing::groups::Groups;
use crate::statistics::message_counts::Counts;

/// The maximum number of queues with their own series.
const MAX_QUEUES: usize = 20_000;
/// The size limit for the series of the busiest queues. All other metrics except those of topics need at most 150 kB, so
/// with few topics, and few queues that hold messages, the text stays below 1 MB.
const MAX_SERIES_BYTES: usize = 850_000;
/// The number of series of each queue.
const SERIES_PER_QUEUE: usize = 8;
/// The length of all series of one queue in the text, without its account, region, name and values.
const EMPTY_SERIES_BYTES: usize = 492;

/// The latest values of all queues. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct QueueMetrics(Arc<Mutex<Snapshot>>);

#[derive(Debug, Default)]
struct Snapshot {
    shown: Vec<Queue>,
    others: Others,
    /// The sent, received and deleted messages of all queues together.
    moved: Counts,
    uncounted_groups: u64,
}

#[derive(Debug)]
struct Queue {
    key: QueueKey,
    holds: QueueStatistics,
    oldest_seconds: u64,
    moved: Counts,
}

/// The sums over the queues that have no series of their own.
#[derive(Debug, Default)]
struct Others {
    queues: u64,
    holds: QueueStatistics,
    oldest_seconds: u64,
}

impl Queue {
    /// How busy the queue is: the messages that it holds, plus all that were sent, received and deleted.
    fn weight(&self) -> u64 {
        let Counts { sent, received, deleted } = self.moved;
        [sent, received, deleted, self.holds.messages()].iter().fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// The length of this queue's series in the text, in bytes.
    fn series_bytes(&self) -> usize {
        let labels: usize = labels(&self.key).iter().map(|(_, value)| value.len()).sum();
        let moved = [self.moved.sent, self.moved.received, self.moved.deleted];
        let states = self.holds.by_state().into_iter().map(|(_, count)| count);
        let values = states.chain([self.holds.noisy_groups, self.oldest_seconds]).chain(moved);
        let digits = values.map(|value| value.checked_ilog10().unwrap_or(0) as usize + 1);
        EMPTY_SERIES_BYTES + SERIES_PER_QUEUE * labels + digits.sum::<usize>()
    }
}

impl Snapshot {
    /// Selects the queues that are named or hold messages, and the busiest ones whose series fit into `max_bytes`, but at
    /// most [`MAX_QUEUES`] in total.
    fn of(mut all: Vec<Queue>, named: &NamedQueues, max_bytes: usize, moved: Counts) -> Snapshot {
        let mut others = Others::default();
        if all.iter().map(Queue::series_bytes).sum::<usize>() > max_bytes {
            // The sort is stable, so the same queues are selected each time among equally busy ones.
            all.sort_by_cached_key(|queue| (!named.contain(&queue.key.name), Reverse(queue.weight())));
            let mut bytes = 0;
            let mut ranked = Vec::with_capacity(all.len());
            for queue in all {
                bytes += queue.series_bytes();
                let is_named = named.contain(&queue.key.name);
                let holds_messages = queue.holds.messages() > 0;
                let is_wanted = holds_messages || is_named || bytes <= max_bytes;
                ranked.push((Reverse((holds_messages, is_wanted)), queue));
            }
            ranked.sort_by_key(|(rank, _)| *rank);
            let wanted = ranked.partition_point(|(Reverse((_, is_wanted)), _)| *is_wanted);
            all = ranked.into_iter().map(|(_, queue)| queue).collect();
            for queue in all.drain(wanted.min(MAX_QUEUES)..) {
                others.queues += 1;
                others.holds.add(&queue.holds);
                others.oldest_seconds = others.oldest_seconds.max(queue.oldest_seconds);
            }
        }
        Snapshot { shown: all, others, moved, uncounted_groups: 0 }
    }
}

impl QueueMetrics {
    pub(super) fn new(registry: &mut Registry) -> QueueMetrics {
        let metrics = QueueMetrics::default();
        registry.register_collector(Box::new(metrics.clone()));
        metrics
    }

    /// Reads the current values of all queues. The `named` queues get their own series even if they are idle, within
    /// [`MAX_QUEUES`].
    pub(super) fn read(&self, groups: &Groups, named: &NamedQueues) {
        let all = read_all_queues(&groups.with_queues()).into_iter().map(|reading| Queue {
            oldest_seconds: reading.oldest_age_millis.unwrap_or(0) / 1000,
            key: reading.key,
            holds: reading.holds,
            moved: reading.moved,
        });
        let mut moved = Counts::default();
        for counts in groups.replicas().map(|it| it.statistics.message_counters.total()) {
            moved.add(counts);
        }
        let snapshot = Snapshot::of(all.collect(), named, MAX_SERIES_BYTES, moved);
        let uncounted_groups = groups.of_cluster().partition_readings.uncounted_groups() as u64;
        *self.0.lock() = Snapshot { uncounted_groups, ..snapshot };
    }
}

impl Collector for QueueMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let snapshot = self.0.lock();
        let mut series = SeriesEncoder { encoder: &mut encoder, shown: &snapshot.shown };
        series.messages()?;
        series.gauge(
            "noisy_groups",
            "Message groups of a standard queue that are delayed in favour of others (fair queues)",
            None,
            |queue| queue.holds.noisy_groups,
        )?;
        series.gauge(
            "oldest_message",
            "Age of the oldest message of a queue; 0 if it is empty",
            Some(&Unit::Seconds),
            |queue| queue.oldest_seconds,
        )?;
        series.counter(
            "messages_sent",
            "Messages sent to a queue while this node led; the cluster's total is the sum over all nodes",
            |queue| queue.moved.sent,
        )?;
        series.counter(
            "messages_received",
            "Messages delivered to receivers while this node led; repeated deliveries count again",
            |queue| queue.moved.received,
        )?;
        series.counter("messages_deleted", "Messages deleted while this node led", |queue| queue.moved.deleted)?;
        snapshot.encode_sums(&mut encoder)
    }
}

/// Writes series of queues into the text.
struct SeriesEncoder<'e, 'd, 'r> {
    encoder: &'e mut DescriptorEncoder<'d>,
    shown: &'r [Queue],
}

impl SeriesEncoder<'_, '_, '_> {
    fn messages(&mut self) -> fmt::Result {
        let help = "Messages in a queue, by state, as applied on this node";
        let mut metric = self.encoder.encode_descriptor("messages", help, None, MetricType::Gauge)?;
        for queue in self.shown {
            for (state, count) in queue.holds.by_state() {
                let [account, region, name] = labels(&queue.key);
                let labels = [account, region, name, ("state", state)];
                metric.encode_family(&labels)?.encode_gauge(&gauge_value(count))?;
            }
        }
        Ok(())
    }

    fn gauge(&mut self, name: &str, help: &str, unit: Option<&Unit>, value: fn(&Queue) -> u64) -> fmt::Result {
        let mut metric = self.encoder.encode_descriptor(name, help, unit, MetricType::Gauge)?;
        self.shown.iter().try_for_each(|queue| {
            let labels = labels(&queue.key);
            let mut series = metric.encode_family(&labels)?;
            series.encode_gauge(&gauge_value(value(queue)))
        })
    }

    fn counter(&mut self, name: &str, help: &str, value: fn(&Queue) -> u64) -> fmt::Result {
        let mut metric = self.encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        self.shown.iter().try_for_each(|queue| {
            let labels = labels(&queue.key);
            let mut series = metric.encode_family(&labels)?;
            series.encode_counter::<NoLabelSet, _, u64>(&value(queue), None)
        })
    }
}

fn labels(key: &QueueKey) -> [(&'static str, &str); 3] {
    [("account", &key.account), ("region", &key.region), ("queue", &key.name)]
}

impl Snapshot {
    /// Writes sums over several queues.
    fn encode_sums(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let others = &self.others;
        let help = "Messages in queues without their own series, by state";
        let mut metric = encoder.encode_descriptor("other_queues_messages", help, None, MetricType::Gauge)?;
        for (state, count) in others.holds.by_state() {
            let labels = [("state", state)];
            let mut series = metric.encode_family(&labels)?;
            series.encode_gauge(&gauge_value(count))?;
        }
        let all = self.shown.len() as u64 + others.queues;
        let help_of_others = "Queues without their own series: if there are many queues, empty ones only have them if \
                              they are among the busiest, or requested with /metrics?queue=NAME or --metrics-all-queues";
        for (name, help, unit, value) in [
            ("queues", "Number of queues", None, all),
            (
                "uncounted_groups",
                "Queue groups whose partitions are missing from the counts of spread queues",
                None,
                self.uncounted_groups,
            ),
            ("other_queues", help_of_others, None, others.queues),
            (
                "other_queues_oldest_message",
                "Age of the oldest message in queues without their own series",
                Some(&Unit::Seconds),
                others.oldest_seconds,
            ),
        ] {
            let metric = encoder.encode_descriptor(name, help, unit, MetricType::Gauge)?;
            ConstGauge::new(gauge_value(value)).encode(metric)?;
        }
        for (name, help, value) in [
            ("all_queues_messages_sent", "Messages sent to all queues while this node led", self.moved.sent),
            (
                "all_queues_messages_received",
                "Messages delivered from all queues while this node led",
                self.moved.received,
            ),
            ("all_queues_messages_deleted", "Messages deleted from all queues while this node led", self.moved.deleted),
        ] {
            let metric = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            ConstCounter::new(value).encode(metric)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;

    use super::*;
    use crate::metrics::registry::PREFIX;

    fn queue(number: u64, messages: u64, sent: u64) -> Queue {
        Queue {
            key: QueueKey { account: "0".to_owned(), region: "r".to_owned(), name: format!("q{number}") },
            holds: QueueStatistics { visible: messages, ..QueueStatistics::default() },
            oldest_seconds: number * 10,
            moved: Counts { sent, ..Counts::default() },
        }
    }

    fn text(all: Vec<Queue>, query: &str, max_bytes: usize) -> String {
        let mut registry = Registry::default();
        let metrics = QueueMetrics::new(registry.sub_registry_with_prefix(PREFIX));
        let moved = Counts { sent: 77, ..Counts::default() };
        let named = NamedQueues::in_query(query).expect("valid");
        *metrics.0.lock() = Snapshot::of(all, &named, max_bytes, moved);
        let mut text = String::new();
        encode(&mut text, &registry).expect("text has room");
        text
    }

    /// The first holds messages, and the others are empty.
    fn four_queues() -> Vec<Queue> {
        vec![queue(1, 5, 0), queue(2, 0, 60), queue(3, 0, 70), queue(4, 0, 0)]
    }

    /// Those of the four queues that have series of their own if there is room for the two busiest.
    fn shown(query: &str) -> Vec<u64> {
        let series = text(four_queues(), query, 2 * queue(2, 0, 60).series_bytes());
        let has_series = |number: &u64| series.contains(&format!("queue=\"q{number}\""));
        (1..=4).filter(has_series).collect()
    }

    #[test]
    fn empty_queues_have_their_own_series_if_they_are_busy_or_named() {
        assert_eq!(shown(""), [1, 2, 3]);
        assert_eq!(shown("queue=q4&queue=absent"), [1, 3, 4]);
        assert_eq!(shown("queue=*"), [1, 2, 3, 4]);
        let series = text(four_queues(), "", MAX_SERIES_BYTES);
        assert!(series.lines().any(|line| line == "zonemq_other_queues 0"), "{series}");
    }

    #[test]
    fn up_to_20000_nonempty_queues_have_their_own_series_and_the_rest_are_summed() {
        let with_messages = (1..=20_002).map(|number| queue(number, number, 0));
        let all = with_messages.chain([queue(0, 0, 1_000_000)]).collect();
        let series = text(all, "", MAX_SERIES_BYTES);
        let of_queues = series.lines().filter(|it| it.starts_with("zonemq_oldest_message_seconds{"));
        assert_eq!(of_queues.count(), 20_000);
        for line in [
            r#"zonemq_messages{account="0",region="r",queue="q3",state="visible"} 3"#,
            r#"zonemq_messages_sent_total{account="0",region="r",queue="q3"} 0"#,
            r#"zonemq_oldest_message_seconds{account="0",region="r",queue="q3"} 30"#,
            r#"zonemq_other_queues_messages{state="visible"} 3"#,
            "zonemq_other_queues_oldest_message_seconds 20",
            "zonemq_other_queues 3",
            "zonemq_queues 20003",
            "zonemq_all_queues_messages_sent_total 77",
        ] {
            assert!(series.lines().any(|series| series == line), "{line}");
        }
    }

    #[test]
    fn metrics_of_10000_empty_queues_stay_within_the_size_limit_for_any_names() {
        for name_length in [5, 80] {
            let named = |number: u64| {
                let mut queue = queue(number, 0, u64::MAX >> (number % 60));
                queue.key.name = format!("{number:0name_length$}");
                queue
            };
            let series = text((1..=10_000).map(named).collect(), "", MAX_SERIES_BYTES);
            let lines = series.lines().filter(|line| line.contains(r#",queue=""#));
            let bytes: usize = lines.map(|line| line.len() + 1).sum();
            let room = MAX_SERIES_BYTES.checked_sub(bytes);
            // The next queue would not fit.
            assert!(room.is_some_and(|room| room < 1_500), "{bytes} bytes");
        }
    }
}
