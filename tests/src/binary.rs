//! Finds and runs the `zonemq` program under test.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

/// The path in `ZONEMQ_BIN`, or else the `zonemq` that cargo built in the profile of the running executable.
pub fn path() -> &'static Path {
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        let path = std::env::var_os("ZONEMQ_BIN").map_or_else(in_target_folder, PathBuf::from);
        assert!(
            path.is_file(),
            "{} does not exist: run `cargo build -p zonemq`, or set ZONEMQ_BIN to the program",
            path.display()
        );
        path
    });
    &PATH
}

/// Tests are in `<target>/<profile>/deps/`, and programs are one folder above.
fn in_target_folder() -> PathBuf {
    let this = std::env::current_exe().expect("the path of this executable");
    let mut folders = this.ancestors().skip(1);
    let folder = folders.find(|folder| !folder.ends_with("deps"));
    folder.expect("a target folder").join("zonemq")
}

/// Runs `zonemq` with these arguments to its end.
pub fn run(arguments: &[&str]) -> Output {
    run_of(path(), arguments)
}

/// Runs another program to its end.
pub fn run_of(program: &Path, arguments: &[&str]) -> Output {
    Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .expect("zonemq can be started")
}
