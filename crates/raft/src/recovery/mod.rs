//! Recovery: how a group continues after its majority is lost for good.
//!
//! Runs only when an operator orders it, because acknowledged entries may be lost. `forced_recovery` makes one replica
//! the group's only voter, whatever the membership was, `majority_loss` lets a node that has lost data vote again, and
//! `promote_copy` turns a
//! learner's data into a voter's.

pub(crate) mod forced_recovery;
pub(crate) mod majority_loss;
pub(crate) mod promote_copy;
