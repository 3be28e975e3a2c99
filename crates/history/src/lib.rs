//! The judge: it checks a history of requests and responses, and returns a verdict.
//!
//! A history is a list of events, with one JSON object per line. A call begins, and later succeeds, fails, or ends
//! with an unknown result. The files in `invariants` check the guarantees of queues. Unknown results are interpreted
//! in favour of the queue, so a reported violation is certain.
//!
//! Start with [`event`], then [`History`], then [`judge`].

pub mod event;
mod history;
mod invariants;
mod line;
mod messages;
mod read;
mod unknown_fields;
mod verdict;

pub use history::{Call, End, EventOrderError, History};
pub use read::{ReadError, read, write};
pub use unknown_fields::{UnknownField, unknown_fields};
pub use verdict::{Invariant, Summary, Verdict, Violation, judge};
