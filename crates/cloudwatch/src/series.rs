//! The metrics of a queue, and their statistics over periods.

use std::collections::BTreeMap;

/// What is known of a queue for one minute, or for a shorter period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// In seconds since 1970.
    pub start: u64,
    /// The messages at its end.
    pub depth: Option<Depth>,
    /// The messages that passed during it, if all were counted.
    pub flow: Option<Flow>,
}

/// The messages in a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Depth {
    pub visible: u64,
    pub in_flight: u64,
    pub delayed: u64,
    pub oldest_age_seconds: u64,
}

/// The messages that have passed through a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Flow {
    pub sent: u64,
    pub received: u64,
    pub deleted: u64,
}

/// A metric of `AWS/SQS`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Metric {
    pub(crate) name: &'static str,
    pub(crate) unit: &'static str,
    value: fn(&Sample) -> Option<u64>,
}

const fn count(name: &'static str, value: fn(&Sample) -> Option<u64>) -> Metric {
    Metric {
        name,
        unit: "Count",
        value,
    }
}

pub(crate) const METRICS: [Metric; 7] = [
    count("ApproximateNumberOfMessagesVisible", |it| {
        Some(it.depth?.visible)
    }),
    count("ApproximateNumberOfMessagesNotVisible", |it| {
        Some(it.depth?.in_flight)
    }),
    count("ApproximateNumberOfMessagesDelayed", |it| {
        Some(it.depth?.delayed)
    }),
    Metric {
        name: "ApproximateAgeOfOldestMessage",
        unit: "Seconds",
        value: |it| Some(it.depth?.oldest_age_seconds),
    },
    count("NumberOfMessagesSent", |it| Some(it.flow?.sent)),
    count("NumberOfMessagesReceived", |it| Some(it.flow?.received)),
    count("NumberOfMessagesDeleted", |it| Some(it.flow?.deleted)),
];

pub(crate) const STATISTICS: [&str; 5] = ["SampleCount", "Average", "Sum", "Minimum", "Maximum"];

/// One metric of one queue, over periods.
#[derive(Clone, Debug)]
pub struct Series {
    /// The name that was asked for, which may be unknown.
    pub(crate) name: String,
    /// The queue; `None` if the request describes no metric that exists.
    pub(crate) source: Option<(String, Metric)>,
    /// In seconds, like the times.
    pub(crate) period: u64,
    pub(crate) start: u64,
    pub(crate) end: u64,
}

impl Series {
    /// As in AWS, there is one sample for each minute, so the sum of a minute's samples is the number of messages.
    pub(crate) fn resolution(&self) -> u64 {
        self.period.min(60)
    }

    /// The values of the samples in each period, by its start. A period with a sample that is not known has none.
    pub(crate) fn periods(
        &self,
        all: &BTreeMap<(String, u64), Vec<Sample>>,
    ) -> BTreeMap<u64, Vec<u64>> {
        let Some((queue, metric)) = &self.source else {
            return BTreeMap::new();
        };
        let start = self.start / self.resolution() * self.resolution();
        let samples = all
            .get(&(queue.clone(), self.resolution()))
            .map_or(&[][..], Vec::as_slice);
        let by_start: BTreeMap<u64, &Sample> = samples.iter().map(|it| (it.start, it)).collect();
        let (first, last) = (
            samples.first().map_or(1, |it| it.start),
            samples.last().map_or(0, |it| it.start),
        );
        let times = std::iter::successors(Some(first), |at| Some(at + self.resolution()))
            .take_while(|at| *at <= last);
        let mut periods: BTreeMap<u64, Vec<Option<u64>>> = BTreeMap::new();
        for at in times.filter(|at| (start..self.end).contains(at)) {
            let value = by_start.get(&at).and_then(|sample| (metric.value)(sample));
            periods
                .entry(at - (at - start) % self.period)
                .or_default()
                .push(value);
        }
        let complete = periods
            .into_iter()
            .filter_map(|(at, values)| Some((at, values.into_iter().collect::<Option<_>>()?)));
        complete.collect()
    }
}

/// One of [`STATISTICS`].
#[expect(
    clippy::cast_precision_loss,
    reason = "CloudWatch has only floating-point numbers"
)]
pub(crate) fn statistic(name: &str, values: &[u64]) -> f64 {
    let sum = values.iter().sum::<u64>() as f64;
    match name {
        "SampleCount" => values.len() as f64,
        "Average" => sum / values.len() as f64,
        "Minimum" => values.iter().copied().min().unwrap_or(0) as f64,
        "Maximum" => values.iter().copied().max().unwrap_or(0) as f64,
        _ => sum,
    }
}
