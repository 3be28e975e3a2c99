//! The metrics of a node. Counters grow with each event; gauges are read when the metrics are requested.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::{Registry, Unit};
use zonemq_admin::diagnosis::{Diagnosis, GroupState};
use zonemq_edge::connection_limit::ConnectionUsage;
use zonemq_edge::tls::certificate::ShownCertificate;
use zonemq_queue::state::State as QueueState;
use zonemq_raft::{Group, Role};
use zonemq_wal::Stats;
use zonemq_world::Usage;

use super::gauge::{gauge_value, metric, metric_in};
use super::memory::MemoryMetrics;
use super::named_queues::NamedQueues;
use super::process::ProcessMetrics;
use super::queues::QueueMetrics;
use super::scrapes::ScrapeLimiter;
use super::topics::TopicMetrics;
use crate::config::NodeConfig;
use crate::routing::groups::Groups;

/// Prefix of all metrics except those of the process.
pub(super) const PREFIX: &str = "zonemq";

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    operation: &'static str,
    outcome: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OperationLabels {
    operation: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct GroupLabels {
    group: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StateLabels {
    group: u32,
    state: &'static str,
}

type RequestHistogram = Family<OperationLabels, Histogram, fn() -> Histogram>;

#[derive(Debug)]
pub(crate) struct Metrics {
    registry: Registry,
    requests: Family<RequestLabels, Counter>,
    seconds: RequestHistogram,
    is_leader: Family<GroupLabels, Gauge>,
    term: Family<GroupLabels, Gauge>,
    last_log_index: Family<GroupLabels, Gauge>,
    committed_index: Family<GroupLabels, Gauge>,
    applied_index: Family<GroupLabels, Gauge>,
    snapshot_index: Family<GroupLabels, Gauge>,
    scrub_passes: Family<GroupLabels, Gauge>,
    scrub_damaged: Family<GroupLabels, Gauge>,
    remembered_replies: Family<GroupLabels, Gauge>,
    hears_majority: Family<GroupLabels, Gauge>,
    silent_members: Family<GroupLabels, Gauge>,
    channel_messages: Family<GroupLabels, Gauge>,
    channel_age: Family<GroupLabels, Gauge>,
    channel_dropped: Counter,
    pub(crate) webhook_dropped: Counter,
    group_state: Family<StateLabels, Gauge>,
    waiting_receivers: Gauge,
    disk_free: Gauge,
    disk_reserve: Gauge,
    active_faults: Gauge,
    clock_offset: Gauge<f64, AtomicU64>,
    memory: MemoryMetrics,
    queues: QueueMetrics,
    topics: TopicMetrics,
    process: ProcessMetrics,
    pub(super) scrapes: ScrapeLimiter,
}

fn request_buckets() -> Histogram {
    // The buckets range from 0.25 ms to about 33 s, since long polls are included.
    Histogram::new(exponential_buckets(0.000_25, 2.0, 18))
}

impl Metrics {
    /// Registers all metrics. `certificate` is the TLS certificate, if any, and `started` the start time since the Unix
    /// epoch.
    pub(crate) fn new(config: &NodeConfig, certificate: Option<&ShownCertificate>, started: Duration) -> Metrics {
        let mut root = Registry::default();
        let process = ProcessMetrics::new(&mut root, started, config.open_files);
        let registry = root.sub_registry_with_prefix(PREFIX);
        let release = ("release", config.build.release.clone());
        registry.register("build", "Release of this node", Info::new(vec![release]));
        if let Some(certificate) = certificate {
            registry.register_collector(Box::new(CertificateCollector(certificate.clone())));
        }
        let help = "SQS and SNS requests, by operation and outcome (OK, or the error code)";
        let requests = metric(registry, "requests", help);
        let seconds = RequestHistogram::new_with_constructor(request_buckets);
        registry.register(
            "request_seconds",
            "Time from a complete request to its response, including the wait of long polls",
            seconds.clone(),
        );
        Metrics {
            waiting_receivers: metric(registry, "waiting_receivers", "Waiting long polls on this node"),
            disk_free: metric_in(Unit::Bytes, registry, "disk_free", "Free space on the disk of the data folder"),
            disk_reserve: metric_in(
                Unit::Bytes,
                registry,
                "disk_reserve",
                "Reserved disk space: with less free space, sends are rejected",
            ),
            active_faults: metric(registry, "active_faults", "Active injected faults"),
            memory: MemoryMetrics::new(registry),
            queues: QueueMetrics::new(registry),
            topics: TopicMetrics::new(registry),
            clock_offset: metric_in(
                Unit::Seconds,
                registry,
                "clock_offset",
                "How far this machine's clock is ahead of the time that the nodes agree on",
            ),
            group_state: metric(
                registry,
                "group_state",
                "1 for the state of each group of the cluster, as `zonemq status` shows it",
            ),
            channel_messages: metric(registry, "channel_messages", "Messages that wait for another group"),
            channel_dropped: metric(
                registry,
                "channel_dropped_messages",
                "Messages that another group has refused, and that no other queue has taken",
            ),
            webhook_dropped: metric(
                registry,
                "webhook_dropped_messages",
                "Messages that neither their HTTP endpoint nor a dead-letter queue has taken",
            ),
            channel_age: metric(registry, "channel_oldest_message_seconds", "Age of the oldest of them"),
            is_leader: metric(registry, "raft_is_leader", "1 if this node leads"),
            term: metric(registry, "raft_term", "Raft's term"),
            hears_majority: metric(
                registry,
                "raft_hears_majority",
                "1 if this node leads with a majority, or has contact with its leader",
            ),
            silent_members: metric(
                registry,
                "raft_silent_members",
                "Nodes that do not respond to this leader; 0 on followers",
            ),
            last_log_index: metric(registry, "raft_last_log_index", "The last entry in the log"),
            committed_index: metric(registry, "raft_committed_index", "The last entry known to be committed"),
            applied_index: metric(registry, "raft_applied_index", "The last entry applied"),
            scrub_passes: metric(registry, "scrub_passes", "Completed scrubs of all stored data since the start"),
            scrub_damaged: metric(
                registry,
                "scrub_damaged",
                "Damaged message bodies, log entries and snapshots found since the start",
            ),
            remembered_replies: metric(registry, "remembered_replies", "Replies kept for requests that may be retried"),
            snapshot_index: metric(registry, "raft_snapshot_index", "The last entry in the snapshot"),
            registry: root,
            requests,
            seconds,
            process,
            scrapes: ScrapeLimiter::default(),
        }
    }

    /// Adds metrics of the log's disk writes.
    pub(crate) fn add_log(&mut self, stats: Arc<Stats>) {
        self.registry.sub_registry_with_prefix(PREFIX).register_collector(Box::new(LogCollector(stats)));
    }

    /// Adds metrics of client connections.
    pub(crate) fn add_connections(&mut self, usage: ConnectionUsage) {
        self.registry.sub_registry_with_prefix(PREFIX).register_collector(Box::new(ConnectionsCollector(usage)));
    }

    /// Counts a request with its response.
    pub(crate) fn answered(&self, operation: &'static str, outcome: &'static str, took: Duration) {
        self.requests.get_or_create(&RequestLabels { operation, outcome }).inc();
        self.seconds.get_or_create(&OperationLabels { operation }).observe(took.as_secs_f64());
    }

    /// Reads all gauges, and renders the text. `usage`, the resource usage of the process, is `None` in the simulator.
    pub(super) fn render(
        &self,
        groups: &Groups,
        diagnosis: Option<&Diagnosis>,
        named: &NamedQueues,
        active_faults: usize,
        usage: Option<&Usage>,
    ) -> String {
        self.clear_groups();
        for replica in groups.replicas() {
            self.read_group(&replica.group);
            self.channel_dropped.inc_by(replica.arrivals.take_dropped());
        }
        self.group_state.clear();
        for group in diagnosis.iter().flat_map(|it| &it.groups) {
            for state in GroupState::ALL {
                let labels = StateLabels { group: group.group, state: state.as_str() };
                self.group_state.get_or_create(&labels).set(i64::from(state == group.state));
            }
        }
        self.queues.read(groups, named);
        self.topics.read(groups);
        let waiting = groups.waiting_receivers();
        self.waiting_receivers.set(gauge_value(waiting as u64));
        let disk = &groups.of_cluster().space.disk_monitor;
        self.disk_free.set(gauge_value(disk.free_bytes()));
        let reserve = gauge_value(disk.reserve_bytes());
        self.disk_reserve.set(reserve);
        let slowed = groups.of_cluster().space.slowdown.slowed();
        self.memory.read(&groups.of_cluster().space.memory.own.lock(), slowed);
        self.active_faults.set(gauge_value(active_faults as u64));
        // Each group has its own clock, so report the largest offset.
        let offsets = groups.replicas().filter_map(|it| it.group.time().wall_clock_ahead_millis());
        let ahead_millis = offsets.max_by_key(|millis| millis.unsigned_abs());
        #[expect(clippy::cast_precision_loss, reason = "no clock is wrong by 300,000 years")]
        let offset = ahead_millis.unwrap_or(0) as f64 / 1000.0;
        self.clock_offset.set(offset);
        if let Some(usage) = usage {
            self.process.read(usage);
        }
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = encode(&mut text, &self.registry);
        text
    }

    /// Removes the series of all groups, so that a replica which has moved to another node disappears.
    fn clear_groups(&self) {
        for family in [
            &self.is_leader,
            &self.hears_majority,
            &self.silent_members,
            &self.term,
            &self.channel_messages,
            &self.channel_age,
            &self.last_log_index,
            &self.committed_index,
            &self.applied_index,
            &self.snapshot_index,
            &self.scrub_passes,
            &self.scrub_damaged,
            &self.remembered_replies,
        ] {
            family.clear();
        }
    }

    fn read_group(&self, group: &Group) {
        let labels = GroupLabels { group: group.id().0 };
        let status = group.status();
        let set = |family: &Family<GroupLabels, Gauge>, value: u64| {
            family.get_or_create(&labels).set(gauge_value(value));
        };
        set(&self.is_leader, u64::from(status.role == Role::Leader));
        set(&self.hears_majority, u64::from(status.has_working_leader()));
        set(&self.silent_members, group.silent().count() as u64);
        set(&self.term, status.term);
        set(&self.last_log_index, status.last_log_index);
        set(&self.committed_index, status.committed_index);
        set(&self.applied_index, status.applied_index);
        set(&self.snapshot_index, status.snapshot_index);
        set(&self.scrub_passes, group.scrubbed().passes());
        set(&self.scrub_damaged, group.scrubbed().damaged());
        set(&self.channel_messages, group.read(QueueState::messages_in_channels));
        let oldest = group.read(QueueState::oldest_in_channels);
        set(&self.channel_age, oldest.map_or(0, |since| group.time().now().millis_since(since) / 1_000));
        let replies = group.read(QueueState::remembered_replies);
        set(&self.remembered_replies, replies as u64);
    }
}

/// Exports the counters that the log keeps.
#[derive(Debug)]
struct LogCollector(Arc<Stats>);

impl Collector for LogCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let times = self.0.sync_times();
        let count = times.buckets.iter().map(|(_, count)| count).sum();
        encoder
            .encode_descriptor(
                "log_sync",
                "Time for a write of the log to become durable (fdatasync)",
                Some(&Unit::Seconds),
                MetricType::Histogram,
            )?
            .encode_histogram::<NoLabelSet>(times.total.as_secs_f64(), count, &times.buckets, None)?;
        ConstCounter::new(self.0.written_bytes()).encode(encoder.encode_descriptor(
            "log_written",
            "Records written to the log, including headers",
            Some(&Unit::Bytes),
            MetricType::Counter,
        )?)
    }
}

/// Exports the current number of client connections.
#[derive(Debug)]
struct ConnectionsCollector(ConnectionUsage);

impl Collector for ConnectionsCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        for (name, help, value) in [
            ("client_connections", "Open client connections", self.0.open()),
            ("client_connections_max", "Limit of client connections", self.0.limit()),
        ] {
            let gauge = ConstGauge::new(gauge_value(value as u64));
            gauge.encode(encoder.encode_descriptor(name, help, None, MetricType::Gauge)?)?;
        }
        Ok(())
    }
}

/// Exports the expiry of the current certificate.
#[derive(Debug)]
struct CertificateCollector(ShownCertificate);

impl Collector for CertificateCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let Some(validity) = self.0.validity() else {
            return Ok(());
        };
        ConstGauge::new(gauge_value(validity.until.as_secs())).encode(encoder.encode_descriptor(
            "certificate_expiration_timestamp",
            "Expiry of the certificate for clients, since the Unix epoch",
            Some(&Unit::Seconds),
            MetricType::Gauge,
        )?)
    }
}
