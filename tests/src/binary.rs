//! Finds and runs the `zonemq` program under test.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

/// These name no cluster. With the last two, all tests can be run with queue groups.
const INHERITED: [&str; 5] =
    ["ZONEMQ_BIN", "ZONEMQ_SIM_BIN", "ZONEMQ_LOG", "ZONEMQ_QUEUE_GROUPS", "ZONEMQ_SPREAD_QUEUES"];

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

/// Cargo names the program to the tests of its package. For other executables, it is in the nearest folder above them
/// that has one: how deep they lie depends on the version of cargo.
fn in_target_folder() -> PathBuf {
    if let Some(named) = std::env::var_os("CARGO_BIN_EXE_zonemq") {
        return named.into();
    }
    let this = std::env::current_exe().expect("the path of this executable");
    let mut programs = this.ancestors().map(|folder| folder.join("zonemq"));
    let nearest = programs.find(|it| it.is_file());
    nearest.unwrap_or_else(|| this.with_file_name("zonemq"))
}

/// `zonemq`, without the settings of whoever runs the tests.
pub fn command() -> Command {
    command_of(path())
}

/// Another program, without these settings. They could name a real cluster, which a test would then change.
pub fn command_of(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if (text.starts_with("ZONEMQ_") || text.starts_with("AWS_")) && !INHERITED.contains(&&*text) {
            command.env_remove(name);
        }
    }
    command
}

/// Runs `zonemq` with these arguments to its end.
pub fn run(arguments: &[&str]) -> Output {
    run_of(path(), arguments)
}

/// Runs another program to its end.
pub fn run_of(program: &Path, arguments: &[&str]) -> Output {
    command_of(program).args(arguments).stdin(Stdio::null()).output().expect("zonemq can be started")
}

/// The arguments in a command line that needs no quotes.
pub fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// What a program has printed to standard error.
pub fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Asserts that a command has ended with the exit code of a usage error, and that its message contains this text.
#[track_caller]
pub fn assert_usage_error(output: &Output, part: &str) {
    assert_eq!(output.status.code(), Some(2), "{part}: {output:?}");
    assert!(errors(output).contains(part), "{part}: {output:?}");
}
