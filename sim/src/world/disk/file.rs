//! The content of a file: its durable state, the state that readers see, and the writes between them.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;

use super::SECTOR_BYTES;
use super::sparse::Sparse;

#[derive(Debug, Default)]
pub(crate) struct FileState {
    durable: Sparse,
    visible: Sparse,
    unsynced: Vec<Write>,
    /// The number of all writes until now.
    writes: u64,
    /// The durable writes in order, if the disk records them.
    confirmed: Vec<ConfirmedWrite>,
}

/// A write whose sync has completed.
#[derive(Debug)]
struct ConfirmedWrite {
    at: Duration,
    range: Range<u64>,
    /// The bytes that the write has replaced.
    before: Vec<u8>,
}

#[derive(Clone, Debug)]
struct Write {
    number: u64,
    offset: u64,
    bytes: Arc<[u8]>,
}

/// The effect of a loss of power on a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PowerLossOutcome {
    pub(crate) lost_bytes: u64,
    /// Number of writes that are partly durable.
    pub(crate) torn_writes: u64,
}

impl FileState {
    pub(crate) fn len(&self) -> u64 {
        self.visible.len()
    }

    pub(crate) fn read(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let read = self.visible.read(offset, length);
        read.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }

    pub(crate) fn write(&mut self, offset: u64, bytes: &[u8]) {
        self.visible.write(offset, bytes);
        self.writes += 1;
        self.unsynced.push(Write { number: self.writes, offset, bytes: bytes.into() });
    }

    /// The number of the last write. A sync that begins now covers all writes up to it.
    pub(crate) fn last_write(&self) -> u64 {
        self.writes
    }

    /// Makes all writes up to number `last` durable. If `now` is given, records them as confirmed at that time.
    pub(crate) fn sync(&mut self, last: u64, now: Option<Duration>) {
        for write in self.take_unsynced(last) {
            if let Some(at) = now {
                self.record(&write, at);
            }
            self.durable.write(write.offset, &write.bytes);
        }
    }

    fn record(&mut self, write: &Write, at: Duration) {
        let range = write.offset..write.offset + write.bytes.len() as u64;
        // Extends the file with zeros, so that the whole range can be read.
        self.durable.write(range.end, &[]);
        let before = self.durable.read(range.start, write.bytes.len()).unwrap_or_default();
        // Preallocation changes nothing that could be lost.
        if *before != *write.bytes {
            self.confirmed.push(ConfirmedWrite { at, range, before });
        }
    }

    /// The end of the data that was confirmed until this time.
    pub(crate) fn end_of_data(&self, until: Duration) -> u64 {
        let spared = self.confirmed_after(until);
        let mut places = self.durable.nonzero_offsets().into_iter();
        let last = places.rfind(|at| !spared.iter().any(|it| it.contains(at)));
        last.map_or(0, |at| at + 1)
    }

    fn confirmed_after(&self, time: Duration) -> Vec<Range<u64>> {
        let later = self.confirmed.iter().filter(|it| it.at > time);
        later.map(|it| it.range.clone()).collect()
    }

    pub(crate) fn truncate(&mut self, length: u64) {
        self.durable.truncate(length);
        self.visible.truncate(length);
        self.confirmed.retain(|it| it.range.start < length);
    }

    /// Replaces durable bytes, except those that were confirmed after this time. Returns whether any has changed.
    pub(crate) fn overwrite(&mut self, offset: u64, bytes: &[u8], spared_after: Duration) -> bool {
        let spared = self.confirmed_after(spared_after);
        let mut has_changed = false;
        for (at, &byte) in (offset..self.durable.len()).zip(bytes) {
            if !spared.iter().any(|it| it.contains(&at)) {
                has_changed |= self.durable.read(at, 1).is_some_and(|it| it != [byte]);
                self.durable.write(at, &[byte]);
            }
        }
        self.visible = self.durable.clone();
        has_changed
    }

    /// Undoes at most `max_writes` writes, beginning with the last one that covered `byte`. Writes that were confirmed
    /// after `spared_after` stay. Returns how many of them have changed the file.
    pub(crate) fn drop_writes(&mut self, byte: u64, max_writes: usize, spared_after: Duration) -> usize {
        let old = self.confirmed.partition_point(|it| it.at <= spared_after);
        let Some(first) = self.confirmed[..old].iter().rposition(|it| it.range.contains(&byte)) else {
            return 0;
        };
        let mut dropped = 0;
        for index in (first..old).take(max_writes).rev() {
            let write = self.confirmed.remove(index);
            dropped += usize::from(self.overwrite(write.range.start, &write.before, spared_after));
        }
        dropped
    }

    /// Marks all writes up to this one as never durable, although they can be read.
    pub(crate) fn forget_unsynced(&mut self, last: u64) {
        drop(self.take_unsynced(last));
    }

    fn take_unsynced(&mut self, last: u64) -> Vec<Write> {
        let covered = self.unsynced.partition_point(|write| write.number <= last);
        self.unsynced.drain(..covered).collect()
    }

    /// Loses unsynced writes, except the sectors for which `keeps` returns true.
    pub(crate) fn lose_power(&mut self, mut keeps: impl FnMut() -> bool) -> PowerLossOutcome {
        let mut outcome = PowerLossOutcome::default();
        for write in std::mem::take(&mut self.unsynced) {
            let mut kept = 0;
            let mut at = 0;
            while at < write.bytes.len() {
                let place = write.offset + at as u64;
                // At most one sector.
                let to_boundary = usize::try_from(SECTOR_BYTES - place % SECTOR_BYTES).unwrap_or(usize::MAX);
                let end = write.bytes.len().min(at + to_boundary);
                if keeps() {
                    self.durable.write(place, &write.bytes[at..end]);
                    kept += end - at;
                }
                at = end;
            }
            outcome.lost_bytes += (write.bytes.len() - kept) as u64;
            if kept != 0 && kept != write.bytes.len() {
                outcome.torn_writes += 1;
            }
        }
        self.visible = self.durable.clone();
        outcome
    }

    /// The file with only its durable content.
    pub(crate) fn as_durable(&self) -> FileState {
        FileState { durable: self.durable.clone(), visible: self.durable.clone(), ..FileState::default() }
    }

    pub(crate) fn has_data(&self) -> bool {
        !self.durable.nonzero_offsets().is_empty()
    }

    /// Flips a bit in a byte that is not zero. Returns the byte's position.
    pub(crate) fn flip_bit(&mut self, rng: &mut impl RngExt) -> Option<u64> {
        let places = self.durable.nonzero_offsets();
        if places.is_empty() {
            return None;
        }
        let at = places[rng.random_range(0..places.len())];
        let mask = 1 << rng.random_range(0..8);
        self.flip(at, mask)?;
        Some(at)
    }

    /// Flips the bits of a mask in a byte; `None` if the file is too short.
    pub(crate) fn flip(&mut self, at: u64, mask: u8) -> Option<()> {
        let visible = self.visible.read(at, 1)?[0];
        self.visible.write(at, &[visible ^ mask]);
        // Unsynced data has no durable content to damage.
        if let Some(durable) = self.durable.read(at, 1) {
            self.durable.write(at, &[durable[0] ^ mask]);
        }
        Some(())
    }

    /// The readable content.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        let length = usize::try_from(self.len()).unwrap_or(usize::MAX);
        self.visible.read(0, length).unwrap_or_default()
    }
}
