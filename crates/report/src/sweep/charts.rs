//! The charts of a sweep.

use zonemq_plot::{Axis, Chart, Curve, Spread};

use super::{Plot, Sweep, SweepRun, Value};
use crate::expectation::limits;
use crate::figures::{AVAILABILITY, Figure, float, of_zones};
use crate::parts::{Part, divisions};
use crate::series::{self, Series};

/// A chart with longer times shows seconds.
const MAX_MILLIS: f64 = 2_000.0;

impl Sweep {
    /// A chart for each figure. Figures that are zero in all runs have no chart, unless that is the worst value.
    pub(super) fn charts(&self) -> Vec<Chart> {
        let mut figures = self.shown();
        if self.plot == Plot::OverTime {
            let series = figures.iter().filter_map(|it| series::all().find(|series| series.key == it.key));
            let charts = series.flat_map(|series| {
                let chart_parts = self.parts_of_charts(series.is_of_queue()).into_iter();
                chart_parts.map(move |parts| self.over_time(series, &parts))
            });
            return charts.filter(|it| it.values().any(|value| value > 0.0)).collect();
        }
        figures.retain(|figure| {
            let values = self.values(&|run| figure.of(run), |_| true);
            figure.key == AVAILABILITY.key || values.iter().any(|value| *value > 0.0)
        });
        let chart_parts = figures.iter().flat_map(|figure| {
            let chart_parts = self.parts_of_charts(figure.is_of_queue()).into_iter();
            chart_parts.map(move |parts| (figure, parts))
        });
        let chart_parts = chart_parts.filter(|(figure, parts)| {
            let has_figure = |part: &Option<Part<'_>>| {
                part.is_none() || self.measurements().any(|run| figure.of_part(run, *part).is_some())
            };
            parts.iter().any(has_figure)
        });
        if self.plot == Plot::Distributions {
            return chart_parts.map(|(figure, parts)| self.distributions(figure, &parts)).collect();
        }
        let overall = chart_parts.map(|(figure, parts)| self.medians(figure, &parts));
        let zones = self.zones();
        let by_zone = of_zones(&figures).into_iter().filter(|_| zones.len() > 1);
        let by_zone = by_zone.map(|figure| {
            let zone_curves =
                |zone: &&str| self.curves(Some(&format!("zone {zone}")), &|run| (figure.value)(run, zone));
            self.over_first_key(&figure.title("by zone"), zones.iter().flat_map(zone_curves).collect())
        });
        overall.chain(by_zone).collect()
    }

    /// For each chart of a figure, the parts that get a curve: each queue, each tenant, or the whole run.
    fn parts_of_charts(&self, is_of_queue: bool) -> Vec<Vec<Option<Part<'_>>>> {
        let divisions = divisions(&self.measurements()).into_iter().filter(|_| is_of_queue);
        let charts: Vec<Vec<_>> = divisions.map(|(_, parts)| parts.into_iter().map(Some).collect()).collect();
        if charts.is_empty() { vec![vec![None]] } else { charts }
    }

    /// The title of a figure, and the divisor of its values for the unit in that title.
    fn scale(&self, figure: &Figure, parts: &[Option<Part<'_>>]) -> (String, f64) {
        let mut values = parts.iter().flat_map(|part| self.values(&|run| figure.of_part(run, *part), |_| true));
        match figure.name_and_unit() {
            (name, "ms") if values.any(|it| it.is_finite() && it > MAX_MILLIS) => (format!("{name}, s"), 1e3),
            _ => (figure.title.to_owned(), 1.0),
        }
    }

    fn with_limits(&self, chart: Chart, scale: (&str, f64), parts: &[Option<Part<'_>>]) -> Chart {
        chart.with_limits(limits(self.runs.iter().flat_map(|it| &it.expectations), scale, parts))
    }

    /// A name in a legend: a subject such as a queue, and the values of the keys from the one at this position on.
    fn legend(&self, subject: Option<&str>, first: usize, values: &[String]) -> String {
        let settings = self.keys.iter().enumerate().skip(first).zip(values);
        let settings = settings.map(|((position, key), value)| match (self.x_title.as_ref(), in_words(key)) {
            (Some(title), _) if position == 0 => format!("{title}: {value}"),
            (_, (name, "")) => format!("{name}: {value}"),
            (_, (name, "%")) => format!("{name}: {value}%"),
            (_, (name, unit)) => format!("{name}: {value} {unit}"),
        });
        subject.map(str::to_owned).into_iter().chain(settings).collect::<Vec<_>>().join(", ")
    }

    fn over_time(&self, series: Series, parts: &[Option<Part<'_>>]) -> Chart {
        let first = |values: &Vec<String>| self.runs.iter().find(|run| run.values == *values);
        let runs = self.distinct(|run| &run.values).into_iter().filter_map(first);
        let curves = parts.iter().flat_map(|part| {
            runs.clone().map(move |run| {
                series.curve(&self.legend(part.map(|it| it.1), 0, &run.values), &run.measurements, *part)
            })
        });
        let curves: Vec<Curve> = curves.collect();
        let times = curves.iter().flat_map(|it| &it.points).map(|(at, _)| *at);
        // Shade only the disturbances that all runs share, to within a second. On real processes, a fault can be
        // slightly late.
        let all: Vec<_> = runs.map(|it| series::shaded(&it.measurements)).collect();
        let mut shaded = all.first().cloned().unwrap_or_default();
        shaded.retain(|(from, to)| {
            let is_same = |it: &(f64, f64)| (it.0 - from).abs() + (it.1 - to).abs() < 1.0;
            all.iter().all(|other| other.iter().any(is_same))
        });
        let chart = Chart { shaded, ..Chart::new(series.title, "seconds", Axis::linear(times), curves) };
        self.with_limits(chart, series.scale(), parts)
    }

    /// The cumulative distribution of a figure over the runs. A run that never recovers adds no step, so the curve ends
    /// below 100%.
    fn distributions(&self, figure: &Figure, parts: &[Option<Part<'_>>]) -> Chart {
        let (title, divisor) = self.scale(figure, parts);
        let curve = |part: Option<Part<'_>>, values: &Vec<String>| {
            let mut measured =
                self.values(&|run| Some(figure.of_part(run, part)? / divisor), |run| run.values == *values);
            measured.sort_by(f64::total_cmp);
            let percent = |count: usize| 100.0 * float(count as u64) / float(measured.len() as u64);
            let steps = measured.iter().enumerate().filter(|(_, value)| value.is_finite());
            Curve {
                name: self.legend(part.map(|it| it.1), 0, values),
                points: steps
                    .flat_map(|(below, value)| [(*value, percent(below)), (*value, percent(below + 1))])
                    .collect(),
                bars: Vec::new(),
            }
        };
        let combinations = self.distinct(|run| &run.values);
        let curves = parts.iter().flat_map(|part| combinations.iter().map(|values| curve(*part, values)));
        let curves: Vec<Curve> = curves.collect();
        let axis = Axis::linear(curves.iter().flat_map(|it| &it.points).map(|(value, _)| *value));
        Chart { y: Axis::linear([100.0]), ..Chart::new(&format!("{title}: % of runs"), &title, axis, curves) }
    }

    /// The values of the first key, if all are numbers.
    fn numbers(&self) -> Option<Vec<f64>> {
        let names = self.distinct(SweepRun::x);
        names.iter().map(|name| name.parse().ok()).collect()
    }

    fn medians(&self, figure: &Figure, parts: &[Option<Part<'_>>]) -> Chart {
        let (title, divisor) = self.scale(figure, parts);
        let part_curves = |part: &Option<Part<'_>>| {
            self.curves(part.map(|it| it.1), &|run| Some(figure.of_part(run, *part)? / divisor))
        };
        let chart = self.over_first_key(&title, parts.iter().flat_map(part_curves).collect());
        self.with_limits(chart, (figure.key, divisor), parts)
    }

    fn over_first_key(&self, title: &str, curves: Vec<Curve>) -> Chart {
        let axis = match self.numbers() {
            Some(numbers) => Axis::of_setting(&numbers),
            None => Axis::categories(self.distinct(SweepRun::x).into_iter().map(str::to_owned)),
        };
        let x_title =
            self.x_title.clone().unwrap_or_else(|| match in_words(self.keys.first().map_or("", String::as_str)) {
                (name, "") => name,
                (name, unit) => format!("{name}, {unit}"),
            });
        Chart::new(title, &x_title, axis, curves)
    }

    /// A curve of medians for each combination of the keys after the first.
    fn curves(&self, subject: Option<&str>, value: &Value<'_>) -> Vec<Curve> {
        let names = self.distinct(SweepRun::x);
        let numbers = self.numbers();
        let positions = numbers.clone();
        let positions = positions.unwrap_or_else(|| (0..names.len() as u64).map(float).collect());
        let curve = |values: &[String]| {
            let bars = names.iter().zip(&positions).filter_map(|(name, position)| {
                let measured = self.values(value, |run| run.x() == *name && run.curve() == values);
                Some((*position, Spread::of(measured)?))
            });
            let mut bars: Vec<(f64, Spread)> = bars.collect();
            bars.sort_by(|one, other| one.0.total_cmp(&other.0));
            // Only numeric values are connected by a line, because there are no values between two names.
            let points = bars.iter().filter(|_| numbers.is_some());
            Curve {
                name: self.legend(subject, 1, values),
                points: points.map(|(position, bar)| (*position, bar.median)).collect(),
                bars,
            }
        };
        self.distinct(SweepRun::curve).into_iter().map(curve).collect()
    }
}

/// A key of a scenario in words, and its unit: `queue.visibility_seconds` is the "queue visibility" in "s".
fn in_words(key: &str) -> (String, &'static str) {
    let units = [("_seconds", "s"), ("_millis", "ms"), ("_percent", "%")];
    let with_unit = units.into_iter().find_map(|(end, unit)| Some((key.strip_suffix(end)?, unit)));
    let (name, unit) = with_unit.unwrap_or((key, ""));
    (name.replace(['.', '_'], " "), unit)
}
