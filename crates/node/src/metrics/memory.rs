//! Metrics of the memory budget.

use std::sync::atomic::Ordering::Relaxed;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use zonemq_admin::memory::MemoryUse;

use super::gauge::{gauge_value, metric, metric_in};

#[derive(Debug)]
pub(super) struct MemoryMetrics {
    budget: Gauge,
    capacity: Gauge,
    used: Gauge,
    refuses_sends: Gauge,
    slowed_sends: Counter,
    largest_queues: Family<[(&'static str, String); 3], Gauge>,
}

impl MemoryMetrics {
    pub(super) fn new(registry: &mut Registry) -> MemoryMetrics {
        let mut bytes = |name, help| metric_in(Unit::Bytes, registry, name, help);
        MemoryMetrics {
            budget: bytes("memory_budget", "Memory that this node may use"),
            capacity: bytes("memory_capacity", "The part of the budget for stored messages"),
            used: bytes("memory_used", "Estimated use of that capacity"),
            refuses_sends: metric(
                registry,
                "memory_refuses_sends",
                "1 if some queues take no messages for lack of memory",
            ),
            slowed_sends: metric(
                registry,
                "memory_slowed_sends",
                "Sends and publishes that had to wait for lack of memory",
            ),
            largest_queues: metric_in(
                Unit::Bytes,
                registry,
                "memory_largest_queue",
                "Memory of the largest queues, while memory is short",
            ),
        }
    }

    pub(super) fn read(&self, memory: &MemoryUse, slowed_sends: u64) {
        self.slowed_sends.inner().store(slowed_sends, Relaxed);
        self.budget.set(gauge_value(memory.budget_bytes));
        self.capacity.set(gauge_value(memory.capacity_bytes));
        self.used.set(gauge_value(memory.used_bytes));
        self.refuses_sends.set(memory.refuses_sends().into());
        self.largest_queues.clear();
        for queue in memory.largest_queues.iter().cloned() {
            let labels = [("account", queue.account), ("region", queue.region), ("queue", queue.name)];
            self.largest_queues.get_or_create(&labels).set(gauge_value(queue.bytes));
        }
    }
}
