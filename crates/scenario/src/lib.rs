//! Scenarios: a cluster, its clients, and the faults that happen to it, as pure data.
//!
//! The simulator and `zonemq run` read the same files, and inject the faults in their own ways. [`load`] finds a
//! [`Scenario`] by its name, and [`plan()`] draws its faults and their times from a seed.

mod application;
mod bundled;
mod encoding;
mod jobs;
mod kind;
mod links;
mod plan;
mod read;
mod scenario;
mod service;
mod settings;
mod single;
mod size;
mod target;
mod unknown_kind;
mod validation;
mod variation;
mod workload;

pub use application::{Application, DrawnQueue, Feature};
pub use bundled::{BUNDLED, FOR_USERS};
pub use encoding::{check_toml_size, decode_text, with_line_feeds};
pub use jobs::{Arrivals, Job, Jobs, MAX_JOBS, Source, WaitFor, WorkQueue, Workers};
pub use kind::Kind;
pub use links::{InvalidLinks, Links};
pub use plan::{Fault, NO_DURATION, Origin, Planned, RandomSource, plan};
pub use read::{ScenarioError, load, parse, parse_with_processes, source};
pub use scenario::{Limits, RandomFaults, RunLength, Scenario, Store, TimedFault};
pub use settings::{Cut, DiskSettings, Network, RaftSettings};
pub use single::{PREFIX, of_kind};
pub use size::{DrawnSwitches, Size};
pub use target::{InvalidTarget, Member, Members, Target, TargetError};
pub use validation::{ClusterNames, Impossible};
pub use variation::{Variant, Variation, VariationError, variants};
pub use workload::{ClientAddress, Load, Pace, Role, Workload};
