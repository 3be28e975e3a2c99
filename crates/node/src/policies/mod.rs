//! Access policies: which actions a command requires, and whether the policies allow them.

pub(crate) mod authorizer;
pub(crate) mod condition_keys;
pub(crate) mod new_policy;
mod requested_actions;
