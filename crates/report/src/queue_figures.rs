//! The figures of a queue. A whole run, each of its queues and each tenant have them.

use serde_json::{Map, Value, json};

use crate::figures::{Figure, Source, float, millis, percent, ratio};
use crate::queue::{QueueMeasurements, Recovery};

/// All figures of a queue, in the order of their columns in CSV, so new ones come last.
pub(crate) const QUEUE: [Figure; 14] = [
    BACKLOG_PEAK,
    BACKLOG_END,
    DEAD_LETTERS,
    OLDEST,
    RECOVERY,
    WAIT,
    DONE_P50,
    DONE_P99,
    DONE_RATE,
    REPEATED,
    BACKLOG_MEAN,
    DONE_MEAN,
    DEAD_SHARE,
    UTILISATION,
];

/// The figures of a queue under the headings of a report.
pub(crate) const GROUPS: [(&str, &[Figure]); 3] = [
    ("Backlog", &[BACKLOG_PEAK, BACKLOG_MEAN, BACKLOG_END, OLDEST, RECOVERY]),
    ("Time of a job", &[WAIT, DONE_MEAN, DONE_P50, DONE_P99]),
    ("Work", &[DONE_RATE, UTILISATION, REPEATED, DEAD_LETTERS, DEAD_SHARE]),
];

/// The figures that the report's opening table shows for each queue or tenant.
pub(crate) const MAIN: [Figure; 3] = [WAIT, BACKLOG_END, DONE_RATE];

const BACKLOG_PEAK: Figure = Figure {
    key: "backlog_peak",
    title: "Peak backlog",
    source: Source::Queue(|queue| Some(float(queue.backlog?.peak))),
};

const BACKLOG_END: Figure = Figure {
    key: "backlog_end",
    title: "Backlog at the end",
    source: Source::Queue(|queue| queue.backlog.map(|_| float(queue.total.backlog))),
};

const DEAD_LETTERS: Figure = Figure {
    key: "dead_letters",
    title: "Dead letters",
    source: Source::Queue(|queue| queue.backlog.map(|_| float(queue.total.dead))),
};

const OLDEST: Figure = Figure {
    key: "oldest_age_millis",
    title: "Oldest message, ms",
    source: Source::Queue(|queue| Some(millis(queue.backlog?.oldest))),
};

pub(crate) const RECOVERY: Figure = Figure {
    key: "recovery_millis",
    title: "Recovery, ms",
    source: Source::Queue(|queue| match queue.backlog?.recovery {
        Recovery::After(time) => Some(millis(time)),
        Recovery::Never => Some(f64::INFINITY),
        Recovery::Unknown => None,
    }),
};

const WAIT: Figure = Figure {
    key: "wait_mean_millis",
    title: "Mean wait, ms",
    source: Source::Queue(|queue| queue.wait_mean.map(millis)),
};

const DONE_P50: Figure = Figure {
    key: "done_p50_millis",
    title: "Median from send to done, ms",
    source: Source::Queue(|queue| queue.done_p50.map(millis)),
};

const DONE_P99: Figure = Figure {
    key: "done_p99_millis",
    title: "p99 from send to done, ms",
    source: Source::Queue(|queue| queue.done_p99.map(millis)),
};

const DONE_RATE: Figure = Figure {
    key: "done_per_second",
    title: "Jobs done per second",
    source: Source::Queue(|queue| queue.total.done_rate()),
};

pub(crate) const REPEATED: Figure = Figure {
    key: "repeated_percent",
    title: "Repeated deliveries, %",
    source: Source::Queue(|queue| queue.total.repeated_percent()),
};

const BACKLOG_MEAN: Figure = Figure {
    key: "backlog_mean",
    title: "Mean backlog",
    source: Source::Queue(|queue| ratio(queue.backlog?.queued_for?, queue.total.to)),
};

const DONE_MEAN: Figure = Figure {
    key: "done_mean_millis",
    title: "Mean from send to done, ms",
    source: Source::Queue(|queue| queue.done_mean.map(millis)),
};

pub(crate) const DEAD_SHARE: Figure = Figure {
    key: "dead_letters_percent",
    title: "Share of dead letters, %",
    source: Source::Queue(|queue| queue.backlog.and_then(|it| percent(it.settled.1, it.settled.0))),
};

const UTILISATION: Figure = Figure {
    key: "utilisation_percent",
    title: "Utilisation of the workers, %",
    source: Source::Queue(|queue| queue.workers.and_then(|it| percent(it.busy, it.available))),
};

/// The millisecond at which the backlog or the oldest age first exceeded a limit. `None` for all other figures.
pub(crate) fn first_exceeded(queue: &QueueMeasurements, key: &str, limit: f64) -> Option<f64> {
    let growth = queue.growth.as_ref()?;
    if key == BACKLOG_PEAK.key {
        growth.backlog_above(limit)
    } else if key == OLDEST.key {
        growth.age_above(limit)
    } else {
        None
    }
}

/// The figures as members of a JSON object, which is a stable format. A recovery that never came is `null`.
pub(crate) fn json(queue: &QueueMeasurements) -> Map<String, Value> {
    let value = |figure: &Figure| match figure.source {
        Source::Queue(value) => value(queue),
        Source::Run(_) => None,
    };
    let mut all: Map<_, _> = QUEUE.iter().map(|it| (it.key.to_owned(), json!(value(it)))).collect();
    all.insert("recovered".to_owned(), json!(value(&RECOVERY).map(f64::is_finite)));
    // Typed languages read counts into integers, which cannot be written as `1.0`.
    if let Some(backlog) = queue.backlog {
        let counts =
            [(BACKLOG_PEAK, backlog.peak), (BACKLOG_END, queue.total.backlog), (DEAD_LETTERS, queue.total.dead)];
        all.extend(counts.map(|(it, count)| (it.key.to_owned(), count.into())));
    }
    all
}
