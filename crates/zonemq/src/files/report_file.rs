//! Reads and writes the files with the results of experiments.

use std::fs;
use std::path::Path;

use anyhow::Context;
use zonemq_report::Timeline;

use crate::failure::Failure;
use crate::files::text_file;

/// A report limits its requests and messages, and stays far below this size.
const MAX_BYTES: u64 = 256 << 20;

/// Reads the run from its report.
pub(crate) fn read(path: &Path) -> Result<Timeline, Failure> {
    let name = path.display();
    let page = text_file::read_lossy(path, MAX_BYTES)
        .map_err(|error| Failure::Usage(format!("{name} cannot be read: {error}")))?;
    zonemq_report::read(&page).ok_or_else(|| {
        Failure::Usage(format!(
            "{name} is not the report of a run: `zonemq run SCENARIO --report FILE` writes one"
        ))
    })
}

/// Creates or replaces a file.
pub(crate) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    fs::write(path, text).with_context(|| format!("{} cannot be written", path.display()))
}
