//! Chaos: rare behaviours that SQS and SNS are allowed to show to their clients, and a report of those that a node has
//! shown.

mod behaviour;
mod report;

pub use behaviour::Behaviour;
pub use report::{Counts, Example, Finding, FindingKind, Report};
