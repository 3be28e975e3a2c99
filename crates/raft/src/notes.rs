//! Notes: small durable records that a node keeps in its log beside votes and entries, and does not replicate. Each
//! group has one [`Note`], and the node as a whole has one of each [`NodeNote`]. A new note replaces the previous one.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zonemq_wal::{GroupId, Record, RecoveredGroup, Wal};

use crate::codec::{self, DecodeError};
use crate::types::LogId;

/// Identifies a cluster: random bits that were drawn when it was bootstrapped.
pub(crate) type ClusterId = u128;

/// The notes of the node as a whole. Each is stored under a group id that no group has, because earlier releases ignore
/// unknown groups. Never change a number.
#[derive(Clone, Copy, Debug)]
#[repr(u32)]
pub(crate) enum NodeNote {
    DiskTimes = u32::MAX,
    ClockLags = u32::MAX - 1,
}

impl NodeNote {
    /// Decodes this note as it was when the log was opened. Trailing bytes are ignored, so later releases may add
    /// fields at the end.
    pub(crate) fn load<T: DeserializeOwned + Default>(self, wal: &Wal) -> Result<T, DecodeError> {
        let stored = wal.note_at_opening(GroupId(self as u32));
        stored.map_or_else(|| Ok(T::default()), |note| codec::decode_start(&note))
    }

    pub(crate) fn record(self, content: &impl Serialize) -> Record {
        Record::Note { group: GroupId(self as u32), payload: codec::encode(content).into() }
    }
}

/// The note about this node's copy of a group.
///
/// The codec writes the position of a variant: add new ones at the end only. Format 1 has the first two, as an `Option`
/// of the last missing entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Note {
    /// This node has all entries that it ever acknowledged.
    Complete,
    /// This node has acknowledged entries up to this one, and some of them are missing.
    MissingUntil(LogId),
    /// This node is bootstrapping a cluster. There are no entries until all others have noted it, too.
    Bootstrapping(ClusterId),
    /// This node has taken part in the bootstrap of this cluster. If it has no log, no entry has reached it yet.
    Bootstrapped(ClusterId),
    /// This node has given up its replica of a queue group. Nothing that it has stored of the group counts.
    ReplicaRemoved,
}

impl Note {
    /// Whether this is the latest note in the recovered log of a group.
    pub(crate) fn is_in(self, log: &RecoveredGroup) -> bool {
        log.note.as_ref().is_some_and(|note| codec::decode(note).ok() == Some(self))
    }

    pub(crate) fn record(self, group: GroupId) -> Record {
        Record::Note { group, payload: codec::encode(&self).into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_status_record_encoding_is_stable_and_format_1_can_be_read() {
        let entry = LogId::new_term_index(3, 7);
        for (note, bytes) in [
            (Note::Complete, &[0][..]),
            (Note::MissingUntil(entry), &[1, 3, 7]),
            (Note::Bootstrapping(5), &[2, 5]),
            (Note::Bootstrapped(5), &[3, 5]),
        ] {
            assert_eq!(codec::encode(&note), bytes);
            assert_eq!(codec::decode::<Note>(bytes).unwrap(), note);
        }
        for (missing_until, note) in [(None, Note::Complete), (Some(entry), Note::MissingUntil(entry))] {
            assert_eq!(codec::encode(&missing_until), codec::encode(&note));
        }
    }
}
