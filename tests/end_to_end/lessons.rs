//! The tutorial lessons of `zonemq learn` run unattended on a real cluster, and show the expected results.

use zonemq_tests::binary::{self, assert_usage_error};
use zonemq_tests::cluster::TestCluster;

/// Runs a lesson, and returns its output.
fn played(cluster: &TestCluster, lesson: &str) -> String {
    let output = cluster.zonemq(&["learn", lesson, "--demo"]);
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    println!("{printed}");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{lesson}: {errors}\n{printed}");
    assert!(printed.contains("The end of the lesson."), "{printed}");
    printed
}

#[tokio::test(flavor = "multi_thread")]
async fn every_tutorial_lesson_runs_and_leaves_no_queues_or_faults() {
    let cluster = TestCluster::start();
    cluster.leader().await;
    let listed = binary::run(&["learn"]);
    let listed = String::from_utf8_lossy(&listed.stdout).into_owned();
    assert!(listed.starts_with("Part 1: Raft\n"), "{listed}");
    let (on_raft, _) = listed.split_once("Part 2: Queues\n").expect("a heading");
    // Expected output of each lesson, in addition to its own checks.
    let seen = [
        ("quorum", "did not acknowledge “cheese”"),
        ("leader-loss", "is the leader in term"),
        ("minority", "did not acknowledge “hat”"),
        ("election", "received “key”"),
        ("visibility", "its receive count is 3"),
        ("duplicate", "its receive count is 2"),
        ("fifo", "received “second”, “third”"),
        ("lost-response", "received “pay 10”, “pay 10”"),
        ("replacement", "has no vote any more; n1, "),
    ];
    for (lesson, seen) in seen {
        assert!(listed.contains(lesson), "{lesson} is not listed: {listed}");
        let actual = played(&cluster, lesson);
        assert!(actual.contains(seen), "{lesson} has not seen {seen}");
        let has_note = actual.contains("Unlike in the Raft paper");
        assert_eq!(has_note, on_raft.contains(&format!("\n{lesson}: ")));
        cluster.caught_up().await;
        let active = cluster.fault_json("status");
        assert_eq!(active["faults"].as_array().map(Vec::len), Some(0));
        let queues = cluster.client(1).list_queues().send().await;
        let queues = queues.expect("a list");
        assert!(queues.queue_urls().is_empty(), "{queues:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lesson_requires_a_terminal_or_demo_mode_and_a_healthy_cluster() {
    let cluster = TestCluster::start();
    cluster.leader().await;
    let waits = cluster.zonemq(&["learn", "quorum"]);
    assert_usage_error(&waits, "use --demo to run it without one");
    let unknown = cluster.zonemq(&["learn", "juggling", "--demo"]);
    assert_usage_error(&unknown, "invalid value 'juggling' for '[LESSON]...' [possible values: single-node, quorum,");
    let simulated = cluster.zonemq(&["learn", "power", "--demo"]);
    assert_usage_error(&simulated, "run `zonemq learn power --lecture lecture.html`");
    cluster.fault_json("slow n1-n2 --latency 1ms --no-watch");
    let broken = cluster.zonemq(&["learn", "quorum", "--demo"]);
    assert_usage_error(&broken, "`zonemq fault heal` repairs it");
    cluster.fault_json("heal");
    let nowhere = tempfile::tempdir().expect("a folder");
    let data = nowhere.path().join("data").display().to_string();
    let none = binary::run(&["learn", "quorum", "--demo", "--data", &data]);
    assert_usage_error(&none, "there is no cluster");
}
