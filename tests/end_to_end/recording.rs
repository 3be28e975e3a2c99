//! The nodes record their Raft messages, log entries and client calls for the console.

use std::collections::BTreeSet;

use serde_json::Value;
use zonemq_tests::cluster::TestCluster;

const BODY: &str = "a body that nobody may find in a recording";

#[tokio::test(flavor = "multi_thread")]
async fn raft_traffic_recording_shows_replication_but_no_message_bodies() {
    let cluster = TestCluster::start();
    cluster.leader().await;
    cluster.create_queue(1, "recorded").await.send(BODY).await;
    cluster.caught_up().await;

    let (_, text) = cluster.get(1, "/console/recording").await;
    assert!(!text.contains(BODY));
    let recording: Value = serde_json::from_str(&text).expect("JSON");
    let list = |name: &str| recording[name].as_array().cloned().expect("a list");
    assert_eq!(list("nodes").len(), 3);
    assert_eq!(recording["clock_error"], 0, "one machine has one clock");

    let sent = list("entries");
    let sent: Vec<&Value> = sent.iter().filter(|entry| entry["command"] == "SendMessages recorded").collect();
    assert_eq!(sent.len(), 3, "each node has the entry");
    let index = &sent[0]["index"];
    let words = format!("entries {index} to {index}");
    let carries = |rpc: &&Value| rpc["words"].as_str().is_some_and(|it| it.contains(&words));
    let appends = list("rpcs");
    let appends: Vec<&Value> = appends.iter().filter(carries).collect();
    let followers: BTreeSet<u64> = appends.iter().filter_map(|it| it["to"].as_u64()).collect();
    assert_eq!(followers.len(), 2, "both followers get it");
    for append in appends {
        assert!(append["received"].as_u64() >= append["sent"].as_u64());
    }
    let calls = list("calls");
    let call = calls.iter().find(|call| call["operation"] == "SendMessage");
    let call = call.expect("the call of the client");
    assert_eq!((&call["queue"], &call["outcome"]), (&"recorded".into(), &"OK".into()));
}
