//! Endpoints for operators: status, health, access keys, dead letters, recovery, and what tests need.

pub(crate) mod access_keys;
pub(crate) mod chosen_messages;
pub(crate) mod clock;
pub(crate) mod context;
pub(crate) mod recovery;
pub(crate) mod reset;
pub(crate) mod scale;
