//! The charts of one run over its time. Their axes also fit the runs beside which it is shown.

use zonemq_plot::{Axis, Chart, Limit};

use crate::expectation::limits;
use crate::figures::seconds;
use crate::parts::{Part, divisions};
use crate::series::{LATENCIES, OF_QUEUE, SENDS, Series, shaded};
use crate::timeline::Timeline;

/// A curve for each of these parts of a run, or for the whole, and the limits that are expected of them.
pub(crate) fn chart(series: Series, parts: &[Option<Part<'_>>], run: &Timeline, all: &[&Timeline]) -> Chart {
    let mut shaded = shaded(&run.measurements);
    // Reports of earlier releases list no disturbances, only faults.
    if shaded.is_empty() {
        shaded.extend(run.faults.iter().map(|it| (seconds(it.from), seconds(it.to))));
    }
    let overall_name = if series.key == SENDS.key { "acknowledged" } else { "" };
    let curve = |part: &Option<Part<'_>>| series.curve(part.map_or(overall_name, |it| it.1), &run.measurements, *part);
    let points = points(series, parts, all);
    let limits = limits(&run.expectations, series.scale(), parts);
    let values = points.iter().map(|(_, value)| *value);
    Chart {
        title: series.title.to_owned(),
        x_title: "seconds".to_owned(),
        x: Axis::linear(points.iter().map(|(at, _)| *at)),
        y: Axis::linear(values.chain(limits.iter().map(|it| it.value))),
        curves: parts.iter().map(curve).collect(),
        shaded,
        limits,
    }
}

fn points(series: Series, parts: &[Option<Part<'_>>], all: &[&Timeline]) -> Vec<(f64, f64)> {
    let run_points =
        |run: &&Timeline| parts.iter().flat_map(|part| series.points(&run.measurements, *part)).collect::<Vec<_>>();
    all.iter().flat_map(run_points).collect()
}

/// The rate and the latency of sends.
pub(crate) fn of_sends(run: &Timeline, all: &[&Timeline]) -> [Chart; 2] {
    let rate = chart(SENDS, &[None], run, all);
    let percentiles = || LATENCIES.into_iter().zip(["median", "p99"]);
    let limits = percentiles().flat_map(|(series, name)| {
        let named = move |it: Limit| Limit { name: format!("{name}: {}", it.name), ..it };
        limits(&run.expectations, series.scale(), &[None]).into_iter().map(named)
    });
    let limits: Vec<Limit> = limits.collect();
    let values = percentiles().flat_map(|(it, _)| points(it, &[None], all)).map(|(_, value)| value);
    let latency = Chart {
        title: "Latency of sends, ms".to_owned(),
        y: Axis::logarithmic(values.filter(|it| !it.is_nan()).chain(limits.iter().map(|it| it.value))),
        curves: percentiles().map(|(it, name)| it.curve(name, &run.measurements, None)).collect(),
        limits,
        ..rate.clone()
    };
    [rate, latency]
}

/// The figures of queues that any of `all` runs has, with a curve for each queue or tenant if there are several.
pub(crate) fn of_queues(run: &Timeline, all: &[&Timeline]) -> Vec<Chart> {
    let divisions = divisions(&[&run.measurements].into_iter()).into_iter();
    let mut curves: Vec<Vec<_>> = divisions.map(|(_, parts)| parts.into_iter().map(Some).collect()).collect();
    if curves.is_empty() {
        curves.push(vec![None]);
    }
    let is_shown = |series: &Series| {
        let is_expected = !limits(&run.expectations, series.scale(), &[None]).is_empty();
        is_expected || points(*series, &[None], all).iter().any(|(_, value)| *value > 0.0)
    };
    let shown = OF_QUEUE.into_iter().filter(is_shown);
    shown.flat_map(|series| curves.iter().map(move |parts| chart(series, parts, run, all))).collect()
}
