//! Output of commands, and signals that stop them.

pub(crate) mod confirmation;
pub(crate) mod diagnosis;
mod outlet;
pub(crate) mod output;
pub(crate) mod paragraph;
pub(crate) mod read_progress;
pub(crate) mod server_output;
pub(crate) mod stop_signal;
pub(crate) mod style;
pub(crate) mod table;
