//! The next step for an operator, as data and in words.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::prediction::names;
use crate::responses::MissingKey;

/// A step towards a healthy cluster. Field names are part of the API.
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
        /// The node's zone, if no other node there can take its place.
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
        /// The nodes of the second cluster. The diagnosis counts them as silent.
        nodes: BTreeSet<u64>,
    },
    /// No node that responds has any data. Start the nodes that have data, restore a backup, or create the cluster.
    Restore,
    /// Choose between a restored cluster and its original, whose member lists have the same addresses.
    Separate {
        /// The nodes of the cluster that was restored from a backup file.
        restored: BTreeSet<u64>,
        /// The other nodes with data.
        original: BTreeSet<u64>,
    },
    /// Add nodes, because a recovery has left fewer than three zones.
    AddNodes {
        /// The number of nodes to add.
        count: usize,
    },
    /// Start nodes again with the key that decrypts the stored data.
    UseKey {
        /// The nodes that lack the key.
        nodes: BTreeSet<u64>,
        /// The key.
        key: MissingKey,
    },
    /// Find out why nodes do not answer, although their processes run. Only the command line can know this.
    Investigate {
        /// The nodes.
        nodes: BTreeSet<u64>,
    },
}

/// A comma-separated list, as command-line options take it.
fn list<T: fmt::Display>(prefix: &str, items: &BTreeSet<T>) -> String {
    let items: Vec<String> = items.iter().map(|it| format!("{prefix}{it}")).collect();
    items.join(",")
}

/// How to start a node so that it gets its data back. Unlike a removal, this also works where ids are fixed.
const HOW_TO_RESTART_EMPTY: &str = "with an empty data folder, its old id and no --bootstrap";

fn write_recovery(f: &mut fmt::Formatter<'_>, silent: &BTreeSet<u64>, without_data: &BTreeSet<u32>) -> fmt::Result {
    let (them, their, never, ids, each) = match silent.len() {
        1 => ("it", "its", "it never returns", "its id", "it"),
        _ => ("them", "their", "they never return", "their ids", "each"),
    };
    if silent.is_empty() {
        f.write_str("To continue with the data that is left, ")?;
    } else {
        let names = names(silent);
        write!(
            f,
            "Start {names}, or repair the network to {them}. If {their} data is lost, start {each} \
             {HOW_TO_RESTART_EMPTY}, and "
        )?;
    }
    let groups = list("", without_data);
    let abandon = if without_data.is_empty() {
        f.write_str("run `zonemq recover`.")?;
        String::new()
    } else {
        write!(
            f,
            "restore a backup with queue group {groups}, then run `zonemq status` again. If there is no backup, \
             `zonemq recover --abandon-group {groups}` gives up all queues and topics in there."
        )?;
        format!(" --abandon-group {groups}")
    };
    if silent.is_empty() {
        return Ok(());
    }
    let destroyed = list("n", silent);
    write!(
        f,
        " Only if {never}, run `zonemq recover --destroyed {destroyed}{abandon}` instead, which bars {ids} for good."
    )
}

impl fmt::Display for NextStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NextStep::Wait => f.write_str(
                "Wait for elections and copies to end. If nothing changes, check that no firewall keeps the nodes \
                 from connecting to each other's peer ports, and read their logs.",
            ),
            NextStep::FreeSpace => f.write_str(
                "Enlarge the full disks, or receive and delete messages. If a disk has free space, check its inodes and \
                 quotas.",
            ),
            NextStep::Replace { node, add_in_zone } => {
                write!(
                    f,
                    "Start n{node}. If its data is lost, start it {HOW_TO_RESTART_EMPTY}. Only if it never returns, "
                )?;
                if let Some(zone) = add_in_zone {
                    write!(
                        f,
                        "add a node with `zonemq node --join` and --zone {zone} (in a local cluster: \
                               `zonemq member add --zone {zone}`), then "
                    )?;
                }
                write!(f, "run `zonemq member replace n{node}`, which bars its id for good.")
            }
            NextStep::Recover { silent, without_data } => write_recovery(f, silent, without_data),
            NextStep::AddNodes { count } => write!(
                f,
                "Add {count} more {}, so that there are three in different zones: `zonemq node --join`, which \
                 needs a cluster key (in a local cluster: `zonemq member add`). The ids of removed nodes cannot be used again.",
                if *count == 1 { "node" } else { "nodes" }
            ),
            NextStep::Separate { restored, original } => write!(
                f,
                "A cluster that was restored from a backup file ({restored}) shares addresses with another one \
                 ({original}). If the restore is a trial, stop {restored}, empty their folders, and restore again with \
                 a --member list of other addresses. Only if it replaces the other cluster, stop {original}, and \
                 then start each with an empty folder.",
                restored = names(restored),
                original = names(original)
            ),
            NextStep::UseKey { nodes, key } => {
                write!(f, "Stored messages cannot be received: start {} again with {key}.", names(nodes))
            }
            NextStep::Stop { nodes } => write!(
                f,
                "Stop {}, and run `zonemq status` again. They have created a second cluster on empty disks, and only \
                 the other nodes have the earlier data.",
                names(nodes)
            ),
            NextStep::Restore => f.write_str(
                "Start the nodes that have data, or repair the network to them. Only if no node has any, restore a \
                 backup, or create a new cluster by starting one node with --bootstrap.",
            ),
            NextStep::Investigate { nodes } => write!(
                f,
                "{}, but did not answer: {}. A node may be slow, paused, or still reading its data. Check its log and \
                 the load of its machine, and run `zonemq status` again. If it hangs, kill it and start it again.",
                if nodes.len() == 1 { "The process runs" } else { "The processes run" },
                names(nodes)
            ),
        }
    }
}
