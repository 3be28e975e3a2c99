//! Moves leadership out of a zone that is slow but not dead. Nodes measure their round trips and syncs (`measurements`). A
//! leader with slow links collects these times from its voters (`survey`), and transfers its leadership (`leaders`) if
//! another voter would commit much sooner (`decision`).

pub(crate) mod context;
mod decision;
pub(crate) mod leaders;
pub(crate) mod measurements;
pub(crate) mod survey;
