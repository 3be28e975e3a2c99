//! Time series of a run, for charts.

use zonemq_plot::Curve;

use crate::figures::{float, millis, seconds};
use crate::measurements::{Measurements, Period};
use crate::parts::Part;
use crate::queue::Interval;

/// The values of a figure over time.
#[derive(Clone, Copy)]
pub(crate) struct Series {
    /// The key of the number that summarizes the series, such as `backlog_peak`.
    pub(crate) key: &'static str,
    pub(crate) title: &'static str,
    source: Source,
}

#[derive(Clone, Copy)]
enum Source {
    Sends(fn(&Period) -> Option<f64>),
    Work(fn(&Interval) -> Option<f64>),
    /// A value that is known only if all messages of the queue are known.
    Backlog(fn(&Interval) -> f64),
}

impl Series {
    /// A value at each second of the run or of its part, or NaN where nothing was measured.
    pub(crate) fn points(&self, run: &Measurements, part: Option<Part<'_>>) -> Vec<(f64, f64)> {
        let point = |from: u64, to, value: Option<f64>| (seconds(from.midpoint(to)), value.unwrap_or(f64::NAN));
        let queue = run.messages_of(part).into_iter();
        match self.source {
            Source::Sends(value) => run.intervals.iter().map(|it| point(it.from, it.to, value(it))).collect(),
            Source::Work(value) => {
                queue.flat_map(|it| &it.intervals).map(|it| point(it.from, it.to, value(it))).collect()
            }
            Source::Backlog(value) => {
                let intervals = queue.filter(|it| it.backlog.is_some()).flat_map(|it| &it.intervals);
                intervals.map(|it| (seconds(it.to), value(it))).collect()
            }
        }
    }

    pub(crate) fn curve(&self, name: &str, run: &Measurements, part: Option<Part<'_>>) -> Curve {
        Curve { name: name.to_owned(), points: self.points(run, part), bars: Vec::new() }
    }

    pub(crate) fn is_of_queue(&self) -> bool {
        !matches!(self.source, Source::Sends(_))
    }

    /// The key of the figure, and the factor from the unit of this series to the unit of that figure.
    pub(crate) fn scale(&self) -> (&'static str, f64) {
        (self.key, if self.title.ends_with(", s") { 1e3 } else { 1.0 })
    }
}

pub(crate) const SENDS: Series =
    Series { key: "sends_per_second", title: "Sends per second", source: Source::Sends(Period::rate) };

pub(crate) const LATENCIES: [Series; 2] = [
    Series { key: "p50_millis", title: "Median latency, ms", source: Source::Sends(|it| it.p50.map(millis)) },
    Series { key: "p99_millis", title: "p99 latency, ms", source: Source::Sends(|it| it.p99.map(millis)) },
];

/// The series of the backlog and of the age show the highest value of each interval, so that their peaks equal their
/// figures.
pub(crate) const BACKLOG: Series = Series {
    key: "backlog_peak",
    title: "Messages in the queue",
    source: Source::Backlog(|it| float(it.backlog_peak.max(it.backlog))),
};

pub(crate) const AGE: Series = Series {
    key: "oldest_age_millis",
    title: "Age of the oldest message, s",
    source: Source::Backlog(|it| seconds(it.oldest_peak.max(it.oldest))),
};

const DEAD_LETTERS: Series =
    Series { key: "dead_letters", title: "Dead letters so far", source: Source::Backlog(|it| float(it.dead)) };

pub(crate) const OF_QUEUE: [Series; 7] = [
    BACKLOG,
    AGE,
    Series {
        key: "done_p50_millis",
        title: "Median from send to done, s",
        source: Source::Work(|it| it.done_p50.map(seconds)),
    },
    Series {
        key: "done_p99_millis",
        title: "p99 from send to done, s",
        source: Source::Work(|it| it.done_p99.map(seconds)),
    },
    Series { key: "done_per_second", title: "Jobs done per second", source: Source::Work(Interval::done_rate) },
    Series {
        key: "repeated_percent",
        title: "Repeated deliveries, %",
        source: Source::Work(Interval::repeated_percent),
    },
    DEAD_LETTERS,
];

pub(crate) fn all() -> impl Iterator<Item = Series> {
    OF_QUEUE.into_iter().chain([SENDS]).chain(LATENCIES)
}

/// The keys of the figures that can be drawn over time.
pub fn series_keys() -> impl Iterator<Item = &'static str> {
    all().map(|series| series.key)
}

/// The times of the faults and bursts of a run, in seconds.
pub(crate) fn shaded(run: &Measurements) -> Vec<(f64, f64)> {
    let times = run.disturbances.iter();
    times.map(|(from, to)| (seconds(*from), seconds(*to))).collect()
}
