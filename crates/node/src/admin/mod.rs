//! Endpoints with which operators and tests change something: access keys, single messages, queue groups, recovery, the
//! queue time, and a reset.

pub(crate) mod access_keys;
pub(crate) mod chosen_messages;
pub(crate) mod clock;
pub(crate) mod context;
pub(crate) mod recovery;
pub(crate) mod reset;
pub(crate) mod scale;
