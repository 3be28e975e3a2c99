//! Shows the measurements of several runs side by side.

use zonemq_plot::{Chart, escaped};

use crate::figures::{of_zones, rounded, seconds, shown, zones};
use crate::html::{self, Table};
use crate::parts::parts;
use crate::run_charts::{of_queues, of_sends};
use crate::timeline::Timeline;

/// Runs to compare, each with its name.
#[derive(Clone, Debug)]
pub struct Comparison(pub Vec<(String, Timeline)>);

impl Comparison {
    /// The runs in the files with these names. A run of a sweep is named by its values and its seed, unless another run has
    /// the same ones.
    pub fn of_files(files: Vec<(String, Timeline)>) -> Comparison {
        let sweep_name = |run: &Timeline| Some(format!("{}, seed {}", run.settings.as_ref()?, run.seed?));
        let names: Vec<_> = files.iter().map(|(_, run)| sweep_name(run)).collect();
        let is_unique = |name: &String| names.iter().flatten().filter(|it| *it == name).count() == 1;
        let runs = files.into_iter().map(|(file, run)| (sweep_name(&run).filter(is_unique).unwrap_or(file), run));
        Comparison(runs.collect())
    }

    /// A column for each run, and a row for each figure.
    pub fn table(&self) -> Table {
        let row = |title: &str, cell: &dyn Fn(&Timeline) -> String| {
            let cells = self.0.iter().map(|(_, run)| cell(run));
            [title.to_owned()].into_iter().chain(cells).collect()
        };
        let mut rows = vec![row("Verdict", &|run| run.verdict.name().to_owned())];
        if self.0.iter().any(|(_, run)| run.command.is_some()) {
            let outcome = |run: &Timeline| run.command.as_ref().map(|it| if it.passed { "passed" } else { "failed" });
            rows.push(row("Command", &|run| outcome(run).unwrap_or_default().to_owned()));
        }
        if self.0.iter().any(|(_, run)| !run.expectations.is_empty()) {
            let missed = |run: &Timeline| run.expectations.iter().filter(|it| !it.met).count();
            rows.push(row("Expectations missed", &|run| missed(run).to_string()));
        }
        let runs = self.0.iter().map(|(_, run)| &run.measurements);
        let figures = shown(&runs);
        for figure in &figures {
            rows.push(row(figure.title, &|run| rounded(figure.of(&run.measurements))));
        }
        for figure in of_zones(&figures) {
            for zone in zones(runs.clone()) {
                let value = |run: &Timeline| rounded((figure.value)(&run.measurements, zone));
                rows.push(row(&figure.title(&format!("in zone {zone}")), &value));
            }
        }
        for part in parts(&runs) {
            for figure in figures.iter().filter(|it| it.is_of_queue()) {
                let value = |run: &Timeline| rounded(figure.of_part(&run.measurements, Some(part)));
                rows.push(row(&format!("{} {}: {}", part.0.title(), part.1, figure.title), &value));
            }
        }
        let names = self.0.iter().map(|(name, _)| name.clone());
        Table { header: ["Figure".to_owned()].into_iter().chain(names).collect(), rows }
    }

    /// A self-contained page with the table, and the charts and faults of each run.
    pub fn page(&self) -> String {
        let all: Vec<&Timeline> = self.0.iter().map(|(_, run)| run).collect();
        let columns = self.0.iter().map(|(name, run)| {
            let faults = run.faults.iter();
            let faults =
                faults.map(|fault| format!("<li>{:.1} s: {}</li>", seconds(fault.from), escaped(&fault.words)));
            format!(
                "<div><h2>{}</h2>\n{}<p>{}</p>\n<ul>{}</ul></div>",
                escaped(name),
                of_queues(run, &all).iter().chain(&of_sends(run, &all)).map(Chart::element).collect::<String>(),
                escaped(&run.title()),
                faults.collect::<Vec<_>>().join("\n")
            )
        });
        let columns = columns.collect::<Vec<_>>().join("\n");
        let main = format!("{}<div class=\"plots\">{columns}</div>", self.table().html("Figures", &[]));
        html::page("Runs side by side", "All runs are drawn to the same scale. Faults are shaded.", &main)
    }
}
