//! Damage to stored data: flipped bits, and disks that are replaced or rolled back.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use rand::RngExt;

use super::file::FileState;
use super::{SimDisk, is_end_mark};

/// The state of a disk at a time.
#[derive(Debug)]
pub(crate) struct DiskSnapshot {
    files: BTreeMap<u64, FileState>,
    directories: BTreeSet<PathBuf>,
    names: BTreeMap<PathBuf, u64>,
}

impl SimDisk {
    /// Flips a durable bit outside of zero padding. Returns its position, if there is data.
    pub(crate) fn flip_bit(&self) -> Option<String> {
        let mut state = self.locked();
        let state = &mut *state;
        let mut written: Vec<(&PathBuf, u64)> = Vec::new();
        for (name, number) in &state.names {
            // End marks are left out, because the next mark would overwrite the damage at once.
            if state.files.get(number).is_some_and(FileState::has_data) && !is_end_mark(name) {
                written.push((name, *number));
            }
        }
        if written.is_empty() {
            return None;
        }
        let (name, number) = written[self.random.draw(|rng| rng.random_range(0..written.len()))];
        let file = state.files.get_mut(&number)?;
        let at = self.random.draw(|rng| file.flip_bit(rng))?;
        self.coverage.add("disk: bits flipped", 1);
        Some(format!("{}, byte {at}", name.display()))
    }

    /// Replaces the disk with an empty one. The node must not be running.
    pub(crate) fn replace(&self) {
        let mut state = self.locked();
        state.files.clear();
        state.directories.clear();
        state.names.clear();
        state.durable_names.clear();
        state.renamings.clear();
        self.coverage.add("disk: replaced", 1);
    }

    /// The state that would survive a loss of power now.
    pub(crate) fn durable(&self) -> DiskSnapshot {
        let state = self.locked();
        let names = state.durable_names.clone();
        let files = names.values().filter_map(|number| {
            let file = state.files.get(number)?;
            Some((*number, file.as_durable()))
        });
        DiskSnapshot { files: files.collect(), directories: state.directories.clone(), names }
    }

    /// Restores an earlier state. The node must not be running.
    pub(crate) fn roll_back(&self, past: &DiskSnapshot) {
        let mut state = self.locked();
        let files = past.files.iter();
        state.files = files.map(|(number, file)| (*number, file.as_durable())).collect();
        // The snapshot may come from another disk.
        let after_last = past.files.keys().next_back().map_or(0, |last| last + 1);
        state.next_file = state.next_file.max(after_last);
        state.directories.clone_from(&past.directories);
        state.names.clone_from(&past.names);
        state.durable_names.clone_from(&past.names);
        state.renamings.clear();
        self.coverage.add("disk: rolled back", 1);
    }

    /// Whether a file exists. This stands for the checks of `zonemq node` before a start, and takes no time.
    pub(crate) fn has(&self, path: &Path) -> bool {
        self.locked().names.contains_key(path)
    }

    /// All files with data other than zeros, and their content.
    pub(crate) fn files(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let state = self.locked();
        let files = state.names.iter().filter_map(|(name, number)| {
            let bytes = state.files.get(number)?.bytes();
            let holds_data = bytes.iter().any(|byte| *byte != 0);
            holds_data.then(|| (name.clone(), bytes))
        });
        files.collect()
    }

    /// Flips a bit of a file.
    pub(crate) fn flip(&self, path: &Path, byte: u64, bit: u8) -> io::Result<()> {
        let mut state = self.locked();
        let number = *state.names.get(path).ok_or(io::ErrorKind::NotFound)?;
        let file = state.files.get_mut(&number);
        let file = file.ok_or(io::ErrorKind::NotFound)?;
        file.flip(byte, 1 << bit).ok_or(io::ErrorKind::UnexpectedEof)?;
        self.coverage.add("disk: bits flipped", 1);
        Ok(())
    }
}
