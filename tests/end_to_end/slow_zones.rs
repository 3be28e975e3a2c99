//! A leader that leaves a slow zone says why. The simulator checks when it does so.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use zonemq_tests::fault_cluster::{FaultCluster, LONG_TIMEOUT};

/// A busy machine can delay the hand-over by several windows of measurements.
const HAND_OVER_TIMEOUT: Duration = Duration::from_mins(2);

#[tokio::test(flavor = "multi_thread")]
async fn log_status_and_recording_say_why_leadership_has_left_a_slow_zone() {
    let test = FaultCluster::new().await;
    let cluster = &test.cluster;
    let follower = test.followers[0];
    cluster.fault_json("slow leader --latency 100ms --no-watch");
    let until = Instant::now() + HAND_OVER_TIMEOUT;
    let hand_over = loop {
        let sent = test.send(follower, LONG_TIMEOUT).await;
        sent.expect("no send fails during the hand-over");
        match cluster.json(&["status"])["hand_overs"][0].clone() {
            Value::Null => assert!(Instant::now() < until, "the leader stays"),
            hand_over => break hand_over,
        }
    };
    assert_eq!((&hand_over["from"], &hand_over["to"]), (&json!(test.leader), &json!(cluster.leader().await)));
    let commit = hand_over["commit_millis"].as_u64().expect("a number");
    assert!(Some(commit / 2) >= hand_over["expected_millis"].as_u64(), "{hand_over}");

    let reason = format!("estimated at {commit} ms or more on n{}", test.leader);
    let status = cluster.stdout(&["status"]);
    let status = status.split_whitespace().collect::<Vec<_>>().join(" ");
    let log = std::fs::read_to_string(cluster.node_folder(test.leader).join("node.log"));
    let recording = cluster.get_json(follower, "/console/recording").await;
    for text in [status, log.expect("a log"), recording["hand_overs"].to_string()] {
        assert!(text.contains(&reason), "{text}");
    }
}
