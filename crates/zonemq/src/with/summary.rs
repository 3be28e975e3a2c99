//! The summary that `zonemq with` prints after a failed command: undelivered messages, failed function calls, and
//! messages left in queues.

use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use zonemq_admin::functions::{FunctionState, title};
use zonemq_admin::messages::{Peeked, TimelineEvent, Undelivered};

use crate::client::view::View;

/// The time limit for asking the nodes, which the command may have left stopped or paused.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of lines of each kind in the summary.
const MAX_LINES: usize = 5;
/// The maximum number of reasons that are listed for one message.
const MAX_REASONS: usize = 3;

#[derive(Deserialize)]
struct Page {
    queues: Vec<Queue>,
}

#[derive(Default, Deserialize)]
struct Queue {
    name: String,
    arn: String,
    account: String,
    region: String,
    visible: u64,
    in_flight: u64,
    delayed: u64,
    dead_letter_sources: Vec<String>,
}

/// The text for the user, with these sentences about failed calls. `None` if there is nothing to say.
pub(super) async fn of(view: &View, failures: Vec<String>, functions: &[FunctionState]) -> Option<String> {
    let mut sections = vec![failures];
    let mut unreachable_nodes = Vec::new();
    let collecting = async {
        let mut topics = Vec::new();
        for node in &view.nodes {
            let text = view.get_text_if_alive(node, "/admin/undelivered").await;
            let node_topics = text.ok().and_then(|it| serde_json::from_str(&it).ok());
            if node_topics.is_none() {
                unreachable_nodes.push(format!("n{} does not answer, so what only it has seen is missing", node.id));
            }
            topics.extend::<Vec<Undelivered>>(node_topics.unwrap_or_default());
        }
        sections.insert(0, topics.iter().flat_map(undelivered).collect());
        let page: Page = ask(view, "/admin/queues?limit=200&partial=true").await?;
        let (dead, others): (Vec<_>, Vec<_>) = page
            .queues
            .iter()
            .filter(|it| it.visible + it.in_flight + it.delayed > 0)
            .partition(|it| !it.dead_letter_sources.is_empty());
        let mut letters = Vec::new();
        for (at, queue) in dead.into_iter().enumerate() {
            let error = if at < MAX_LINES { last_error(view, queue).await } else { None };
            letters.push(dead_letters(queue, error));
        }
        sections.extend([letters, others.into_iter().map(|it| leftover_line(it, functions)).collect()]);
        Some(())
    };
    // After a timeout, the summary has the lines that were collected until then.
    let _ = tokio::time::timeout(TIMEOUT, collecting).await;
    sections.push(unreachable_nodes);
    text(sections)
}

fn text(sections: Vec<Vec<String>>) -> Option<String> {
    let mut lines = Vec::new();
    for section in sections {
        let more = section.len().saturating_sub(MAX_LINES);
        lines.extend(section.into_iter().take(MAX_LINES));
        lines.extend((more > 0).then(|| format!("and {more} more of this kind")));
    }
    let head = "zonemq: the command failed. This may help (--hints off hides it):";
    (!lines.is_empty()).then(|| format!("{head}\n  {}\n", lines.join("\n  ")))
}

/// The response of the first node that has one.
async fn ask<T: DeserializeOwned>(view: &View, path: &str) -> Option<T> {
    for node in &view.nodes {
        if let Ok(text) = view.get_text_if_alive(node, path).await {
            return serde_json::from_str(&text).ok();
        }
    }
    None
}

/// The last failed call with the oldest message of a queue, if a function has reported one.
async fn last_error(view: &View, queue: &Queue) -> Option<String> {
    let Queue { name, account, region, .. } = queue;
    let path = format!("/admin/queues/{name}/messages?limit=1&region={region}&account={account}");
    let oldest = ask::<Peeked>(view, &path).await?.messages.pop()?.message.id;
    let mut trace: Value = ask(view, &format!("/console/messages/{oldest}")).await?;
    let life: Vec<TimelineEvent> = serde_json::from_value(trace["life"].take()).ok()?;
    let mut events = life.into_iter();
    let failed = events.rfind(|it| it.event == TimelineEvent::FAILED)?;
    Some(failed.says)
}

fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Lines about a topic's messages that no subscriber took, or else about subscribers that got no message at all. A
/// subscriber whose filter lets some messages pass is not reported.
fn undelivered(report: &Undelivered) -> Vec<String> {
    let topic = &report.topic;
    if report.untaken > 0 {
        let shown = &report.why_untaken[..report.why_untaken.len().min(MAX_REASONS)];
        let why = match (shown, report.why_untaken.len() - shown.len()) {
            ([], _) => "the topic had no confirmed subscription".to_owned(),
            (_, 0) => shown.join("; "),
            (_, more) => format!("{}; and {more} more", shown.join("; ")),
        };
        let (count, which) = match report.untaken {
            1 => ("1 message".to_owned(), ""),
            count => (counted(count, "message"), "the last: "),
        };
        return vec![format!("no subscriber took {count} of the topic {topic} ({which}{why})")];
    }
    let all = report.subscribers.values();
    let count = counted(report.published, "message");
    all.filter(|it| it.count == report.published)
        .map(|it| format!("{count} of the topic {topic}, {}", it.last))
        .collect()
}

fn dead_letters(queue: &Queue, error: Option<String>) -> String {
    let count = queue.visible + queue.in_flight + queue.delayed;
    let which = if count == 1 { "It" } else { "The oldest" };
    format!(
        "{} has {} of {}{}",
        queue.name,
        counted(count, "dead letter"),
        queue.dead_letter_sources.join(" or "),
        error.map_or_else(String::new, |error| format!(". {which} {error}"))
    )
}

fn leftover_line(queue: &Queue, functions: &[FunctionState]) -> String {
    let states = [
        (queue.visible, "waiting"),
        (queue.in_flight, "in flight (received, but not deleted)"),
        (queue.delayed, "delayed"),
    ];
    let states = states.iter().filter(|(count, _)| *count > 0);
    let states = states.map(|(count, state)| format!("{} {state}", counted(*count, "message")));
    let mut queue_functions = functions.iter().filter(|it| it.queue_arn == queue.arn);
    let pause = queue_functions.find_map(|it| {
        let why = it.paused.as_ref()?;
        Some(format!(". The {} is paused, because {why}", title(&it.name)))
    });
    let states = states.collect::<Vec<_>>().join(", ");
    format!("{} has {states}{}", queue.name, pause.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use zonemq_admin::messages::MissedCopies;

    use super::*;

    #[test]
    fn filter_is_named_only_if_it_has_let_nothing_pass() {
        let missed = |name: &str, count| {
            let last = format!("not delivered to {name}");
            (name.to_owned(), MissedCopies { count, last })
        };
        let report = Undelivered {
            topic: "orders".to_owned(),
            published: 3,
            subscribers: [missed("kitchen", 3), missed("billing", 2)].into(),
            ..Undelivered::default()
        };
        let line = "3 messages of the topic orders, not delivered to kitchen";
        assert_eq!(undelivered(&report), [line]);
    }

    #[test]
    fn summary_has_a_few_lines_or_is_left_out() {
        assert_eq!(text(vec![Vec::new()]), None);
        let text = text(vec![vec!["line".to_owned(); 200]]).unwrap();
        assert_eq!(text.lines().count(), MAX_LINES + 2);
        assert!(text.ends_with("and 195 more of this kind\n"), "{text}");
    }
}
