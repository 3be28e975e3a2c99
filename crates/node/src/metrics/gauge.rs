//! Creates metrics, and converts their values.

use prometheus_client::registry::{Metric, Registry, Unit};

/// Creates a metric, and adds it to the registry.
pub(super) fn metric<M: Metric + Clone + Default>(registry: &mut Registry, name: &str, help: &str) -> M {
    let metric = M::default();
    registry.register(name, help, metric.clone());
    metric
}

/// Like [`metric`], with a unit, which is appended to the name.
pub(super) fn metric_in<M: Metric + Clone + Default>(unit: Unit, registry: &mut Registry, name: &str, help: &str) -> M {
    let metric = M::default();
    registry.register_with_unit(name, help, unit, metric.clone());
    metric
}

/// Converts a value to the signed type of gauges. Indexes and counts stay far below 2^63.
pub(super) fn gauge_value(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
