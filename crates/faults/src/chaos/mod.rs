//! Chaos: rare behaviours that SQS and SNS are allowed to show to their clients, and a report of those that a node has
//! shown.

mod behaviour;
mod report;

pub use behaviour::{Behaviour, Calls, Rule};
pub use report::{Counts, Example, Finding, FindingKind, Report};

/// The access key whose requests chaos leaves alone. `zonemq with --procfile` gives it to its command, so that faults hit the
/// application, and not its tests.
pub const SPARED_KEY: &str = "zonemq-command";
