//! Coverage of pairs of features. Two features *meet* if the history shows that both had an effect on the same queue: a
//! purge that never succeeded has tested nothing.

use std::collections::BTreeSet;

use zonemq_history::event::{Delivery, Operation, Outcome};
use zonemq_history::{Call, End, History};
use zonemq_scenario::{Application, DrawnQueue, Feature};
use zonemq_workload::{PERMISSION, SIZE_LIMIT};

/// A run prints a line for each queue, with this beginning and the names of its features.
const PREFIX: &str = "features: ";

/// One line for each queue of a run, with the features that have had an effect on it.
pub(crate) fn lines(application: &Application, history: &History) -> Vec<String> {
    let line = |queue: &DrawnQueue| {
        let all = Feature::ALL.into_iter();
        let seen = all.filter(|(it, _)| queue.has(*it) && has_happened(*it, queue, history));
        let names: Vec<&str> = seen.map(|(_, name)| name).collect();
        format!("{PREFIX}{} {}", queue.name, names.join(" "))
    };
    application.queues.iter().map(line).collect()
}

/// The deliveries from a queue, with their receives.
fn deliveries<'h>(history: &'h History, from: &'h str) -> impl Iterator<Item = (&'h Call, &'h Delivery)> {
    let per_call = history.calls().iter().filter_map(move |call| match (&call.operation, &call.end) {
        (Operation::Receive { queue, .. }, End::Ok(Outcome::Received { messages })) if queue == from => {
            Some(messages.iter().map(move |it| (call, it)))
        }
        _ => None,
    });
    per_call.flatten()
}

/// Whether a feature has had an effect on the messages of a queue.
fn has_happened(feature: Feature, queue: &DrawnQueue, history: &History) -> bool {
    let name = queue.name.as_str();
    let succeeded = || history.calls().iter().filter(|call| matches!(call.end, End::Ok(_)));
    // An operation counts only if a message was delivered after it.
    let last_delivery = deliveries(history, name).last().map_or(0, |(call, _)| call.invoked_at);
    let was_done = |is_match: &dyn Fn(&Operation) -> bool| {
        succeeded().any(|call| is_match(&call.operation) && call.ended_at < last_delivery)
    };
    let was_sent = |min_messages: usize, published: bool| {
        was_done(&|it| {
            matches!(it, Operation::Send { queue, messages }
                if queue == name && messages.len() >= min_messages && messages[0].published == published)
        })
    };
    let was_changed = |changed: &str| {
        was_done(&|it| matches!(it, Operation::Change { queue, setting, .. } if queue == name && setting == changed))
    };
    let has_dead_letters = |queue: &str| deliveries(history, queue).any(|(_, it)| it.dead_letter_source.is_some());
    // A moved message is delivered with a new id.
    let has_moved = |to: &str| {
        let mut ids = std::collections::BTreeMap::new();
        deliveries(history, to).any(|(_, it)| *ids.entry(&it.body).or_insert(&it.message_id) != &it.message_id)
            && succeeded()
                .any(|it| matches!(&it.operation, Operation::StartMove { destination: Some(queue), .. } if queue == to))
    };
    match feature {
        Feature::Fifo | Feature::HighThroughput | Feature::Delay | Feature::Groups => last_delivery > 0,
        Feature::DeadLettersOut => queue.settings.dead_letters.iter().any(|it| has_dead_letters(&it.queue)),
        Feature::DeadLettersIn => has_dead_letters(name),
        Feature::Direct => was_sent(1, false),
        Feature::Published => was_sent(1, true),
        Feature::Batches => was_sent(2, false),
        Feature::AttemptIds => {
            let mut handles = BTreeSet::new();
            deliveries(history, name).any(|(_, it)| !handles.insert(&it.handle))
        }
        Feature::Purges => was_done(&|it| matches!(it, Operation::Purge { queue } if queue == name)),
        Feature::MovesOut => queue.moves_to.as_deref().is_some_and(has_moved),
        Feature::MovesIn => has_moved(name),
        Feature::Settings => was_changed(SIZE_LIMIT),
        Feature::Policies => was_changed(PERMISSION),
        Feature::Spread => was_done(&|it| matches!(it, Operation::Spread { queue } if queue == name)),
        Feature::TimeJumps => was_done(&|it| matches!(it, Operation::AdvanceClock { .. })),
    }
}

/// The pairs of features that have met in several runs. `None` until a run has printed its features.
#[derive(Debug, Default)]
pub(crate) struct Pairs(Option<BTreeSet<(Feature, Feature)>>);

impl Pairs {
    /// Adds the pairs that the output of a run names.
    pub(crate) fn add(&mut self, output: &str) {
        for line in output.lines().filter_map(|it| it.strip_prefix(PREFIX)) {
            let is_named = |(_, name): &(Feature, &str)| line.split(' ').any(|it| it == *name);
            let features = Feature::ALL.into_iter().filter(is_named).map(|(it, _)| it);
            let pairs = features.clone().flat_map(|one| features.clone().map(move |other| (one, other)));
            self.0.get_or_insert_default().extend(pairs);
        }
    }

    /// How many pairs have met, and which have not.
    pub(crate) fn report(&self) -> Option<String> {
        let met = self.0.as_ref()?;
        let all = Feature::ALL;
        let pairs = (0..all.len()).flat_map(|at| all[at + 1..].iter().map(move |other| (all[at], *other)));
        let missing = pairs.clone().filter(|(one, other)| !met.contains(&(one.0, other.0)));
        let missing: Vec<String> =
            missing.map(|(one, other)| format!("\n  never met: {} and {}", one.1, other.1)).collect();
        let count = pairs.count();
        Some(format!(
            "{} of {count} pairs of features have met on one queue{}",
            count - missing.len(),
            missing.concat()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn features_meet_only_on_one_queue() {
        let mut pairs = Pairs::default();
        pairs.add("pass: smoke with seed 1");
        assert_eq!(pairs.report(), None);
        pairs.add("features: a fifo purges\nfeatures: b fifo spread\npass");
        let report = pairs.report().expect("a report");
        assert!(report.starts_with("2 of 136 pairs"), "{report}");
        assert!(report.contains("never met: purges and spread"), "{report}");
        assert!(!report.contains("fifo and purges"), "{report}");
    }
}
