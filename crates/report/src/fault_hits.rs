//! Which faults of a plan have hit anything. A run whose faults have all missed does not test its scenario.

use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of warnings for a run. Hundreds of random faults can miss their targets.
const MAX_WARNINGS: usize = 10;

/// The beginning of the reason for an unknown verdict, if no fault has hit anything.
const NO_FAULT: &str = "no fault happened";

/// The faults of a run, by their numbers in the plan.
#[derive(Clone, Debug, Default)]
pub struct FaultHits {
    hits: BTreeSet<usize>,
    /// The faults that had no target, each with a sentence that says why.
    misses: BTreeMap<usize, String>,
}

impl FaultHits {
    /// A fault, or a part of it, has taken effect.
    pub fn hit(&mut self, number: usize) {
        self.hits.insert(number);
    }

    /// A fault, or a part of it, has had no target.
    pub fn miss(&mut self, number: usize, kind: &str, why: &str) {
        let sentence = format!("[{number}] {kind} hit nothing: {why}");
        self.misses.entry(number).or_insert(sentence);
    }

    /// A sentence for each fault of which no part has taken effect.
    pub fn warnings(&self) -> Vec<String> {
        let misses = self.misses.iter();
        let mut misses = misses.filter(|(number, _)| !self.hits.contains(number));
        let shown = misses.by_ref().take(MAX_WARNINGS);
        let mut warnings: Vec<String> = shown.map(|(_, it)| it.clone()).collect();
        if let more @ 1.. = misses.count() {
            warnings.push(format!("{more} more faults hit nothing"));
        }
        warnings
    }

    /// Why the run says nothing about a scenario with faults; `None` if any has taken effect.
    pub fn why_untested(&self) -> Option<String> {
        let why = match self.misses.values().next() {
            Some(first) => format!("{NO_FAULT}: {first}"),
            None => format!("{NO_FAULT}: let the run last longer"),
        };
        self.hits.is_empty().then_some(why)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_without_a_target_is_a_warning_and_a_run_without_any_hit_tests_nothing() {
        let mut faults = FaultHits::default();
        assert!(faults.why_untested().is_some());
        faults.miss(0, "kill", "no node leads");
        faults.miss(1, "pause", "no node leads");
        let why = faults.why_untested().expect("all have missed");
        assert!(why.contains("[0] kill hit nothing: no node leads"), "{why}");
        faults.hit(1);
        assert_eq!(faults.why_untested(), None);
        assert_eq!(faults.warnings(), ["[0] kill hit nothing: no node leads"]);
    }
}
