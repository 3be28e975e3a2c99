//! `zonemq trace`: finds one message on all nodes, and shows what happened to it.

use std::collections::BTreeSet;
use std::time::Duration;

use ::http::StatusCode;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use zonemq_admin::messages::{CopyOutcome, EntryPosition, TimelineEvent};
use zonemq_admin::story::{NodeEvents, Story};
use zonemq_report::application::message_histories;

use crate::client::view::{View, ViewedNode};
use crate::failure::Failure;
use crate::http::{Client, now_millis};
use crate::local::cluster::DataFolder;
use crate::local::journal;
use crate::operate::correlation;
use crate::options::ClusterArgs;
use crate::terminal::output::{self, print_line};
use crate::terminal::table;

/// The maximum number of copies of a published message whose own events are shown.
const MAX_FOLLOWED: usize = 10;

#[derive(Args, Debug)]
pub(crate) struct TraceArgs {
    /// Message id, as the response to the send contains it
    #[arg(value_name = "MESSAGE_ID", value_parser = message_id, required_unless_present = "correlation")]
    pub(crate) id: Option<String>,
    /// Follow the CloudEvents with this correlation id instead
    #[arg(long, value_name = "ID", conflicts_with = "id", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) correlation: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// Print JSON in a stable format
    #[arg(long)]
    pub(crate) json: bool,
}

/// The state and the events of the message on one node.
#[derive(Debug, Serialize, Deserialize)]
struct Trace {
    id: String,
    now_millis: u64,
    committed_index: u64,
    applied_index: u64,
    queue: Option<String>,
    message: Option<Message>,
    entry: Option<EntryPosition>,
    #[serde(default)]
    copies: Vec<String>,
    #[serde(default)]
    on_its_way_to: Vec<String>,
    #[serde(flatten)]
    events: NodeEvents,
    life_now_millis: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Message {
    state: String,
    until_millis: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    group_locked_until_millis: Option<u64>,
    sent_at_millis: u64,
    receive_count: u32,
    dead_letter_source: Option<String>,
    log_offset: u32,
    log_bytes: u32,
}

/// The response of a node that has collected the traces of all nodes.
#[derive(Debug, Deserialize)]
struct Traces {
    nodes: Vec<NodeTrace>,
}

/// One node in the output of `--json`, which is a stable format.
#[derive(Debug, Serialize, Deserialize)]
struct NodeTrace {
    id: u64,
    zone: String,
    /// `None` if the node does not respond.
    trace: Option<Trace>,
}

pub(crate) async fn run(args: TraceArgs) -> Result<(), Failure> {
    let view = View::of(&args.cluster).await?;
    let id = match (&args.id, &args.correlation) {
        (Some(id), _) => id,
        (None, Some(correlation)) => {
            return correlation::follow(&view, correlation, args.json).await;
        }
        (None, None) => return Err(Failure::usage("a message id is required")),
    };
    let nodes = traces(&view, id).await?;
    if args.json {
        print_line!("{}", serde_json::to_string_pretty(&nodes)?);
    } else {
        let events = story(&nodes).life.into_iter().filter(|it| it.event == "copied");
        // The copies are traced concurrently, because each trace would wait for a node that hangs.
        let requests = events
            .take(MAX_FOLLOWED)
            .map(async |event| Some((event.queue, traces(&view, &event.other_id?).await.ok()?)));
        let copies: Vec<_> = join_all(requests).await.into_iter().flatten().collect();
        let receivers = DataFolder::named_by(&args.cluster.at).and_then(|(folder, _)| receivers(&folder, id));
        output::styled_text(&render(&nodes, &copies, receivers));
    }
    if nodes.iter().all(|node| node.trace.is_none()) {
        return Err(Failure::Runtime(anyhow::anyhow!(
            "no node of the cluster responds; `zonemq status` shows which nodes are running"
        )));
    }
    Ok(())
}

fn message_id(id: &str) -> Result<String, String> {
    let is_valid = |byte: u8| byte.is_ascii_hexdigit() || byte == b'-';
    if id.bytes().all(is_valid) && id.len() <= 36 {
        Ok(id.to_owned())
    } else {
        Err("expected an id such as 123e4567-e89b-42d3-a456-426614174000".to_owned())
    }
}

async fn traces(view: &View, id: &str) -> Result<Vec<NodeTrace>, Failure> {
    match view.named() {
        Some(named) => ask_one_node(view, named, id).await,
        None => ask_each_node(view, id).await,
    }
}

/// Asks one node, which asks all others.
async fn ask_one_node(view: &View, node: &ViewedNode, id: &str) -> Result<Vec<NodeTrace>, Failure> {
    let path = format!("/console/messages/{id}");
    let traces: Traces = serde_json::from_str(&view.get_text(node, &path).await?)?;
    Ok(traces.nodes)
}

async fn ask_each_node(view: &View, id: &str) -> Result<Vec<NodeTrace>, Failure> {
    let mut requests = JoinSet::new();
    for node in view.nodes.iter().cloned() {
        let url = node.url(&format!("/admin/messages/{id}"));
        requests.spawn(ask(view.client.clone(), url, node));
    }
    let mut nodes = Vec::new();
    while let Some(joined) = requests.join_next().await {
        nodes.push(joined.map_err(anyhow::Error::from)??);
    }
    nodes.sort_by_key(|node| node.id);
    Ok(nodes)
}

async fn ask(client: Client, url: String, node: ViewedNode) -> Result<NodeTrace, Failure> {
    let fetching = async {
        node.check_alive(&client).await?;
        client.patient().get(&url).await
    };
    let trace = match fetching.await {
        // An invalid id or a missing permission: all nodes would say the same.
        Ok(response) if [StatusCode::BAD_REQUEST, StatusCode::FORBIDDEN].contains(&response.status) => {
            return Err(Failure::Usage(response.message()));
        }
        Ok(response) => response.json().ok(),
        Err(_) => None,
    };
    Ok(NodeTrace { id: node.id, zone: node.zone, trace })
}

/// The events of the message, those of its copies with the names of their queues, and its state on each node.
fn render(nodes: &[NodeTrace], copies: &[(String, Vec<NodeTrace>)], receivers: Option<String>) -> String {
    let mut table = table::with_header(["node", "zone", "entry", "on disk", "committed", "applied", "now"]);
    for node in nodes {
        let mut row = vec![format!("n{}", node.id), node.zone.clone()];
        match &node.trace {
            None => row.extend(["-", "-", "-", "-", "no answer"].map(str::to_owned)),
            Some(trace) => {
                row.extend(entry_cells(trace.entry.as_ref()));
                row.push(current_state(trace));
            }
        }
        table.add_row(row);
    }
    let own = story(nodes).life;
    let mut parts = Vec::from_iter(timeline(nodes, &own, "event"));
    for (queue, copy) in copies {
        // The story of a dead letter includes the failed deliveries of its original, which the first table has.
        let mut events = story(copy).life;
        events.retain(|event| !own.iter().any(|it| it.at_millis == event.at_millis && it.says == event.says));
        parts.extend(timeline(copy, &events, &format!("event of the copy in {queue}")));
    }
    parts.extend(receivers.into_iter().chain([summary(nodes), table.to_string()]));
    parts.join("\n\n") + "\n"
}

/// A table of what the application's processes did with the message, if any has received it.
fn receivers(folder: &DataFolder, id: &str) -> Option<String> {
    let histories = message_histories(&journal::read(folder), 0);
    let mut table = table::with_header(["seconds ago", "event of the application"]);
    let ago = |at: u64| format!("{:.1}", Duration::from_millis(now_millis().saturating_sub(at)).as_secs_f64());
    for history in histories.iter().filter(|it| it.id.eq_ignore_ascii_case(id)) {
        for delivery in &history.deliveries {
            let later = |at: u64| {
                format!(
                    " after {:.1} s",
                    Duration::from_millis(at.saturating_sub(delivery.received_millis)).as_secs_f64()
                )
            };
            let says = format!("{} received it from {}, {}", delivery.copy, history.queue, delivery.fate(later));
            table.add_row([ago(delivery.received_millis), says]);
        }
    }
    (!table.is_empty()).then(|| table.to_string())
}

/// The history of the message, merged from the events of all nodes.
fn story(nodes: &[NodeTrace]) -> Story {
    let traces = || nodes.iter().filter_map(|node| node.trace.as_ref());
    let held = traces().find_map(|trace| {
        let message = trace.message.as_ref()?;
        let queue = message.dead_letter_source.as_ref().or(trace.queue.as_ref())?;
        Some((message.sent_at_millis, queue.as_str()))
    });
    let part = |node: &NodeTrace| (node.id, node.trace.as_ref().map(|it| it.events.clone()));
    Story::of(&Vec::from_iter(nodes.iter().map(part)), held)
}

/// A table of the events, if any are known.
fn timeline(nodes: &[NodeTrace], events: &[TimelineEvent], title: &str) -> Option<String> {
    let traces = nodes.iter().filter_map(|node| node.trace.as_ref());
    let now = traces.map(|it| it.life_now_millis.unwrap_or(it.now_millis));
    let now = now.max()?;
    let mut table = table::with_header(["seconds ago", title]);
    for event in events {
        let ago = Duration::from_millis(now.saturating_sub(event.at_millis));
        let other = event.other_id.as_deref().map(|id| format!(": {id}"));
        let says = format!("{}{}", event.says, other.unwrap_or_default());
        table.add_row([format!("{:.1}", ago.as_secs_f64()), says]);
    }
    (!events.is_empty()).then(|| table.to_string())
}

fn entry_cells(entry: Option<&EntryPosition>) -> [String; 4] {
    let mark = |done: bool| if done { "✓" } else { "✗" }.to_owned();
    match entry {
        Some(entry) => [entry.index.to_string(), mark(entry.durable), mark(entry.committed), mark(entry.applied)],
        None => ["-", "-", "-", "-"].map(str::to_owned),
    }
}

fn current_state(trace: &Trace) -> String {
    let queue = trace.queue.as_deref().unwrap_or_default();
    match (&trace.message, &trace.entry) {
        (Some(message), _) => {
            let locked = message.group_locked_until_millis;
            let remaining = message.until_millis.or(locked).map(|until| {
                let seconds = until.saturating_sub(trace.now_millis) / 1000;
                format!(" for {seconds} s")
            });
            let state = locked.map_or(&*message.state, |_| "group locked");
            let state = state.replace('_', " ");
            let count = message.receive_count;
            let remaining = remaining.unwrap_or_default();
            format!("{state}{remaining} in {queue}, received {count} times")
        }
        (None, _) if !trace.on_its_way_to.is_empty() => {
            let copies = trace.copies.join(", ");
            let copies = if copies.is_empty() { copies } else { format!("; copies are now in {copies}") };
            format!("on its way to {}{copies}", trace.on_its_way_to.join(", "))
        }
        (None, _) if !trace.copies.is_empty() => {
            format!("copies are now in {}", trace.copies.join(", "))
        }
        (None, _) if !trace.events.waits_for.is_empty() => "waits for an endpoint".to_owned(),
        (None, Some(entry)) if entry.applied => "in no queue".to_owned(),
        (None, Some(_)) => "not applied yet".to_owned(),
        (None, None) => "not known".to_owned(),
    }
}

fn summary(nodes: &[NodeTrace]) -> String {
    let traces = nodes.iter().filter_map(|node| node.trace.as_ref());
    let on_disk = traces.clone().filter_map(|trace| trace.entry.as_ref());
    let on_disk = on_disk.filter(|entry| entry.durable).count();
    let message = traces.clone().find_map(|it| it.message.as_ref().zip(it.queue.as_ref()));
    let has_copies = traces.clone().any(|trace| !trace.copies.is_empty());
    let is_on_its_way = traces.clone().any(|trace| !trace.on_its_way_to.is_empty());
    let story = story(nodes);
    let has_events = !story.life.is_empty() || !story.deliveries.is_empty();
    let copied = story.life.iter().filter(|it| it.event == "copied");
    let subscribers: BTreeSet<&str> = copied.map(|it| it.queue.as_str()).collect();
    let whereabouts = match message {
        Some((message, queue)) => format!(
            "It is in {queue}. On the disk of {on_disk} of {} nodes: {} bytes at byte {} of its entry.",
            nodes.len(),
            message.log_bytes,
            message.log_offset
        ),
        None if is_on_its_way => "It waits for another queue group: see `zonemq status`.".to_owned(),
        None if !subscribers.is_empty() => {
            format!("Queues that got a copy: {}.", Vec::from_iter(subscribers).join(", "))
        }
        None if has_copies => "Each copy has its own id, which `zonemq peek` shows.".to_owned(),
        None if on_disk > 0 || has_events => "No queue contains it.".to_owned(),
        None => "No queue contains it, and neither do the last entries of the log.".to_owned(),
    };
    let outcomes = [(CopyOutcome::Waiting, "It waits for"), (CopyOutcome::Unknown, "Its outcome is not known for")];
    let open = outcomes.into_iter().filter_map(|(outcome, words)| {
        let names = story.subscribers_with(outcome);
        (!names.is_empty()).then(|| format!("{words} {}.", names.join(", ")))
    });
    let sentences = [whereabouts].into_iter().chain(open);
    Vec::from_iter(sentences.chain(story.missing.clone())).join(" ")
}

#[cfg(test)]
mod tests {
    use zonemq_admin::messages::TimelineEvent;

    use super::*;

    fn trace(durable: bool, message: Option<Message>) -> NodeTrace {
        NodeTrace {
            id: 1,
            zone: "a".to_owned(),
            trace: Some(Trace {
                id: "i".to_owned(),
                now_millis: 1_000,
                committed_index: 9,
                applied_index: 9,
                queue: message.is_some().then(|| "work".to_owned()),
                message,
                events: NodeEvents::default(),
                life_now_millis: None,
                copies: Vec::new(),
                on_its_way_to: Vec::new(),
                entry: Some(EntryPosition { index: 7, durable, committed: true, applied: true }),
            }),
        }
    }

    #[test]
    fn trace_shows_the_state_of_a_message_on_each_node() {
        let message = Message {
            state: "in_flight".to_owned(),
            until_millis: Some(31_000),
            group_locked_until_millis: None,
            sent_at_millis: 500,
            receive_count: 2,
            dead_letter_source: None,
            log_offset: 99,
            log_bytes: 12,
        };
        let silent = NodeTrace { id: 3, zone: "c".to_owned(), trace: None };
        let mut first = trace(true, Some(message));
        let event = |at_millis, says: &str| TimelineEvent {
            at_millis,
            queue: "work".to_owned(),
            says: says.to_owned(),
            ..TimelineEvent::default()
        };
        if let Some(trace) = &mut first.trace {
            trace.events.life.push(event(500, "sent to work"));
        }
        let text = render(&[first, trace(false, None), silent], &[], None);
        for part in [
            "in flight for 30 s in work, received 2 times",
            "in no queue",
            "no answer",
            "On the disk of 1 of 3 nodes: 12 bytes at byte 99",
            "sent to work",
        ] {
            assert!(text.contains(part), "{part} in {text}");
        }
    }
}
