//! `zonemq trace --correlation`: follows related events through topics and queues.

use std::fmt::Write as _;

use zonemq_admin::messages::CorrelationTrace;

use crate::client::status::best_node;
use crate::client::view::View;
use crate::failure::Failure;
use crate::terminal::output::{self, print_line};
use crate::terminal::style::one_line;
use crate::terminal::table;

const TEXT_CHARS: usize = 40;

pub(crate) async fn follow(view: &View, id: &str, as_json: bool) -> Result<(), Failure> {
    let node = best_node(view).await?;
    let mut path = "/admin/correlations/".to_owned();
    if [".", ".."].contains(&id) {
        // An id of dots goes into the query: as a segment of the path, dots would name another path, even if they are
        // escaped.
        path.push_str("-?id=");
    }
    for byte in id.bytes() {
        // Writing to a string cannot fail.
        let _ = write!(path, "%{byte:02X}");
    }
    let answer = view.get_text(node, &path).await?;
    if as_json {
        print_line!("{answer}");
        return Ok(());
    }
    let trace: CorrelationTrace = serde_json::from_str(&answer)?;
    output::styled_text(&render(&trace, id));
    Ok(())
}

fn render(trace: &CorrelationTrace, id: &str) -> String {
    let Some(first) = trace.events.first() else {
        return format!("The log contains no event with the correlation id {id}.\n");
    };
    let mut table = table::with_header(["after", "sent to", "type", "source", "id", "caused by", "held by"]);
    for event in &trace.events {
        let text = |text: &Option<String>| one_line(text.as_deref().unwrap_or("-"), TEXT_CHARS);
        let held_by = event.held_by.join(", ");
        table.add_row([
            format!("{} ms", event.at_millis.saturating_sub(first.at_millis)),
            format!("{} {}", event.sent_to, event.name),
            text(&event.says.r#type),
            text(&event.says.source),
            text(&event.says.id),
            text(&event.says.causationid),
            if held_by.is_empty() { "no queue".to_owned() } else { held_by },
        ]);
    }
    format!("{table}\n")
}

#[cfg(test)]
mod tests {
    use zonemq_admin::messages::{CloudEvent, Event};

    use super::*;

    #[test]
    fn correlated_events_are_printed_in_order() {
        let event = |at_millis, id: &str, causationid: Option<&str>, held_by: &[&str]| Event {
            at_millis,
            sent_to: "topic".to_owned(),
            name: "orders".to_owned(),
            message_id: String::new(),
            says: CloudEvent {
                id: Some(id.to_owned()),
                causationid: causationid.map(str::to_owned),
                ..CloudEvent::default()
            },
            held_by: held_by.iter().map(|queue| (*queue).to_owned()).collect(),
        };
        let events = vec![event(1_000, "e1", None, &[]), event(1_250, "e2", Some("e1"), &["billing", "audit"])];
        let text = render(&CorrelationTrace { events, ..CorrelationTrace::default() }, "c");
        let indexes = ["no queue", "250 ms", "billing, audit"].map(|it| text.find(it));
        assert!(indexes.iter().all(Option::is_some) && indexes.is_sorted(), "{text}");
    }
}
