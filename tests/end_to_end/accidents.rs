//! Ordinary accidents: a log that nobody reads, stalled processes, deleted files, and scripts that are killed.

use std::fs;
use std::io::{BufRead, BufReader, PipeReader, PipeWriter, Write};
use std::process::Stdio;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use zonemq_tests::binary::{self, assert_usage_error, words};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;
use zonemq_tests::single_node::SingleNode;
use zonemq_tests::wait::until;
use zonemq_tests::web;

/// A pipe that is full of empty lines.
fn full_pipe() -> (PipeReader, PipeWriter) {
    let (reader, mut writer) = std::io::pipe().expect("a pipe");
    fcntl(&writer, FcntlArg::F_SETFL(OFlag::O_NONBLOCK)).expect("a pipe");
    while writer.write(&[b'\n'; 512]).is_ok() {}
    fcntl(&writer, FcntlArg::F_SETFL(OFlag::empty())).expect("a pipe");
    (reader, writer)
}

fn signal(pid: u32, signal: Signal) {
    kill(Pid::from_raw(pid.cast_signed()), signal).expect("it runs");
}

#[tokio::test]
async fn node_serves_while_its_log_is_a_full_pipe_and_writes_its_last_line_when_that_is_read() {
    let (reader, writer) = full_pipe();
    let mut node = SingleNode::start_with_log(&["--log-format", "json"], &[], Some(writer.into()));
    let health = format!("http://{}/health", node.api);
    until("it serves", async || web::get(&health).await.is_ok_and(|it| it.status().is_success())).await;
    signal(node.process.id(), Signal::SIGTERM);
    let last = BufReader::new(reader).lines().map(|it| it.expect("a line")).filter(|it| it.contains("zonemq::server"));
    let last: Value = serde_json::from_str(&last.last().expect("a log")).expect("JSON");
    assert_eq!(last["fields"]["message"], "stopped");
    assert!(node.process.wait().expect("it ends").success());
}

#[test]
fn test_server_prints_its_address_although_its_warnings_go_to_a_full_pipe() {
    let (reader, writer) = full_pipe();
    let scripts = tempfile::tempdir().expect("a folder");
    let mut command = binary::command();
    // The empty folder causes a warning.
    command.args(words("test --local --port 0 --stop-with-input --init-scripts")).arg(scripts.path());
    let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(writer).spawn().expect("it starts");
    let mut output = BufReader::new(server.stdout.take().expect("piped")).lines();
    assert!(output.any(|it| it.expect("a line") == "Ready."));
    let mut warnings = BufReader::new(reader).lines();
    assert!(warnings.any(|it| it.expect("a line").contains("has no init scripts")));
    assert!(server.wait().expect("it ends with its input").success());
}

#[tokio::test(flavor = "multi_thread")]
async fn status_gives_up_no_node_that_is_only_stalled() {
    let cluster = TestCluster::start();
    cluster.leader().await;
    let pid = |id| fs::read_to_string(cluster.node_folder(id).join("node.pid")).expect("a lock").trim().parse();
    let pids = [1, 2, 3].map(|id| pid(id).expect("a pid"));
    let endpoint = format!("http://{}", cluster.api(1));
    pids[1..].iter().for_each(|pid| signal(*pid, Signal::SIGSTOP));
    let remote = binary::run(&["status", "--endpoint", &endpoint]);
    signal(pids[0], Signal::SIGSTOP);
    let local = cluster.zonemq(&["status"]);
    for pid in pids {
        signal(pid, Signal::SIGCONT);
    }
    for (output, nodes) in [(remote, "n2, n3"), (local, "n1, n2, n3")] {
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.contains(&format!("The processes run, but did not answer: {nodes}.")), "{output:?}");
        assert!(!["restore", "bootstrap", "recover", "replace"].iter().any(|it| printed.contains(it)), "{printed}");
    }
}

#[test]
fn up_ends_with_advice_if_no_node_has_its_data() {
    let mut cluster = TestCluster::start_with(&["--zones", "a"]);
    cluster.down();
    for entry in fs::read_dir(cluster.node_folder(1).join("store/log")).expect("a log") {
        let file = entry.expect("a file").path();
        if file.extension().is_some_and(|it| it == "log") {
            fs::remove_file(file).expect("removed");
        }
    }
    let refused = cluster.zonemq(&["up", "--detach"]);
    assert_usage_error(&refused, "add --fresh to this command, and also --restore FILE");
}

#[test]
fn up_takes_a_folder_with_a_placeholder_and_names_a_killed_script_in_its_last_line() {
    let home = tempfile::tempdir().expect("a folder");
    for (name, text) in [("data/.gitkeep", ""), ("init/1.sh", "kill -9 $$\n"), ("init/2.sh", "true\n")] {
        let file = home.path().join(name);
        fs::create_dir_all(file.parent().expect("a parent")).expect("writable");
        fs::write(file, text).expect("writable");
    }
    let run = |line| binary::command().args(words(line)).current_dir(&home).output().expect("it runs");
    let up = run("up --detach --zones a --port 0 --data data --init-scripts init");
    run("down --data data");
    assert!(String::from_utf8_lossy(&up.stdout).ends_with("these init scripts failed: 1.sh.\n"), "{up:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_local_cluster_accepts_an_email_subscription_as_pending() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let api = Api::of(&cluster, 1);
    let topic = api.create_topic("alarms", &[]).await;
    let parameters = [("TopicArn", topic.as_str()), ("Protocol", "email"), ("Endpoint", "ops@example.org")];
    assert_eq!(api.sns("Subscribe", &parameters).await.ok().element("SubscriptionArn"), "pending confirmation");
}
