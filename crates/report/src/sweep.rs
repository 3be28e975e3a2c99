//! The results of a sweep, which repeats a scenario with different values of its keys: as a table, CSV, SVG and a page.

mod charts;
mod csv;

use std::collections::{BTreeMap, BTreeSet};

use zonemq_plot::{Chart, Spread, escaped, picture};

use crate::expectation::Expectation;
use crate::figures::{self, Figure, of_zones, rounded, shown};
use crate::html::{self, Table};
use crate::measurements::Measurements;
use crate::parts::{Part, divisions};
use crate::timeline::Verdict;

/// The maximum number of warnings that are listed. With random faults, each run can have different ones.
const MAX_WARNINGS: usize = 10;

/// Reads a figure from a run.
type Value<'v> = dyn Fn(&Measurements) -> Option<f64> + 'v;

/// The runs of a sweep.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct Sweep {
    pub title: String,
    /// The name of the horizontal axis, if it differs from the first key.
    pub x_title: Option<String>,
    /// The scenario's question, and its description if no key varies.
    pub teaches: String,
    /// The keys that vary. The first is the horizontal axis, and each combination of the others is a curve.
    pub keys: Vec<String>,
    /// The keys of the figures in tables and plots; empty for all.
    pub figures: Vec<String>,
    pub plot: Plot,
    pub runs: Vec<SweepRun>,
}

/// How the runs with the same values are drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plot {
    /// As their median and range, over the values of the first key.
    Medians,
    /// As their cumulative distribution, with a curve for each combination of values.
    Distributions,
    /// Over the time of the first run with each combination of values.
    OverTime,
}

/// One run of a sweep.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct SweepRun {
    /// The value of each of [`Sweep::keys`].
    pub values: Vec<String>,
    pub seed: u64,
    pub verdict: Verdict,
    pub measurements: Measurements,
    /// The run's figures for which the scenario sets limits.
    pub expectations: Vec<Expectation>,
    /// Sentences about how the run differed from its scenario, or why its figures could mislead.
    pub warnings: Vec<String>,
    /// The path of the run's report, relative to the page of the sweep.
    pub report: String,
}

impl SweepRun {
    /// Whether no fault of the run hit anything, so that its figures are those of a healthy cluster.
    fn has_missed_its_faults(&self) -> bool {
        matches!(self.verdict, Verdict::Unknown { missed_faults, .. } if missed_faults)
    }

    /// The keys of the figures that are not within their limits.
    pub fn missed(&self) -> Vec<&str> {
        let missed = self.expectations.iter().filter(|it| !it.met);
        missed.map(|it| it.figure.as_str()).collect()
    }

    /// Whether the run has kept all guarantees, and met all expectations.
    fn has_passed(&self) -> bool {
        self.verdict == Verdict::Pass && self.missed().is_empty()
    }

    /// The verdict and the missed expectations in a few words. A run that has missed one is not called a pass.
    fn result(&self) -> String {
        let verdict = self.verdict.name();
        let missed = self.missed().join(", ");
        match self.verdict {
            _ if missed.is_empty() => verdict.to_owned(),
            Verdict::Pass => format!("missed {missed}"),
            _ => format!("{verdict}, missed {missed}"),
        }
    }

    /// The run's value on the horizontal axis.
    fn x(&self) -> &str {
        self.values.first().map_or("", String::as_str)
    }

    /// The values that select the run's curve.
    fn curve(&self) -> &[String] {
        self.values.get(1..).unwrap_or_default()
    }
}

impl Sweep {
    fn measurements(&self) -> impl Iterator<Item = &Measurements> + Clone {
        self.runs.iter().map(|run| &run.measurements)
    }

    fn shown(&self) -> Vec<Figure> {
        if self.figures.is_empty() {
            return shown(&self.measurements());
        }
        self.figures.iter().filter_map(|key| Figure::named(key)).collect()
    }

    fn zones(&self) -> BTreeSet<&str> {
        figures::zones(self.measurements())
    }

    /// The values, the verdict and the chosen figures of a run, in one line.
    pub fn describe(&self, run: &SweepRun) -> String {
        let settings = [&run.values[..], &[format!("seed {}", run.seed)]].concat();
        let figures = if self.figures.is_empty() {
            run.measurements.summary()
        } else {
            let chosen = self.shown().into_iter();
            let chosen = chosen.map(|it| format!("{} {}", it.key, rounded(it.of(&run.measurements))));
            chosen.collect::<Vec<_>>().join(", ")
        };
        format!("{}: {}; {figures}", settings.join(", "), run.result())
    }

    /// A row for each combination of values, with the median and range of each figure.
    pub fn table(&self) -> Table {
        let figures = self.shown();
        let rows = self.distinct(|run| &run.values).into_iter().map(|values| {
            let cells = figures.iter().map(|it| self.cell(&|run| it.of(run), values));
            values.iter().cloned().chain(cells).collect()
        });
        let titles = figures.iter().map(|figure| figure.title.to_owned());
        Table { header: self.keys.iter().cloned().chain(titles).collect(), rows: rows.collect() }
    }

    /// Named tables like [`Self::table`], with rows by queue, by tenant and by zone. Tables without figures are left
    /// out.
    pub fn tables_of_parts(&self) -> Vec<(String, Table)> {
        let mut figures = self.shown();
        let mut tables = Vec::new();
        let of_zones = of_zones(&figures);
        figures.retain(Figure::is_of_queue);
        for (kind, parts) in divisions(&self.measurements()) {
            let names = parts.iter().map(|it| it.1).collect();
            let value =
                |run: &Measurements, name: &str, column: usize| figures[column].of_part(run, Some(Part(kind, name)));
            tables.extend(self.table_by(kind.title(), &names, &figures, &value));
        }
        let figures: Vec<Figure> = of_zones.iter().map(|it| it.overall).collect();
        let value = |run: &Measurements, zone: &str, column: usize| (of_zones[column].value)(run, zone);
        tables.extend(self.table_by("Zone", &self.zones(), &figures, &value));
        tables
    }

    /// A table with a row for each combination of values and each of the `names`. `value` reads one cell from a run.
    /// Rows without any value are left out.
    fn table_by(
        &self,
        title: &str,
        names: &BTreeSet<&str>,
        figures: &[Figure],
        value: &dyn Fn(&Measurements, &str, usize) -> Option<f64>,
    ) -> Option<(String, Table)> {
        let mut rows = Vec::new();
        for values in self.distinct(|run| &run.values) {
            for name in names {
                let cells = (0..figures.len()).map(|column| self.cell(&|run| value(run, name, column), values));
                let cells: Vec<String> = cells.collect();
                if cells.iter().any(|it| *it != rounded(None)) {
                    rows.push([&values[..], &[(*name).to_owned()], &cells].concat());
                }
            }
        }
        let titles = [title].into_iter().chain(figures.iter().map(|it| it.title));
        let header = self.keys.iter().cloned().chain(titles.map(str::to_owned)).collect();
        (!rows.is_empty()).then(|| (format!("By {}", title.to_lowercase()), Table { header, rows }))
    }

    /// The median of the runs with these values, with the range if they differ.
    fn cell(&self, value: &Value<'_>, values: &[String]) -> String {
        let Some(spread) = Spread::of(self.values(value, |run| run.values == values)) else {
            return rounded(None);
        };
        let [least, median, most] = [spread.least, spread.median, spread.most].map(Some).map(rounded);
        if least == most { median } else { format!("{median} ({least}–{most})") }
    }

    /// The warnings of the runs, each once, the most frequent first.
    pub fn warnings(&self) -> Vec<String> {
        let mut counts = BTreeMap::<&str, usize>::new();
        for warning in self.runs.iter().flat_map(|run| &run.warnings) {
            *counts.entry(warning).or_default() += 1;
        }
        let mut counts = Vec::from_iter(counts);
        counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let all = self.runs.len();
        let rest = counts.len().saturating_sub(MAX_WARNINGS);
        let shown = counts.iter().take(MAX_WARNINGS);
        let shown = shown.map(|(warning, count)| format!("In {count} of {all} runs: {warning}"));
        shown.chain((rest > 0).then(|| format!("Further warnings in the reports of the runs: {rest}"))).collect()
    }

    /// How many runs kept all guarantees and met all expectations, in a sentence.
    pub fn verdicts(&self) -> String {
        let passed = self.runs.iter().filter(|run| run.has_passed());
        let missed = self.runs.iter().filter(|run| run.has_missed_its_faults());
        let missed = match missed.count() {
            0 => String::new(),
            count => format!(" Left out for lack of faults: {count}."),
        };
        let failed = match self.runs.iter().filter(|it| !it.missed().is_empty()).count() {
            0 => String::new(),
            count => format!(" Missed an expectation: {count}."),
        };
        let warned = match self.runs.iter().filter(|it| !it.warnings.is_empty()).count() {
            0 => String::new(),
            count => format!(" With warnings: {count}."),
        };
        format!("{} of {} runs passed.{missed}{failed}{warned}", passed.count(), self.runs.len())
    }

    /// A self-contained SVG file with a chart for each figure.
    pub fn svg(&self) -> String {
        picture(&self.title, &self.method(), self.charts().chunks(2))
    }

    /// A page with the charts, the table, and a link to the report of each run.
    pub fn page(&self) -> String {
        let medians = self.table();
        let figures = self.shown();
        let rows = self.runs.iter().zip(1_u64..).map(|(run, number)| {
            let first = [format!("Run {number}"), run.seed.to_string(), run.result()];
            let figures = figures.iter().map(|figure| rounded(figure.of(&run.measurements)));
            first.into_iter().chain(run.values.clone()).chain(figures).collect()
        });
        let first = ["Report", "Seed", "Verdict"].map(str::to_owned);
        let runs = Table { header: [&first[..], &medians.header].concat(), rows: rows.collect() };
        let links: Vec<String> = self.runs.iter().map(|run| url(&run.report)).collect();
        let part_tables = self.tables_of_parts().into_iter().map(|(name, it)| it.html(&name, &[]));
        let warnings =
            self.warnings().into_iter().map(|it| format!("<p class=\"notice degraded\">{}</p>\n", escaped(&it)));
        let main = format!(
            "<p class=\"lead\">{}</p>\n{}<div class=\"plots\">{}</div>\n\
             <section><h2>Medians and ranges</h2>\n{}</section>\n<section><h2>All runs</h2>\n{}</section>",
            escaped(&self.teaches),
            warnings.collect::<Vec<_>>().concat(),
            self.charts().iter().map(Chart::element).collect::<String>(),
            medians.html("Medians and ranges", &[]) + &part_tables.collect::<String>(),
            runs.html("All runs", &links),
        );
        html::page(&self.title, &self.method(), &main)
    }

    fn method(&self) -> String {
        let seeds = self.distinct(|run| &run.seed).len();
        let seeds = if seeds == 1 { "one seed".to_owned() } else { format!("{seeds} seeds") };
        let verdicts = self.verdicts();
        match self.plot {
            Plot::Medians => format!("Medians of {seeds}, with bars from the lowest to the highest value. {verdicts}"),
            Plot::Distributions => {
                format!("Distributions over {seeds}: the share of runs with at most this value. {verdicts}")
            }
            Plot::OverTime => {
                format!("The runs with the first seed. Faults are shaded. {verdicts}")
            }
        }
    }

    fn values(&self, value: &Value<'_>, is_included: impl Fn(&SweepRun) -> bool) -> Vec<f64> {
        let runs = self.runs.iter();
        let runs = runs.filter(|run| is_included(run) && !run.has_missed_its_faults());
        runs.filter_map(|run| value(&run.measurements)).collect()
    }

    /// The different values of a property, in the order of the runs.
    fn distinct<T: Ord + ?Sized>(&self, property: impl Fn(&SweepRun) -> &T) -> Vec<&T> {
        let mut seen = BTreeSet::new();
        self.runs.iter().map(property).filter(|value| seen.insert(*value)).collect()
    }
}

/// A relative path as a URL.
fn url(path: &str) -> String {
    let path = path.replace('%', "%25").replace('#', "%23");
    format!("./{}", path.replace('?', "%3F").replace('\\', "%5C"))
}
