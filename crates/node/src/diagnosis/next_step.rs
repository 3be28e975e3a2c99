//! What an operator should do next, as data and in words.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::prediction::node_names::names;

/// A step towards a whole cluster. Field names are part of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
pub enum NextStep {
    /// An election, a start or a copy is under way, or links between nodes are cut.
    Wait,
    /// Enlarge the disks, or empty the queues.
    FreeSpace,
    /// Start a node, or replace it if it is destroyed. All groups serve.
    Replace {
        /// The node that does not respond.
        node: u64,
        /// Its zone, if no other node there can take its place.
        add_in_zone: Option<String>,
    },
    /// Start the silent nodes, or declare them destroyed and recover.
    Recover {
        /// The nodes that do not respond.
        silent: BTreeSet<u64>,
        /// The queue groups of which no other node has data.
        without_data: BTreeSet<u32>,
    },
    /// Stop nodes that have created a second cluster after the loss of their disks.
    Stop {
        /// They count as silent.
        nodes: BTreeSet<u64>,
    },
    /// No node that responds has any data: start those that have, restore a backup, or create the cluster.
    Restore,
}

/// A list in the form that options take.
fn list<T: fmt::Display>(prefix: &str, all: &BTreeSet<T>) -> String {
    let all: Vec<String> = all.iter().map(|it| format!("{prefix}{it}")).collect();
    all.join(",")
}

impl fmt::Display for NextStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NextStep::Wait => f.write_str(
                "Wait for elections and copies to end. If nothing changes, check the network between the nodes, and \
                 read their logs.",
            ),
            NextStep::FreeSpace => f.write_str("Enlarge the full disks, or receive and delete messages."),
            NextStep::Replace { node, add_in_zone } => {
                write!(f, "Start n{node}. If it is destroyed, ")?;
                if let Some(zone) = add_in_zone {
                    write!(f, "add a node with `zonemq member add --zone {zone}` or `zonemq node --join`, then ")?;
                }
                write!(f, "run `zonemq member replace n{node}`.")
            }
            NextStep::Recover { silent, without_data } => {
                let (command, lead) = if silent.is_empty() {
("zonemq recover".to_owned(), "To continue with the data that is left".to_owned())
} else {
let (them, are) = if silent.len() == 1 { ("it", "it is") } else { ("them", "they are") };
let lead = format!("Start {}, or repair the network to {them}. Only if {are} destroyed", names(silent));
(format!("zonemq recover --destroyed {}", list("n", silent)), lead)
};
if without_data.is_empty() {
return write!(f, "{lead}, run `{command}`.");
}
let groups = list("", without_data);
write!(f, "{lead}, restore a backup with queue group {groups}, and run `zonemq status` again. If there is no \
                     backup, `{command} --abandon-group {groups}` gives up all queues and topics in there.")
}
            NextStep::Stop { nodes } => write!(
                f,
                "Stop {}, and run `zonemq status` again. They have created a second cluster on empty disks, and only \
                 the other nodes have the earlier data.",
                names(nodes)
            ),
            NextStep::Restore => f.write_str(
                "Start the nodes that have data, or restore a backup. To create a new cluster, start one node with \
                 --bootstrap.",
            ),
        }
    }
}
