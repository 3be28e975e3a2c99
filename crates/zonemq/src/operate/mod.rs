//! Commands for people who run or use a cluster.

pub(crate) mod backup;
pub(crate) mod ca;
pub(crate) mod check_store;
pub(crate) mod correlation;
pub(crate) mod down;
pub(crate) mod events;
pub(crate) mod health;
pub(crate) mod ignored_input;
pub(crate) mod keys;
pub(crate) mod logs;
pub(crate) mod member;
pub(crate) mod peek;
pub(crate) mod policy;
pub(crate) mod recover;
pub(crate) mod scale;
pub(crate) mod send;
pub(crate) mod status;
pub(crate) mod top;
pub(crate) mod trace;
pub(crate) mod trigger;
pub(crate) mod up;
pub(crate) mod wait;
mod welcome;
