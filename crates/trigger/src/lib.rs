//! Calls a function with the messages of a queue, as an event source mapping of AWS Lambda does. The function runs in
//! another program, which serves Lambda's Invoke API. To the cluster, a trigger is an ordinary client.
//!
//! `poller` receives a batch whenever a call can start, and `delivery` calls the `function` with it, and deletes the
//! successful messages from the `queue`. Functions with the same URL share a `server`, and all triggers of a process
//! their `memory`. The decisions are pure:
//!
//! - `mapping`: which settings AWS accepts
//! - `event`: what the function gets
//! - `response`: which messages have failed
//! - `remarks`: what the bridge to another emulator adds to a response
//! - `notice`: what the user is told

mod delivery;
mod event;
mod function;
mod mapping;
mod memory;
mod notice;
mod poller;
mod queue;
mod remarks;
mod response;
mod server;

pub use self::delivery::Totals;
pub use self::function::FunctionUrl;
pub use self::mapping::{Batching, Mapping, SettingError, Source, TOPIC_TIMEOUT};
pub use self::memory::Memory;
pub use self::notice::{Notice, one_line};
pub use self::poller::{StartError, Trigger};
pub use self::queue::{Service, SqsError, USER_AGENT};
pub use self::server::busy_emulators;
