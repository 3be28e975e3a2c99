//! The figures in the report of one run, as HTML, from the application down: what happened, the queues, the clients, and
//! the cluster.

use zonemq_plot::{Chart, escaped};

use crate::figures::{ELECTIONS, Figure, RARE, of_zones, shown};
use crate::html::Table;
use crate::measurements::Measurements;
use crate::parts::{Part, PartKind, divisions};
use crate::queue_figures::{GROUPS, MAIN};
use crate::run_charts::{chart, of_queues, of_sends};
use crate::series::{AGE, BACKLOG, SENDS};
use crate::timeline::Timeline;

/// More queues or tenants would push the picture off the first screen.
const MAX_OPENING_ROWS: usize = 6;

/// The sentences and the picture with which the report opens.
pub(crate) fn opening(run: &Timeline) -> String {
    let measurements = &run.measurements;
    // Show either queues or tenants, whichever has the longest wait: a slow queue hides the differences between
    // tenants, and the reverse.
    let longest_wait =
        |parts: &[Part<'_>]| parts.iter().filter_map(|it| measurements.messages_of(Some(*it))?.wait_mean).max();
    let divisions = divisions(&[measurements].into_iter()).into_iter();
    let division =
        divisions.filter(|(_, parts)| parts.len() <= MAX_OPENING_ROWS).max_by_key(|(_, parts)| longest_wait(parts));
    let (series, parts) = match &division {
        // The backlog of a quiet tenant is small however long it waits.
        Some((PartKind::Tenant, parts)) => (AGE, parts.iter().copied().map(Some).collect()),
        Some((PartKind::Queue, parts)) => (BACKLOG, parts.iter().copied().map(Some).collect()),
        None if BACKLOG.points(measurements, None).is_empty() => (SENDS, vec![None]),
        None => (BACKLOG, vec![None]),
    };
    let table = division.map(|(kind, parts)| table_by_part(measurements, kind, &parts, &MAIN, "Main figures"));
    format!(
        "<div><p class=\"lead\">{}</p>\n{}</div>{}",
        escaped(&run.opening().join(" ")),
        table.unwrap_or_default(),
        chart(series, &parts, run, &[run]).element()
    )
}

/// The section on the queues, which is empty if the run has not measured its queues.
pub(crate) fn queues(run: &Timeline) -> String {
    let measurements = &run.measurements;
    if measurements.queue.is_none() {
        return String::new();
    }
    let divisions = divisions(&[measurements].into_iter());
    let groups = GROUPS.map(|(title, figures)| {
        let tables = divisions.iter().map(|(kind, parts)| table_by_part(measurements, *kind, parts, figures, title));
        format!("<h3>{title}</h3>\n{}{}", figure_list(measurements, figures), tables.collect::<String>())
    });
    groups.concat() + &plots(&of_queues(run, &[run]))
}

pub(crate) fn clients(run: &Timeline) -> String {
    let measurements = &run.measurements;
    let mut figures = shown(&[measurements].into_iter());
    figures.retain(|it| !it.is_of_queue() && !is_cluster_figure(it));
    let by_zone = of_zones(&figures);
    let rows = measurements.gaps.keys().map(|zone| {
        let cells = by_zone.iter().map(|it| it.overall.with_unit((it.value)(measurements, zone)));
        [zone.clone()].into_iter().chain(cells).collect()
    });
    let table = Table { header: header("Zone", by_zone.iter().map(|it| &it.overall)), rows: rows.collect() };
    figure_list(measurements, &figures) + &table.html("Figures by zone", &[]) + &plots(&of_sends(run, &[run]))
}

pub(crate) fn cluster(run: &Timeline) -> String {
    let mut figures = shown(&[&run.measurements].into_iter());
    figures.retain(is_cluster_figure);
    figure_list(&run.measurements, &figures)
}

fn is_cluster_figure(figure: &Figure) -> bool {
    RARE.iter().chain([&ELECTIONS]).any(|it| it.key == figure.key)
}

fn figure_list(run: &Measurements, figures: &[Figure]) -> String {
    let figure_list = figures.iter().filter_map(|figure| {
        let name = figure.name_and_unit().0;
        let value = figure.with_unit(Some(figure.of(run)?));
        Some(format!("<div><dt>{name}</dt><dd>{value}</dd></div>"))
    });
    format!("<dl class=\"facts\">{}</dl>\n", figure_list.collect::<String>())
}

/// A table with a row for each part, and a column for each of these figures that any has.
fn table_by_part(run: &Measurements, kind: PartKind, parts: &[Part<'_>], figures: &[Figure], title: &str) -> String {
    let figures = figures.iter().filter(|it| parts.iter().any(|part| it.of_part(run, Some(*part)).is_some()));
    let rows = parts.iter().map(|part| {
        let cells = figures.clone().map(|it| it.with_unit(it.of_part(run, Some(*part))));
        [part.1.to_owned()].into_iter().chain(cells).collect()
    });
    let table = Table { rows: rows.collect(), header: header(kind.title(), figures) };
    table.html(&format!("{title} by {}", kind.name()), &[])
}

fn header<'f>(first: &str, figures: impl Iterator<Item = &'f Figure>) -> Vec<String> {
    let names = figures.map(|it| it.name_and_unit().0);
    [first].into_iter().chain(names).map(str::to_owned).collect()
}

fn plots(charts: &[Chart]) -> String {
    format!("<div class=\"plots\">{}</div>", charts.iter().map(Chart::element).collect::<String>())
}
