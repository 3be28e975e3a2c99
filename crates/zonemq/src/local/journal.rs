//! The journal of the application: a line of JSON for each receive and delete, and for each start and end of a copy. Reports and
//! `zonemq trace` read it.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, Write};
use std::path::PathBuf;

use anyhow::Context;
use zonemq_report::application::{Event, EventKind};

use crate::files::durable_file;
use crate::http::now_millis;
use crate::local::cluster::DataFolder;

/// A full file replaces the one before it. It has the events of about 100,000 messages.
const MAX_BYTES: u64 = 32 << 20;

fn path(folder: &DataFolder) -> PathBuf {
    folder.application().join("journal.jsonl")
}

fn old_path(folder: &DataFolder) -> PathBuf {
    path(folder).with_added_extension("old")
}

fn open(folder: &DataFolder) -> io::Result<File> {
    durable_file::open_or_create(OpenOptions::new().append(true), &path(folder))
}

/// The writer of the journal.
#[derive(Debug)]
pub(crate) struct Journal {
    folder: DataFolder,
    file: File,
    bytes: u64,
    /// Whether an event was dropped, because the journal was full or could not be written.
    pub(crate) is_incomplete: bool,
}

impl Journal {
    pub(crate) fn open(folder: &DataFolder) -> anyhow::Result<Journal> {
        let opened = fs::create_dir_all(folder.application()).and_then(|()| open(folder));
        let file = opened.with_context(|| format!("{} cannot be written", path(folder).display()))?;
        let bytes = file.metadata().map_or(0, |it| it.len());
        Ok(Journal { folder: folder.clone(), file, bytes, is_incomplete: false })
    }

    pub(crate) fn add(&mut self, client: &str, kind: EventKind) {
        let event = Event { at_millis: now_millis(), client: client.to_owned(), kind };
        self.is_incomplete |= self.write(&event).is_err();
    }

    fn write(&mut self, event: &Event) -> io::Result<()> {
        if self.bytes > MAX_BYTES {
            self.is_incomplete |= old_path(&self.folder).exists();
            fs::rename(path(&self.folder), old_path(&self.folder))?;
            (self.file, self.bytes) = (open(&self.folder)?, 0);
        }
        let line = serde_json::to_string(event)? + "\n";
        self.bytes += line.len() as u64;
        self.file.write_all(line.as_bytes())
    }
}

/// The events in their order; none if the cluster has no journal.
pub(crate) fn read(folder: &DataFolder) -> Vec<Event> {
    let files = [old_path(folder), path(folder)].into_iter().filter_map(|path| File::open(path).ok());
    let lines = files.flat_map(|file| BufReader::new(file).lines().map_while(Result::ok));
    // The last line may be incomplete.
    lines.filter_map(|line| serde_json::from_str(&line).ok()).collect()
}
