//! `zonemq run` and `zonemq sweep` run fault scenarios on real processes, and reject invalid ones.

use std::fs;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::Value;
use zonemq_tests::binary::{self, words};
use zonemq_tests::cluster::TestCluster;

use crate::surface::baseline;
use crate::surface::shape::Shape;

const TWO_FAULTS: &str = r#"
teaches = "What a leader's death and a leader's loneliness look like to clients."

[workload]
lanes = ["standard", "fifo"]
senders = 1
receivers = 1

[run]
seconds = 7

[[fault]]
kind = "kill"
target = "leader"
at = 1.0
lasts = 1.0

[[fault]]
kind = "isolate"
target = "leader"
at = 4.0
lasts = 1.5
"#;

/// Runs `zonemq run` on this text, with `home` for all of its files.
fn run(home: &Path, text: &str, arguments: &[&str]) -> Output {
    zonemq("run", home, text, arguments)
}

fn zonemq(command: &str, home: &Path, text: &str, arguments: &[&str]) -> Output {
    let file = home.join("mine.toml");
    fs::write(&file, text).expect("a file");
    let temporary = home.join("temporary");
    fs::create_dir_all(&temporary).expect("a folder");
    let output = binary::command()
        .arg(command)
        .current_dir(home)
        .arg(&file)
        .args(arguments)
        .env("TMPDIR", &temporary)
        .stdin(Stdio::null())
        .output()
        .expect("zonemq can be started");
    let left = fs::read_dir(&temporary).expect("a folder").count();
    assert_eq!(left, 0, "something stays in the temporary folder");
    output
}

fn assert_refused(output: &Output, parts: &[&str]) {
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(3), "{printed}");
    assert_eq!(printed.trim().lines().count(), 1, "one sentence: {printed}");
    for part in parts {
        assert!(printed.contains(part), "{printed}");
    }
}

#[test]
fn fault_scenario_passes_on_real_processes_and_its_report_lists_the_faults() {
    let home = tempfile::tempdir().expect("a folder");
    let report = home.path().join("out.html");
    let report_name = report.display().to_string();
    let output = run(home.path(), TWO_FAULTS, &["--json", "--report", &report_name]);
    let json: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("it prints JSON: {error}: {output:?}"));
    println!("{json:#}");
    assert_eq!(output.status.code(), Some(0), "{json:#}");
    let mut shape = Shape::default();
    shape.add(&json, &[]);
    baseline::check("json-of-runs.txt", &shape.lines("run --json"));
    assert_eq!(json["verdict"], "pass");
    assert_eq!(json["engine"], "real");
    assert!(json["figures"]["elections"].as_u64() >= Some(1));
    assert!(json["figures"]["longest_gap_millis"].as_f64() > Some(100.0));
    let faults = json["faults"].as_array().expect("a list");
    let words: Vec<&str> = faults.iter().map(|fault| fault["words"].as_str().unwrap_or("nothing")).collect();
    assert_eq!(words.len(), 2, "{words:?}");
    assert!(words[0].starts_with("kill leader (n"), "{words:?}");
    assert!(words[1].starts_with("isolate leader (n"), "{words:?}");
    assert!(faults[1]["at_millis"].as_u64() >= Some(4000), "{json:#}");
    let page = fs::read_to_string(&report).expect("a report");
    for word in words {
        assert!(page.contains(word), "{word} is not in the report");
    }
    assert!(page.contains(", committed "), "no messages between nodes");
    // The report shows the killed leader as down, and another node as the leader.
    assert!(page.contains("\"role\":\"down\""));
    assert!(page.contains("SendMessage"));
}

const SLOW_DISKS: &str = "run.seconds = 3\n[[fault]]\nkind = 'slow-disk'\ntarget = 'all'\nat = 0\nlasts = 3";

#[test]
fn parameter_sweep_measures_each_value_and_links_each_report() {
    let home = tempfile::tempdir().expect("a folder");
    let arguments = words("--set fault.0.amount=1,100 --repeat 1 --seed 7");
    let output = zonemq("sweep", home.path(), SLOW_DISKS, &arguments);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let read = |name: &str| fs::read_to_string(home.path().join(name)).expect(name);
    let csv = read("sweep.csv");
    let rows: Vec<Vec<&str>> = csv.lines().map(|line| line.split(',').collect()).collect();
    assert_eq!(rows.len(), 3, "{csv}");
    assert_eq!(rows[1][..3], ["1", "7", "pass"]);
    assert_eq!(rows[2][..3], ["100", "7", "pass"]);
    assert_eq!(rows[0][5], "p99_millis");
    assert!(rows[2][5].parse::<f64>().expect("a number") >= 100.0, "{csv}");
    assert!(read("sweep.svg").contains(">fault 0 amount<"));
    let report = "sweep.runs/variant-2-seed-7.html";
    assert!(read("sweep.html").contains(report));
    assert!(read(report).contains("slow-disk"));
    assert!(read(report).contains(r#""settings":"fault.0.amount=100""#));
}

#[test]
fn parameter_sweep_validates_all_values_before_the_first_run() {
    let home = tempfile::tempdir().expect("a folder");
    for (arguments, problem) in [
        (["--set", "fault.0.target=n1,n9"], "cannot happen to n9"),
        (["--set", "fault.0.kind=kill,bit-flip"], "--engine sim"),
        (["--set", "fault.0.at=1,60"], "use a longer run"),
        (["--repeat", "5000"], "at most 2000 runs"),
        (["--report", "out.csv"], "must end in .html"),
    ] {
        let refused = zonemq("sweep", home.path(), SLOW_DISKS, &arguments);
        assert_refused(&refused, &[problem]);
        assert!(refused.stdout.is_empty(), "{refused:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scenario_on_an_existing_cluster_deletes_only_its_own_queues() {
    let cluster = TestCluster::start();
    let leader = cluster.leader().await;
    let queue = cluster.create_queue(leader, "work").await;
    queue.send("mine").await;

    let home = tempfile::tempdir().expect("a folder");
    let data = cluster.data().display().to_string();
    let calm = "teaches = \"\"\n[workload]\nlanes = [\"dead-letters\"]\n";
    let arguments = ["--seconds", "1.5", "--data", &data];
    let output = run(home.path(), calm, &arguments);
    let printed = String::from_utf8_lossy(&output.stdout);
    println!("{printed}");
    // Queues that the run could not delete would be reported on standard error.
    assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{printed}");
    assert_eq!(output.status.code(), Some(0), "{printed}");
    assert!(printed.contains("pass: "), "{printed}");

    let queues = queue.client.list_queues().send().await.expect("a list");
    assert_eq!(queues.queue_urls(), std::slice::from_ref(&queue.url));
    assert_eq!(queue.receive_one().await.body(), Some("mine"));
}

#[test]
fn simulator_only_faults_are_rejected_on_real_processes() {
    let home = tempfile::tempdir().expect("a folder");
    let rot = TWO_FAULTS.replace("\"isolate\"\ntarget = \"leader\"", "\"bit-flip\"\ntarget = \"n1\"");
    let refused = run(home.path(), &rot, &[]);
    assert_refused(&refused, &["cannot have the faults bit-flip", "--engine sim"]);
    assert!(refused.stdout.is_empty(), "{refused:?}");
    let clocks = binary::run(&["run", "clocks"]);
    assert_refused(&clocks, &["clock-jump, clock-drift", "--engine sim"]);
}

#[test]
fn fault_with_an_impossible_target_or_time_is_rejected_before_the_run() {
    let home = tempfile::tempdir().expect("a folder");
    let nobody = TWO_FAULTS.replace("\"isolate\"\ntarget = \"leader\"", "\"kill\"\ntarget = \"n9\"");
    let refused = run(home.path(), &nobody, &[]);
    assert_refused(&refused, &["kill cannot happen to n9", "n1, n2, n3"]);
    let refused = run(home.path(), "run.seconds = 5", &["--seconds", "0"]);
    assert_refused(&refused, &["nothing to judge"]);
    let refused = run(home.path(), TWO_FAULTS, &["--seconds", "2"]);
    assert_refused(&refused, &["isolate of leader begins after 4 s", "use a longer run"]);
}

#[test]
fn invalid_scenario_file_is_rejected_with_its_line_number() {
    let home = tempfile::tempdir().expect("a folder");
    let broken = TWO_FAULTS.replace("kind = \"kill\"", "kind = \"murder\"");
    let file = home.path().join("mine.toml").display().to_string();
    let line = format!("{file}, line 13: `murder` is not a kind of fault");
    assert_refused(&run(home.path(), &broken, &[]), &[&line]);
    let unknown = binary::run(&["run", "nonsense"]);
    assert_refused(&unknown, &["there is no scenario nonsense", "leader-kill"]);
    let absent = binary::run(&["run", "absent.toml"]);
    assert_refused(&absent, &["absent.toml cannot be read"]);
}

#[test]
fn sim_engine_runs_the_simulator_program_or_explains_how_to_get_it() {
    let home = tempfile::tempdir().expect("a folder");
    // A copy of zonemq in a separate target folder has no simulator next to it.
    let alone = home.path().join("release/zonemq");
    for profile in ["release", "simulator"] {
        fs::create_dir(home.path().join(profile)).expect("a folder");
    }
    fs::copy(binary::path(), &alone).expect("a copy");
    let run = |path: &str| {
        binary::command_of(&alone)
            .args(["run", "smoke", "--engine", "sim", "--seed", "5"])
            .env("PATH", path)
            .output()
            .expect("zonemq can be started")
    };
    let refused = run("/nowhere");
    assert_refused(
        &refused,
        &["install the package zonemq-sim", "`cargo install --locked --profile simulator --path sim`"],
    );

    let real = binary::run(&["run", "smoke", "--plant", "sync-skipped"]);
    assert_refused(&real, &["the real server contains no bugs to inject"]);

    // Any program with that name is run. This one prints its arguments.
    for place in ["simulator/zonemq-sim", "release/zonemq-sim"] {
        let stand_in = home.path().join(place);
        let says = format!("#!/bin/sh\necho {place} \"$@\"\nexit 2\n");
        fs::write(&stand_in, says).expect("a file");
        let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        fs::set_permissions(&stand_in, mode).expect("a program");
        let output = run("/nowhere");
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        let printed = String::from_utf8_lossy(&output.stdout);
        assert_eq!(printed.trim(), format!("{place} run smoke --seed 5"));
    }
}
