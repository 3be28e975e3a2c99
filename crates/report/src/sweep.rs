//! The results of a sweep, which repeats a scenario with different values of its keys: as a table, CSV, SVG and a page.

use std::collections::BTreeSet;

use zonemq_plot::{Axis, Chart, Curve, Spread, escaped, picture};

use crate::figures::{FIGURES, Figure, float, millis, rounded};
use crate::html::{self, Table};
use crate::measurements::{Gap, Measurements};
use crate::timeline::Verdict;

/// The runs of a sweep.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct Sweep {
    pub title: String,
    /// The name of the horizontal axis, if it is not that of the first key.
    pub x_title: Option<String>,
    /// The scenario's description.
    pub teaches: String,
    /// The keys that vary. The first is the horizontal axis, and each combination of the others is a curve.
    pub keys: Vec<String>,
    pub runs: Vec<SweepRun>,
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
    /// The path of its own report, relative to the page of the sweep.
    pub report: String,
}

impl SweepRun {
    /// Its value on the horizontal axis.
    fn x(&self) -> &str {
        self.values.first().map_or("", String::as_str)
    }

    /// The values that select its curve.
    fn curve(&self) -> &[String] {
        self.values.get(1..).unwrap_or_default()
    }
}

impl Sweep {
    /// A row for each combination of values, with the median and range of each figure.
    pub fn table(&self) -> Table {
        let rows = self.distinct(|run| &run.values).into_iter().map(|values| {
            let cells = FIGURES.map(|figure| {
                let Some(spread) = self.spread(&figure, |run| run.values == *values) else {
                    return rounded(None);
                };
                let [least, median, most] = [spread.least, spread.median, spread.most]
                    .map(Some)
                    .map(rounded);
                if least == most {
                    median
                } else {
                    format!("{median} ({least}–{most})")
                }
            });
            [&values[..], &cells].concat()
        });
        let titles = FIGURES.map(|figure| figure.title.to_owned());
        Table {
            header: [&self.keys[..], &titles].concat(),
            rows: rows.collect(),
        }
    }

    /// How many runs kept all guarantees, in a sentence.
    pub fn verdicts(&self) -> String {
        let passed = self.runs.iter().filter(|run| run.verdict == Verdict::Pass);
        format!("{} of {} runs passed.", passed.count(), self.runs.len())
    }

    /// A line for each run. The names of the columns are stable.
    pub fn csv(&self) -> String {
        let zones: BTreeSet<&String> = self
            .runs
            .iter()
            .flat_map(|run| run.measurements.gaps.keys())
            .collect();
        let mut header = self.keys.clone();
        header.extend(["seed", "verdict"].map(str::to_owned));
        header.extend(FIGURES.map(|figure| figure.key.to_owned()));
        header.extend(
            zones
                .iter()
                .map(|zone| format!("longest_gap_millis_{zone}")),
        );
        header.push("fault_delay_millis".to_owned());
        let rows = self.runs.iter().map(|run| {
            let figures = FIGURES.map(|figure| (figure.value)(&run.measurements));
            let gaps = zones
                .iter()
                .map(|zone| run.measurements.gaps.get(*zone).map(Gap::millis));
            let numbers = figures
                .into_iter()
                .chain(gaps)
                .chain([Some(millis(run.measurements.fault_delay))]);
            let mut cells = run.values.clone();
            cells.extend([run.seed.to_string(), run.verdict.name().to_owned()]);
            cells
                .extend(numbers.map(|number| number.map_or_else(String::new, |it| it.to_string())));
            cells
        });
        [header]
            .into_iter()
            .chain(rows)
            .map(|cells| csv_line(&cells))
            .collect()
    }

    /// A self-contained SVG file with a chart for each figure.
    pub fn svg(&self) -> String {
        picture(&self.title, &self.method(), self.charts().chunks(2))
    }

    /// A page with the charts, the table, and a link to the report of each run.
    pub fn page(&self) -> String {
        let medians = self.table();
        let rows = self.runs.iter().zip(1_u64..).map(|(run, number)| {
            let first = [
                format!("Run {number}"),
                run.seed.to_string(),
                run.verdict.name().to_owned(),
            ];
            let figures = FIGURES.map(|figure| rounded((figure.value)(&run.measurements)));
            [&first[..], &run.values, &figures].concat()
        });
        let first = ["Report", "Seed", "Verdict"].map(str::to_owned);
        let runs = Table {
            header: [&first[..], &medians.header].concat(),
            rows: rows.collect(),
        };
        let links: Vec<String> = self.runs.iter().map(|run| url(&run.report)).collect();
        let main = format!(
            "<p class=\"lead\">{}</p>\n<div class=\"plots\">{}</div>\n\
             <section><h2>Medians and ranges</h2>\n{}</section>\n<section><h2>All runs</h2>\n{}</section>",
            escaped(&self.teaches),
            self.charts().iter().map(Chart::element).collect::<String>(),
            medians.html("Medians and ranges", &[]),
            runs.html("All runs", &links),
        );
        html::page(&self.title, &self.method(), &main)
    }

    fn method(&self) -> String {
        let seeds = self.distinct(|run| &run.seed).len();
        let seeds = if seeds == 1 {
            "one seed".to_owned()
        } else {
            format!("{seeds} seeds")
        };
        format!(
            "Medians of {seeds}, with bars from the lowest to the highest value. {}",
            self.verdicts()
        )
    }

    /// Figures that are zero in all runs have no chart.
    fn charts(&self) -> Vec<Chart> {
        let names = self.distinct(SweepRun::x);
        let numbers: Option<Vec<f64>> = names.iter().map(|name| name.parse().ok()).collect();
        let (axis, positions) = match &numbers {
            Some(numbers) => (Axis::linear(numbers.iter().copied()), numbers.clone()),
            None => (
                Axis::categories(names.iter().map(|name| (*name).to_owned())),
                (0..names.len() as u64).map(float).collect(),
            ),
        };
        let curve = |figure: &Figure, values: &[String]| {
            let bars = names.iter().zip(&positions).filter_map(|(name, position)| {
                let spread = self.spread(figure, |run| run.x() == *name && run.curve() == values);
                Some((*position, spread?))
            });
            let mut bars: Vec<(f64, Spread)> = bars.collect();
            bars.sort_by(|one, other| one.0.total_cmp(&other.0));
            // Nothing lies between two words, so only numbers are connected.
            let points = bars.iter().filter(|_| numbers.is_some());
            let name = self
                .keys
                .iter()
                .skip(1)
                .zip(values)
                .map(|(key, value)| format!("{key}={value}"));
            Curve {
                name: name.collect::<Vec<_>>().join(", "),
                points: points
                    .map(|(position, bar)| (*position, bar.median))
                    .collect(),
                bars,
            }
        };
        let x_title = self
            .x_title
            .as_ref()
            .or(self.keys.first())
            .map_or("", String::as_str);
        let charts = FIGURES.iter().map(|figure| {
            let curves = self
                .distinct(SweepRun::curve)
                .into_iter()
                .map(|values| curve(figure, values));
            Chart::new(figure.title, x_title, axis.clone(), curves.collect())
        });
        charts
            .filter(|chart| chart.values().any(|value| value > 0.0))
            .collect()
    }

    fn spread(&self, figure: &Figure, is_included: impl Fn(&SweepRun) -> bool) -> Option<Spread> {
        let runs = self.runs.iter().filter(|run| is_included(run));
        Spread::of(
            runs.filter_map(|run| (figure.value)(&run.measurements))
                .collect(),
        )
    }

    /// The different values of a property, in the order of the runs.
    fn distinct<T: Ord + ?Sized>(&self, property: impl Fn(&SweepRun) -> &T) -> Vec<&T> {
        let mut seen = BTreeSet::new();
        self.runs
            .iter()
            .map(property)
            .filter(|value| seen.insert(*value))
            .collect()
    }
}

fn csv_line(cells: &[String]) -> String {
    let cells = cells.iter().map(|cell| {
        // A spreadsheet would evaluate such text as a formula.
        let is_formula =
            cell.starts_with(['=', '+', '-', '@', '\t', '\r']) && cell.parse::<f64>().is_err();
        let cell = if is_formula {
            format!("'{cell}")
        } else {
            cell.clone()
        };
        if cell.contains([',', '"', '\n', '\r']) {
            format!("\"{}\"", cell.replace('"', "\"\""))
        } else {
            cell
        }
    });
    cells.collect::<Vec<_>>().join(",") + "\n"
}

/// A relative path as a URL.
fn url(path: &str) -> String {
    let path = path.replace('%', "%25").replace('#', "%23");
    format!("./{}", path.replace('?', "%3F").replace('\\', "%5C"))
}
