//! A simple model of the log, to compare the real one with.

use std::collections::BTreeMap;

use bytes::Bytes;
use zonemq_wal::{GroupId, Part, PartLocation, ReadError, Record, Recovered, Wal};

/// The expected log of one group.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Model {
    pub(crate) vote: Option<Bytes>,
    pub(crate) note: Option<Bytes>,
    pub(crate) purged: Option<(u64, Bytes)>,
    pub(crate) entries: BTreeMap<u64, (u64, Bytes)>,
}

pub(crate) type Groups = BTreeMap<GroupId, Model>;

pub(crate) fn apply(groups: &mut Groups, record: &Record) {
    match record.clone() {
        Record::Entry { group, term, index, payload } => {
            let log = groups.entry(group).or_default();
            log.entries.insert(index, (term, payload));
        }
        Record::Vote { group, payload } => groups.entry(group).or_default().vote = Some(payload),
        Record::Note { group, payload } => groups.entry(group).or_default().note = Some(payload),
        Record::TruncateAfter { group, index } => {
            let log = groups.entry(group).or_default();
            log.entries.retain(|at, _| Some(*at) <= index);
        }
        Record::PurgeThrough { group, index, payload } => {
            let log = groups.entry(group).or_default();
            log.entries.retain(|at, _| *at > index);
            log.purged = Some((index, payload));
        }
        Record::Retained { .. } => {}
    }
}

/// Groups without any data are left out.
pub(crate) fn without_empty(groups: &Groups) -> Groups {
    let groups = groups.clone().into_iter();
    groups.filter(|(_, log)| *log != Model::default()).collect()
}

/// The recovered state, with all entries read again.
pub(crate) async fn held(wal: &Wal, recovered: &Recovered) -> Result<Groups, ReadError> {
    let mut groups = Groups::new();
    for (group, log) in &recovered.groups {
        let mut model = Model {
            vote: log.vote.clone(),
            note: log.note.clone(),
            purged: log.purged.clone(),
            entries: BTreeMap::new(),
        };
        let (mut next, until) = match (log.entries.front(), log.entries.back()) {
            (Some(first), Some(last)) => (first.index, last.index + 1),
            _ => (0, 0),
        };
        while next < until {
            for entry in wal.read_entries(*group, next, until, 1_000).await? {
                assert_eq!(entry.index, next, "entries are read in order");
                model.entries.insert(next, (entry.term, entry.payload));
                next += 1;
            }
        }
        let ids: Vec<_> = log.entries.iter().map(|id| (id.index, id.term)).collect();
        let read: Vec<_> = model.entries.iter().map(|(at, (term, _))| (*at, *term)).collect();
        assert_eq!(read, ids, "the terms are those that were recovered");
        groups.insert(*group, model);
    }
    Ok(without_empty(&groups))
}

/// The retained parts of an entry, as they are read.
pub(crate) async fn kept(wal: &Wal, group: GroupId, index: u64, parts: &[Part]) -> Vec<Result<Bytes, ReadError>> {
    let location = |part: &Part| PartLocation {
        index,
        offset: part.offset,
        length: u32::try_from(part.bytes.len()).expect("a short part"),
    };
    let locations = parts.iter().map(location).collect();
    wal.read_parts(group, locations).await.expect("the log is open")
}
