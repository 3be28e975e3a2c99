//! Checks the conventions of this repository by reading its files. Needs neither the program nor a cluster.

use std::path::Path;

mod imports;
mod links;
mod tidy;

/// The root of the repository.
fn root() -> &'static Path {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    root.expect("this package is in tests/conventions")
}
