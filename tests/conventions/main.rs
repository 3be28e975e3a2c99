//! Checks the conventions of this repository by reading its files. Needs neither the program nor a cluster.

use std::fs;
use std::path::{Path, PathBuf};

mod crate_layers;
mod imports;
mod links;
mod suites;
mod tidy;

/// Folders whose files are not part of the repository.
const SKIPPED_FOLDERS: [&str; 4] = [".git", ".tools", "node_modules", "target"];

/// The root of the repository.
fn root() -> &'static Path {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    root.expect("this package is in tests/conventions")
}

/// All files with this extension below a folder, sorted.
fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("a readable folder") {
        let entry = entry.expect("a readable entry");
        let path = entry.path();
        // A symbolic link to a folder is not followed.
        if entry.file_type().expect("a known type").is_dir() {
            if !SKIPPED_FOLDERS.iter().any(|name| path.ends_with(name)) {
                found.extend(files(&path, extension));
            }
        } else if path.extension().is_some_and(|it| it == extension) {
            found.push(path);
        }
    }
    found.sort();
    found
}
