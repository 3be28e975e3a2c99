//! The runs of a sweep as CSV.

use super::Sweep;
use crate::figures::{COMMON, DUE, Figure, RARE, millis, of_zones};
use crate::html::Table;
use crate::measurements::Gap;
use crate::parts::{Part, parts};
use crate::queue_figures::{QUEUE, RECOVERY};

/// This many figures of the queue stand before the column of the expectations.
const FIRST_QUEUE_FIGURES: usize = 10;

impl Sweep {
    /// A line for each run. The names of the columns are stable.
    pub fn csv(&self) -> String {
        let zones = self.zones();
        let has_due = self.runs.iter().any(|run| run.measurements.due.is_some());
        let due = if has_due { &DUE[..] } else { &[] };
        let by_zone = of_zones(due);
        let by_zone = || by_zone.iter().flat_map(|it| zones.iter().map(move |zone| (it, zone)));
        let mut header = self.keys.clone();
        header.extend(["seed", "verdict"].map(str::to_owned));
        // Programs may read columns by position, so new ones come last.
        header.extend(COMMON.iter().map(|figure| figure.key.to_owned()));
        header.extend(zones.iter().map(|zone| format!("longest_gap_millis_{zone}")));
        header.push("fault_delay_millis".to_owned());
        header.extend(RARE.iter().chain(due).map(|it| it.key.to_owned()));
        header.extend(by_zone().map(|(it, zone)| format!("{}_{zone}", it.overall.key)));
        let has_queue = self.runs.iter().any(|run| run.measurements.queue.is_some());
        let (queue, later_queue_figures) =
            if has_queue { QUEUE.split_at(FIRST_QUEUE_FIGURES) } else { Default::default() };
        header.extend(queue.iter().map(|it| it.key.to_owned()));
        let has_limits = self.runs.iter().any(|run| !run.expectations.is_empty());
        header.extend(has_limits.then(|| "missed_expectations".to_owned()));
        header.extend(later_queue_figures.iter().map(|it| it.key.to_owned()));
        header.extend(has_queue.then(|| "recovered".to_owned()));
        let parts = parts(&self.measurements());
        let by_part = || parts.iter().flat_map(|part| QUEUE.iter().map(move |it| (*part, it)));
        header.extend(by_part().map(|(Part(kind, name), it)| format!("{}s.{name}.{}", kind.name(), it.key)));
        let rows = self.runs.iter().map(|run| {
            let value = |figure: &Figure| figure.of(&run.measurements);
            let gaps = zones.iter().map(|zone| run.measurements.gaps.get(*zone).map(Gap::millis));
            let numbers = COMMON
                .iter()
                .map(value)
                .chain(gaps)
                .chain([Some(millis(run.measurements.fault_delay))])
                .chain(RARE.iter().chain(due).map(value))
                .chain(by_zone().map(|(it, zone)| (it.value)(&run.measurements, zone)))
                .chain(queue.iter().map(value));
            let mut cells = run.values.clone();
            cells.extend([run.seed.to_string(), run.verdict.name().to_owned()]);
            cells.extend(numbers.map(number));
            cells.extend(has_limits.then(|| run.missed().join(" ")));
            cells.extend(later_queue_figures.iter().map(value).map(number));
            let recovered = value(&RECOVERY).map(|it| it.is_finite().to_string());
            cells.extend(has_queue.then(|| recovered.unwrap_or_default()));
            cells.extend(by_part().map(|(part, it)| number(it.of_part(&run.measurements, Some(part)))));
            cells
        });
        Table { header, rows: rows.collect() }.csv()
    }
}

/// A value as a cell, which is empty for a missing value and for a time that never came.
fn number(value: Option<f64>) -> String {
    value.filter(|it| it.is_finite()).map_or_else(String::new, |it| it.to_string())
}
