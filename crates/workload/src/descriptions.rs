//! Short, readable descriptions of requests and their results.

use zonemq_history::event::{NewMessage, Operation, Outcome};

/// The name of the operation in SQS.
pub(crate) fn name(operation: &Operation) -> &'static str {
    match operation {
        Operation::CreateQueue { .. } => "CreateQueue",
        Operation::Send { messages, .. } if messages.len() > 1 => "SendMessageBatch",
        Operation::Send { .. } => "SendMessage",
        Operation::Receive { .. } => "ReceiveMessage",
        Operation::Delete { handles, .. } if handles.len() > 1 => "DeleteMessageBatch",
        Operation::Delete { .. } => "DeleteMessage",
        Operation::ChangeVisibility { .. } => "ChangeMessageVisibility",
        Operation::Purge { .. } => "PurgeQueue",
        Operation::StartMove { .. } => "StartMessageMoveTask",
        Operation::AdvanceClock { .. } => "AdvanceClock",
        Operation::Spread { .. } => "Spread",
        Operation::Change { .. } => "Change",
        Operation::Probe { .. } => "Probe",
    }
}

/// A short description of the request's parameters.
pub(crate) fn input(operation: &Operation) -> String {
    match operation {
        Operation::CreateQueue { queue, .. }
        | Operation::Receive { queue, .. }
        | Operation::Spread { queue }
        | Operation::Purge { queue } => queue.clone(),
        Operation::Change { queue, setting, on } => format!("{queue}: {setting} {}", state(*on)),
        Operation::Probe { queue, setting } => format!("{queue}: {setting}"),
        Operation::Send { queue, messages } => {
            let bodies: Vec<String> = messages.iter().map(message).collect();
            format!("{queue}: {}", bodies.join(", "))
        }
        Operation::Delete { queue, handles } => format!("{queue}: {} handles", handles.len()),
        Operation::ChangeVisibility { queue, visibility_millis, .. } => {
            format!("{queue}: hidden for {visibility_millis} ms")
        }
        Operation::StartMove { source, destination } => {
            format!("{source} to {}", destination.as_deref().unwrap_or("where they came from"))
        }
        Operation::AdvanceClock { millis } => format!("by {millis} ms"),
    }
}

fn state(on: bool) -> &'static str {
    if on { "on" } else { "off" }
}

fn message(message: &NewMessage) -> String {
    match &message.group {
        Some(group) => format!("{} in {group}", message.body),
        None => message.body.clone(),
    }
}

/// A short description of the response.
pub(crate) fn outcome(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Done => "done".to_owned(),
        Outcome::Probed { on } => state(*on).to_owned(),
        Outcome::Sent { messages } => {
            let texts = messages.iter().map(|sent| match sent {
                Ok(accepted) => accepted.message_id.chars().take(8).collect(),
                Err(code) => code.clone(),
            });
            texts.collect::<Vec<String>>().join(", ")
        }
        Outcome::Received { messages } if messages.is_empty() => "nothing".to_owned(),
        Outcome::Received { messages } => {
            let texts =
                messages.iter().map(|delivery| format!("{} (receive {})", delivery.body, delivery.receive_count));
            texts.collect::<Vec<String>>().join(", ")
        }
        Outcome::Deleted { refusals } => {
            let refused: Vec<&str> = refusals.iter().flatten().map(String::as_str).collect();
            if refused.is_empty() { "deleted".to_owned() } else { format!("refused: {}", refused.join(", ")) }
        }
    }
}
