//! The figures by which runs are compared. JSON, CSV, tables and plots all take them from one list.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use crate::due_sends::Timeliness;
use crate::measurements::{Gap, Measurements, Period};
use crate::parts::{Part, PartKind, parts};
use crate::queue::{Interval, QueueMeasurements};
use crate::queue_figures::{self, QUEUE};

/// A number that describes a run.
#[derive(Clone, Copy)]
pub(crate) struct Figure {
    /// Its name in JSON and CSV, which is stable.
    pub(crate) key: &'static str,
    /// Its name for people, and after a comma its unit, if it has one.
    pub(crate) title: &'static str,
    pub(crate) source: Source,
}

/// Reads a figure. It is `None` if the run has nothing that could show it, and infinite if it is a time that never came.
#[derive(Clone, Copy)]
pub(crate) enum Source {
    Run(fn(&Measurements) -> Option<f64>),
    /// A figure that is also measured for each queue and each tenant.
    Queue(fn(&QueueMeasurements) -> Option<f64>),
}

impl Figure {
    pub(crate) fn named(key: &str) -> Option<Figure> {
        all().find(|it| it.key == key)
    }

    pub(crate) fn of(&self, run: &Measurements) -> Option<f64> {
        self.of_part(run, None)
    }

    /// The figure's value for a queue or tenant, or for the whole run if `part` is `None`.
    pub(crate) fn of_part(&self, run: &Measurements, part: Option<Part<'_>>) -> Option<f64> {
        match self.source {
            Source::Run(value) => value(run).filter(|_| part.is_none()),
            Source::Queue(value) => value(run.messages_of(part)?),
        }
    }

    pub(crate) fn is_of_queue(&self) -> bool {
        matches!(self.source, Source::Queue(_))
    }

    /// Its title without the unit, and the unit.
    pub(crate) fn name_and_unit(&self) -> (&'static str, &'static str) {
        self.title.rsplit_once(", ").unwrap_or((self.title, ""))
    }

    /// A value for people, with its unit: `8.2 ms`, `15.2 s`, `99%`.
    pub(crate) fn with_unit(&self, value: Option<f64>) -> String {
        match (value.filter(|it| it.is_finite()), self.name_and_unit().1) {
            (Some(millis), "ms") => duration(millis),
            // Never round up to 100%, which must mean all.
            (Some(share), "%") if (99.9..100.0).contains(&share) => "99.9%".to_owned(),
            (Some(_), unit) => rounded(value) + unit,
            (None, _) => rounded(value),
        }
    }
}

/// A figure that each zone has as well, for its own senders.
#[derive(Clone, Copy)]
pub(crate) struct ZoneFigure {
    /// The same figure for all zones.
    pub(crate) overall: Figure,
    pub(crate) value: fn(&Measurements, &str) -> Option<f64>,
}

/// The keys of all figures.
pub fn figure_keys() -> impl Iterator<Item = &'static str> {
    all().map(|figure| figure.key)
}

/// The keys of the figures that need workers or an application. Each queue and each tenant has these.
pub fn queue_figure_keys() -> impl Iterator<Item = &'static str> {
    QUEUE.iter().map(|figure| figure.key)
}

pub(crate) fn all() -> impl Iterator<Item = Figure> {
    COMMON.into_iter().chain(RARE).chain(DUE).chain(QUEUE)
}

/// The figures that are worth showing for these runs.
pub(crate) fn shown<'m>(runs: &(impl Iterator<Item = &'m Measurements> + Clone)) -> Vec<Figure> {
    let values = |figure: &Figure| runs.clone().filter_map(|run| figure.of(run)).collect::<Vec<_>>();
    let due = DUE.into_iter().chain(QUEUE).filter(|it| !values(it).is_empty());
    let rare = RARE.into_iter();
    let rare = rare.filter(|it| values(it).iter().any(|value| *value > 0.0));
    COMMON.into_iter().chain(due).chain(rare).collect()
}

/// The figures among these that each zone has as well.
pub(crate) fn of_zones(figures: &[Figure]) -> Vec<ZoneFigure> {
    let zone_figure = |figure: &Figure| BY_ZONE.into_iter().find(|it| it.overall.key == figure.key);
    figures.iter().filter_map(zone_figure).collect()
}

/// The zones that have senders in any of these runs.
pub(crate) fn zones<'m>(runs: impl Iterator<Item = &'m Measurements>) -> BTreeSet<&'m str> {
    let zones = runs.flat_map(|run| run.gaps.keys());
    zones.map(String::as_str).collect()
}

pub(crate) const LONGEST_GAP: Figure = Figure {
    key: "longest_gap_millis",
    title: "Longest gap, ms",
    source: Source::Run(|run| run.gaps.values().map(Gap::millis).reduce(f64::max)),
};

pub(crate) const ELECTIONS: Figure =
    Figure { key: "elections", title: "Elections", source: Source::Run(|run| Some(float(run.elections))) };

/// The figures that are shown for every run.
pub(crate) const COMMON: [Figure; 6] = [
    Figure { key: "sends_per_second", title: "Sends per second", source: Source::Run(|run| run.total.rate()) },
    Figure { key: "p50_millis", title: "Median latency, ms", source: Source::Run(|run| run.total.p50.map(millis)) },
    Figure { key: "p99_millis", title: "p99 latency, ms", source: Source::Run(|run| run.total.p99.map(millis)) },
    LONGEST_GAP,
    Figure {
        key: "unacknowledged_sends",
        title: "Failed send attempts",
        source: Source::Run(|run| Some(float(run.unacknowledged))),
    },
    ELECTIONS,
];

/// The figures that are shown only if they are not zero.
pub(crate) const RARE: [Figure; 2] = [
    Figure { key: "failover_millis", title: "Failover, ms", source: Source::Run(|run| run.failover.map(millis)) },
    Figure { key: "lost_messages", title: "Lost messages", source: Source::Run(|run| run.lost.map(float)) },
];

pub(crate) const AVAILABILITY: Figure = Figure {
    key: "availability_percent",
    title: "Availability, %",
    source: Source::Run(|run| run.due.as_ref()?.total.availability()),
};

/// The figures that are shown if any send was due.
pub(crate) const DUE: [Figure; 3] = [
    AVAILABILITY,
    Figure {
        key: "due_p50_millis",
        title: "Median from due time, ms",
        source: Source::Run(|run| run.due.as_ref()?.total.p50.map(millis)),
    },
    Figure {
        key: "due_p99_millis",
        title: "p99 from due time, ms",
        source: Source::Run(|run| run.due.as_ref()?.total.p99.map(millis)),
    },
];

const BY_ZONE: [ZoneFigure; 4] = [
    ZoneFigure { overall: LONGEST_GAP, value: |run, zone| run.gaps.get(zone).map(Gap::millis) },
    ZoneFigure { overall: DUE[0], value: |run, zone| run.due_in(zone)?.availability() },
    ZoneFigure { overall: DUE[1], value: |run, zone| run.due_in(zone)?.p50.map(millis) },
    ZoneFigure { overall: DUE[2], value: |run, zone| run.due_in(zone)?.p99.map(millis) },
];

impl ZoneFigure {
    /// Its title with words such as `by zone` before the unit.
    pub(crate) fn title(&self, words: &str) -> String {
        let title = self.overall.title;
        title.replacen(", ", &format!(" {words}, "), 1)
    }
}

impl Measurements {
    fn due_in(&self, zone: &str) -> Option<&Timeliness> {
        self.due.as_ref()?.zones.get(zone)
    }

    /// The figures as a JSON object, which is a stable format.
    pub fn figures(&self) -> Value {
        let due = DUE.into_iter().filter(|_| self.due.is_some());
        let all: Vec<Figure> = COMMON.into_iter().chain(RARE).chain(due).collect();
        let figures = all.iter().map(|figure| (figure.key.to_owned(), json!(figure.of(self))));
        let mut figures: Map<String, Value> = figures.collect();
        let zones = self.gaps.keys().map(|zone| {
            let mut object = json!({ "zone": zone });
            for figure in of_zones(&all) {
                object[figure.overall.key] = json!((figure.value)(self, zone));
            }
            object
        });
        figures.insert("zones".to_owned(), zones.collect());
        // Typed languages read counts into integers, which cannot be written as `1.0`.
        figures.insert("unacknowledged_sends".to_owned(), self.unacknowledged.into());
        figures.insert("elections".to_owned(), self.elections.into());
        figures.insert("lost_messages".to_owned(), self.lost.into());
        if let Some(queue) = &self.queue {
            figures.extend(queue_figures::json(queue));
            for kind in PartKind::ALL {
                let objects = self.parts_of(kind).iter().map(|(name, part)| {
                    let mut object = queue_figures::json(part);
                    object.insert(kind.name().to_owned(), json!(name));
                    object
                });
                figures.insert(format!("{}s", kind.name()), objects.collect());
            }
        }
        figures.into()
    }

    /// The main figures in one line.
    pub fn summary(&self) -> String {
        let [rate, p50, p99, gap, _, elections] = COMMON.map(|it| rounded(it.of(self)));
        format!("{rate} sends/s, p50 {p50} ms, p99 {p99} ms, longest gap {gap} ms, elections: {elections}")
    }

    /// The summary, and a table with the figures of each zone. The simulator and `zonemq run` print these lines.
    pub fn lines(&self) -> Vec<String> {
        let line = |name: &str, [gap, availability, p50, p99]: [String; 4]| {
            format!("{name:<4} {availability:>15} {p50:>17} {p99:>17} {gap:>16}")
        };
        let titles = ["longest gap, ms", "availability, %", "p50 from due, ms", "p99 from due, ms"];
        let overall = BY_ZONE.map(|it| rounded(it.overall.of(self)));
        let zones = self.gaps.keys();
        let zones = zones.map(|zone| line(zone, BY_ZONE.map(|it| rounded((it.value)(self, zone)))));
        [self.summary(), line("zone", titles.map(str::to_owned))]
            .into_iter()
            .chain(zones)
            .chain([line("all", overall)])
            .chain(self.queue_lines())
            .collect()
    }

    /// A line for each figure of the queues, with its key, and with a column for each part.
    fn queue_lines(&self) -> Vec<String> {
        let parts = parts(&[self].into_iter());
        let line = |key: &str, cell: &dyn Fn(Option<Part<'_>>) -> String| {
            let cells = parts.iter().map(|it| format!("  {:>1$}", cell(Some(*it)), it.1.len().max(8)));
            format!("{key:<20} {:>8}{}", cell(None), cells.collect::<Vec<_>>().concat())
        };
        let names = (!parts.is_empty()).then(|| line("", &|part| part.map_or("all", |it| it.1).to_owned()));
        let figures = QUEUE.iter().filter(|_| self.queue.is_some());
        let figures = figures.map(|it| line(it.key, &|part| rounded(it.of_part(self, part))));
        names.into_iter().chain(figures).collect()
    }
}

impl Timeliness {
    fn availability(&self) -> Option<f64> {
        percent(self.in_time, self.due)
    }
}

impl Interval {
    pub(crate) fn done_rate(&self) -> Option<f64> {
        rate(self.done, self.from, self.to)
    }

    pub(crate) fn repeated_percent(&self) -> Option<f64> {
        percent(self.repeated, self.deliveries)
    }
}

/// `part` as a percentage of `all`, to three decimal places.
pub(crate) fn percent(part: u64, all: u64) -> Option<f64> {
    (all > 0).then(|| (float(part) / float(all) * 1e5).round() / 1e3)
}

/// `part` divided by `all`, to three decimal places.
pub(crate) fn ratio(part: u64, all: u64) -> Option<f64> {
    (all > 0).then(|| (float(part) / float(all) * 1e3).round() / 1e3)
}

/// The count per second between two times in microseconds, to three decimal places.
fn rate(count: u64, from: u64, to: u64) -> Option<f64> {
    (to > from).then(|| (float(count) / seconds(to - from) * 1e3).round() / 1e3)
}

impl Period {
    /// Acknowledged sends per second.
    pub(crate) fn rate(&self) -> Option<f64> {
        rate(self.acknowledged, self.from, self.to)
    }
}

impl Gap {
    pub(crate) fn millis(&self) -> f64 {
        millis(self.to.saturating_sub(self.from))
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^52")]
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
    let value = match value {
        None => return "-".to_owned(),
        Some(value) if value.is_infinite() => return "never".to_owned(),
        Some(value) => value,
    };
    let scale = match value {
        ..10.0 => 100.0,
        ..100.0 => 10.0,
        _ => 1.0,
    };
    ((value * scale).round() / scale).to_string()
}

/// Milliseconds for people, in seconds if they are that long.
pub(crate) fn duration(millis: f64) -> String {
    if millis < 999.5 { format!("{} ms", rounded(Some(millis))) } else { format!("{} s", rounded(Some(millis / 1e3))) }
}
