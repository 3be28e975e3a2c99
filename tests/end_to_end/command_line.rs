//! The error messages, exit codes and JSON output of the `zonemq` command.

use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::{Output, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use zonemq_tests::binary::{self, assert_usage_error, errors, words};
use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::wait::until;

use super::bench::keys;

fn assert_refused(output: &Output, part_of_the_sentence: &str) {
    assert_usage_error(output, part_of_the_sentence);
    let printed = errors(output);
    assert_eq!(printed.trim().lines().count(), 1, "one sentence: {printed}");
}

#[test]
fn usage_errors_print_one_line_and_exit_with_code_2() {
    let home = tempfile::tempdir().expect("a folder");
    let data = home.path().join("data").display().to_string();
    let zonemq = |line: &str| {
        let mut words: Vec<&str> = line.split_whitespace().collect();
        words.extend(["--data", &data]);
        binary::run(&words)
    };
    assert_refused(&zonemq("up --sideways"), "unexpected argument '--sideways'");
    assert_refused(&zonemq("up --zones a,a"), "zone a is named twice");
    assert_refused(&zonemq("up --zones a,,c"), "a zone name");
    assert_refused(&zonemq("up --nodes-per-zone 0"), "1 to 9 nodes");
    assert_refused(&zonemq("fault kill some:body"), "some:body");
    assert_refused(&zonemq("status"), "there is no cluster");
    assert_refused(&zonemq("down"), "there is no cluster");
    assert_refused(&zonemq("fault kill n1"), "there is no cluster");
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = taken.local_addr().expect("an address").port();
    // The peer ports are higher, and must also be valid.
    if port < u16::MAX - 200 {
        let up = zonemq(&format!("up --port {port}"));
        assert_refused(&up, &format!("port {port}"));
    }
    assert!(!home.path().join("data/cluster.json").exists(), "nothing was left behind");

    std::fs::create_dir_all(&data).expect("a folder");
    std::fs::write(home.path().join("data/thesis.txt"), "years").expect("a file");
    assert_refused(&zonemq("up --port 0 --fresh"), "is not the data folder of a cluster");
}

#[test]
fn bootstrap_is_rejected_if_one_zone_has_most_of_the_nodes() {
    let home = tempfile::tempdir().expect("a folder");
    let data = home.path().join("n1").display().to_string();
    let mut words = vec!["node", "--cluster", "new", "--id", "1", "--data", &data];
    for member in
        ["1=a@127.0.0.1:1001/127.0.0.1:1002", "2=a@127.0.0.1:1003/127.0.0.1:1004", "3=b@127.0.0.1:1005/127.0.0.1:1006"]
    {
        words.extend(["--member", member]);
    }
    words.push("--bootstrap");
    assert_refused(&binary::run(&words), "zone a has too many nodes");
    assert!(!home.path().join("n1").exists(), "nothing was left behind");
}

#[test]
fn node_with_remote_peers_requires_a_valid_cluster_key() {
    let home = tempfile::tempdir().expect("a folder");
    let data = home.path().join("n1").display().to_string();
    let key = home.path().join("cluster.key").display().to_string();
    let members = "1=a@10.0.0.1:1/10.0.0.1:2,2=b@10.0.0.2:1/10.0.0.2:2,3=c@10.0.0.3:1/10.0.0.3:2";
    let node = format!("node --cluster new --id 1 --member {members}");
    let node = [&words(&node)[..], &["--data", &data]].concat();
    assert_refused(&binary::run(&node), "zonemq cluster-key");
    let with_key = [&node[..], &["--cluster-key", &key]].concat();
    assert_refused(&binary::run(&with_key), "cluster.key cannot be used");
    std::fs::write(&key, "zonemq-cluster-key-1:0123").expect("written");
    assert_refused(&binary::run(&with_key), "copy the whole file");
    assert!(!home.path().join("n1").exists(), "nothing was left behind");
}

#[test]
fn cluster_exits_with_an_error_when_its_data_folder_is_removed() {
    let home = tempfile::tempdir().expect("a folder");
    let data = home.path().join("data");
    let mut up = binary::command()
        .args(["up", "--zones", "a", "--port", "0", "--data"])
        .arg(&data)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("zonemq can be started");
    let mut lines = BufReader::new(up.stdout.take().expect("it is piped")).lines();
    let is_last = |line: &io::Result<String>| line.as_ref().is_ok_and(|it| it.contains("Ctrl-C"));
    assert!(lines.any(|line| is_last(&line)), "it is ready");
    std::fs::remove_dir_all(&data).expect("removed");
    let actual: Vec<String> = lines.map_while(Result::ok).collect();
    let ended = up.wait_with_output().expect("it ends");
    let why = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(66), "{actual:?} {why}");
    assert!(why.contains("was removed while the cluster was running"), "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn status_and_up_commands_report_the_state_of_a_running_cluster() {
    let mut cluster = TestCluster::start();
    status_json_has_the_documented_fields(&cluster).await;
    commands_finish_quietly_when_stdout_is_closed(&cluster).await;
    status_marks_a_leader_without_a_quorum(&cluster).await;
    up_rejects_a_running_cluster_and_changed_zones(&mut cluster);
}

fn up_rejects_a_running_cluster_and_changed_zones(cluster: &mut TestCluster) {
    assert_refused(&cluster.zonemq(&["up"]), "already running");
    assert_refused(&cluster.zonemq(&["up", "--fresh"]), "already running");
    assert_refused(&cluster.zonemq(&["fault", "kill", "n7"]), "only n1, n2, n3");
    assert_refused(&cluster.zonemq(&["fault", "kill", "zone:x"]), "no zone x");
    cluster.down();
    assert_refused(&cluster.zonemq(&["up", "--zones", "a,b"]), "has zones a,b,c");

    // A node's folder of another cluster.
    let file = cluster.data().join("cluster.json");
    let text = std::fs::read_to_string(&file).expect("the cluster's file");
    let mut changed: Value = serde_json::from_str(&text).expect("JSON");
    changed["cluster"] = "another".into();
    std::fs::write(&file, changed.to_string()).expect("written");
    assert_refused(&cluster.zonemq(&["up"]), "in cluster another");
}

async fn status_json_has_the_documented_fields(cluster: &TestCluster) {
    cluster.leader().await;
    let status = cluster.json(&["status"]);
    assert_eq!(keys(&status), ["cluster", "diagnosis", "nodes", "queue_groups"]);
    let nodes = status["nodes"].as_array().expect("nodes");
    assert_eq!(nodes.len(), 3);
    for (node, zone) in nodes.iter().zip(["a", "b", "c"]) {
        assert_eq!(
            keys(node),
            [
                "alive",
                "api",
                "applied_index",
                "committed_index",
                "copy",
                "disk",
                "filled_at_index",
                "hears_majority",
                "id",
                "knows_rules",
                "last_log_index",
                "memory",
                "pid",
                "refuses_sends",
                "release",
                "role",
                "rules",
                "standing",
                "term",
                "zone"
            ]
        );
        assert_eq!(node["zone"], zone);
        assert_eq!(node["alive"], true);
        for number in ["pid", "term", "last_log_index", "committed_index", "applied_index"] {
            assert!(node[number].is_u64(), "{number} of {node}");
        }
    }
    let roles = |role: &str| nodes.iter().filter(|node| node["role"] == role).count();
    assert_eq!((roles("leader"), roles("follower")), (1, 2), "{status}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_stop_when_zonemq_up_is_killed_or_zonemq_down_is_run() {
    let cluster = TestCluster::start();
    let before = cluster.status();
    // A restarted node is not a child of `up`, but must still stop with it.
    cluster.fault("kill", "n2");
    cluster.fault("restart", "n2");
    assert_ne!(cluster.status().nodes[1].pid, before.nodes[1].pid);
    let up_pid = std::fs::read_to_string(cluster.data().join("up.pid")).expect("the pid of up");
    let up_pid = Pid::from_raw(up_pid.trim().parse().expect("a number"));
    kill(up_pid, Signal::SIGKILL).expect("it runs");
    // The nodes are still stopping when the next `up` begins. It would fail if one of them stayed.
    until("up has ended", async || {
        let stat = std::fs::read_to_string(format!("/proc/{up_pid}/stat"));
        !stat.is_ok_and(|it| !it.contains(") Z "))
    })
    .await;

    let up = cluster.zonemq(&["up", "--detach"]);
    assert!(up.status.success(), "{up:?}");
    let printed = String::from_utf8_lossy(&up.stdout);
    for part in ["AWS_ENDPOINT_URL_SQS=http://127.0.0.1:", "AWS_ACCESS_KEY_ID=", "n3"] {
        assert!(printed.contains(part), "{part} is missing: {printed}");
    }
    // The cluster answers as soon as a majority does.
    cluster.caught_up().await;
    cluster.stdout(&["down"]);
    assert!(cluster.status().nodes.iter().all(|node| !node.alive));
}

async fn status_marks_a_leader_without_a_quorum(cluster: &TestCluster) {
    let leader = cluster.leader().await;
    let run = |words: &[&str]| String::from_utf8_lossy(&cluster.zonemq(words).stdout).into_owned();
    let leads = format!("n{leader} leads in term ");
    let but = "but has no connection to a majority: it cannot accept requests.";
    assert!(!run(&["status"]).contains("majority"));
    cluster.fault("isolate", "leader");
    let is_alone = |status: &Status| {
        let hearing = |majority| {
            let nodes = status.nodes.iter();
            nodes.filter(move |node| node.hears_majority == Some(majority))
        };
        hearing(false).any(|node| node.id == leader) && hearing(true).count() == 1
    };
    cluster.wait_until("one leads alone, and one a majority", is_alone).await;
    for words in [&["status"][..], &["top"]] {
        assert!(run(words).contains("leader without majority"), "{}", run(words));
    }
    let status = run(&["status"]);
    assert_eq!(status.matches(but).count(), 1, "{status}");
    assert_eq!(status.matches(&leads).count(), 1, "{status}");
    let (health, why) = cluster.get(leader, "/health").await;
    assert_eq!(health, 503);
    assert!(why.contains("hears no majority"), "{why}");
    assert_eq!(cluster.get(leader, "/health/live").await.0, 200);
    cluster.zonemq(&["fault", "heal"]);
    let nobody = |status: &Status| status.nodes.iter().all(|node| node.hears_majority != Some(false));
    cluster.wait_until("nobody leads alone", nobody).await;
    assert!(!run(&["status"]).contains("majority"));
}

/// A closed pipe, as when `head` has exited.
fn unread() -> Stdio {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    writer.into()
}

async fn commands_finish_quietly_when_stdout_is_closed(cluster: &TestCluster) {
    cluster.leader().await;
    let data = cluster.data().display().to_string();
    let zonemq = |line: &str| {
        let mut command = binary::command();
        command.args(line.split_whitespace()).args(["--data", &data]);
        command.stdin(Stdio::null());
        command
    };
    for line in ["status", "status --json", "top", "fault status", "fault slow n1-n2 --latency 1ms --no-watch", "learn"]
    {
        let ended = zonemq(line).stdout(unread()).output().expect("it starts");
        let printed = String::from_utf8_lossy(&ended.stderr);
        assert_eq!((ended.status.code(), &*printed), (Some(0), ""), "{line}");
    }
    let broken = cluster.stdout(&["fault", "status"]);
    assert!(broken.contains("slow n1-n2"), "it was done: {broken}");
    cluster.fault_json("heal");
    // A usage error keeps its exit code, even if standard error is closed too.
    let mistake = zonemq("peek nowhere").stdout(unread()).stderr(unread()).status();
    assert_eq!(mistake.expect("it starts").code(), Some(2));
}

#[test]
fn check_command_prints_the_verdict_on_a_history_and_sets_the_exit_code() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("history.jsonl");
    let created = r#"{"at":1,"event":"invoke","client":"c","call":1,"operation":{"name":"CreateQueue","queue":"q","settings":{"visibility_millis":30000}}}"#;
    let sent = r#"{"at":2,"event":"invoke","client":"c","call":2,"operation":{"name":"Send","queue":"q","messages":[{"body":"m"}]}}"#;
    let accepted = r#"{"at":3,"event":"ok","call":2,"outcome":{"kind":"sent","messages":[{"Ok":{"message_id":"id","sequence_number":null}}]}}"#;
    let drained = r#"{"at":4,"event":"drained","queue":"q"}"#;
    for (lines, code, printed) in [
        (&[created, sent, drained][..], 0, "pass: 0 calls answered"),
        (&[created, sent, accepted, drained], 1, "violation of no loss"),
        (&[created, sent, accepted], 2, "unknown: no queue was drained"),
        (&["{}"], 3, ""),
    ] {
        std::fs::write(&file, lines.join("\n")).expect("written");
        let output = binary::run(&["check", &file.display().to_string()]);
        let text = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.starts_with(printed), "{text}");

        let output = binary::run(&["check", "--json", &file.display().to_string()]);
        assert_eq!(output.status.code(), Some(code));
        let json: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let word = |pointer| json.pointer(pointer).and_then(Value::as_str).unwrap_or("?");
        let first_line = match word("/verdict") {
            "pass" => format!("pass: {}", word("/summary")),
            "unknown" => format!("unknown: {}", word("/reason")),
            "violation" => format!("violation of {}: {}", word("/violations/0/promise"), word("/violations/0/story")),
            _ => String::new(),
        };
        assert_eq!(first_line, text.lines().next().unwrap_or_default());
    }
}

#[test]
fn commands_ignore_proxy_variables_and_follow_no_redirect() {
    let listen = || TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = |of: &TcpListener| format!("http://{}", of.local_addr().expect("an address"));
    let node = listen();
    let other = listen();
    let endpoint = url(&node);
    let elsewhere = url(&other);
    let redirect =
        format!("HTTP/1.1 307 Temporary Redirect\r\nlocation: {elsewhere}/health\r\ncontent-length: 5\r\n\r\nmoved");
    std::thread::spawn(move || {
        let (mut stream, _) = node.accept().expect("a connection");
        let mut request = BufReader::new(&stream).lines().map_while(Result::ok);
        request.find(String::is_empty).expect("a whole request");
        stream.write_all(redirect.as_bytes()).expect("written");
    });
    let proxies = ["HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"];
    let output = binary::command()
        .args(["health", "--endpoint", &endpoint])
        .envs(proxies.map(|name| (name, &elsewhere)))
        .env_remove("NO_PROXY")
        .env_remove("no_proxy")
        .output()
        .expect("it starts");
    other.set_nonblocking(true).expect("a socket");
    let unused = other.accept().expect_err("nothing has connected");
    assert_eq!(unused.kind(), io::ErrorKind::WouldBlock);
    assert_eq!(String::from_utf8_lossy(&output.stderr), "zonemq: moved\n");
}

#[test]
fn piped_list_of_scenarios_has_only_their_names_at_the_margin() {
    let list = String::from_utf8(binary::run(&["run"]).stdout).expect("text");
    let lines = list.lines().filter(|line| !line.starts_with(' '));
    let names: Vec<_> = lines.filter_map(|line| line.split(' ').next()).collect();
    assert!(names.contains(&"leader-kill"), "{list}");
    for name in names {
        assert!(binary::run(&["run", name, "--print"]).status.success(), "{name:?}");
    }
}
