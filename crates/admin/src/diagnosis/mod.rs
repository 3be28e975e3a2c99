//! The diagnosis of a cluster: the state of each Raft group, and what the operator should do next.
//!
//! [`diagnose`] is a pure function of what the nodes report. `zonemq status`, `member status`, `recover`, `/health`, the
//! metrics and the console all show its result. It never concludes that a node is destroyed: one that does not respond may only be
//! cut off.

mod backup;
mod cluster;
mod description;
mod given_up;
mod group;
mod next_step;
mod recovery_plan;
mod reports;
mod spread_queues;
#[cfg(test)]
mod tests;

pub use backup::Backup;
pub use cluster::{Diagnosis, diagnose};
pub use description::{Description, capitalized};
pub use given_up::GivenUp;
pub use group::{GroupDiagnosis, GroupState, group_name};
pub use next_step::NextStep;
pub use recovery_plan::{Continued, RecoveryPlan, RecoveryRefused, RecoveryRequest, plan_recovery};
pub use spread_queues::{UnavailablePartitions, first_names, partitions_unavailable};
