//! What SQS and SNS are allowed to do to their clients, and the report on what a node has done.

mod behaviour;
mod report;

pub use behaviour::Behaviour;
pub use report::{Counts, Example, Finding, FindingKind, Report};
