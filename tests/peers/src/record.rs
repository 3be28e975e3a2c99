//! The JSON file with the results of a comparison, and the verdict.

use serde::{Deserialize, Serialize};
use zonemq_checks::report::mib;
use zonemq_checks::speed::machine::Machine;
use zonemq_checks::speed::rounds::{median, per_round};

use crate::load::{Measured, float};
use crate::rounds::{Durability, Run, Scale, Subject};

/// The results of one comparison.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Record {
    /// The output of `git describe`.
    pub(crate) revision: String,
    pub(crate) machine: Machine,
    pub(crate) scale: Scale,
    /// The first is zonemq.
    pub(crate) subjects: Vec<Subject>,
    pub(crate) rows: Vec<Row>,
    /// All runs, in chronological order.
    pub(crate) runs: Vec<Run>,
}

/// The medians of one load on one broker.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) in_flight: usize,
    /// The index in the list of subjects.
    pub(crate) subject: usize,
    pub(crate) messages_per_second: Option<f64>,
    /// With receivers, `messages_per_second` counts the deletes, and this the sends.
    pub(crate) sends_per_second: Option<f64>,
    pub(crate) p50_ms: Option<f64>,
    pub(crate) p99_ms: Option<f64>,
    pub(crate) p99_9_ms: Option<f64>,
    /// Of all servers together.
    pub(crate) server_cpu_micros_per_message: Option<f64>,
    /// Of the load generator.
    pub(crate) load_cpu_micros_per_message: Option<f64>,
    /// Of all servers together.
    pub(crate) server_resident_mib: Option<f64>,
    /// The rate of zonemq divided by that of this broker, for each round without errors. With a schedule: the
    /// latency of this broker divided by that of zonemq, at p50 or p99, whichever is less.
    pub(crate) ahead: Vec<f64>,
    pub(crate) median_ahead: Option<f64>,
}

/// Computes the rows, in the order of measurement.
pub(crate) fn rows(subjects: usize, scale: &Scale, runs: &[Run]) -> Vec<Row> {
    let mut rows = Vec::new();
    for in_flight in &scale.in_flight {
        rows.extend((0..subjects).map(|subject| row(*in_flight, subject, scale, runs)));
    }
    rows
}

fn row(in_flight: usize, subject: usize, scale: &Scale, runs: &[Run]) -> Row {
    let measured = |subject: usize, round: u32| {
        let mut runs = runs.iter();
        let run = runs.find(|run| (run.in_flight, run.subject, run.round) == (in_flight, subject, round));
        run.map(|run| &run.measured).filter(|it| it.errors == 0)
    };
    let of =
        |value: fn(&Measured) -> f64| median(&per_round(scale.rounds, |round| measured(subject, round).map(value)));
    let ratio = |round| {
        let (ours, theirs) = (measured(0, round)?, measured(subject, round)?);
        Some(match scale.rate {
            Some(_) => (theirs.p50_ms / ours.p50_ms).min(theirs.p99_ms / ours.p99_ms),
            None => ours.messages_per_second / theirs.messages_per_second,
        })
    };
    let ahead = per_round(scale.rounds, ratio);
    Row {
        in_flight,
        subject,
        messages_per_second: of(|it| it.messages_per_second),
        sends_per_second: of(|it| it.sends_per_second),
        p50_ms: of(|it| it.p50_ms),
        p99_ms: of(|it| it.p99_ms),
        p99_9_ms: of(|it| it.p99_9_ms),
        server_cpu_micros_per_message: of(|it| 1e6 * it.server_cpu_seconds / float(it.messages)),
        load_cpu_micros_per_message: of(|it| 1e6 * it.load_cpu_seconds / float(it.messages)),
        server_resident_mib: of(|it| mib(it.server_resident_bytes)),
        median_ahead: median(&ahead),
        ahead,
    }
}

impl Record {
    /// Whether zonemq is at least as fast as every broker with the same durability, under each load.
    pub(crate) fn is_ahead(&self) -> bool {
        let mut judged = self.rows.iter().filter(|row| self.is_judged(row));
        judged.all(|row| row.median_ahead.is_some_and(|ahead| ahead >= 1.0))
    }

    /// Whether the row belongs to another broker with the same durability.
    pub(crate) fn is_judged(&self, row: &Row) -> bool {
        row.subject != 0 && self.subjects[row.subject].durability == Durability::OnDisk
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::time::Duration;

    use super::*;

    /// Zonemq, a peer that syncs and one that does not, at these rates in each round.
    pub(crate) fn record(rounds: &[[f64; 3]]) -> Record {
        let subject = |name: &str, durability| Subject { name: name.to_owned(), durability, clients: String::new() };
        let subjects = vec![
            subject("zonemq", Durability::OnDisk),
            subject("careful", Durability::OnDisk),
            subject("hasty", Durability::InPageCache),
        ];
        let scale = Scale {
            rounds: u32::try_from(rounds.len()).expect("few"),
            warm_up: Duration::ZERO,
            run: Duration::from_secs(1),
            in_flight: vec![64],
            receive: false,
            queues: 1,
            batch: 1,
            rate: None,
            body_bytes: 1024,
            at_leader: false,
            rabbitmq_connections: None,
            nats_connections: None,
        };
        let rates = rounds.iter().flatten().copied().enumerate();
        let runs: Vec<Run> = rates
            .map(|(place, rate)| Run {
                round: u32::try_from(place / subjects.len()).expect("few"),
                in_flight: 64,
                subject: place % subjects.len(),
                measured: measured(rate),
            })
            .collect();
        Record {
            revision: String::new(),
            machine: Machine::default(),
            rows: rows(subjects.len(), &scale, &runs),
            scale,
            subjects,
            runs,
        }
    }

    fn measured(rate: f64) -> Measured {
        Measured {
            seconds: 1.0,
            messages: 1000,
            messages_per_second: rate,
            sends_per_second: rate,
            p50_ms: 1.0,
            p99_ms: 2.0,
            p99_9_ms: 3.0,
            server_cpu_seconds: 0.5,
            server_resident_bytes: 3 << 20,
            load_cpu_seconds: 0.25,
            errors: 0,
            first_error: None,
        }
    }

    #[test]
    fn comparison_uses_the_median_of_the_ratios_within_each_round() {
        let record = record(&[[30.0, 10.0, 60.0], [80.0, 20.0, 20.0], [20.0, 10.0, 10.0]]);
        let medians: Vec<Option<f64>> = record.rows.iter().map(|row| row.median_ahead).collect();
        assert_eq!(medians, [Some(1.0), Some(3.0), Some(2.0)]);
        assert_eq!(record.rows[0].messages_per_second, Some(30.0));
        assert_eq!(record.rows[1].server_cpu_micros_per_message, Some(500.0));
        assert_eq!(record.rows[1].server_resident_mib, Some(3.0));
    }

    #[test]
    fn verdict_considers_only_brokers_that_fsync_before_acknowledging() {
        assert!(record(&[[20.0, 10.0, 40.0]]).is_ahead());
        assert!(!record(&[[20.0, 30.0, 10.0]]).is_ahead());
    }

    #[test]
    fn verdict_with_a_rate_needs_both_percentiles_to_be_lower() {
        let mut record = record(&[[20.0, 10.0, 10.0]]);
        record.scale.rate = Some(20);
        record.runs[1].measured.p50_ms = 4.0;
        record.runs[1].measured.p99_ms = 1.0;
        record.rows = rows(record.subjects.len(), &record.scale, &record.runs);
        assert_eq!(record.rows[1].median_ahead, Some(0.5));
    }

    #[test]
    fn runs_with_errors_are_excluded() {
        let mut record = record(&[[20.0, 10.0, 10.0]]);
        record.runs[1].measured.errors = 1;
        record.rows = rows(record.subjects.len(), &record.scale, &record.runs);
        assert_eq!(record.rows[1].median_ahead, None);
        assert!(!record.is_ahead(), "nobody knows");
    }
}
