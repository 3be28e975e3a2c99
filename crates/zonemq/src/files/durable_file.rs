//! Small files that must survive a power failure.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::Context;
use serde::de::DeserializeOwned;
use zonemq_world::give_to_folder_owner;
use zonemq_world::real::{FileSystem, or_fsync};

use crate::failure::Failure;

/// Replaces the contents of a file atomically and durably. Only the owner of the folder can read it.
pub(crate) fn replace(disk: &FileSystem, file: &Path, text: &str) -> io::Result<()> {
    let new = file.with_added_extension("new");
    // An interrupted write may have left a file of another user.
    let _ = fs::remove_file(&new);
    let mut private = OpenOptions::new();
    private.write(true).truncate(true).mode(0o600);
    let mut written = open_or_create(&private, &new)?;
    written.write_all(text.as_bytes())?;
    or_fsync(written.sync_all(), &written)?;
    fs::rename(&new, file)?;
    let folder = file.parent().unwrap_or(Path::new("/"));
    disk.sync_folder(folder)
}

/// Like [`replace`], with an error that names the file.
pub(crate) fn write(disk: &FileSystem, file: &Path, text: &str) -> anyhow::Result<()> {
    replace(disk, file, text).with_context(|| format!("{} cannot be written", file.display()))
}

/// The JSON in a file; `None` if there is no such file. If the JSON is invalid, the error message has the file's name
/// followed by `invalid`.
pub(crate) fn read_json<T: DeserializeOwned>(file: &Path, invalid: &str) -> Result<Option<T>, Failure> {
    let shown = file.display();
    let text = match fs::read(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.with_context(|| format!("{shown} cannot be read"))?,
    };
    let parsed = serde_json::from_slice(&text).map(Some);
    parsed.map_err(|error| Failure::Usage(format!("{shown} {invalid}: {error}")))
}

/// Treats the error "not found" of a removal as success.
pub(crate) fn ignore_missing(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Opens a file with these options. If it does not exist, it is created, and belongs to the owner of its folder.
pub(crate) fn open_or_create(options: &OpenOptions, path: &Path) -> io::Result<File> {
    match options.clone().create_new(true).open(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => options.open(path),
        Err(error) => Err(error),
        Ok(created) => {
            give_to_folder_owner(&created, path);
            Ok(created)
        }
    }
}
