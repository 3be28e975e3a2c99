//! The work budget: a limit on the maintenance that one batch performs.
//!
//! Work becomes due as time passes: delays and timeouts end, messages and deduplication ids expire. Nothing runs in the
//! background: the next command on the queue does this work first, at one step for each message or id. When the budget is
//! used up, the rest waits for later batches. The budget counts steps and not time, so all replicas stop at the same
//! point.
//!
//! The [glossary](crate#glossary) explains *batch* and *work budget*.

use zonemq_bug_injection::{Limit, limit};

/// The maximum number of steps in one batch, which take about ten milliseconds. The task that applies batches also
/// answers heartbeats: if a queue dropped millions of expired messages at once, the node would seem to have failed.
const STEPS_PER_BATCH: usize = 20_000;

/// The steps that are left for one batch, across all its queues. The next batch continues.
#[derive(Debug)]
pub(crate) struct WorkBudget {
    steps_left: usize,
}

impl WorkBudget {
    pub(crate) fn for_one_batch() -> WorkBudget {
        WorkBudget { steps_left: limit(Limit::MaintenanceSteps, STEPS_PER_BATCH) }
    }

    #[cfg(test)]
    pub(crate) fn of(steps: usize) -> WorkBudget {
        WorkBudget { steps_left: steps }
    }

    /// Takes a step, if any are left.
    pub(crate) fn take_step(&mut self) -> bool {
        let left = self.steps_left.checked_sub(1);
        self.steps_left = left.unwrap_or(0);
        left.is_some()
    }
}
