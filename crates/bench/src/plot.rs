//! Draws results as a self-contained SVG file: throughput over time, and latencies by percentile.

use zonemq_plot::{Axis, Chart, Curve, picture};

use crate::results::{Latency, Results};

/// Names of percentiles and the share of values above each. The axis is logarithmic in this share.
const PERCENTILES: [(&str, f64); 8] = [
    ("p50", 0.5),
    ("p75", 0.25),
    ("p90", 0.1),
    ("p95", 0.05),
    ("p99", 0.01),
    ("p99.9", 0.001),
    ("p99.99", 0.0001),
    ("max", 0.00001),
];

/// Draws the results of a run as SVG.
pub fn svg(results: &Results) -> String {
    let charts = [over_time(results), by_percentile(results)];
    picture(&headline(results), &conditions(results), charts.chunks(1))
}

fn headline(results: &Results) -> String {
    let Results { workload, messages_per_second, messages, seconds, .. } = results;
    format!("{workload}: {messages_per_second:.0} messages/s ({messages} in {seconds:.1} s)")
}

fn conditions(results: &Results) -> String {
    let kind = match results.message_groups {
        None => "standard".to_owned(),
        Some(groups) => format!("FIFO with {groups} message groups"),
    };
    let received = results.receive_up_to.filter(|most| *most != results.batch);
    let received = received.map_or_else(String::new, |most| format!(", up to {most} received at once"));
    format!(
        "{} clients, {} queues ({kind}), bodies of {} bytes, {} in a request{received}, {} errors, {}",
        results.clients,
        results.queues,
        results.body_bytes,
        results.batch,
        results.error_count(),
        results.endpoints.join(" ")
    )
}

fn over_time(results: &Results) -> Chart {
    let timeline = &results.timeline;
    let interval = timeline.interval_seconds.max(f64::MIN_POSITIVE);
    // Only complete intervals: a partial one would look like a drop.
    let whole = (results.seconds / interval + 1e-6).floor();
    let curves = [("send", &timeline.sent), ("receive", &timeline.received), ("delete", &timeline.deleted)];
    let mut lines = Vec::new();
    for (name, counts) in curves {
        if counts.is_empty() {
            continue;
        }
        let padded = counts.iter().copied().chain(std::iter::repeat(0));
        let points = padded
            .zip(0_u32..)
            .map(|(count, index)| (f64::from(index), count))
            .take_while(|(index, _)| *index < whole)
            .map(|(index, count)| (index * interval, as_rate(count, interval)));
        lines.push(curve(name, points));
    }
    let x = Axis::linear([whole * interval]);
    Chart::new("Messages per second", "seconds", x, lines)
}

fn by_percentile(results: &Results) -> Chart {
    let ticks = PERCENTILES.map(|(name, above)| (-above.log10(), name.to_owned()));
    let operations = results.operations().map(|(name, operation)| (name, &operation.latency));
    let end_to_end = results.send_to_receive.iter().map(|latency| ("send to receive", latency));
    let curves = operations
        .chain(end_to_end)
        .map(|(name, latency)| curve(name, ticks.iter().map(|(x, _)| *x).zip(values(latency))));
    let x = Axis::labelled(ticks.to_vec());
    let mut chart = Chart::new("Latency, ms", "percentile", x, curves.collect());
    chart.y = Axis::logarithmic(chart.values());
    chart
}

fn values(latency: &Latency) -> [f64; 8] {
    [
        latency.p50_ms,
        latency.p75_ms,
        latency.p90_ms,
        latency.p95_ms,
        latency.p99_ms,
        latency.p99_9_ms,
        latency.p99_99_ms,
        latency.max_ms,
    ]
}

fn curve(name: &str, points: impl Iterator<Item = (f64, f64)>) -> Curve {
    Curve { name: name.to_owned(), points: points.collect(), bars: Vec::new() }
}

#[expect(clippy::cast_precision_loss, reason = "far below 2^52 messages")]
fn as_rate(count: u64, interval: f64) -> f64 {
    count as f64 / interval
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::results::tests::results;

    fn points(svg: &str, name: &str) -> Vec<Vec<(f64, f64)>> {
        let document = roxmltree::Document::parse(svg).expect("XML");
        let lines = document
            .descendants()
            .filter(|node| node.has_tag_name("polyline") && node.attribute("data-name") == Some(name));
        let number = |text: &str| text.parse::<f64>().expect("a number");
        lines
            .map(|line| {
                let points = line.attribute("points").expect("points");
                let points = points.split_whitespace();
                let points = points.map(|point| point.split_once(',').expect("two numbers"));
                points.map(|(x, y)| (number(x), number(y))).collect()
            })
            .collect()
    }

    #[test]
    fn plot_shows_throughput_over_time_and_latency_by_percentile() {
        let svg = svg(&results());
        let lines = points(&svg, "send");
        assert_eq!(lines.iter().map(Vec::len).collect::<Vec<_>>(), [4, 8]);
        for (x, y) in lines.concat() {
            assert!((56.0..=856.0).contains(&x) && (60.0..=240.0).contains(&y));
        }
        assert_matches!(points(&svg, "delete")[..], []);
        assert!(svg.contains("send: 20 messages/s (40 in 2.0 s)"));
    }

    #[test]
    fn run_without_responses_can_be_plotted() {
        let mut empty = results();
        empty.send = None;
        empty.timeline.sent = Vec::new();
        empty.endpoints = vec!["http://<&\">".to_owned()];
        let svg = svg(&empty);
        assert!(roxmltree::Document::parse(&svg).is_ok());
        assert!(svg.contains("Nothing was measured."));
    }
}
