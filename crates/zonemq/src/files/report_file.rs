//! Reads and writes the files with the results of experiments.

use std::fs;
use std::os::unix::fs::MetadataExt;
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
        Failure::Usage(format!("{name} is not the report of a run: `zonemq run SCENARIO --report FILE` writes one"))
    })
}

/// Refuses an output that would replace a file which a person has written: one of the command's `inputs`, or any
/// scenario, lesson or queue file.
pub(crate) fn check_output(output: &Path, inputs: impl IntoIterator<Item = impl AsRef<Path>>) -> Result<(), Failure> {
    let is_source = |extension: &str| {
        let ending = output.extension();
        ending.is_some_and(|it| it.eq_ignore_ascii_case(extension)) && output.is_file()
    };
    if ["toml", "conf"].into_iter().any(is_source) || inputs.into_iter().any(|it| is_same(it.as_ref(), output)) {
        return Err(Failure::Usage(format!(
            "the output would replace {}: choose another file for it",
            output.display()
        )));
    }
    Ok(())
}

/// Whether two paths lead to the same existing file, also through links.
pub(crate) fn is_same(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| {
        let file = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        Some((file.dev(), file.ino()))
    };
    identity(one).is_some_and(|it| Some(it) == identity(other))
}

/// Like [`is_same`], for files that may not exist yet.
pub(crate) fn will_be_same(one: &Path, other: &Path) -> bool {
    let resolved =
        |path: &Path| Some(std::path::absolute(path).ok()?.parent()?.canonicalize().ok()?.join(path.file_name()?));
    is_same(one, other) || (!one.exists() && resolved(one).is_some_and(|it| Some(it) == resolved(other)))
}

/// Creates or replaces a file.
pub(crate) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    fs::write(path, text).with_context(|| format!("{} cannot be written", path.display()))
}
