//! Checks the dependencies between crates, direct use of I/O and clocks, and the length, header and name of each file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::crate_layers::{ALLOWED_DEPENDENCIES, TEST_SUPPORT, WIRE_SAMPLES};
use crate::{files, root};

/// Crates that are functions over data: no runtime, no socket, no randomness, no logging.
const PURE: [&str; 17] = [
    "zonemq-cloudwatch",
    "zonemq-admin",
    "zonemq-faults",
    "zonemq-contracts",
    "zonemq-recording",
    "zonemq-filter",
    "zonemq-history",
    "zonemq-keys",
    "zonemq-lessons",
    "zonemq-operator",
    "zonemq-policy",
    "zonemq-queue",
    "zonemq-report",
    "zonemq-scenario",
    "zonemq-signature",
    "zonemq-sns",
    "zonemq-sqs",
];
const NOT_IN_PURE: [&str; 9] =
    ["axum", "hyper", "hyper-util", "nix", "openraft", "rand", "reqwest", "tokio", "tracing"];

/// Dependencies that one crate hides from all others.
const WRAPPED: [(&str, &str); 3] =
    [("jsonschema", "zonemq-contracts"), ("openraft", "zonemq-raft"), ("bincode", "zonemq-raft")];

/// I/O, time and randomness that bypass `world`, which the simulator could not control.
const DIRECT_IO: [&str; 14] = [
    "std::env",
    "std::fs",
    "std::net::Tcp",
    "std::net::Udp",
    "std::process",
    "std::thread",
    "std::time::Instant",
    "spawn_blocking",
    "std::time::SystemTime",
    "rand::",
    "tokio::fs",
    "tokio::net",
    "tokio::process",
    "tokio::signal",
];
const MAY_USE_DIRECT_IO: &[&str] = &[
    WIRE_SAMPLES,
    "zonemq",
    "zonemq-bench",
    "zonemq-checks",
    "zonemq-conventions",
    "zonemq-ministack",
    "zonemq-sim",
    "zonemq-sim-determinism",
    "zonemq-test",
    "zonemq-tests",
    "zonemq-trigger",
    "zonemq-workload",
];
const REAL_WORLD_FILES: [&str; 2] = ["crates/world/src/real.rs", "crates/world/src/real/tcp.rs"];

const MAX_FILE_LINES: usize = 500;
const GENERIC_NAMES: [&str; 7] = ["common", "helper", "helpers", "manager", "misc", "util", "utils"];

const MACHINE_SPECIFIC_PATHS: [&str; 3] = ["/home/", "/root/", "/work/"];
const THIS_FILE: &str = "tests/conventions/tidy.rs";

/// One of our crates, as cargo sees it.
struct Crate {
    name: String,
    folder: PathBuf,
    /// Names of what it depends on, with the kind: `None` for normal dependencies.
    dependencies: Vec<(String, Option<String>)>,
}

fn our_crates() -> Vec<Crate> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--no-deps", "--offline"])
        .current_dir(root())
        .output()
        .expect("cargo metadata runs");
    assert!(output.status.success(), "cargo metadata: {output:?}");
    let metadata: Value = serde_json::from_slice(&output.stdout).expect("cargo prints JSON");
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    metadata["packages"]
        .as_array()
        .expect("a list of packages")
        .iter()
        .map(|package| Crate {
            name: text(&package["name"]),
            folder: Path::new(&text(&package["manifest_path"]))
                .parent()
                .expect("a manifest lies in a folder")
                .to_path_buf(),
            dependencies: package["dependencies"]
                .as_array()
                .expect("a list of dependencies")
                .iter()
                .map(|dependency| {
                    let kind = dependency["kind"].as_str().map(str::to_owned);
                    (text(&dependency["name"]), kind)
                })
                .collect(),
        })
        .collect()
}

fn relative(path: &Path) -> String {
    path.strip_prefix(root()).unwrap_or(path).display().to_string()
}

/// The lines of a file without comments, numbered from 1.
fn code_lines(path: &Path) -> Vec<(usize, String)> {
    fs::read_to_string(path)
        .expect("a readable source file")
        .lines()
        .enumerate()
        .map(|(index, line)| {
            let code = line.split("//").next().unwrap_or_default();
            (index + 1, code.to_owned())
        })
        .collect()
}

/// Whether a file holds tests only: those may write files and open sockets.
fn is_test_file(path: &Path) -> bool {
    path.components().any(|part| part.as_os_str() == "tests" || part.as_os_str() == "tests.rs")
}

fn assert_none(what: &str, found: &[String]) {
    assert!(found.is_empty(), "{what}:\n  {}", found.join("\n  "));
}

#[test]
fn crates_depend_only_on_lower_layers() {
    let allowed: BTreeMap<&str, &[&str]> = ALLOWED_DEPENDENCIES.iter().copied().collect();
    let crates = our_crates();
    let ours: BTreeSet<&str> = crates.iter().map(|known| known.name.as_str()).collect();
    assert_eq!(ours, allowed.keys().copied().collect(), "every crate must be listed here and in crates/README.md");
    let wrong: Vec<String> = crates
        .iter()
        .flat_map(|from| {
            let is_for_tests = |to: &str, kind: Option<&str>| {
                let is_end_to_end = from.name == "zonemq" && TEST_SUPPORT.contains(&to);
                kind == Some("dev") && (is_end_to_end || to == WIRE_SAMPLES)
            };
            from.dependencies
                .iter()
                .filter(move |(to, kind)| !is_for_tests(to, kind.as_deref()))
                .map(|(to, _)| to.as_str())
                .filter(|to| ours.contains(to) && !allowed[from.name.as_str()].contains(to))
                .map(|to| format!("{} -> {to}", from.name))
        })
        .collect();
    assert_none("forbidden dependencies", &wrong);
}

#[test]
fn pure_crates_have_no_runtime_network_or_random_dependencies() {
    let wrong: Vec<String> = our_crates()
        .iter()
        .filter(|known| PURE.contains(&known.name.as_str()))
        .flat_map(|known| {
            known
                .dependencies
                .iter()
                .filter(|(to, kind)| kind.is_none() && NOT_IN_PURE.contains(&to.as_str()))
                .map(|(to, _)| format!("{} -> {to}", known.name))
        })
        .collect();
    assert_none("pure crates with impure dependencies", &wrong);
}

#[test]
fn wrapped_libraries_are_dependencies_of_one_crate_only() {
    let wrong: Vec<String> = our_crates()
        .iter()
        .flat_map(|known| {
            WRAPPED
                .iter()
                // Tests may measure what the codec makes of a value.
                .filter(|(hidden, owner)| {
                    let mut named = known.dependencies.iter();
                    known.name != *owner && named.any(|(to, kind)| kind.is_none() && to == hidden)
                })
                .map(|(hidden, _)| format!("{} -> {hidden}", known.name))
        })
        .collect();
    assert_none("wrapped libraries that other crates use", &wrong);
}

#[test]
fn server_crates_use_io_time_and_randomness_only_through_the_world_trait() {
    let mut wrong = Vec::new();
    for known in our_crates() {
        if MAY_USE_DIRECT_IO.contains(&known.name.as_str()) {
            continue;
        }
        for file in files(&known.folder.join("src"), "rs") {
            if is_test_file(&file) || REAL_WORLD_FILES.contains(&relative(&file).as_str()) {
                continue;
            }
            // By convention, unit tests are at the end of a file.
            for (number, line) in code_lines(&file).into_iter().take_while(|(_, line)| !line.contains("#[cfg(test)]")) {
                for name in DIRECT_IO {
                    if line.contains(name) {
                        wrong.push(format!("{}:{number}: {name}", relative(&file)));
                    }
                }
                // `use std::time::{Duration, Instant}` hides from the names above.
                if line.contains("std::time::{") && (line.contains("Instant") || line.contains("SystemTime")) {
                    wrong.push(format!("{}:{number}: a clock of std::time", relative(&file)));
                }
            }
        }
    }
    assert_none("code that bypasses crates/world", &wrong);
}

#[test]
fn only_its_crate_and_the_program_that_calls_it_name_ministack() {
    let may_name = ["ministack", "zonemq"].map(|it| root().join("crates").join(it));
    let wrong: Vec<String> = files(&root().join("crates"), "rs")
        .into_iter()
        .filter(|file| !may_name.iter().any(|it| file.starts_with(it)))
        .filter(|file| fs::read_to_string(file).expect("readable").contains("MiniStack"))
        .map(|file| relative(&file))
        .collect();
    assert_none("files that name MiniStack", &wrong);
}

#[test]
fn no_rust_file_exceeds_500_lines() {
    let wrong: Vec<String> = files(root(), "rs")
        .into_iter()
        .filter_map(|file| {
            let lines = fs::read_to_string(&file).expect("readable").lines().count();
            (lines > MAX_FILE_LINES).then(|| format!("{}: {lines} lines", relative(&file)))
        })
        .collect();
    assert_none("too long", &wrong);
}

#[test]
fn every_rust_file_starts_with_a_module_comment() {
    let wrong: Vec<String> = files(root(), "rs")
        .into_iter()
        .filter(|file| !is_test_file(file) || file.starts_with(root().join("tests")))
        .filter(|file| !fs::read_to_string(file).expect("readable").starts_with("//!"))
        .map(|file| relative(&file))
        .collect();
    assert_none("files without a module comment", &wrong);
}

#[test]
fn every_test_file_is_declared_as_a_module() {
    let folder = root().join("tests/end_to_end");
    let program = fs::read_to_string(folder.join("main.rs")).expect("readable");
    let forgotten: Vec<String> = files(&folder, "rs")
        .iter()
        // Files in subfolders are declared by their parent modules.
        .filter(|file| file.parent() == Some(folder.as_path()))
        .filter_map(|file| file.file_stem()?.to_str())
        .filter(|stem| *stem != "main" && !program.contains(&format!("mod {stem};")))
        .map(str::to_owned)
        .collect();
    assert_none("main.rs does not name the module", &forgotten);
}

#[test]
fn no_file_has_a_generic_name_such_as_utils() {
    let wrong: Vec<String> = files(root(), "rs")
        .into_iter()
        .filter(|file| {
            file.file_stem().is_some_and(|stem| stem.to_str().is_none_or(|stem| GENERIC_NAMES.contains(&stem)))
        })
        .map(|file| relative(&file))
        .collect();
    assert_none("files with generic names", &wrong);
}

#[test]
fn no_source_file_contains_a_machine_specific_path() {
    let wrong: Vec<String> = files(root(), "rs")
        .into_iter()
        .filter(|file| relative(file) != THIS_FILE)
        .flat_map(|file| {
            let name = relative(&file);
            code_lines(&file)
                .into_iter()
                .filter(|(_, line)| MACHINE_SPECIFIC_PATHS.iter().any(|path| line.contains(path)))
                .map(move |(number, _)| format!("{name}:{number}"))
        })
        .collect();
    assert_none("machine-specific paths", &wrong);
}
