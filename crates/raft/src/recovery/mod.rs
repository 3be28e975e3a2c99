//! Recovery: how a group continues after its majority is lost for good.
//!
//! Runs only when an operator orders it, because acknowledged entries may be lost. `forced_recovery` continues from one
//! replica under any membership, `majority_loss` lets a node that has lost data vote again, and `promote_copy` turns a
//! learner's data into a voter's.

pub(crate) mod forced_recovery;
pub(crate) mod majority_loss;
pub(crate) mod promote_copy;
