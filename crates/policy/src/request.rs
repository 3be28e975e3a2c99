//! The request for which a policy is evaluated.

use crate::caller::Caller;
use crate::condition_key::Context;

/// The properties of a request that policies can refer to.
#[derive(Clone, Copy)]
pub struct Request<'r> {
    /// The sender.
    pub caller: Caller<'r>,
    /// The action, for example `sqs:SendMessage`, also for batches.
    pub action: &'r str,
    /// The ARN of the queue or topic, in the partition of its region.
    pub resource: &'r str,
    /// The values of its condition keys.
    pub context: &'r Context<'r>,
}
