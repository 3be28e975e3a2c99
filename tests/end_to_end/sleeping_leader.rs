//! The leader's machine sleeps: its process and its monotonic clock stand still, so it cannot tell that time has passed.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::{Api, JSON, read_to_end};

/// Longer than each lease of the nodes.
const SLEEP: Duration = Duration::from_secs(2);
/// How often each kind of read is sent.
const REPEATS: usize = 10;

/// Writes a program that runs zonemq with `sleeping_clock.c`. Returns that program, and the file that the library
/// reads.
fn program_with_sleeping_clock(folder: &Path) -> (PathBuf, File) {
    let [source, library, state, program] = ["clock.c", "clock.so", "sleep", "zonemq"].map(|it| folder.join(it));
    fs::write(&source, include_str!("sleeping_clock.c")).expect("written");
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-o"]).arg(&library);
    assert!(compiler.arg(source).status().expect("it runs").success());
    fs::write(&state, [0; 16]).expect("written");
    let script = format!(
        "#!/bin/sh\nLD_PRELOAD='{}' SLEEP_FILE='{}' exec '{}' \"$@\"\n",
        library.display(),
        state.display(),
        binary::path().display()
    );
    fs::write(&program, script).expect("written");
    fs::set_permissions(&program, Permissions::from_mode(0o755)).expect("executable");
    let state = File::options().write(true).open(state).expect("it exists");
    (program, state)
}

/// A call in AWS JSON, after which the node closes the connection.
fn request(operation: &str, input: &Value) -> String {
    let body = input.to_string();
    format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nX-Amz-Target: AmazonSQS.{operation}\r\n\
         Content-Type: {JSON}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn no_read_and_no_empty_receive_is_stale_after_the_leader_has_slept() {
    let folder = tempfile::tempdir().expect("a folder");
    let (program, sleep_file) = program_with_sleeping_clock(folder.path());
    let cluster = TestCluster::started_by(&program);
    let orders = cluster.create_queue(1, "orders").await;
    let status = cluster.caught_up().await;
    let old = status.leader().expect("a leader");
    let pid = old.pid.expect("it runs");
    let other = old.id % 3 + 1;
    let sleeper = Api::of(&cluster, old.id);
    let receive = json!({"QueueUrl": orders.url, "WaitTimeSeconds": 0});
    let calls = [
        (request("GetQueueUrl", &json!({"QueueName": "created"})), "/created"),
        (request("ListQueues", &json!({})), "/created"),
        (request("ReceiveMessage", &receive), "\"sent\""),
    ];
    let mut reads = Vec::new();
    for call in calls.iter().cycle().take(3 * REPEATS) {
        reads.push((sleeper.connect_and_send(b"").await, call));
    }
    // After this call, the leader has accepted the connections, and a majority has just confirmed it.
    sleeper.call("ReceiveMessage", &receive).await.ok();

    kill(Pid::from_raw(pid), Signal::SIGSTOP).expect("it is there");
    let fell_asleep = Instant::now();
    // The node will read its sockets in the order in which they got data. So the requests begin before the new leader
    // calls this node, but end only after the changes are acknowledged.
    for (connection, (request, _)) in &mut reads {
        connection.write_all(&request.as_bytes()[..1]).await.expect("written");
    }
    cluster.create_queue(other, "created").await;
    for _ in 0..REPEATS {
        orders.through(&cluster.client(other)).send("sent").await;
    }
    for (connection, (request, _)) in &mut reads {
        connection.write_all(&request.as_bytes()[1..]).await.expect("written");
    }
    tokio::time::sleep_until((fell_asleep + SLEEP).into()).await;
    let missed = i64::try_from(fell_asleep.elapsed().as_nanos()).expect("seconds");
    let state = [i64::from(pid), missed].map(i64::to_ne_bytes);
    sleep_file.write_all_at(state.as_flattened(), 0).expect("written");
    kill(Pid::from_raw(pid), Signal::SIGCONT).expect("it is there");

    for (mut connection, (_, expected)) in reads {
        let response = read_to_end(&mut connection).await;
        assert!(response.contains(expected), "stale: {response}");
    }
}
