//! Resource usage of the process, with the names that all Prometheus clients use.

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use zonemq_world::Usage;

use super::gauge::{gauge_value, metric, metric_in};

#[derive(Debug)]
pub(super) struct ProcessMetrics {
    cpu: Counter<f64, AtomicU64>,
    resident_memory: Gauge,
    open_files: Gauge,
}

impl ProcessMetrics {
    /// Registers the metrics. `registry` must have no prefix, and `started` is the time since the Unix epoch.
    pub(super) fn new(registry: &mut Registry, started: Duration, max_open_files: usize) -> ProcessMetrics {
        let help = "CPU time of all threads";
        let cpu = metric_in(Unit::Seconds, registry, "process_cpu", help);
        let help = "Resident memory of the process";
        let resident_memory = metric_in(Unit::Bytes, registry, "process_resident_memory", help);
        let help = "Open file descriptors, including connections";
        let open_files = metric(registry, "process_open_fds", help);
        let limit: Gauge = metric(registry, "process_max_fds", "Limit of open file descriptors");
        limit.set(gauge_value(max_open_files as u64));
        let help = "Start time of the node since the Unix epoch";
        let start: Gauge = metric_in(Unit::Seconds, registry, "process_start_time", help);
        start.set(gauge_value(started.as_secs()));
        ProcessMetrics { cpu, resident_memory, open_files }
    }

    pub(super) fn read(&self, usage: &Usage) {
        self.cpu.inc_by(usage.cpu.as_secs_f64() - self.cpu.get());
        let memory = gauge_value(usage.resident_bytes);
        self.resident_memory.set(memory);
        self.open_files.set(gauge_value(usage.open_files));
    }
}
