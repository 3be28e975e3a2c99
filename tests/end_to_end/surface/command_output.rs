//! The JSON of all commands that have `--json`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::thread;

use serde_json::Value;
use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;

use super::content::Content;
use super::shape::Shape;

/// The name in the list, and the arguments. All have `--json`, except `events`, which prints nothing else.
const COMMANDS: &[(&str, &str)] = &[
    ("status --json", "status --json"),
    ("member status --json", "member status --json"),
    ("keys list --json", "keys list --json"),
    ("peek --json", "peek --json"),
    ("peek QUEUE --json", "peek QUEUE --json"),
    ("trace MESSAGE --json", "trace MESSAGE --json"),
    ("trace --correlation --json", "trace --correlation STORY --json"),
    ("events", "events"),
];
/// The same for a benchmark, which pushes other requests out of the log, and for faults. All fault commands print the
/// same keys.
const FAULTS: &[(&str, &str)] = &[
    ("bench --json", "bench mixed --fifo --clients 2 --duration 2s --json"),
    (INJECT, "fault partition leader rest --dry-run --json"),
    (INJECT, "fault isolate leader --dry-run --json"),
    (INJECT, "fault cut leader --dry-run --json"),
    (INJECT, "fault slow leader --latency 1ms --dry-run --json"),
    (INJECT, "fault half-open leader --dry-run --json"),
    (INJECT, "fault refuse leader --dry-run --json"),
    (INJECT, "fault slow-disk leader --fsync 1ms --dry-run --json"),
    (INJECT, "fault throttle-disk leader --bytes-per-second 1000000 --dry-run --json"),
    (INJECT, "fault chaos duplicate --dry-run --json"),
    (INJECT, "fault fail-service s3 --dry-run --json"),
    (INJECT, "fault full-disk leader --dry-run --json"),
    (INJECT, "fault clients-only leader --dry-run --json"),
    (INJECT, "fault disk-full leader --dry-run --json"),
    (INJECT, "fault cut-clients leader --dry-run --json"),
    (INJECT, "fault throttled-disk leader --bytes-per-second 1000000 --dry-run --json"),
    (INJECT, "fault lose-responses leader --dry-run --json"),
    (INJECT, "fault pause leader --dry-run --json"),
    (INJECT, "fault resume leader --dry-run --json"),
    (INJECT, "fault restart leader --dry-run --json"),
    (INJECT, "fault kill follower --for 1m --json"),
    ("fault status --json", "fault status --json"),
    ("fault undo --json", "fault undo 1 --json"),
    ("fault heal --json", "fault heal --json"),
];
const INJECT: &str = "fault ACTION --json";
/// Commands that start a cluster, print its address, and stop when standard input closes.
const STARTS: &[(&str, &str)] = &[
    ("up --json", "up --port 0 --zones a --temporary --json"),
    ("test --json", "test --port 0 --local --stop-with-input --json"),
];
/// These use no running cluster, or need a Procfile, and other tests check their keys.
const TESTED_SEPARATELY: [&str; 4] = ["run --json", "check --json", "with --json", "fault stop-workers --json"];

/// One line for each key that commands print about a cluster, and when they start one.
pub(super) fn of_commands(cluster: &TestCluster, content: &Content) -> BTreeSet<String> {
    assert_complete();
    // They take a second each, and need nothing from this cluster.
    let starting = STARTS.iter().map(|(name, words)| (name, thread::spawn(|| started(words))));
    let starting: Vec<_> = starting.collect();
    let mut shapes: BTreeMap<&str, Shape> = BTreeMap::new();
    for &(name, words) in COMMANDS {
        for words in content.examples(words) {
            let shape = shapes.entry(name).or_default();
            shape.add(&printed(cluster, &words), &[]);
        }
    }
    for (name, started) in starting {
        let started = started.join().expect("it starts");
        shapes.entry(name).or_default().add(&started, &[]);
    }
    lines(&shapes)
}

/// The same for a load and faults, which change the cluster.
pub(super) fn of_faults(cluster: &TestCluster) -> BTreeSet<String> {
    let mut shapes: BTreeMap<&str, Shape> = BTreeMap::new();
    for &(name, words) in FAULTS {
        let shape = shapes.entry(name).or_default();
        // Normally, no request of a load fails. If one does, its error is a key.
        shape.add(&printed(cluster, words), &["errors"]);
    }
    lines(&shapes)
}

fn lines(shapes: &BTreeMap<&str, Shape>) -> BTreeSet<String> {
    let lines = shapes.iter().flat_map(|(name, shape)| shape.lines(name));
    lines.collect()
}

/// Fails if a command with `--json` is missing here.
fn assert_complete() {
    let commands = include_str!("../../surface/commands.txt").lines();
    for command in commands.filter_map(|line| line.strip_suffix(" --json")) {
        let all = COMMANDS.iter().chain(FAULTS).chain(STARTS);
        let mut asked = all.map(|(_, words)| *words).chain(TESTED_SEPARATELY);
        assert!(
            asked.any(|words| words.starts_with(&format!("{command} "))),
            "{command} --json is new: add it to tests/end_to_end/surface/command_output.rs"
        );
    }
}

fn printed(cluster: &TestCluster, words: &str) -> Value {
    let output = cluster.zonemq(&words.split(' ').collect::<Vec<_>>());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{words} prints no JSON: {error}: {output:?}"))
}

/// The first line that a temporary cluster prints, before it is stopped.
fn started(words: &str) -> Value {
    let mut started = binary::command()
        .args(words.split(' '))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("zonemq can be started");
    let mut line = String::new();
    let output = started.stdout.take().expect("it is piped");
    BufReader::new(output).read_line(&mut line).expect("a line");
    // Its input ends.
    drop(started.stdin.take());
    let ended = started.wait().expect("it can be waited for");
    assert!(ended.success(), "{words}: {ended}");
    serde_json::from_str(&line).expect("JSON")
}
