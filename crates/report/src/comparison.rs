//! Shows the measurements of one run, or of several side by side.

use zonemq_plot::{Axis, Chart, Curve, escaped};

use crate::figures::{millis, of_zones, rounded, seconds, shown, zones};
use crate::html::{self, Table};
use crate::measurements::Period;
use crate::timeline::Timeline;

/// Runs to compare, each with its name.
#[derive(Clone, Debug)]
pub struct Comparison(pub Vec<(String, Timeline)>);

impl Comparison {
    /// A column for each run, and a row for each figure.
    pub fn table(&self) -> Table {
        let row = |title: &str, cell: &dyn Fn(&Timeline) -> String| {
            let cells = self.0.iter().map(|(_, run)| cell(run));
            [title.to_owned()].into_iter().chain(cells).collect()
        };
        let mut rows = vec![row("Verdict", &|run| run.verdict.name().to_owned())];
        let runs = self.0.iter().map(|(_, run)| &run.measurements);
        let figures = shown(&runs);
        for figure in &figures {
            rows.push(row(figure.title, &|run| {
                rounded((figure.value)(&run.measurements))
            }));
        }
        for figure in of_zones(&figures) {
            for zone in zones(runs.clone()) {
                let value = |run: &Timeline| rounded((figure.value)(&run.measurements, zone));
                rows.push(row(&figure.title(&format!("in zone {zone}")), &value));
            }
        }
        let names = self.0.iter().map(|(name, _)| name.clone());
        Table {
            header: ["Figure".to_owned()].into_iter().chain(names).collect(),
            rows,
        }
    }

    /// A self-contained page with the table, and the charts and faults of each run.
    pub fn page(&self) -> String {
        let all: Vec<&Timeline> = self.0.iter().map(|(_, run)| run).collect();
        let columns = self.0.iter().map(|(name, run)| {
            let faults = run.faults.iter();
            let faults = faults.map(|fault| {
                format!(
                    "<li>{:.1} s: {}</li>",
                    seconds(fault.from),
                    escaped(&fault.words)
                )
            });
            format!(
                "<div><h2>{}</h2>\n{}<p>{}</p>\n<ul>{}</ul></div>",
                escaped(name),
                charts(run, &all),
                escaped(&run.scenario),
                faults.collect::<Vec<_>>().join("\n")
            )
        });
        let columns = columns.collect::<Vec<_>>().join("\n");
        let main = format!(
            "{}<div class=\"plots\">{columns}</div>",
            self.table().html("Figures", &[])
        );
        html::page(
            "Runs side by side",
            "All runs are drawn to the same scale. Faults are shaded.",
            &main,
        )
    }
}

/// The figures and charts in the report of a single run, as HTML.
pub(crate) fn single(run: &Timeline) -> String {
    let measurements = &run.measurements;
    let figures = shown(&[measurements].into_iter());
    let facts = figures.iter().map(|figure| {
        let value = rounded((figure.value)(measurements));
        format!("<div><dt>{}</dt><dd>{value}</dd></div>", figure.title)
    });
    let figures = of_zones(&figures);
    let titles = figures.iter().map(|it| it.overall.title.to_owned());
    let rows = measurements.gaps.keys().map(|zone| {
        let cells = figures
            .iter()
            .map(|it| rounded((it.value)(measurements, zone)));
        [zone.clone()].into_iter().chain(cells).collect()
    });
    let by_zone = Table {
        header: ["Zone".to_owned()].into_iter().chain(titles).collect(),
        rows: rows.collect(),
    };
    format!(
        "<dl class=\"facts\">{}</dl>\n{}<div class=\"plots\">{}</div>",
        facts.collect::<String>(),
        by_zone.html("Figures by zone", &[]),
        charts(run, &[run])
    )
}

/// Rate and latency of a run over time, on axes that fit `all` runs.
fn charts(run: &Timeline, all: &[&Timeline]) -> String {
    let curve = |name: &str, value: fn(&Period) -> Option<f64>| {
        let intervals = run.measurements.intervals.iter();
        let points =
            intervals.filter_map(|it| Some((seconds(it.from.midpoint(it.to)), value(it)?)));
        Curve {
            name: name.to_owned(),
            points: points.collect(),
            bars: Vec::new(),
        }
    };
    let intervals = || all.iter().flat_map(|run| &run.measurements.intervals);
    let faults = run
        .faults
        .iter()
        .map(|fault| (seconds(fault.from), seconds(fault.to)));
    let rate = Chart {
        title: "Sends per second".to_owned(),
        x_title: "seconds".to_owned(),
        x: Axis::linear(intervals().map(|it| seconds(it.from))),
        y: Axis::linear(intervals().filter_map(Period::rate)),
        curves: vec![curve("acknowledged", Period::rate)],
        shaded: faults.collect(),
    };
    let latency = Chart {
        title: "Latency of sends, ms".to_owned(),
        y: Axis::logarithmic(
            intervals()
                .flat_map(|it| [it.p50, it.p99])
                .flatten()
                .map(millis),
        ),
        curves: vec![
            curve("median", |it| it.p50.map(millis)),
            curve("p99", |it| it.p99.map(millis)),
        ],
        ..rate.clone()
    };
    rate.element() + &latency.element()
}
