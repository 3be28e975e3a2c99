//! The figures by which runs are compared. JSON, CSV, tables and plots all take them from one list.

use serde_json::{Map, Value, json};

use crate::measurements::{Gap, Measurements, Period};

/// A number that describes a run.
#[derive(Clone, Copy)]
pub(crate) struct Figure {
    /// Its name in JSON and CSV, which is stable.
    pub(crate) key: &'static str,
    pub(crate) title: &'static str,
    /// `None` if the run has no sends that could show it.
    pub(crate) value: fn(&Measurements) -> Option<f64>,
}

/// The number of figures that every run has. The others are shown only if something has happened.
pub(crate) const COMMON: usize = 6;

/// The keys of all figures.
pub fn figure_keys() -> impl Iterator<Item = &'static str> {
    FIGURES.iter().map(|figure| figure.key)
}

/// The figures that are worth showing for these runs.
pub(crate) fn shown<'m>(runs: &(impl Iterator<Item = &'m Measurements> + Clone)) -> Vec<Figure> {
    let (common, rare) = FIGURES.split_at(COMMON);
    let has_happened = |figure: &&Figure| runs.clone().any(|run| (figure.value)(run) > Some(0.0));
    common
        .iter()
        .chain(rare.iter().filter(has_happened))
        .copied()
        .collect()
}

pub(crate) const FIGURES: [Figure; 8] = [
    Figure {
        key: "sends_per_second",
        title: "Sends per second",
        value: |run| run.total.rate(),
    },
    Figure {
        key: "p50_millis",
        title: "Median latency, ms",
        value: |run| run.total.p50.map(millis),
    },
    Figure {
        key: "p99_millis",
        title: "p99 latency, ms",
        value: |run| run.total.p99.map(millis),
    },
    Figure {
        key: "longest_gap_millis",
        title: "Longest gap, ms",
        value: |run| run.gaps.values().map(Gap::millis).reduce(f64::max),
    },
    Figure {
        key: "unacknowledged_sends",
        title: "Unacknowledged sends",
        value: |run| Some(float(run.unacknowledged)),
    },
    Figure {
        key: "elections",
        title: "Elections",
        value: |run| Some(float(run.elections)),
    },
    Figure {
        key: "failover_millis",
        title: "Failover, ms",
        value: |run| run.failover.map(millis),
    },
    Figure {
        key: "lost_messages",
        title: "Lost messages",
        value: |run| Some(float(run.lost)),
    },
];

impl Measurements {
    /// The figures as a JSON object, which is a stable format.
    pub fn figures(&self) -> Value {
        let figures = FIGURES
            .iter()
            .map(|figure| (figure.key.to_owned(), json!((figure.value)(self))));
        let mut figures: Map<String, Value> = figures.collect();
        let gaps = self
            .gaps
            .iter()
            .map(|(zone, gap)| json!({ "zone": zone, "longest_gap_millis": gap.millis() }));
        figures.insert("zones".to_owned(), gaps.collect());
        // Typed languages read counts into integers, which cannot be written as `1.0`.
        figures.insert(
            "unacknowledged_sends".to_owned(),
            self.unacknowledged.into(),
        );
        figures.insert("elections".to_owned(), self.elections.into());
        figures.insert("lost_messages".to_owned(), self.lost.into());
        figures.into()
    }

    /// The main figures in one line.
    pub fn summary(&self) -> String {
        let [rate, p50, p99, gap, _, elections, ..] =
            FIGURES.map(|figure| rounded((figure.value)(self)));
        format!(
            "{rate} sends/s, p50 {p50} ms, p99 {p99} ms, longest gap {gap} ms, elections: {elections}"
        )
    }
}

impl Period {
    /// Acknowledged sends per second, to three decimal places.
    pub(crate) fn rate(&self) -> Option<f64> {
        let duration = self.to.saturating_sub(self.from);
        (duration > 0).then(|| (float(self.acknowledged) / seconds(duration) * 1e3).round() / 1e3)
    }
}

impl Gap {
    pub(crate) fn millis(&self) -> f64 {
        millis(self.to.saturating_sub(self.from))
    }
}

#[expect(
    clippy::cast_precision_loss,
    reason = "counts and times are far below 2^52"
)]
pub(crate) fn float(number: u64) -> f64 {
    number as f64
}

pub(crate) fn millis(micros: u64) -> f64 {
    float(micros) / 1e3
}

pub(crate) fn seconds(micros: u64) -> f64 {
    float(micros) / 1e6
}

/// A figure for people, with about three digits.
pub(crate) fn rounded(value: Option<f64>) -> String {
    let Some(value) = value else {
        return "-".to_owned();
    };
    let scale = match value {
        ..10.0 => 100.0,
        ..100.0 => 10.0,
        _ => 1.0,
    };
    ((value * scale).round() / scale).to_string()
}
