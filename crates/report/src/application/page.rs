//! The run of a command as HTML without a script, and the page of a series of runs with chaos.

use zonemq_plot::escaped;

use super::lanes::{Lane, SpanKind};
use super::{CommandRun, seconds};
use crate::html::{self, Table};

/// The width of a lane in the units of its picture.
const WIDTH: u64 = 1_000;
/// The least width of a span, so that a moment is visible.
const MIN_WIDTH: u64 = 3;

/// The verdicts of `zonemq with --chaos`.
#[derive(Clone, Debug, Default)]
pub struct ChaosReport {
    /// The command line of the user's command.
    pub command: String,
    /// Whether no behaviour has made the command fail.
    pub passed: bool,
    /// The name, the verdict and the details of the run without chaos, and of each behaviour.
    pub rows: Vec<[String; 3]>,
    /// The behaviours that need an explanation.
    pub findings: Vec<ChaosFinding>,
}

/// The explanation of a verdict.
#[derive(Clone, Debug, Default)]
pub struct ChaosFinding {
    /// The behaviour.
    pub title: String,
    /// Paragraphs of text.
    pub explanations: Vec<String>,
    /// The command line that repeats the run.
    pub repeat: Option<String>,
    /// The run that has failed, or has shown a mistake.
    pub run: Option<CommandRun>,
}

impl ChaosReport {
    /// A self-contained page.
    pub fn page(&self) -> String {
        let header = ["Behaviour", "Verdict", "What happened"].map(str::to_owned).to_vec();
        let table = Table { header, rows: self.rows.iter().map(|it| it.to_vec()).collect() };
        let outcome = if self.passed { "The command passed under chaos." } else { "The command FAILED under chaos." };
        let findings: String = self.findings.iter().map(ChaosFinding::html).collect();
        let main = format!("{}{}{findings}", verdict(self.passed, outcome), table.html("Verdicts", &[]));
        html::page("Your command under chaos", &self.command, &main)
    }
}

impl ChaosFinding {
    fn html(&self) -> String {
        let paragraphs: String = self.explanations.iter().map(|it| element("p", it)).collect();
        let repeat = self.repeat.as_ref().map_or_default(|line| {
            format!("<div class=\"replay\"><span>Repeat the run</span>{}</div>\n", element("code", line))
        });
        let run = self.run.as_ref().map_or_default(CommandRun::html);
        format!("<section>{}{paragraphs}{repeat}{run}</section>\n", element("h2", &self.title))
    }
}

impl CommandRun {
    /// The outcome, the last output, the messages and the lanes.
    pub(crate) fn html(&self) -> String {
        let mut parts = vec![verdict(self.passed, &self.outcome())];
        if !self.last_output.is_empty() {
            let lines: Vec<String> = self.last_output.iter().map(|line| escaped(line)).collect();
            parts.push(format!("<h3>The end of its output</h3>\n<pre tabindex=\"0\">{}</pre>\n", lines.join("\n")));
        }
        parts.push(element("h3", Self::MESSAGES_TITLE));
        parts.push(self.messages_html());
        parts.extend((self.more_messages > 0).then(|| element("p", &format!("and {} more", self.more_messages))));
        parts.extend(self.is_incomplete.then(|| element("p", &format!("Warning: {}.", Self::INCOMPLETE))));
        if !self.lanes.is_empty() {
            parts.push(self.lanes_html());
        }
        format!("<div class=\"command-run\">{}</div>\n", parts.concat())
    }

    fn messages_html(&self) -> String {
        if self.messages.is_empty() {
            return element("p", "None.");
        }
        let rows = self.messages.iter().map(|message| {
            let sentences: Vec<String> = message.sentences().iter().map(|it| escaped(it)).collect();
            let [id, queue] = [&message.id, &message.queue].map(|it| element("td", it));
            format!("<tr>{id}{queue}<td>{}</td></tr>\n", sentences.join("<br>"))
        });
        format!(
            "<div class=\"scroll\" role=\"region\" aria-label=\"Messages\" tabindex=\"0\"><table class=\"results\">\n\
             <thead><tr><th>Message</th><th>Queue</th><th>Deliveries</th></tr></thead>\n<tbody>{}</tbody></table></div>\n",
            rows.collect::<String>()
        )
    }

    fn lanes_html(&self) -> String {
        let lanes: String = self.lanes.iter().map(|it| lane_html(it, self.took_millis)).collect();
        let legend = KINDS.map(|(_, class, words)| format!("<span class=\"{class}\">{words}</span>"));
        format!(
            "<h3>Processes</h3>\n<div class=\"lanes\">{lanes}<span></span><p class=\"axis\"><span>0 s</span>{}</p></div>\n\
             <p class=\"lane-legend\">{}</p>\n",
            element("span", &seconds(self.took_millis)),
            legend.concat()
        )
    }
}

/// Each kind of span with its CSS class and its description.
const KINDS: [(SpanKind, &str, &str); 5] = [
    (SpanKind::Holding, "holding", "holds a message"),
    (SpanKind::Down, "down", "down"),
    (SpanKind::Paused, "paused", "paused"),
    (SpanKind::CutOff, "cut-off", "cut off"),
    (SpanKind::Error, "error", "server error"),
];

fn lane_html(lane: &Lane, took: u64) -> String {
    let x = |millis: u64| (millis.saturating_mul(WIDTH) / took.max(1)).min(WIDTH);
    let spans = lane.spans.iter().filter_map(|span| {
        let (_, class, words) = KINDS.iter().find(|(kind, ..)| *kind == span.kind)?;
        let left = x(span.from_millis).min(WIDTH - MIN_WIDTH);
        let width = x(span.to_millis).saturating_sub(left).max(MIN_WIDTH);
        // Work takes the upper half, so that a fault does not hide it.
        let top = u8::from(span.kind != SpanKind::Holding);
        let title = format!("{words} from {} to {}", seconds(span.from_millis), seconds(span.to_millis));
        Some(format!(
            "<rect class=\"{class}\" x=\"{left}\" y=\"{top}\" width=\"{width}\" height=\"1\"><title>{title}</title></rect>"
        ))
    });
    let zone = lane.zone.as_ref().map_or_default(|zone| format!("zone {zone}, "));
    let (name, facts) = (escaped(&lane.copy), escaped(&format!("{zone}{} received", lane.received)));
    format!(
        "<p><b>{name}</b> <span class=\"muted\">{facts}</span></p>\
         <svg viewBox=\"0 0 {WIDTH} 2\" preserveAspectRatio=\"none\" role=\"img\" aria-label=\"Lane of {name}\">{}</svg>\n",
        spans.collect::<String>()
    )
}

fn verdict(passed: bool, text: &str) -> String {
    format!("<p class=\"verdict {}\">{}</p>\n", if passed { "pass" } else { "violation" }, element("strong", text))
}

fn element(tag: &str, text: &str) -> String {
    format!("<{tag}>{}</{tag}>", escaped(text))
}
