//! Tests of the simulator: every scenario passes, a seed determines its run, and injected bugs are found.
//! `scripts/explore` runs many more seeds.

mod closed_pipe;
mod elections;
mod files;
mod jobs;
mod long_runs;
mod rollbacks;
mod scripts;
mod written_rules;

use std::assert_matches;
use std::process::{Command, Output};
use std::sync::Mutex;

/// Runs the simulator, asserts its exit code, and returns its output.
fn simulate(code: i32, arguments: &[&str]) -> String {
    let Output { status, stdout, stderr } =
        Command::new(env!("CARGO_BIN_EXE_zonemq-sim")).args(arguments).output().expect("the simulator runs");
    let text = String::from_utf8_lossy(&stdout).into_owned() + &String::from_utf8_lossy(&stderr);
    assert_eq!(status.code(), Some(code), "{arguments:?}: {text}");
    text
}

/// A scenario of five seconds, for tests that make many runs.
const SHORT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios/short.toml");

fn scenarios() -> Vec<String> {
    let text = simulate(0, &["list"]);
    let names = text.lines().filter_map(|line| line.split_whitespace().next());
    names.map(str::to_owned).collect()
}

/// Scenarios that have their own tests, with additional assertions.
const TESTED_SEPARATELY: [&str; 7] = [
    "stopped-workers",
    "database-outage",
    "partial-partition",
    "leader-kill",
    "slow-election",
    "joined-and-restarted",
    "far-apart",
];

/// Scenarios with repeating faults, and the second at which their first rounds end. `cargo sim explore` runs all
/// rounds.
const FIRST_ROUNDS: [(&str, &str); 26] = [
    ("addresses-changed", "12"),
    ("all-apart", "16"),
    ("between-queues", "5"),
    ("bridge", "15"),
    ("clocks", "15"),
    ("failing-disks", "15"),
    ("fifo-topics", "12"),
    ("halves", "13"),
    ("leader-in-the-minority", "13"),
    ("leader-restart", "12"),
    ("learner-behind", "17"),
    ("overload-in-groups", "8"),
    ("lossy", "12"),
    ("lost-response", "11"),
    ("one-busy-queue", "1"),
    ("one-way", "15"),
    ("firewall", "15"),
    ("power-cuts", "19"),
    ("power-loss-of-all", "14"),
    ("rolling-restart", "14"),
    ("slow-leader", "13"),
    ("slow-votes", "15"),
    ("smoke", "8"),
    ("stalled", "13"),
    ("topics", "12"),
    ("zone-power-loss", "15"),
];

#[test]
fn every_fault_scenario_passes_without_violations() {
    let names = scenarios();
    assert!(names.len() >= 20, "{names:?}");
    let listed = TESTED_SEPARATELY.iter();
    for name in listed.chain(FIRST_ROUNDS.iter().map(|(name, _)| name)) {
        assert!(names.iter().any(|it| it == name), "{name} is no scenario");
    }
    let played = names.iter().map(String::as_str);
    let played = Mutex::new(played.filter(|name| !TESTED_SEPARATELY.contains(name)));
    let next = || played.lock().expect("no panic").next();
    let play = || {
        while let Some(name) = next() {
            let mut arguments = vec!["run", name, "--seed", "1"];
            if let Some((_, seconds)) = FIRST_ROUNDS.iter().find(|(it, _)| *it == name) {
                arguments.extend(["--seconds", *seconds]);
            }
            simulate(0, &arguments);
        }
    };
    // Two at a time: this test is the longest by far, and the other processor would wait for it.
    std::thread::scope(|both| {
        both.spawn(play);
        both.spawn(play);
    });
}

#[test]
fn upgrade_after_the_last_fault_ends_the_healthy_period() {
    let text = simulate(0, &["run", "bit-rot", "--seed=8", "--verbose"]);
    assert!(text.contains("25.000 s  n3 is upgraded"), "{text}");
}

#[test]
fn queues_are_spread_at_random_moments_without_violations() {
    let options = ["--queue-groups", "3", "--spread", "--seconds", "8"];
    simulate(0, &[&["run", "everything"], &options[..]].concat());
}

#[test]
fn moving_raft_groups_between_failing_nodes_causes_no_violations() {
    let scenario = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios/moving-groups.toml");
    let options = ["--queue-groups", "3", "--seconds", "19"];
    simulate(0, &[&["run", scenario], &options[..]].concat());
}

#[test]
fn scripted_checks_of_groups_pass() {
    for check in [
        "recovery",
        "silent-during-recovery",
        "source-lost-during-recovery",
        "quiet-group",
        "deleted-key",
        "keys-with-cut-link",
        "queue-time",
        "interrupted-copy",
        "stalled-publish",
        "deposed-leader",
        "waiting-receivers",
        "dead-letter-poll",
        "spread-queues",
        "abandoned-home",
        "round-trips",
        "bursts",
        "slow-transfer",
        "slow-zone",
        "bad-link",
        "resumed-in-partitions",
        "other-cluster",
        "slow-readers",
        "balance",
    ] {
        simulate(0, &["groups", check]);
    }
}

#[test]
fn leader_behind_a_firewall_gives_way_whether_that_rejects_or_drops() {
    simulate(0, &["groups", "unreachable-leader", "--seeds", "0..4"]);
}

#[test]
fn request_that_outlasts_its_node_takes_effect_once_on_http_and_on_a_link() {
    for check in ["repeats", "resumed-receives"] {
        // The router uses its link with even seeds.
        simulate(0, &["groups", check, "--seeds", "1..3"]);
    }
}

#[test]
fn poll_ends_in_time_and_with_few_entries_although_it_gets_the_same_empty_reply_for_ever() {
    let check = ["groups", "dead-letter-poll"];
    let text = simulate(1, &[&check[..], &["--plant", "empty-reply-repeated"]].concat());
    assert!(text.contains("hidden message"), "{text}");
    assert!(!text.contains("endless poll"), "{text}");
}

#[test]
fn closed_connection_still_delivers_a_request_that_was_given_up() {
    let text = simulate(1, &["groups", "bad-link", "--plant", "late-request-executed"]);
    assert!(text.contains("has removed a later message"), "{text}");
}

#[test]
fn version_is_that_of_the_server() {
    let version = concat!("zonemq-sim ", env!("CARGO_PKG_VERSION"), "\n");
    assert_eq!(simulate(0, &["--version"]), version);
}

#[test]
fn no_output_replaces_a_scenario() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("mine.toml").display().to_string();
    std::fs::copy(SHORT, &file).expect("writable");
    for (command, option) in [("run", "--report"), ("run", "--history"), ("run", "--trace"), ("shrink", "--out")] {
        let text = simulate(3, &[command, &file, option, &file]);
        assert!(text.contains("would replace"), "{text}");
    }
    assert_eq!(std::fs::read(&file).ok(), std::fs::read(SHORT).ok());
}

#[test]
fn same_seed_reproduces_a_simulation_byte_for_byte() {
    let arguments = ["explore", SHORT, "--seeds", "0..2", "--twice"];
    let text = simulate(0, &[&arguments[..], &["--jobs", "2"]].concat());
    assert!(text.contains(": 2 passed"), "{text}");
    let one = simulate(0, &["run", SHORT, "--seed", "1", "--trace-hash"]);
    let other = simulate(0, &["run", SHORT, "--seed", "2", "--trace-hash"]);
    assert_ne!(one, other);
}

#[test]
fn injected_bugs_are_detected() {
    let text = simulate(
        0,
        &[
            "bugs",
            // The documented limit is 200 seeds. A change of timing alone shifts the result by a few.
            "--seeds",
            "40",
            "--jobs",
            "1",
            // These are found within seconds. `scripts/test bugs` looks for all.
            "append-acknowledged-at-once",
            "vote-not-awaited",
            "empty-node-votes",
            "older-disk-unnoticed",
            "lost-end-unnoticed",
            "overload-not-refused",
            "window-taken-for-capacity",
            "channel-repeats",
            "channel-skips",
        ],
    );
    assert!(text.contains("9 of 9 bugs caught"), "{text}");
    assert!(!text.contains("control run failed"), "{text}");
}

#[test]
fn failing_run_is_shrunk_to_a_file_that_replays_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("small.failure.toml");
    let file = file.display().to_string();
    let arguments = ["shrink", SHORT, "--plant", "group-lock-lost"];
    // The limit is a size, not a time, because machines differ in speed.
    let until = ["--enough", "20", "--within-seconds", "3600"];
    let text = simulate(0, &[&arguments[..], &["--out", &file], &until].concat());
    let line = text.lines().last().expect("a last line");
    let (_, sizes) = line.split_once(" calls to ").expect("the sizes");
    let mut sizes = sizes.split_whitespace();
    let faults: usize = sizes.next().and_then(|n| n.parse().ok()).expect("faults");
    let calls: usize = sizes.nth(1).and_then(|n| n.parse().ok()).expect("calls");
    assert!(faults + calls <= 20, "{line}");
    assert!(text.contains(" calls SendMessage"), "{text}");
    assert!(text.contains("This breaks group order: "), "{text}");
    assert!(!text.contains("time ran out"), "{text}");
    let saved = std::fs::read_to_string(&file).expect("a file");
    assert!(saved.contains("# This breaks group order: "), "{saved}");
    let again = ["shrink", &file, "--out", &file];
    let text = simulate(0, &[&again[..], &["--within-seconds", "0"]].concat());
    assert!(text.contains("time ran out after 0 s"), "{text}");
    let text = simulate(3, &[&again[..], &["--guarantee", "no loss"]].concat());
    assert!(text.contains("choose one of"), "{text}");
    let text = simulate(1, &["replay", &file]);
    assert!(text.contains("group order: "), "{text}");
    assert!(text.contains(&format!("replay {file}")), "{text}");
    let text = simulate(3, &["replay", &file, "--seed", "3"]);
    assert!(text.contains("leave them out"), "{text}");
}

#[test]
fn failing_run_prints_a_replay_command_and_saves_a_history_with_the_violation() {
    let folder = tempfile::tempdir().expect("a folder");
    let history = folder.path().join("history.jsonl");
    let text =
        simulate(1, &["run", "everything", "--plant", "dead-letter-lost", "--history", &history.display().to_string()]);
    assert!(text.contains("replay: cargo sim replay everything"));
    assert!(text.contains("shrink: cargo sim shrink everything --seed 1 --plant dead-letter-lost"));
    let lines = std::fs::read_to_string(&history).expect("a history");
    let history = zonemq_history::read(lines.lines()).expect("a history");
    let verdict = zonemq_history::judge(&history);
    assert_matches!(verdict, zonemq_history::Verdict::Violated(..));
}

#[test]
fn unknown_scenario_is_rejected() {
    let text = simulate(3, &["run", "nonsense"]);
    assert!(text.contains("there is no scenario nonsense"), "{text}");
}
