//! `zonemq peek`: lists queues, or shows the messages of one without receiving them.

use std::collections::BTreeMap;

use clap::Args;
use serde::{Deserialize, Serialize};
use zonemq_admin::messages::{ChannelMessage, Peeked, PeekedMessage, ShownAttribute};

use crate::client::status::queue_names::add_queue_names;
use crate::client::status::{ask_all, best_node};
use crate::client::view::View;
use crate::failure::Failure;
use crate::options::{ClusterArgs, account, queue_name};
use crate::terminal::style::one_line;
use crate::terminal::{diagnosis, output, table};

#[derive(Args, Debug)]
pub(crate) struct PeekArgs {
    /// Name of the queue [default: list the queues]
    #[arg(value_parser = queue_name)]
    pub(crate) queue: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// Region of the queue, if there are several with this name
    #[arg(long, value_parser = queue_name)]
    pub(crate) region: Option<String>,
    /// Account of the queue, if there are several with this name
    #[arg(long, value_parser = account)]
    pub(crate) account: Option<String>,
    /// Maximum number of messages, up to 100
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u8).range(1..=100))]
    pub(crate) limit: u8,
    /// Also print each message of a topic as its consumer receives it, in the envelope
    #[arg(long, requires = "queue")]
    pub(crate) envelope: bool,
    /// Print JSON, with message bodies of up to 256 KiB
    #[arg(long)]
    pub(crate) json: bool,
}

/// Limits for the table. `--json` shows more.
const BODY_CHARS: usize = 60;
const ATTRIBUTES_CHARS: usize = 40;

/// The queues in a node's overview.
#[derive(Debug, Deserialize, Serialize)]
struct Overview {
    queues: Vec<Queue>,
    /// Whether the list was truncated.
    more_queues: bool,
}

#[derive(Debug, Deserialize, Serialize)]
struct Queue {
    name: String,
    visible: u64,
    in_flight: u64,
    delayed: u64,
    oldest_age_seconds: Option<u64>,
}

pub(crate) async fn run(args: PeekArgs) -> Result<(), Failure> {
    let view = View::of(&args.cluster).await?;
    let node = best_node(&view).await?;
    let mut hides_envelopes = false;
    let text = match &args.queue {
        None => {
            let answer = view.get_text(node, "/admin/overview").await?;
            let overview: Overview = serde_json::from_str(&answer)?;
            if args.json { serde_json::to_string(&overview)? + "\n" } else { render_queues(&overview, node.id) }
        }
        Some(queue) => {
            let filters = [("region", &args.region), ("account", &args.account)];
            let filters = filters.into_iter().filter_map(|(name, value)| {
                let value = value.as_ref()?;
                Some(format!("&{name}={value}"))
            });
            let filters: Vec<String> = filters.collect();
            let limit = args.limit;
            let filters = filters.concat();
            let envelope = if args.envelope { "&envelope" } else { "" };
            let path = format!("/admin/queues/{queue}/messages?limit={limit}{filters}{envelope}");
            let answer = view.get_text(node, &path).await?;
            if args.json {
                answer + "\n"
            } else {
                let peeked: Peeked = serde_json::from_str(&answer)?;
                let mut messages = peeked.messages.iter();
                hides_envelopes = !args.envelope && messages.any(|it| it.message.topic_arn.is_some());
                render(queue, &peeked) + &envelopes(&peeked)
            }
        }
    };
    output::text(&text);
    if hides_envelopes {
        output::error_text("Consumers receive the messages of a topic in an envelope, which --envelope shows.\n");
    }
    if !args.json {
        // A replica without a majority shows its messages like any other, so only the status reveals an outage.
        let mut status = ask_all(&view).await?;
        add_queue_names(&view, &mut status.diagnosis).await;
        if status.diagnosis.outages().next().is_some() {
            status.add_names_of_troubled_spread_queues(&view).await;
            diagnosis::print(&status.diagnosis, view.endpoint());
        }
    }
    Ok(())
}

fn render_queues(overview: &Overview, node: u64) -> String {
    if overview.queues.is_empty() {
        return format!("There are no queues on n{node}.\n");
    }
    let mut table = table::with_header(["queue", "available", "in flight", "delayed", "oldest"]);
    for queue in &overview.queues {
        let oldest = queue.oldest_age_seconds.map(|age| format!("{age} s"));
        table.add_row([
            queue.name.clone(),
            queue.visible.to_string(),
            queue.in_flight.to_string(),
            queue.delayed.to_string(),
            oldest.unwrap_or_else(|| "-".to_owned()),
        ]);
    }
    table::align_numbers(&mut table, 1);
    let more = if overview.more_queues { "There are more queues. " } else { "" };
    format!("{table}\n{more}State on n{node}. `zonemq peek QUEUE` shows the messages of a queue.\n")
}

fn attributes(attributes: &BTreeMap<String, ShownAttribute>) -> String {
    let text = attributes.iter().map(|(name, it)| format!("{name}={}", it.value));
    match text.collect::<Vec<_>>().join(", ") {
        none if none.is_empty() => "-".to_owned(),
        text => text,
    }
}

fn render(queue: &str, peeked: &Peeked) -> String {
    let mut table = table::with_header(["message", "state", "received", "age", "group", "attributes", "bytes", "body"]);
    for PeekedMessage { message, body, message_attributes, .. } in &peeked.messages {
        let left = |until: u64| format!("{} s", until.saturating_sub(peeked.now_millis) / 1000);
        let state = match message.until_millis {
            Some(until) => format!("{} for {}", message.state.replace('_', " "), left(until)),
            None => message
                .group_locked_until_millis
                .map_or_else(|| "available".to_owned(), |until| format!("group locked for {}", left(until))),
        };
        let age = peeked.now_millis.saturating_sub(message.sent_at_millis) / 1000;
        let text = body.body.as_ref().or(body.body_problem.as_ref());
        table.add_row([
            message.id.clone(),
            state,
            message.receive_count.to_string(),
            format!("{age} s"),
            one_line(message.message_group.as_deref().unwrap_or("-"), 30),
            one_line(&attributes(message_attributes), ATTRIBUTES_CHARS),
            body.body_bytes.map_or_else(|| "-".to_owned(), |bytes| bytes.to_string()),
            one_line(text.map_or("", String::as_str), BODY_CHARS),
        ]);
    }
    let count = peeked.messages.len();
    let node = peeked.node;
    let more = if peeked.more { "; --limit shows more" } else { "" };
    let plural = if count == 1 { "" } else { "s" };
    let incomplete = peeked.incomplete.as_ref();
    let incomplete = incomplete.map_or_else(String::new, |why| format!("This list is incomplete: {why}.\n"));
    format!(
        "{table}\n{count} message{plural} of {queue} on n{node}{more}. They were not received, and stay \
         available to consumers.\n{incomplete}{}",
        in_channels(peeked.in_channels.as_deref().unwrap_or_default())
    )
}

/// The envelopes that were asked for, each below the id of its message.
fn envelopes(peeked: &Peeked) -> String {
    let blocks =
        peeked.messages.iter().filter_map(|it| Some(format!("\n{}\n{}\n", it.message.id, it.envelope.as_ref()?)));
    blocks.collect()
}

fn in_channels(messages: &[ChannelMessage]) -> String {
    if messages.is_empty() {
        return String::new();
    }
    let mut table = table::with_header(["message", "from", "to", "waiting", "body"]);
    for message in messages {
        table.add_row([
            message.id.clone(),
            message.from.clone(),
            message.to.clone(),
            format!("{} s", message.waited_millis / 1000),
            one_line(message.body.as_deref().unwrap_or("-"), BODY_CHARS),
        ]);
    }
    format!("\n{table}\nThese messages wait for another queue group: see `zonemq status`.\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peeked_message_is_printed_on_one_line() {
        let peeked = serde_json::from_str(
            r#"{"node":2,"now_millis":10000,"more":true,"incomplete":"1 of 2 partitions is unavailable",
                "messages":[{"id":"i","sent_at_millis":4000,"receive_count":1,"state":"in_flight","until_millis":13000,
                  "body":"\u001b[31mred\nand more","body_bytes":17,
                  "message_attributes":{"colour":{"data_type":"String","value":"blue\n"}}}],
                "in_channels":[{"id":"j","from":"work","to":"failed","waited_millis":42000,"body":"\u001blate"}]}"#,
        )
        .unwrap();
        let text = render("work", &peeked);
        for part in [
            "in flight for 3 s",
            "6 s",
            "·[31mred⏎and more",
            "colour=blue⏎",
            "n2",
            "--limit",
            "42 s",
            "·late",
            "incomplete: 1 of 2",
        ] {
            assert!(text.contains(part), "{part} in {text}");
        }
        assert!(!text.contains('\u{1b}'));
    }
}
