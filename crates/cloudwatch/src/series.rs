//! The metrics of a queue, and their statistics over periods.

use std::collections::BTreeMap;

/// The figures of a queue for one minute, or for a shorter period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// The start of the sample's period, in seconds since 1970.
    pub start: u64,
    /// The messages in the queue at the end of the period.
    pub depth: Option<Depth>,
    /// The messages that passed through the queue during the period, if any leader has counted them.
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
    /// False if the state of a partition is old or unknown.
    pub is_complete: bool,
}

/// The messages that have passed through a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Flow {
    pub sent: u64,
    pub received: u64,
    pub deleted: u64,
    /// The messages that a FIFO queue has dropped as duplicates. They are not counted as sent.
    pub duplicates: u64,
    /// False if a leader may have failed with counts that it had not passed on.
    pub is_complete: bool,
}

/// A metric of `AWS/SQS`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Metric {
    pub(crate) name: &'static str,
    pub(crate) unit: &'static str,
    value: fn(&Sample) -> Option<u64>,
}

const fn count(name: &'static str, value: fn(&Sample) -> Option<u64>) -> Metric {
    Metric { name, unit: "Count", value }
}

const FIFO_ONLY_METRIC: &str = "NumberOfDeduplicatedSentMessages";

/// Whether a queue has this metric, which is one of the [`METRICS`].
pub(crate) fn applies_to_queue(metric: &str, queue: &str) -> bool {
    metric != FIFO_ONLY_METRIC || queue.rsplit_once('.').is_some_and(|(_, end)| end == "fifo")
}

pub(crate) const METRICS: [Metric; 8] = [
    count("ApproximateNumberOfMessagesVisible", |it| Some(it.depth?.visible)),
    count("ApproximateNumberOfMessagesNotVisible", |it| Some(it.depth?.in_flight)),
    count("ApproximateNumberOfMessagesDelayed", |it| Some(it.depth?.delayed)),
    Metric { name: "ApproximateAgeOfOldestMessage", unit: "Seconds", value: |it| Some(it.depth?.oldest_age_seconds) },
    count("NumberOfMessagesSent", |it| Some(it.flow?.sent)),
    count("NumberOfMessagesReceived", |it| Some(it.flow?.received)),
    count("NumberOfMessagesDeleted", |it| Some(it.flow?.deleted)),
    count(FIFO_ONLY_METRIC, |it| Some(it.flow?.duplicates)),
];

pub(crate) const STATISTICS: [&str; 5] = ["SampleCount", "Average", "Sum", "Minimum", "Maximum"];

/// The samples of the queues that exist, by their name and the seconds between the samples. A time that should have
/// been recorded, but was not, has a sample without values.
pub type Samples = BTreeMap<(String, u64), Vec<Sample>>;

/// Why a series lacks data: the code and the text of a message of `GetMetricData`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Gap(pub(crate) &'static str, pub(crate) String);

/// One metric of one queue, over periods.
#[derive(Clone, Debug)]
pub struct Series {
    /// The name that was asked for, which may be unknown.
    pub(crate) name: String,
    /// The queue and the metric, or a sentence that says why there is no such metric.
    pub(crate) source: Result<(String, Metric), String>,
    /// The length of a period in seconds. `start` and `end` are in seconds too.
    pub(crate) period: u64,
    pub(crate) start: u64,
    pub(crate) end: u64,
}

impl Series {
    /// The seconds between two samples. As in AWS, there is one sample for each minute, unless the period is shorter.
    /// So the sum of a minute's samples is the number of messages.
    pub(crate) fn resolution(&self) -> u64 {
        self.period.min(60)
    }

    /// The start of the series, rounded down to the start of a sample.
    fn aligned_start(&self) -> u64 {
        self.start / self.resolution() * self.resolution()
    }

    /// The samples between the start and the end of the series, with their values, or why there can be none.
    fn values<'s>(&self, all_samples: &'s Samples) -> Result<Vec<(&'s Sample, Option<u64>)>, Gap> {
        let (queue, metric) = self.source.as_ref().map_err(|why| Gap("MetricNotOffered", why.clone()))?;
        let missing =
            || Gap("QueueDoesNotExist", format!("The queue {queue} does not exist in this account and region."));
        let samples = all_samples.get(&(queue.clone(), self.resolution())).ok_or_else(missing)?;
        let within = samples.iter().filter(|it| (self.aligned_start()..self.end).contains(&it.start));
        Ok(within.map(|it| (it, (metric.value)(it))).collect())
    }

    /// The values of the samples in each period, by its start.
    pub(crate) fn periods(&self, all_samples: &Samples) -> BTreeMap<u64, Vec<u64>> {
        let mut periods: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        for (Sample { start, .. }, value) in self.values(all_samples).unwrap_or_default() {
            let Some(value) = value else { continue };
            periods.entry(start - (start - self.aligned_start()) % self.period).or_default().push(value);
        }
        periods
    }

    /// Describes missing data, so that a client does not mistake it for an idle queue.
    pub(crate) fn gap(&self, all_samples: &Samples) -> Option<Gap> {
        let values = match self.values(all_samples) {
            Ok(values) if values.iter().all(|(_, it)| it.is_none()) => {
                let why =
                    "zonemq has no records for this time. It keeps an hour, and loses them if all nodes stop at once.";
                return Some(Gap("NoRecords", why.to_owned()));
            }
            Ok(values) => values,
            Err(gap) => return Some(gap),
        };
        let is_flow = self.name.starts_with("NumberOf");
        let is_complete = values.iter().all(|(sample, _)| {
            if is_flow {
                sample.flow.is_some_and(|it| it.is_complete)
            } else {
                sample.depth.is_some_and(|it| it.is_complete)
            }
        });
        let why = "Some values may be missing or too low: nodes have failed, or the time is more than an hour ago.";
        (!is_complete).then(|| Gap("IncompleteRecords", why.to_owned()))
    }
}

/// Computes the statistic with this name, which is one of [`STATISTICS`].
#[expect(clippy::cast_precision_loss, reason = "CloudWatch has only floating-point numbers")]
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
