//! Endpoints for operators: status, health, access keys, recovery, and what tests need.

pub(crate) mod access_keys;
pub(crate) mod clock;
pub(crate) mod health;
pub(crate) mod recovery;
pub(crate) mod reset;
pub mod responses;
pub(crate) mod status;
