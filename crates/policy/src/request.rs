//! The request for which a policy is evaluated, and its caller.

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

/// The sender of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller<'r> {
    /// The request is not signed.
    Anonymous,
    /// The root user of an account.
    Root {
        /// The account id, twelve digits.
        account: &'r str,
    },
    /// A user with an access key.
    User {
        /// The account id, twelve digits.
        account: &'r str,
        /// The name of the access key.
        name: &'r str,
    },
    /// A service that delivers messages, such as `sns.amazonaws.com`.
    Service(&'r str),
}
