//! Prints the results of a comparison as tables.

use zonemq_checks::speed::rounds::{NOTHING, excluded, range, shown, table};

use crate::record::{Record, Row};
use crate::rounds::{Durability, Scale};

/// The goal for the ratio. The required minimum is 1.
const TARGET_RATIO: f64 = 2.2;
const HEADER: &str =
    "|messages/s|sends/s|p50 ms|p99 ms|p99.9 ms|zonemq/|least to most|CPU µs|load µs|PSS MiB|acknowledged when";
const LEGEND: &str = "messages/s: deletes, if there are receivers. CPU: of all servers for a message; load: of the clients, who share the machine.";

/// One table for each load, the settings of the clients, and the verdict.
pub(crate) fn render(record: &Record) -> String {
    let mut lines = Vec::new();
    for &in_flight in &record.scale.in_flight {
        lines.push(title(&record.scale, in_flight));
        let rows = record.rows.iter().filter(|row| row.in_flight == in_flight);
        lines.extend(table(HEADER, rows.map(|row| cells(record, row))));
    }
    for subject in &record.subjects {
        lines.push(format!("{}: {}", subject.name, subject.clients));
    }
    lines.push(LEGEND.to_owned());
    for run in record.runs.iter().filter(|run| run.measured.errors > 0) {
        let case = record.subjects[run.subject].case(run.in_flight);
        let first = run.measured.first_error.as_deref();
        lines.push(excluded(run.round, &case, run.measured.errors, first));
    }
    lines.push(String::new());
    let judged = record.rows.iter().filter(|row| record.is_judged(row));
    lines.extend(judged.map(|row| verdict(record, row)));
    lines.join("\n")
}

fn title(scale: &Scale, in_flight: usize) -> String {
    let load = match (scale.rate, scale.receive, scale.batch) {
        (Some(rate), ..) => format!("{rate} messages/s, times from send to receiver"),
        (None, true, _) => "half of them receives".to_owned(),
        (None, false, 1) => "all sends".to_owned(),
        (None, false, batch) => format!("all batches of {batch} sends"),
    };
    format!(
        "{in_flight} in flight, {load}, {} queues, bodies of {} bytes, medians of {} rounds of {} s",
        scale.queues,
        scale.body_bytes,
        scale.rounds,
        scale.run.as_secs_f64()
    )
}

fn cells(record: &Record, row: &Row) -> Vec<String> {
    let subject = &record.subjects[row.subject];
    let (ahead, range) = match row.subject {
        0 => (NOTHING.to_owned(), NOTHING.to_owned()),
        _ => (shown(row.median_ahead, 2), range(&row.ahead)),
    };
    let durability = match subject.durability {
        Durability::OnDisk => "on disk (fsync) on a majority",
        Durability::InPageCache => "in the page cache of a majority, synced every 2 min",
    };
    vec![
        subject.name.clone(),
        shown(row.messages_per_second, 0),
        shown(row.sends_per_second, 0),
        shown(row.p50_ms, 2),
        shown(row.p99_ms, 2),
        shown(row.p99_9_ms, 2),
        ahead,
        range,
        shown(row.server_cpu_micros_per_message, 0),
        shown(row.load_cpu_micros_per_message, 0),
        shown(row.server_resident_mib, 0),
        durability.to_owned(),
    ]
}

fn verdict(record: &Record, row: &Row) -> String {
    let verdict = match row.median_ahead {
        Some(ahead) if ahead >= TARGET_RATIO => "ok, as aimed at",
        Some(ahead) if ahead >= 1.0 => "ok",
        _ => "MISSED",
    };
    format!(
        "{:<40} {:>4} in flight  must >= 1  aim {TARGET_RATIO}  is {:>6}  {verdict}",
        record.subjects[row.subject].name,
        row.in_flight,
        shown(row.median_ahead, 2),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::tests::record;

    #[test]
    fn table_shows_each_broker_with_its_durability_and_verdict() {
        let table = render(&record(&[[20.0, 10.0, 40.0]]));
        let lines = |start: &str| {
            let lines = table.lines().filter(|line| line.starts_with(start));
            lines.map(str::to_owned).collect::<Vec<_>>()
        };
        let careful = lines("careful ");
        assert!(careful[0].contains(" 2.00 "), "{table}");
        assert!(careful[0].ends_with("on disk (fsync) on a majority"), "{table}");
        assert!(careful[1].ends_with("is   2.00  ok"), "{table}");
        let hasty = lines("hasty ");
        assert_eq!(hasty.len(), 1, "{table}");
        assert!(hasty[0].contains(" 0.50 "), "{table}");
    }
}
