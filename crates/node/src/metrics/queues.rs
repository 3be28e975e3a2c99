//! Metrics of queues: their content as applied on this node, and messages that passed through them.
//!
//! The series of 20,000 queues would need 15 MB of text. So the series have a limit in bytes, which also holds for long
//! names: above it, only the queues that the request names and the busiest ones have their own series. The others are
//! summed up, so each queue is counted exactly once in each text.

use std::cmp::Reverse;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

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
use crate::leader::message_counts::Counts;
use crate::leader::queue_readings::read_all_queues;
use crate::routing::groups::Groups;

/// The series of single queues. All other metrics need at most 150 kB, so the text stays below 1 MB.
const MAX_SERIES_BYTES: usize = 850_000;
/// Series of each queue.
const SERIES: usize = 8;
/// The series of a queue in the text, without the values of their labels and their own values.
const EMPTY_SERIES_BYTES: usize = 492;

/// The latest values of all queues. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct QueueMetrics(Arc<Mutex<Read>>);

#[derive(Debug, Default)]
struct Read {
    shown: Vec<Queue>,
    others: Others,
    /// Sums over all queues.
    moved: Counts,
}

#[derive(Debug)]
struct Queue {
    key: QueueKey,
    holds: QueueStatistics,
    oldest_seconds: u64,
    moved: Counts,
}

/// Queues without their own series.
#[derive(Debug, Default)]
struct Others {
    queues: u64,
    holds: QueueStatistics,
    oldest_seconds: u64,
}

impl Queue {
    /// Activity of the queue: the busiest ones have their own series.
    fn weight(&self) -> u64 {
        let Counts {
            sent,
            received,
            deleted,
        } = self.moved;
        [sent, received, deleted, self.holds.messages()]
            .iter()
            .fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// Length of its series in the text.
    fn series_bytes(&self) -> usize {
        let labels: usize = labels(&self.key).iter().map(|(_, value)| value.len()).sum();
        let moved = [self.moved.sent, self.moved.received, self.moved.deleted];
        let states = self.holds.by_state().into_iter().map(|(_, count)| count);
        let values = states
            .chain([self.holds.noisy_groups, self.oldest_seconds])
            .chain(moved);
        let digits = values.map(|value| value.checked_ilog10().unwrap_or(0) as usize + 1);
        EMPTY_SERIES_BYTES + SERIES * labels + digits.sum::<usize>()
    }
}

impl Read {
    /// Selects the queues whose series fit into `max_bytes`: first the named ones, then the busiest.
    fn of(mut all: Vec<Queue>, named: &NamedQueues, max_bytes: usize, moved: Counts) -> Read {
        let mut others = Others::default();
        if all.iter().map(Queue::series_bytes).sum::<usize>() > max_bytes {
            // Stable, so that equally busy queues are selected by key each time.
            all.sort_by_cached_key(|queue| {
                (!named.contain(&queue.key.name), Reverse(queue.weight()))
            });
            let mut bytes = 0;
            let fits = |queue: &&Queue| {
                bytes += queue.series_bytes();
                bytes <= max_bytes
            };
            let shown = all.iter().take_while(fits).count();
            for queue in all.drain(shown..) {
                others.queues += 1;
                others.holds.add(&queue.holds);
                others.oldest_seconds = others.oldest_seconds.max(queue.oldest_seconds);
            }
        }
        Read {
            shown: all,
            others,
            moved,
        }
    }
}

impl QueueMetrics {
    pub(super) fn new(registry: &mut Registry) -> QueueMetrics {
        let metrics = QueueMetrics::default();
        registry.register_collector(Box::new(metrics.clone()));
        metrics
    }

    /// Reads the current values of all queues. The named ones have their own series before others.
    pub(super) fn read(&self, groups: &Groups, named: &NamedQueues) {
        let all = read_all_queues(&groups.with_queues())
            .into_iter()
            .map(|reading| Queue {
                oldest_seconds: reading.oldest_age_millis.unwrap_or(0) / 1000,
                key: reading.key,
                holds: reading.holds,
                moved: reading.moved,
            });
        let mut moved = Counts::default();
        for counts in groups.replicas().map(|it| it.message_counters.total()) {
            moved.sent += counts.sent;
            moved.received += counts.received;
            moved.deleted += counts.deleted;
        }
        let read = Read::of(all.collect(), named, MAX_SERIES_BYTES, moved);
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = read;
    }
}

impl Collector for QueueMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let read = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut series = SeriesEncoder {
            encoder: &mut encoder,
            shown: &read.shown,
        };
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
        series.counter(
            "messages_deleted",
            "Messages deleted while this node led",
            |queue| queue.moved.deleted,
        )?;
        read.encode_sums(&mut encoder)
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
        let mut metric =
            self.encoder
                .encode_descriptor("messages", help, None, MetricType::Gauge)?;
        for queue in self.shown {
            for (state, count) in queue.holds.by_state() {
                let [account, region, name] = labels(&queue.key);
                let labels = [account, region, name, ("state", state)];
                metric
                    .encode_family(&labels)?
                    .encode_gauge(&gauge_value(count))?;
            }
        }
        Ok(())
    }

    fn gauge(
        &mut self,
        name: &str,
        help: &str,
        unit: Option<&Unit>,
        value: fn(&Queue) -> u64,
    ) -> fmt::Result {
        let mut metric = self
            .encoder
            .encode_descriptor(name, help, unit, MetricType::Gauge)?;
        self.shown.iter().try_for_each(|queue| {
            let labels = labels(&queue.key);
            let mut series = metric.encode_family(&labels)?;
            series.encode_gauge(&gauge_value(value(queue)))
        })
    }

    fn counter(&mut self, name: &str, help: &str, value: fn(&Queue) -> u64) -> fmt::Result {
        let mut metric = self
            .encoder
            .encode_descriptor(name, help, None, MetricType::Counter)?;
        self.shown.iter().try_for_each(|queue| {
            let labels = labels(&queue.key);
            let mut series = metric.encode_family(&labels)?;
            series.encode_counter::<NoLabelSet, _, u64>(&value(queue), None)
        })
    }
}

fn labels(key: &QueueKey) -> [(&'static str, &str); 3] {
    [
        ("account", &key.account),
        ("region", &key.region),
        ("queue", &key.name),
    ]
}

impl Read {
    /// Writes sums over several queues.
    fn encode_sums(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let others = &self.others;
        let help = "Messages in queues without their own series, by state";
        let mut metric =
            encoder.encode_descriptor("other_queues_messages", help, None, MetricType::Gauge)?;
        for (state, count) in others.holds.by_state() {
            let labels = [("state", state)];
            let mut series = metric.encode_family(&labels)?;
            series.encode_gauge(&gauge_value(count))?;
        }
        let all = self.shown.len() as u64 + others.queues;
        let help_of_others = format!(
            "Queues without their own series: if those of all queues are longer than {} kB, only the busiest queues \
             have them, and those that are requested with /metrics?queue=NAME",
            MAX_SERIES_BYTES / 1000
        );
        for (name, help, unit, value) in [
            ("queues", "Number of queues", None, all),
            ("other_queues", &help_of_others, None, others.queues),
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
            (
                "all_queues_messages_sent",
                "Messages sent to all queues while this node led",
                self.moved.sent,
            ),
            (
                "all_queues_messages_received",
                "Messages delivered from all queues while this node led",
                self.moved.received,
            ),
            (
                "all_queues_messages_deleted",
                "Messages deleted from all queues while this node led",
                self.moved.deleted,
            ),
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
            key: QueueKey {
                account: "0".to_owned(),
                region: "r".to_owned(),
                name: format!("q{number}"),
            },
            holds: QueueStatistics {
                visible: messages,
                in_flight: 1,
                ..QueueStatistics::default()
            },
            oldest_seconds: number * 10,
            moved: Counts {
                sent,
                ..Counts::default()
            },
        }
    }

    fn text(all: Vec<Queue>, query: &str, max_bytes: usize) -> String {
        let mut registry = Registry::default();
        let metrics = QueueMetrics::new(registry.sub_registry_with_prefix(PREFIX));
        let moved = Counts {
            sent: 77,
            ..Counts::default()
        };
        let named = NamedQueues::in_query(query).expect("valid");
        *metrics.0.lock().expect("nobody panicked") = Read::of(all, &named, max_bytes, moved);
        let mut text = String::new();
        encode(&mut text, &registry).expect("text has room");
        text
    }

    fn four_queues() -> Vec<Queue> {
        vec![
            queue(1, 5, 0),
            queue(2, 0, 60),
            queue(3, 7, 0),
            queue(4, 0, 0),
        ]
    }

    /// Those of the four queues that have series of their own if there is room for two.
    fn shown(query: &str) -> Vec<u64> {
        let bytes = queue(2, 0, 60).series_bytes() + queue(3, 7, 0).series_bytes();
        let series = text(four_queues(), query, bytes);
        let has_series = |number: &u64| series.contains(&format!("queue=\"q{number}\""));
        (1..=4).filter(has_series).collect()
    }

    #[test]
    fn above_the_limit_the_busiest_queues_have_their_own_series_and_the_others_sums() {
        assert_eq!(shown(""), [2, 3]);
        let two = queue(2, 0, 60).series_bytes() + queue(3, 7, 0).series_bytes();
        let series = text(four_queues(), "", two);
        for line in [
            r#"zonemq_messages{account="0",region="r",queue="q2",state="visible"} 0"#,
            r#"zonemq_messages{account="0",region="r",queue="q3",state="visible"} 7"#,
            r#"zonemq_messages_sent_total{account="0",region="r",queue="q2"} 60"#,
            r#"zonemq_oldest_message_seconds{account="0",region="r",queue="q3"} 30"#,
            r#"zonemq_other_queues_messages{state="visible"} 5"#,
            r#"zonemq_other_queues_messages{state="in_flight"} 2"#,
            "zonemq_other_queues_oldest_message_seconds 40",
            "zonemq_other_queues 2",
            "zonemq_queues 4",
            "zonemq_all_queues_messages_sent_total 77",
        ] {
            assert!(
                series.lines().any(|series| series == line),
                "{line}: {series}"
            );
        }
        let series = text(four_queues(), "", MAX_SERIES_BYTES);
        assert!(series.contains("q1") && series.contains("q4"), "{series}");
        assert!(
            series.lines().any(|line| line == "zonemq_other_queues 0"),
            "{series}"
        );
    }

    #[test]
    fn named_queues_have_their_own_series_before_busier_ones() {
        assert_eq!(shown("queue=q4"), [2, 4]);
        assert_eq!(shown("queue=q4&queue=q1&queue=absent"), [1, 4]);
        // Of too many named ones, the busiest.
        assert_eq!(shown("queue=q*"), [2, 3]);
    }

    #[test]
    fn the_series_of_ten_thousand_queues_keep_to_their_limit_whatever_their_names_are() {
        for name_length in [5, 80] {
            let named = |number: u64| {
                let mut queue = queue(number, number * 1_000, u64::MAX >> (number % 60));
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
