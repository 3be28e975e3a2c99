//! Tests of the simulator: every scenario passes, a seed determines its run, and injected bugs are found.
//! `scripts/explore` runs many more seeds.

use std::process::{Command, Output};
use std::sync::Mutex;

/// Runs the simulator, asserts its exit code, and returns its output.
fn simulate(code: i32, arguments: &[&str]) -> String {
    let Output {
        status,
        stdout,
        stderr,
    } = Command::new(env!("CARGO_BIN_EXE_zonemq-sim"))
        .args(arguments)
        .output()
        .expect("the simulator runs");
    let text = String::from_utf8_lossy(&stdout).into_owned() + &String::from_utf8_lossy(&stderr);
    assert_eq!(status.code(), Some(code), "{arguments:?}: {text}");
    text
}

/// A scenario of five seconds: what is run many times in one test must be short.
const SHORT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios/short.toml");

fn scenarios() -> Vec<String> {
    let text = simulate(0, &["list"]);
    let names = text
        .lines()
        .filter_map(|line| line.split_whitespace().next());
    names.map(str::to_owned).collect()
}

/// Scenarios that have their own tests, with additional assertions.
const TESTED_SEPARATELY: [&str; 5] = [
    "partial-partition",
    "leader-kill",
    "slow-election",
    "joined-and-restarted",
    "far-apart",
];

/// Scenarios with repeating faults, and the second at which their first rounds end. `cargo sim explore` runs all
/// rounds.
const FIRST_ROUNDS: [(&str, &str); 23] = [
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
    ("lossy", "12"),
    ("lost-response", "11"),
    ("one-way", "15"),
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

/// The times of the elections in a run. Later ones are left out, because all nodes are upgraded and restarted at the
/// end.
fn elections(scenario: &str, seconds: u32) -> Vec<f64> {
    elections_with(scenario, seconds, &[], " leads in term ")
}

/// The same with more options, for the elections that are announced with these words.
fn elections_with(scenario: &str, seconds: u32, options: &[&str], words: &str) -> Vec<f64> {
    let arguments = ["run", scenario, "--seconds", &seconds.to_string()];
    let text = simulate(0, &[&arguments[..], options, &["--verbose"]].concat());
    let elections = text.lines().filter(|line| line.contains(words));
    elections
        .filter_map(|line| line.split_whitespace().next()?.parse().ok())
        .filter(|at| *at < f64::from(seconds))
        .collect()
}

#[test]
fn leader_without_a_quorum_does_not_prevent_a_new_election() {
    let elected_at = elections("partial-partition", 12);
    let during_the_cut = 3.0..6.0;
    assert!(
        elected_at.iter().any(|at| during_the_cut.contains(at)),
        "{elected_at:?}"
    );
}

#[test]
fn killed_leader_is_replaced_before_the_election_timeout() {
    let elected_at = elections("leader-kill", 12);
    for killed_at in [2.0, 6.0] {
        // The election timeout is at least 0.32 s.
        let soon = killed_at..killed_at + 0.3;
        assert!(
            elected_at.iter().any(|at| soon.contains(at)),
            "{elected_at:?}"
        );
    }
}

#[test]
fn leader_is_elected_although_votes_take_longer_than_the_election_timeout() {
    let elected_at = elections("slow-election", 14);
    let soon = 3.0..8.0;
    assert!(
        elected_at.iter().any(|at| soon.contains(at)),
        "{elected_at:?}"
    );
}

#[test]
fn leader_elected_on_slow_disks_stays_leader() {
    // Each vote takes 0.8 s until it is durable.
    let elected_at = elections("joined-and-restarted", 25);
    let after_the_restart = elected_at.iter().filter(|at| **at > 9.0);
    assert_eq!(after_the_restart.count(), 1, "{elected_at:?}");
}

#[test]
fn leader_behind_high_latency_links_is_replaced_only_when_it_dies() {
    let elected_at = elections("far-apart", 30);
    let soon = 14.0..24.0;
    let is_right = |at: &f64| *at < 1.0 || soon.contains(at);
    assert!(elected_at.iter().all(is_right), "{elected_at:?}");
    assert!(elected_at.len() > 1, "{elected_at:?}");
}

/// The times of the elections in the first of three queue groups, in a passing run of twelve seconds.
fn elections_of_a_queue_group(scenario: &str) -> Vec<f64> {
    elections_with(scenario, 12, &["--queue-groups", "3"], " leads group 1 ")
}

#[test]
fn scenarios_pass_with_several_raft_groups_per_node() {
    for scenario in ["between-queues", "leader-restart", "disk-rolled-back"] {
        let elections = elections_of_a_queue_group(scenario);
        assert!(elections.len() > 1, "{scenario}: {elections:?}");
    }
}

/// With this seed, a node learns of a leader only from a snapshot, and leads next. It must not continue from its own
/// queue time, which is ahead, or hidden messages become visible too early.
#[test]
fn moving_raft_groups_between_failing_nodes_causes_no_violations() {
    let scenario = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/scenarios/moving-groups.toml"
    );
    let options = ["--queue-groups", "3", "--seed", "5977", "--seconds", "19"];
    simulate(0, &[&["run", scenario], &options[..]].concat());
}

#[test]
fn one_heartbeat_per_node_prevents_elections_in_all_its_raft_groups() {
    let elections = elections_of_a_queue_group("smoke");
    assert_eq!(elections.len(), 1, "{elections:?}");
}

#[test]
fn followers_wait_for_an_idle_leader_unless_its_process_has_ended() {
    let scenario = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/scenarios/idle-leader.toml"
    );
    let elected_at = elections_with(scenario, 26, &["--queue-groups", "3"], " leads in term ");
    let [_, after_the_kill, after_the_cut] = elected_at[..] else {
        panic!("{elected_at:?}");
    };
    assert!((14.0..14.3).contains(&after_the_kill), "{elected_at:?}");
    // It is cut off just after a heartbeat, at 23.1 s.
    assert!((23.6..24.2).contains(&after_the_cut), "{elected_at:?}");
}

#[test]
fn scripted_checks_of_groups_pass() {
    for check in [
        "recovery",
        "quiet-group",
        "deleted-key",
        "queue-time",
        "interrupted-copy",
        "stalled-publish",
        "deposed-leader",
        "waiting-receivers",
    ] {
        simulate(0, &["groups", check]);
    }
}

#[test]
fn operator_who_follows_the_diagnosis_always_gets_a_whole_cluster() {
    let text = simulate(0, &["groups", "outage", "--seeds", "0..12"]);
    assert!(text.contains(": 12 passed"), "{text}");
}

#[test]
fn every_tutorial_lesson_passes_its_checks_in_the_simulator() {
    let text = simulate(0, &["lecture"]);
    assert_eq!(text.matches(": shows what it says").count(), 11, "{text}");
}

/// Writes a file, and runs the simulator with it as the second argument.
fn simulate_file(code: i32, command: &str, text: &str, options: &[&str]) -> String {
    let file = tempfile::Builder::new().suffix(".toml").tempfile().unwrap();
    std::fs::write(&file, text).unwrap();
    simulate(
        code,
        &[&[command, file.path().to_str().unwrap()], options].concat(),
    )
}

/// The solutions of the exercises in `docs/teaching.md`.
#[test]
fn short_script_breaks_a_guarantee_without_each_rule_and_none_with_it() {
    for (rule, steps, broken) in [
        ("sync-before-answering", "send n1, cut-power all", "no loss"),
        ("wait-for-commit", "isolate n1, send n1", "no loss"),
        (
            "compare-logs",
            "isolate n1, send n2, cut-power all, heal",
            "no loss",
        ),
        (
            "store-the-vote",
            "cut-power-after-vote n3, crash n1, isolate n2, restart n3, restart n1",
            "election safety",
        ),
    ] {
        let steps = steps.split(", ").map(|step| match step.split_once(' ') {
            Some(("send", node)) => {
                format!("[[step]]\ndo = 'send'\nbody = 'apple'\nvia = '{node}'\n")
            }
            Some((verb, target)) => format!("[[step]]\ndo = '{verb}'\ntarget = '{target}'\n"),
            None => format!("[[step]]\ndo = '{step}'\n"),
        });
        let script: String = steps.collect();
        simulate_file(0, "play", &script, &[]);
        let text = simulate_file(1, "play", &script, &["--without", rule]);
        assert!(text.contains(&format!("\n  {broken}: ")), "{text}");
    }
}

#[test]
fn new_step_of_a_script_does_not_change_the_earlier_ones() {
    let first = "[[step]]\ndo = 'crash'\ntarget = 'leader'\n";
    let step_1 = |script: &str| {
        let story: serde_json::Value =
            serde_json::from_str(&simulate_file(0, "play", script, &["--json"])).unwrap();
        story["steps"][0].clone()
    };
    let alone = step_1(first);
    assert_eq!(alone["seen"], "n2 leads in term 2.");
    assert_eq!(
        alone,
        step_1(&format!(
            "{first}[[step]]\ndo = 'send'\nbody = 'a'\nvia = 'n3'\n"
        ))
    );
}

#[test]
fn script_that_misses_its_expectation_or_never_ends_is_told_so() {
    let text = simulate_file(
        2,
        "play",
        "[[step]]\ndo = 'receive'\nexpect = 'received'\nbody = 'a'\n",
        &[],
    );
    assert!(
        text.contains("received nothing. This is not what the step expects."),
        "{text}"
    );
    let text = simulate_file(
        3,
        "play",
        &"[[step]]\ndo = 'wait'\nseconds = 10\n".repeat(40),
        &[],
    );
    assert!(
        text.starts_with("step 31: a script takes at most 5 simulated minutes"),
        "{text}"
    );
}

#[test]
fn settings_of_a_scenario_change_what_is_measured() {
    let report = tempfile::NamedTempFile::new().unwrap();
    let figures = |code, settings: &str, fault: &str| {
        let scenario = format!(
            "{settings}\nrun = {{ seconds = 4, surprises = false }}\nworkload.lanes = ['delays']\nworkload.senders = 8\n\
             workload.sends_per_second = 50\nfault = [{fault}]"
        );
        simulate_file(
            code,
            "run",
            &scenario,
            &["--report", report.path().to_str().unwrap()],
        );
        let figures = zonemq_report::read(&std::fs::read_to_string(&report).unwrap())
            .unwrap()
            .measurements
            .figures();
        move |key: &str| figures[key].as_f64().unwrap()
    };
    let far = figures(
        0,
        "network.latency_millis = 20\nworkload.message_bytes = 20000",
        "",
    );
    assert!(
        (40.0..90.0).contains(&far("p50_millis")),
        "{}",
        far("p50_millis")
    );
    assert!(
        (48.0..53.0).contains(&far("sends_per_second")),
        "{}",
        far("sends_per_second")
    );
    let throttled =
        "{ kind = 'throttled-disk', target = 'all', at = 0, lasts = 4, amount = 300000 }";
    let rate = figures(0, "workload.message_bytes = 10000", throttled)("sends_per_second");
    // A fifth of the requests are batches of three, so a request has 14,000 bytes on average.
    assert!((17.0..25.0).contains(&rate), "{rate}");
    let isolation = "{ kind = 'isolate', target = 'leader', at = 2, lasts = 2 }";
    for timeout in [100.0, 1000.0] {
        let failover = figures(
            0,
            &format!("raft.election_timeout_millis = {timeout}"),
            isolation,
        )("failover_millis");
        assert!(
            (0.75 * timeout..1.5 * timeout).contains(&failover),
            "{failover}"
        );
    }
    let blackout = "{ kind = 'power-loss', target = 'all', at = 2.5, lasts = 0.5 }";
    let synced = figures(0, "disk.sync_millis = 10", blackout);
    let unsynced = figures(1, "disk = { sync_millis = 10, sync = false }", blackout);
    assert!(synced("p50_millis") > 10.0 && unsynced("p50_millis") < 5.0);
    assert!(synced("lost_messages") < 1.0 && unsynced("lost_messages") > 10.0);
}

#[test]
fn same_seed_reproduces_a_simulation_byte_for_byte() {
    // This test is the last, so both processors are free.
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
            "20",
            "--jobs",
            "1",
            "leader-restored",
            "append-acknowledged-at-once",
            "vote-not-awaited",
            "vote-ignores-log",
            "clock-of-the-replica",
            "request-ids-forgotten",
            "mended-not-kept",
            "empty-node-votes",
            "older-disk-unnoticed",
            "stamp-without-bound",
            "rule-without-gate",
            "raised-by-majority",
            "channel-repeats",
            "channel-skips",
            "refusal-forgotten",
            "numbers-reused-after-recovery",
            "idle-group-keeps-the-log",
            "outdated-keys-serve",
            "recovered-from-shorter-log",
            "refusal-counts-as-answer",
            "replay-loses-time",
            "restart-ignores-lag",
            "copy-starts-over",
            "deduplicated-by-arrival",
            "late-reply-confirms-leader",
            "gone-receiver-waits-on",
            "long-poll-under-a-new-id",
        ],
    );
    assert!(text.contains("27 of 27 bugs caught"), "{text}");
}

#[test]
fn every_kind_of_fault_takes_effect() {
    let text = simulate(0, &["faults"]);
    assert!(text.contains("39 of 39 kinds took effect"), "{text}");
}

#[test]
fn failure_of_any_fsync_loses_no_acknowledged_message() {
    let short = ["syncs", "--stride", "45", "--jobs", "1"];
    simulate(0, &short);
    let text = simulate(
        1,
        &[&short[..2], &["150", "--plant", "sync-error-ignored"]].concat(),
    );
    assert!(text.contains("--failing-sync n"), "{text}");
}

#[test]
fn flipped_bits_on_disk_are_reported_and_repaired() {
    let text = simulate(0, &["flips", "--stride", "2003", "--jobs", "1"]);
    assert!(!text.contains("(0 at the start"), "{text}");
    assert!(!text.contains(", 0 by the scrub"), "{text}");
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
    let text = simulate(
        1,
        &[
            "run",
            "everything",
            "--plant",
            "dead-letter-lost",
            "--history",
            &history.display().to_string(),
        ],
    );
    assert!(text.contains("replay: cargo sim replay everything"));
    let lines = std::fs::read_to_string(&history).expect("a history");
    let history = zonemq_history::read(lines.lines()).expect("a history");
    let verdict = zonemq_history::judge(&history);
    assert!(matches!(verdict, zonemq_history::Verdict::Violated(..)));
}

#[test]
fn unknown_scenario_is_rejected() {
    let text = simulate(3, &["run", "nonsense"]);
    assert!(text.contains("there is no scenario nonsense"), "{text}");
}
