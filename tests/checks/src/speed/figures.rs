//! The results of the benchmark: ratios within each round, their median over the rounds, and their targets.

use serde::{Deserialize, Serialize};
use zonemq_bench::Results;

use super::cases::{
    BATCH_64, IDLE_MANY, IDLE_ONE, LONG_BACKLOG, MIXED_64, REFERENCE_BATCH_64, REFERENCE_SEND_1, REFERENCE_SEND_64,
    REFERENCE_SEND_256, SEND_1, SEND_64, SEND_64_FIFO, SEND_64_FOLLOWER, SEND_256, SHORT_BACKLOG,
};
use super::rounds::{median, per_round};
use crate::report::mib;

/// One measurement of one case.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Run {
    /// Counted from 0. Cases that are measured once have round 0.
    pub round: u32,
    pub case: String,
    /// Whether the leader was the same before and after the run.
    pub leader_stayed: bool,
    pub results: Results,
}

impl Run {
    /// Whether the run had errors or a change of the leader, which excludes it from the results.
    pub fn is_invalid(&self) -> bool {
        !self.leader_stayed || self.results.error_count() > 0
    }
}

/// A target: `must` is required, and `aim` is the long-term goal.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Bound {
    AtLeast { must: f64, aim: f64 },
    AtMost { must: f64, aim: f64 },
}

impl Bound {
    fn holds(self, value: f64) -> bool {
        match self {
            Bound::AtLeast { must, .. } => value >= must,
            Bound::AtMost { must, .. } => value <= must,
        }
    }
}

/// The result of one measure.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Figure {
    pub measure: String,
    pub bound: Bound,
    /// The value in each round whose runs are valid.
    pub rounds: Vec<f64>,
    /// `None` if no round was valid.
    pub median: Option<f64>,
    /// Whether the median meets the target.
    pub holds: bool,
}

/// Computes one number from the runs of a round.
struct Measure {
    name: &'static str,
    bound: Bound,
    of: fn(&Round<'_>) -> Option<f64>,
}

const fn at_least(must: f64, aim: f64) -> Bound {
    Bound::AtLeast { must, aim }
}

const fn at_most(must: f64, aim: f64) -> Bound {
    Bound::AtMost { must, aim }
}

const MEASURES: [Measure; 11] = [
    Measure {
        name: "sends, 64 clients: rate / yardstick",
        bound: at_least(0.6, 1.0),
        of: |round| round.ratio(rate, SEND_64, REFERENCE_SEND_64),
    },
    Measure {
        name: "sends, 256 clients: rate / yardstick",
        bound: at_least(0.6, 1.0),
        of: |round| round.ratio(rate, SEND_256, REFERENCE_SEND_256),
    },
    Measure {
        name: "batches of 10, 64 clients: rate / yardstick",
        // Batches leave only the work for each byte. The reference server neither encrypts nor indexes its messages, and
        // overwrites the same blocks, while three nodes sync new blocks on one disk. On tmpfs, they are 1.4 times faster.
        bound: at_least(0.35, 1.0),
        of: |round| round.ratio(rate, BATCH_64, REFERENCE_BATCH_64),
    },
    Measure {
        name: "sends, 1 client: p50 / yardstick's",
        bound: at_most(1.5, 1.1),
        of: |round| round.ratio(send_p50, SEND_1, REFERENCE_SEND_1),
    },
    Measure {
        name: "send, receive, delete, 32+32: rate / yardstick's send-64",
        // The senders run ahead, so each deleted message stands for 3.8 requests: 1.8 sends, a receive and a delete. These
        // are the bounds of sends, divided by that.
        bound: at_least(0.16, 0.26),
        of: |round| round.ratio(rate, MIXED_64, REFERENCE_SEND_64),
    },
    Measure {
        name: "receive+delete, long backlog / short",
        bound: at_least(0.9, 1.0),
        of: |round| round.ratio(rate, LONG_BACKLOG, SHORT_BACKLOG),
    },
    Measure {
        name: "sends, 64 clients: at a follower / at the leader",
        // A forwarded request and its reply are encoded, encrypted and decoded once more, on the same processors.
        bound: at_least(0.65, 0.95),
        of: |round| round.ratio(rate, SEND_64_FOLLOWER, SEND_64),
    },
    Measure {
        name: "sends, 64 clients: FIFO, 64 groups / standard",
        bound: at_least(0.8, 0.95),
        of: |round| round.ratio(rate, SEND_64_FIFO, SEND_64),
    },
    Measure {
        name: "messages per CPU-second, send-64 / yardstick's",
        bound: at_least(0.4, 0.7),
        of: |round| round.ratio(per_cpu_second, SEND_64, REFERENCE_SEND_64),
    },
    Measure {
        name: "idle long polls: CPU, % of a core",
        // 10,000 polls of 20 s are 500 requests per second, of which two thirds are forwarded. They arrive alone, and take
        // about 0.12 ms each. Heartbeats add 1.5%.
        bound: at_most(10.0, 1.0),
        of: |round| {
            let results = round.results(IDLE_MANY)?;
            let servers = results.servers.as_ref()?;
            Some(100.0 * servers.cpu_seconds / results.seconds)
        },
    },
    Measure {
        name: "idle long polls: memory over that with one, MiB",
        // The memory budget counts 32 KiB for each connection, of which hyper's two buffers take half.
        bound: at_most(312.0, 100.0),
        of: |round| Some(round.resident_mib(IDLE_MANY)? - round.resident_mib(IDLE_ONE)?),
    },
];

/// Computes the result of each measure.
pub fn figures(runs: &[Run]) -> Vec<Figure> {
    let rounds = runs.iter().map(|run| run.round + 1).max().unwrap_or(0);
    let figure = |measure: &Measure| {
        let values = per_round(rounds, |number| (measure.of)(&Round { runs, number }));
        let median = median(&values);
        Figure {
            measure: measure.name.to_owned(),
            bound: measure.bound,
            holds: median.is_some_and(|value| measure.bound.holds(value)),
            rounds: values,
            median,
        }
    };
    MEASURES.iter().map(figure).collect()
}

struct Round<'r> {
    runs: &'r [Run],
    number: u32,
}

impl Round<'_> {
    /// The results of a case in this round, unless its run is invalid.
    fn results(&self, case: &str) -> Option<&Results> {
        let mut runs = self.runs.iter();
        let run = runs.find(|run| run.round == self.number && run.case == case)?;
        (!run.is_invalid()).then_some(&run.results)
    }

    fn ratio(&self, value: fn(&Results) -> Option<f64>, of: &str, to: &str) -> Option<f64> {
        Some(value(self.results(of)?)? / value(self.results(to)?)?)
    }

    fn resident_mib(&self, case: &str) -> Option<f64> {
        Some(mib(self.results(case)?.servers.as_ref()?.resident_bytes))
    }
}

#[expect(clippy::unnecessary_wraps, reason = "one of several values, which may be missing")]
fn rate(results: &Results) -> Option<f64> {
    Some(results.messages_per_second)
}

fn send_p50(results: &Results) -> Option<f64> {
    Some(results.send.as_ref()?.latency.p50_ms)
}

fn per_cpu_second(results: &Results) -> Option<f64> {
    Some(results.servers.as_ref()?.messages_per_cpu_second)
}

#[cfg(test)]
pub(super) mod tests;
