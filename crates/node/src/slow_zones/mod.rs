//! Leadership leaves a zone that is slow but not dead. Nodes measure their round trips and syncs (`measurements`), a
//! leader that commits slowly collects them from its voters (`survey`), and hands over (`leaders`) if another voter would
//! commit much sooner (`decision`).

pub(crate) mod context;
mod decision;
pub(crate) mod leaders;
pub(crate) mod measurements;
pub(crate) mod survey;
