//! The data of damaged logs that a recovery gives up.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::prediction::names;
use crate::responses::Replica;

/// The entries that are lost from damaged logs when a group continues from an earlier entry. Field names are part of
/// the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenUp {
    /// The nodes whose logs are damaged. They keep their files.
    pub damaged: BTreeSet<u64>,
    /// How many entries are known to be given up.
    pub entries: u64,
    /// A lower bound for the number of intact entries that are given up.
    pub intact_entries: u64,
    /// The largest number of bodies of earlier messages that one of the damaged nodes lacks.
    pub missing_bodies: u64,
    /// Whether there may have been further entries.
    pub is_end_unknown: bool,
}

impl GivenUp {
    /// The cost of continuing after the entry `kept`, given the replicas by node. `None` if no log is damaged.
    pub fn of<'r>(replicas: impl Iterator<Item = (u64, &'r Replica)>, kept: u64) -> Option<GivenUp> {
        let per_replica = replicas.filter_map(|(node, replica)| {
            let damage = replica.damage?;
            // The entry after the replica's usable log is damaged. All further entries up to `kept` may be intact, and
            // are not given up.
            let kept_intact = kept.saturating_sub(replica.last_log.1 + 1);
            let usable = replica.last_log.1.saturating_sub(kept);
            Some(GivenUp {
                damaged: BTreeSet::from([node]),
                entries: damage.last_index.saturating_sub(kept),
                intact_entries: usable + damage.intact_entries.saturating_sub(kept_intact),
                missing_bodies: damage.missing_bodies,
                is_end_unknown: damage.is_end_unknown,
            })
        });
        per_replica.reduce(|one, other| GivenUp {
            damaged: &one.damaged | &other.damaged,
            entries: one.entries.max(other.entries),
            intact_entries: one.intact_entries.max(other.intact_entries),
            missing_bodies: one.missing_bodies.max(other.missing_bodies),
            is_end_unknown: one.is_end_unknown || other.is_end_unknown,
        })
    }
}

/// Sentences for the operator.
impl fmt::Display for GivenUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = names(&self.damaged);
        let count = self.entries;
        let entries = if count == 1 { "entry" } else { "entries" };
        write!(f, "The log is damaged on {nodes}: this gives up {count} {entries}")?;
        if self.intact_entries > 0 {
            write!(f, " (intact: at least {})", self.intact_entries)?;
        }
        if self.is_end_unknown {
            f.write_str(", and any that were written after the last end mark")?;
        }
        if self.missing_bodies > 0 {
            write!(
                f,
                ". Earlier messages whose bodies are lost, unless another node has them: {}",
                self.missing_bodies
            )?;
        }
        f.write_str(". An entry can hold many messages. The old files are kept in store/before-recovery-*.")
    }
}
