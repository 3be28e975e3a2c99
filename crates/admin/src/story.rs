//! The story of one message: its events on all nodes, the outcome for each subscriber, and what is missing.
//!
//! A node has only the events of the time in which it led, and only in memory. So a story must never claim more than
//! the nodes report: a message counts as waiting only while a node has it in an outbox, and each gap in the events is
//! pointed out.

#![allow(missing_docs, reason = "plain data")]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::messages::{CopyOutcome, Subscriber, TimelineEvent};

/// One node's part of a story.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeEvents {
    /// The events of the message while this node was the leader.
    pub life: Vec<TimelineEvent>,
    /// The time from which events are known. Earlier ones are missing in `life`.
    pub life_since_millis: Option<u64>,
    /// The endpoints and functions for which the message waits, as applied on this node.
    pub waits_for: Vec<Subscriber>,
}

/// The events and outcomes of one message, merged from all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Story {
    /// The events, ordered by time.
    pub life: Vec<TimelineEvent>,
    /// The time from which events are known. Earlier events may be missing.
    pub life_since_millis: Option<u64>,
    /// For a published message: the subscribers that its topic had then.
    pub deliveries: Vec<Delivery>,
    /// Why events may be missing, in a sentence.
    pub missing: Option<String>,
}

/// The latest outcome for one subscriber.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Delivery {
    pub subscriber: Subscriber,
    pub outcome: CopyOutcome,
    /// The event that has led to the outcome, in a sentence.
    pub says: String,
}

impl Story {
    /// Merges the events of the nodes, given by node id. A node that did not respond has `None`. If a queue holds the
    /// message, `held` has the time and the queue of the send.
    pub fn of(nodes: &[(u64, Option<NodeEvents>)], held: Option<(u64, &str)>) -> Story {
        let parts = || nodes.iter().filter_map(|(_, part)| part.as_ref());
        let life = parts().flat_map(|it| it.life.clone()).collect();
        let life = with_unknown_attempts(TimelineEvent::merged(life, held));
        let awaited: Vec<&Subscriber> = parts().flat_map(|it| &it.waits_for).collect();
        Story {
            life_since_millis: parts().filter_map(|it| it.life_since_millis).max(),
            deliveries: deliveries(&life, &awaited),
            missing: missing(nodes, life.first(), !awaited.is_empty()),
            life,
        }
    }

    /// The names of the subscribers with this outcome.
    pub fn subscribers_with(&self, outcome: CopyOutcome) -> Vec<&str> {
        let matching = self.deliveries.iter().filter(|it| it.outcome == outcome);
        matching.map(|it| it.subscriber.name.as_str()).collect()
    }
}

/// Adds an event for each gap in the numbers of the attempts at an endpoint. The log counts attempts, but only the
/// leader knows their results. A result is lost if the leader changes during the attempt, or restarts.
fn with_unknown_attempts(events: Vec<TimelineEvent>) -> Vec<TimelineEvent> {
    let mut completed = Vec::new();
    let mut last_attempts = BTreeMap::new();
    for event in events {
        if let (Some(attempt), Some(recipient)) = (event.attempt, &event.subscriber) {
            let last_known: &mut u32 = last_attempts.entry(event.queue.clone()).or_default();
            let first_unknown = last_known.saturating_add(1);
            let last_unknown = attempt.number.saturating_sub(1);
            *last_known = attempt.number.max(*last_known);
            let subject = if first_unknown == last_unknown {
                format!("attempt {first_unknown} at {} has", recipient.name)
            } else {
                format!("attempts {first_unknown} to {last_unknown} at {} have", recipient.name)
            };
            completed.extend((first_unknown <= last_unknown).then(|| TimelineEvent {
                at_millis: event.at_millis,
                event: "attempt_unknown".to_owned(),
                queue: event.queue.clone(),
                says: format!("{subject} no known result, as happens when the leader changes"),
                subscriber: Some(recipient.clone()),
                ..TimelineEvent::default()
            }));
        }
        completed.push(event);
    }
    completed
}

fn deliveries(events: &[TimelineEvent], awaited: &[&Subscriber]) -> Vec<Delivery> {
    let reported = events.iter().filter_map(|event| {
        let delivery =
            Delivery { subscriber: event.subscriber.clone()?, outcome: event.outcome?, says: event.says.clone() };
        Some((event, delivery))
    });
    let (calls, copies): (Vec<_>, Vec<_>) = reported.partition(|(event, _)| event.is_call());
    let mut latest: BTreeMap<String, Delivery> = BTreeMap::new();
    // A new leader may repeat a delivery. A subscriber that has the message keeps it, even if the repeat fails.
    let has_message = |it: &Delivery| matches!(it.outcome, CopyOutcome::Delivered | CopyOutcome::Accepted);
    for (_, delivery) in copies {
        if !latest.get(&delivery.subscriber.id).is_some_and(has_message) {
            latest.insert(delivery.subscriber.id.clone(), delivery);
        }
    }
    for subscriber in awaited {
        latest.entry(subscriber.id.clone()).or_insert_with(|| Delivery {
            subscriber: Subscriber::clone(subscriber),
            outcome: CopyOutcome::Waiting,
            says: format!("queued for {}", subscriber.name),
        });
    }
    let mut latest: Vec<Delivery> = latest.into_values().collect();
    for it in &mut latest {
        if it.outcome == CopyOutcome::Waiting && !awaited.contains(&&it.subscriber) {
            it.outcome = CopyOutcome::Unknown;
            it.says = format!("no longer waits for {}, with no known outcome", it.subscriber.name);
        } else if it.outcome == CopyOutcome::Accepted
            && let Some((_, call)) = calls.iter().rfind(|(_, call)| is_call_of(call, it))
        {
            it.outcome = call.outcome;
            it.says = call.says.clone();
        }
    }
    latest
}

/// Whether `call` went to the function of `delivery`. A subscription may name an alias of the function, but a call
/// never does.
fn is_call_of(call: &Delivery, delivery: &Delivery) -> bool {
    let alias = delivery.subscriber.name.strip_prefix(&call.subscriber.name);
    alias.is_some_and(|it| it.is_empty() || it.starts_with(':'))
}

fn missing(nodes: &[(u64, Option<NodeEvents>)], first: Option<&TimelineEvent>, is_awaited: bool) -> Option<String> {
    let names = |is_selected: &dyn Fn(Option<&NodeEvents>) -> bool| {
        let matching = nodes.iter().filter(|(_, part)| is_selected(part.as_ref()));
        let names: Vec<String> = matching.map(|(id, _)| format!("n{id}")).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    if let Some(silent) = names(&|part| part.is_none()) {
        return Some(format!("Events may be missing: no response from {silent}."));
    }
    let Some(first) = first.filter(|it| it.is_beginning()) else {
        let why = "The first events are missing: the leader of that time has restarted, or dropped its older events.";
        return (first.is_some() || is_awaited).then(|| why.to_owned());
    };
    let incomplete_nodes = names(&|part| part.is_some_and(|it| it.life_since_millis > Some(first.at_millis)))?;
    Some(format!(
        "Events may be missing: {incomplete_nodes} restarted or dropped older events since this history began."
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::Attempt;

    fn hook() -> Subscriber {
        Subscriber { name: "http://hook".to_owned(), id: "7".to_owned() }
    }

    fn event(at_millis: u64, event: &str) -> TimelineEvent {
        TimelineEvent { at_millis, event: event.to_owned(), says: event.to_owned(), ..TimelineEvent::default() }
    }

    fn attempt(number: u32, outcome: CopyOutcome) -> TimelineEvent {
        TimelineEvent {
            subscriber: Some(hook()),
            outcome: Some(outcome),
            attempt: Some(Attempt { number, ..Attempt::default() }),
            ..event(10 * u64::from(number), "attempt")
        }
    }

    fn part(life: &[TimelineEvent], since: u64, waits_for: &[Subscriber]) -> NodeEvents {
        NodeEvents { life: life.to_vec(), life_since_millis: Some(since), waits_for: waits_for.to_vec() }
    }

    fn story(parts: Vec<NodeEvents>) -> Story {
        Story::of(&Vec::from_iter((1..).zip(parts.into_iter().map(Some))), None)
    }

    fn outcomes(story: &Story) -> Vec<CopyOutcome> {
        story.deliveries.iter().map(|it| it.outcome).collect()
    }

    #[test]
    fn story_merges_the_events_of_all_leaders_and_names_attempts_that_none_has_seen_end() {
        let first = [event(5, "published"), attempt(1, CopyOutcome::Waiting)];
        let second = [attempt(3, CopyOutcome::Delivered)];
        let story = story(vec![part(&second, 2, &[]), part(&first, 1, &[])]);
        let says: Vec<&str> = story.life.iter().map(|it| it.says.as_str()).collect();
        let hole = "attempt 2 at http://hook has no known result, as happens when the leader changes";
        assert_eq!(says, ["published", "attempt", hole, "attempt"]);
        assert_eq!(outcomes(&story), [CopyOutcome::Delivered]);
        assert_eq!((story.life_since_millis, story.missing), (Some(2), None));
    }

    #[test]
    fn story_begins_with_the_send_even_if_it_was_not_recorded() {
        let story = Story::of(&[(1, Some(NodeEvents::default()))], Some((3, "q")));
        assert_eq!(story.life, [TimelineEvent::sent(3, "q")]);
    }

    #[test]
    fn message_waits_only_while_a_node_has_it_in_an_outbox() {
        let life = [attempt(1, CopyOutcome::Waiting)];
        for (life, waits_for, outcome) in [
            (&life[..], &[hook()][..], CopyOutcome::Waiting),
            (&[], &[hook()], CopyOutcome::Waiting),
            (&life, &[], CopyOutcome::Unknown),
        ] {
            assert_eq!(outcomes(&story(vec![part(life, 0, waits_for)])), [outcome]);
        }
    }

    #[test]
    fn repeated_delivery_does_not_undo_the_first_one() {
        let life = [attempt(1, CopyOutcome::Delivered), attempt(2, CopyOutcome::Dropped)];
        assert_eq!(outcomes(&story(vec![part(&life, 0, &[])])), [CopyOutcome::Delivered]);
    }

    #[test]
    fn delivery_to_a_function_ends_with_its_call_even_if_that_is_reported_first() {
        let of = |name: &str, id: &str| Some(Subscriber::function(name, id.to_owned()));
        let accepted = TimelineEvent { subscriber: of("reader:live", "7"), ..attempt(1, CopyOutcome::Accepted) };
        for (function, outcome) in [("reader", CopyOutcome::Delivered), ("read", CopyOutcome::Accepted)] {
            let handled = TimelineEvent {
                subscriber: of(function, ""),
                outcome: Some(CopyOutcome::Delivered),
                ..event(9, "handled")
            };
            let life = [handled, accepted.clone()];
            assert_eq!(outcomes(&story(vec![part(&life, 0, &[])])), [outcome]);
        }
    }

    #[test]
    fn story_says_which_nodes_may_have_lost_its_events() {
        let whole = part(&[event(5, "published")], 0, &[]);
        let rest = part(&[attempt(1, CopyOutcome::Delivered)], 0, &[]);
        for (first, second, words) in [
            (&whole, None, "no response from n2"),
            (&whole, Some(part(&[], 6, &[])), "n2 restarted"),
            (&rest, Some(part(&[], 6, &[])), "The first events are missing"),
        ] {
            let story = Story::of(&[(1, Some(first.clone())), (2, second)], None);
            assert!(story.missing.unwrap().contains(words), "{words}");
        }
    }
}
