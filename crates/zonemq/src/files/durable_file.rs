//! Small files that must survive a power failure.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use zonemq_world::give_to_folder_owner;
use zonemq_world::real::{FileSystem, or_fsync};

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
