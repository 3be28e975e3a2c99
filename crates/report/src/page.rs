//! Assembles the page from its template, styles, scripts and data, with a strict Content-Security-Policy.

use serde::Serialize;
use serde_json::{Map, Value};
use zonemq_recording::Progress;

use crate::application::CommandRun;
use crate::html::{self, hash};
use crate::leaders::LedTerm;
use crate::measurements::Measurements;
use crate::sections;
use crate::timeline::Timeline;

const TEMPLATE: &str = include_str!("../page/page.html");

/// The element of the template that contains the run.
const DATA: &str = r#"<script type="application/json" id="run">"#;

/// The scripts, in this order: a file can use definitions of earlier ones.
const SCRIPTS: [&str; 21] = [
    include_str!("../page/run.js"),
    include_str!("../page/elements.js"),
    include_str!("../page/view.js"),
    include_str!("../page/paint.js"),
    include_str!("../page/surface.js"),
    include_str!("../page/headline.js"),
    include_str!("../page/counterexample.js"),
    include_str!("../page/lanes.js"),
    include_str!("../page/ink.js"),
    include_str!("../page/messages.js"),
    include_str!("../page/found.js"),
    include_str!("../page/details.js"),
    include_str!("../page/gestures.js"),
    include_str!("../page/diagram.js"),
    include_str!("../page/overview.js"),
    include_str!("../page/availability.js"),
    include_str!("../page/progress.js"),
    include_str!("../page/table.js"),
    include_str!("../page/tables.js"),
    include_str!("../page/main.js"),
    include_str!("../page/groups.js"),
];

/// Creates the page of a run: a self-contained HTML file.
pub fn render(timeline: &Timeline) -> String {
    let style = html::style();
    let script = SCRIPTS.join("\n");
    let policy = format!(
        "default-src 'none'; script-src '{}'; style-src '{}'; base-uri 'none'; form-action 'none'",
        hash(&script),
        hash(&style),
    );
    // The data is inserted last, so that placeholders in it are not replaced. The other parts contain names of zones
    // and queues, so their braces are escaped.
    let escape_braces = |html: String| html.replace('{', "&#123;");
    TEMPLATE
        .replacen("{{policy}}", &policy, 1)
        .replacen("{{style}}", &style, 1)
        .replacen("{{script}}", &script, 1)
        .replacen("{{command}}", &escape_braces(timeline.command.as_ref().map_or_default(CommandRun::html)), 1)
        .replacen("{{opening}}", &escape_braces(sections::opening(timeline)), 1)
        .replacen("{{queues}}", &escape_braces(sections::queues(timeline)), 1)
        .replacen("{{clients}}", &escape_braces(sections::clients(timeline)), 1)
        .replacen("{{cluster}}", &escape_braces(sections::cluster(timeline)), 1)
        .replacen("{{run}}", &json(&Packed::of(timeline)), 1)
}

/// Reads a run from its page, without log positions and messages between nodes. `None` if the page is not a report.
pub fn read(page: &str) -> Option<Timeline> {
    let (data, _) = page.split_once(DATA)?.1.split_once("</script>")?;
    let mut run: Timeline = serde_json::from_str(data).ok()?;
    // Reports of version 0.1 contain only the requests.
    if run.measurements == Measurements::default() {
        run.measurements = Measurements::of(&run.calls, &run.roles, &run.faults);
    }
    Some(run)
}

/// The report of a sweep's run, named by this scenario and these values of its keys. `None` if the page is not a report.
pub fn with_settings(page: &str, scenario: &str, settings: Option<&str>) -> Option<String> {
    let (before, rest) = page.split_once(DATA)?;
    let (data, after) = rest.split_once("</script>")?;
    let mut run: Map<String, Value> = serde_json::from_str(data).ok()?;
    run.insert("scenario".to_owned(), scenario.into());
    run.insert("settings".to_owned(), settings.into());
    Some(format!("{before}{DATA}{}</script>{after}", json(&run)))
}

/// The run as JSON that cannot close its HTML element.
fn json(run: &impl Serialize) -> String {
    let run = serde_json::to_string(run).unwrap_or_else(|error| {
        // Serialization only fails for maps whose keys are not strings, and for writers that fail.
        unreachable!("a timeline is always JSON: {error}")
    });
    // `<` only occurs in strings, where JSON has an escape for it.
    run.replace('<', "\\u003c")
}

/// A compact format of the timeline, with rows instead of objects. `run.js` unpacks it.
#[derive(Serialize)]
struct Packed<'t> {
    #[serde(flatten)]
    rest: Timeline,
    /// Numbers in browsers are exact up to 2^53, but a seed needs all of its digits.
    exact_seed: Option<String>,
    leaders: Vec<LedTerm>,
    rpc_kinds: Vec<&'t str>,
    rpc_rows: Vec<RpcRow<'t>>,
    progress_rows: Vec<[u64; 5]>,
}

type RpcRow<'t> = (usize, usize, usize, u64, Option<u64>, &'t str);

impl<'t> Packed<'t> {
    fn of(timeline: &'t Timeline) -> Packed<'t> {
        let mut rpc_kinds: Vec<&str> = Vec::new();
        let rpc_rows = timeline.rpcs.iter().map(|rpc| {
            let known = rpc_kinds.iter().position(|kind| *kind == rpc.kind);
            let kind = known.unwrap_or_else(|| {
                rpc_kinds.push(&rpc.kind);
                rpc_kinds.len() - 1
            });
            (rpc.from, rpc.to, kind, rpc.sent, rpc.received, rpc.words.as_str())
        });
        let rpc_rows = rpc_rows.collect();
        let progress_rows = timeline.progress.iter().map(|progress| {
            let Progress { at, node, last, committed, applied, durable: _ } = *progress;
            // A follower that lags may know the leader's commit index, but commits only what it has.
            [at, node as u64, last, committed.min(last), applied]
        });
        Packed {
            exact_seed: timeline.seed.map(|seed| seed.to_string()),
            leaders: timeline.leaders(),
            rpc_kinds,
            rpc_rows,
            progress_rows: progress_rows.collect(),
            rest: Timeline { rpcs: Vec::new(), progress: Vec::new(), ..timeline.clone() },
        }
    }
}
