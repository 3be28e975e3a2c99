//! Prints a benchmark record as tables.

use zonemq_bench::Results;

use super::figures::{Bound, Figure, Run};
use super::record::Record;
use super::rounds::{excluded, median, range, shown, table};
use crate::report::mib;

/// Two tables: the runs, and the results with their targets and with those of an earlier record.
pub fn render(record: &Record, before: Option<&Record>) -> String {
    // Each case has one run in the first round.
    let cases = record.runs.iter().filter(|run| run.round == 0);
    let mut lines = table(
        "medians|messages/s|p50 ms|p99 ms|msg/CPU-s|PSS MiB|errors",
        cases.map(|run| case_row(&run.case, &record.runs)),
    );
    lines.extend(table(
        "figure|must|aim|median|least to most|before|",
        record.figures.iter().map(|it| figure_row(it, before)),
    ));
    for run in record.runs.iter().filter(|run| run.is_invalid()) {
        let errors = run.results.error_count();
        let first = &run.results.first_error;
        lines.push(excluded(run.round, &run.case, errors, first.as_deref()));
    }
    lines.join("\n")
}

fn case_row(case: &str, runs: &[Run]) -> Vec<String> {
    let runs = runs.iter().filter(|run| run.case == case);
    let results = runs.map(|run| &run.results);
    let of = |digits, value: fn(&Results) -> Option<f64>| {
        let values: Vec<f64> = results.clone().filter_map(value).collect();
        shown(median(&values), digits)
    };
    let errors: u64 = results.clone().map(Results::error_count).sum();
    vec![
        case.to_owned(),
        of(0, |it| Some(it.messages_per_second)),
        of(2, |it| Some(it.send.as_ref()?.latency.p50_ms)),
        of(2, |it| Some(it.send.as_ref()?.latency.p99_ms)),
        of(0, |it| Some(it.servers.as_ref()?.messages_per_cpu_second)),
        of(0, |it| Some(mib(it.servers.as_ref()?.resident_bytes))),
        errors.to_string(),
    ]
}

fn figure_row(figure: &Figure, before: Option<&Record>) -> Vec<String> {
    let (sign, must, aim) = match figure.bound {
        Bound::AtLeast { must, aim } => (">=", must, aim),
        Bound::AtMost { must, aim } => ("<=", must, aim),
    };
    vec![
        figure.measure.clone(),
        format!("{sign} {must}"),
        aim.to_string(),
        shown(figure.median, 2),
        range(&figure.rounds),
        shown(before.and_then(|it| it.median(&figure.measure)), 2),
        if figure.holds { "ok" } else { "MISSED" }.to_owned(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::speed::cases::{REFERENCE_SEND_64, SEND_64, Scale};
    use crate::speed::figures::{figures, tests::run};
    use crate::speed::machine::Machine;

    fn record(rate: f64) -> Record {
        let runs = vec![run(0, REFERENCE_SEND_64, 100.0), run(0, SEND_64, rate)];
        Record {
            revision: String::new(),
            profile: "release".to_owned(),
            machine: Machine::default(),
            scale: Scale::quick(),
            figures: figures(&runs),
            runs,
        }
    }

    fn line<'t>(text: &'t str, start: &str) -> Vec<&'t str> {
        let line = text.lines().find(|line| line.starts_with(start));
        let line = line.unwrap_or_else(|| panic!("no line {start} in\n{text}"));
        line[start.len()..].split_whitespace().collect()
    }

    #[test]
    fn table_shows_each_result_with_its_target_and_previous_value() {
        let actual = render(&record(50.0), Some(&record(70.0)));
        let sends = line(&actual, "sends, 64 clients: rate / yardstick");
        let shown = [">=", "0.6", "1", "0.50", "0.50", "to", "0.50", "0.70", "MISSED"];
        assert_eq!(sends, shown);
        let rates = line(&actual, "yardstick: 64 send");
        assert_eq!(rates, ["100", "-", "-", "100", "100", "0"]);
    }

    #[test]
    fn table_lists_excluded_runs_with_the_reason() {
        let mut record = record(70.0);
        record.runs[1].leader_stayed = false;
        let actual = render(&record, None);
        let reason = "64 send, round 1, does not count: another node led after it";
        assert!(actual.lines().any(|line| line == reason), "{actual}");
    }
}
