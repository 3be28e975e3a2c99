//! Explains why a filter has rejected a message, or why an endpoint has not responded. The explanations are limited in rate,
//! and interned, so that they take little time and memory under load.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;

use zonemq_queue::time::Millis;

/// The maximum number of explanations per second.
const MAX_PER_SECOND: usize = 1_000;
/// The maximum number of different explanations that are kept.
const MAX_REASONS: usize = 1_000;
const MAX_CHARACTERS: usize = 300;

/// The interned explanations that message events refer to. They name keys of filters, but no values of messages, so many
/// messages share one.
#[derive(Debug, Default)]
pub(super) struct Reasons {
    known: BTreeSet<Arc<str>>,
    /// The current second, and the number of explanations made in it.
    current_second: (u64, usize),
}

impl Reasons {
    /// The text of a reason. Returns `None` if this second's budget is spent, or if the text is new and [`MAX_REASONS`] are
    /// kept already.
    pub(super) fn explain(&mut self, now: Millis, why: &impl Display) -> Option<Arc<str>> {
        self.admit(now, || why.to_string())
    }

    fn admit(&mut self, now: Millis, reason: impl FnOnce() -> String) -> Option<Arc<str>> {
        if self.current_second.0 != now.as_seconds() {
            self.current_second = (now.as_seconds(), 0);
            self.known.retain(|it| Arc::strong_count(it) > 1);
        }
        if self.current_second.1 == MAX_PER_SECOND {
            return None;
        }
        self.current_second.1 += 1;
        let reason: String = reason().chars().take(MAX_CHARACTERS).collect();
        if self.known.len() < MAX_REASONS && !self.known.contains(&*reason) {
            self.known.insert(Arc::from(&*reason));
        }
        self.known.get(&*reason).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_bounded_in_each_second_and_in_number() {
        let mut reasons = Reasons::default();
        let in_use: Vec<_> = (0..=MAX_PER_SECOND).filter_map(|n| reasons.admit(Millis(0), || n.to_string())).collect();
        assert_eq!(in_use.len(), MAX_PER_SECOND);
        assert_eq!(reasons.admit(Millis(1_000), || "new".to_owned()), None);
        assert!(reasons.admit(Millis(1_000), || "7".to_owned()).is_some());
        drop(in_use);
        assert!(reasons.admit(Millis(2_000), || "new".to_owned()).is_some());
    }
}
