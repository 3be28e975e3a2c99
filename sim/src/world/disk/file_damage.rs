//! Damage to one file. It is mostly aimed at the end of the log and at the latest vote, because no later data proves
//! that they existed.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use zonemq_scenario::{DiskSettings, Kind};
use zonemq_wal::{Record, RegionKind, regions};

use super::file::FileState;
use super::{DiskState, SimDisk, is_end_mark, is_log};

/// The sizes of a sector, and of a block of the file system.
const BLOCK_BYTES: [u16; 2] = [512, 4096];
/// Damage changes nothing if its place is spared or already zero, so other places are tried.
const ATTEMPTS: usize = 50;

/// A byte of a file.
struct Place {
    path: PathBuf,
    byte: u64,
    /// How this place was chosen, for the description of the damage.
    aim: &'static str,
}

impl SimDisk {
    /// From now on, files remember when each write became durable, and what it replaced.
    pub(crate) fn record_confirmed_writes(&self) {
        self.locked().records_writes = true;
    }

    /// How much longer a sync takes than on a disk of normal speed.
    pub(crate) fn extra_sync_time(&self) -> Duration {
        let normal = Duration::from_millis(DiskSettings::default().sync_millis);
        self.sync_time().unwrap_or_default().saturating_sub(normal)
    }

    /// The segments of the log that have a header, in order.
    pub(crate) fn segments(&self) -> Vec<PathBuf> {
        let segments = self
            .files()
            .into_iter()
            .filter_map(|(path, bytes)| regions(path.file_name()?.to_str()?, &bytes.into()).map(|_| path));
        segments.collect()
    }

    /// The newest file of the log, and the end of its durable data.
    pub(crate) fn log_end(&self) -> Option<(PathBuf, u64)> {
        let state = self.locked();
        let (path, file) = state.newest_segments().next()?;
        Some((path.clone(), file.end_of_data(Duration::MAX)))
    }

    /// Cuts a file off at this length.
    pub(crate) fn truncate(&self, path: &Path, length: u64) {
        let mut state = self.locked();
        let number = state.names.get(path).copied();
        if let Some(file) = number.and_then(|it| state.files.get_mut(&it)) {
            file.truncate(length);
        }
    }

    /// Damages a file after a loss of power, and describes the damage. Writes that were confirmed after this time are
    /// spared, unless the file is truncated or lost.
    pub(crate) fn damage_a_file(&self, kind: Kind, spared_after: Duration) -> Option<String> {
        let mut state = self.locked();
        self.random.draw(|rng| {
            let kind = match kind {
                Kind::FileDamaged => *Kind::FILE_DAMAGES.choose(rng)?,
                kind => kind,
            };
            let spared_after = match kind {
                Kind::FileTruncated | Kind::FileLost => Duration::MAX,
                _ => spared_after,
            };
            let description = (0..ATTEMPTS).find_map(|_| {
                let place = match rng.random_range(0..10) {
                    0..5 => state.end_of_log(spared_after, rng),
                    5..7 => state.latest_vote(),
                    _ => state.any_place(rng),
                }?;
                let damage = state.damage(kind, &place, spared_after, rng)?;
                Some(format!("{} {damage} ({})", place.path.display(), place.aim))
            })?;
            for counter in kind.evidence().iter().chain(Kind::FileDamaged.evidence()) {
                self.coverage.add(counter, 1);
            }
            Some(description)
        })
    }
}

impl DiskState {
    /// The files of the log and the snapshots, ordered by name.
    fn data_files(&self) -> impl DoubleEndedIterator<Item = (&PathBuf, &FileState)> {
        let has_data = |folder: &Path| is_log(folder) || folder.ends_with("snapshots");
        self.names
            .iter()
            .filter(move |(path, _)| path.ancestors().any(has_data))
            .filter_map(|(path, number)| Some((path, self.files.get(number)?)))
    }

    fn newest_segments(&self) -> impl Iterator<Item = (&PathBuf, &FileState)> {
        let files = self.data_files().rev();
        files.filter(|(path, _)| path.extension().is_some_and(|it| it == "log"))
    }

    fn end_of_log(&self, spared_after: Duration, rng: &mut impl RngExt) -> Option<Place> {
        let (path, file) = self.newest_segments().next()?;
        let last = file.end_of_data(spared_after).checked_sub(1)?;
        let farthest = *[0, 512, 4096, 16_384].choose(rng)?;
        Some(Place { path: path.clone(), byte: last - rng.random_range(0..=last.min(farthest)), aim: "end of the log" })
    }

    fn latest_vote(&self) -> Option<Place> {
        self.newest_segments().find_map(|(path, file)| {
            let regions = regions(path.file_name()?.to_str()?, &file.bytes().into())?;
            let mut votes = regions.iter().filter(|it| matches!(it.what, RegionKind::Record(Record::Vote { .. })));
            // The first of the vote's two copies.
            let vote = votes.nth_back(1)?;
            Some(Place { path: path.clone(), byte: vote.bytes.start as u64, aim: "latest vote" })
        })
    }

    fn any_place(&self, rng: &mut impl RngExt) -> Option<Place> {
        let files: Vec<_> = self.data_files().collect();
        let &(path, file) = files.choose(rng)?;
        let end = file.end_of_data(Duration::MAX);
        let (byte, aim) = if end == 0 || rng.random_ratio(1, 4) {
            (0, "first block")
        } else {
            (rng.random_range(0..end), "any place")
        };
        Some(Place { path: path.clone(), byte, aim })
    }

    /// Random bytes, or a block of another file, which can have valid checksums.
    fn foreign_block(&self, target: &Path, size: u16, rng: &mut impl RngExt) -> Vec<u8> {
        let source = self.any_place(rng).filter(|it| it.path != target && rng.random_bool(0.5));
        let copied = source.and_then(|Place { path, byte, .. }| {
            let file = self.files.get(self.names.get(&path)?)?;
            file.read(byte - byte % u64::from(size), size.into()).ok()
        });
        copied.unwrap_or_else(|| (0..size).map(|_| rng.random()).collect())
    }

    /// Damages the file at this place, and describes the damage. Returns `None` if the file is unchanged.
    fn damage(&mut self, kind: Kind, place: &Place, spared_after: Duration, rng: &mut impl RngExt) -> Option<String> {
        let path = &place.path;
        let byte = place.byte;
        let size = *BLOCK_BYTES.choose(rng)?;
        let block = byte - byte % u64::from(size);
        let (filling, content) = match kind {
            Kind::BlockOverwritten => (self.foreign_block(path, size, rng), "foreign bytes"),
            _ => (vec![0; size.into()], "zeros"),
        };
        let file = self.files.get_mut(self.names.get(path)?)?;
        match kind {
            // Both end marks are removed. The node must then handle the damage of earlier faults without a mark, as
            // after an upgrade.
            Kind::FileLost if is_end_mark(path) => {
                self.names.retain(|name, _| !is_end_mark(name));
                self.durable_names.retain(|name, _| !is_end_mark(name));
                Some("is lost with the other mark".to_owned())
            }
            Kind::FileLost => {
                self.names.remove(path);
                self.durable_names.remove(path);
                Some("is lost".to_owned())
            }
            Kind::FileTruncated => {
                let length = *[byte, block].choose(rng)?;
                (length < file.len()).then(|| {
                    file.truncate(length);
                    format!("is truncated to {length} bytes")
                })
            }
            Kind::WritesDropped => {
                let max_writes = if rng.random_ratio(1, 4) { 1 } else { usize::MAX };
                let count = file.drop_writes(byte, max_writes, spared_after);
                (count > 0).then(|| format!("lacks {count} of its writes, the first at byte {byte}"))
            }
            Kind::BlockZeroed | Kind::BlockOverwritten => {
                file.overwrite(block, &filling, spared_after).then(|| format!("has {size} {content} at byte {block}"))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::SimRandom;
    use crate::world::coverage::Coverage;
    use crate::world::disk::PowerLoss;

    /// A file whose writes of 300 bytes were confirmed after 1, 2 and 3 seconds.
    fn three_writes() -> FileState {
        let mut file = FileState::default();
        for number in 1..=3 {
            file.write(file.len(), &[number; 300]);
            file.sync(file.last_write(), Some(Duration::from_secs(number.into())));
        }
        file
    }

    /// The content of that file after the damage and another loss of power.
    fn damaged(kind: Kind, seed: u64, spared_after: Duration) -> Option<Vec<u8>> {
        let disk = SimDisk::new(SimRandom::new(seed, "disk"), &Coverage::default());
        disk.locked().files.insert(0, three_writes());
        disk.locked().rename(vec![("/data/log/1.log".into(), Some(0))]);
        disk.write_back();
        disk.damage_a_file(kind, spared_after).unwrap();
        disk.lose_power(PowerLoss::LosesUnsynced);
        disk.locked().files.get(&0).map(FileState::bytes)
    }

    #[test]
    fn bad_blocks_and_dropped_writes_spare_only_the_writes_within_the_window() {
        let intact = three_writes().bytes();
        for kind in [Kind::BlockZeroed, Kind::BlockOverwritten, Kind::WritesDropped] {
            for seed in 0..20 {
                let bytes = damaged(kind, seed, Duration::from_secs(2)).unwrap();
                assert_ne!(bytes[..600], intact[..600], "{kind}");
                assert_eq!(bytes[600..], intact[600..], "{kind}");
            }
            let mut without_window = (0..20).filter_map(|seed| damaged(kind, seed, Duration::MAX));
            assert!(without_window.any(|it| it[600..] != intact[600..]), "{kind}");
        }
    }

    #[test]
    fn truncation_and_loss_of_a_file_spare_nothing() {
        assert_eq!(damaged(Kind::FileLost, 1, Duration::ZERO), None);
        let rest = damaged(Kind::FileTruncated, 1, Duration::ZERO).unwrap();
        assert!(rest.len() < 900 && three_writes().bytes().starts_with(&rest));
    }

    #[test]
    fn truncated_data_does_not_return_when_the_file_grows() {
        let mut file = three_writes();
        file.truncate(1);
        file.write(3, &[9]);
        assert_eq!(file.bytes(), [1, 0, 0, 9]);
    }

    #[test]
    fn dropped_write_leaves_the_previous_content() {
        let mut file = three_writes();
        file.write(299, &[9, 9]);
        file.sync(file.last_write(), Some(Duration::from_secs(4)));
        assert_eq!(file.drop_writes(300, 1, Duration::MAX), 1);
        assert_eq!(file.bytes(), three_writes().bytes());
    }
}
