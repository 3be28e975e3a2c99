//! Placement: which nodes hold and lead each queue group. `queue-groups.md` describes it.
//!
//! The cluster's own group stores the wanted placement (`planner`, `plan`). The leader of each queue group moves it
//! there (`moves`), and reports to all nodes (`exchange`). Each node starts and gives up its replicas
//! accordingly (`replicas`). In a cluster without queue groups, only the planner and the search for detours run.

pub(crate) mod context;
mod exchange;
pub(crate) mod group_tasks;
mod key_revision;
mod moves;
mod plan;
pub(crate) mod planner;
pub(crate) mod recovery;
pub(crate) mod replicas;
