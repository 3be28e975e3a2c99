//! Recordings of the last minute of a cluster: RPCs between nodes, role changes, client calls and faults.
//!
//! Each node writes [`Event`]s into its [`Recorder`], a buffer with a limit in bytes. [`merge()`] combines the buffers of
//! all nodes into one [`Recording`], which the console plays back, and which the report of a run on real processes
//! shows. Message bodies are never recorded.

mod buffer;
mod clocks;
mod event;
mod merge;
mod messages;
mod recording;

pub use buffer::{KEPT, KEPT_MILLIS, Recorded, Recorder, micros};
pub use clocks::ClockOffset;
pub use event::{ElectionStep, EntryCommand, Event, EventKind, MessageStep, Objection, Role, RpcSummary};
pub use merge::{NodeBuffer, merge};
pub use messages::{Messages, Transfer};
pub use recording::{ClientCall, Entry, Fault, FaultEffect, Node, Progress, Recording, RoleChange, Rpc};
