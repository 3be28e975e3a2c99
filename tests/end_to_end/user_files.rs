//! Size limits, error messages and terminal safety for users' files and environment variables.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};
use zonemq_tests::binary::{self, errors};

/// `zonemq` with these words, in a folder that also takes its temporary files.
fn zonemq(folder: &Path, words: &str) -> Command {
    let mut command = binary::command();
    command.args(words.split(' ')).current_dir(folder);
    command.env("TMPDIR", folder).stdin(Stdio::null());
    command
}

/// `zonemq with`, whose command lists the queues of this file.
fn with_queues(folder: &Path, file: &str) -> Command {
    let mut command = zonemq(folder, &format!("with --queues {file} --"));
    command.arg(binary::path()).args(["peek", "--json"]);
    command
}

fn queue_names(output: &Output) -> Vec<Value> {
    assert!(output.status.success(), "{}", errors(output));
    let listed: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let queues = listed["queues"].as_array().into_iter().flatten();
    queues.map(|queue| queue["name"].clone()).collect()
}

#[test]
fn elasticmq_config_loads_includes_and_warns_once_per_adjusted_setting() {
    let home = tempfile::tempdir().expect("a folder");
    let config = home.path().join("config");
    fs::create_dir(&config).expect("a folder");
    let main = "# queues\rinclude \"more.conf\"\rqueues.orders {\r\
        receiveMessageWait = 30s, delay = 1d, defaultVisibilityTimeout = 1d, contentBasedDeduplication = true\r\
        message-retention-period = 1s, maximum-message-size = 1G, tags { a = \"!\", b = 1 }\r\
        deadLettersQueue { name = failed, maxReceiveCount = ${TRIES} }\r}";
    let more = "queues.bills { fifo = on, deadLettersQueue { name = \"unpaid.fifo\", maxReceiveCount = \"3\" } }";
    fs::write(config.join("X.CONF"), main).expect("a file");
    fs::write(config.join("more.conf"), more).expect("a file");
    let mut with = with_queues(home.path(), "config/X.CONF");
    let output = with.env("TRIES", "5000").output().expect("it runs");
    assert_eq!(queue_names(&output), ["bills.fifo", "failed", "orders", "unpaid.fifo"]);
    let warnings = errors(&output);
    assert_eq!(warnings.lines().count(), 8, "{warnings}");
    let of_size = "warning: config/X.CONF, line 5: the queue orders: maximum-message-size";
    assert_eq!(warnings.matches(of_size).count(), 1, "{warnings}");
}

#[test]
fn setting_that_keeps_messages_stops_a_temporary_cluster() {
    let home = tempfile::tempdir().expect("a folder");
    fs::write(home.path().join("e.conf"), "queues.a {}\nmessages-storage.enabled = true").expect("a file");
    let mut test = binary::command();
    test.args(["test", "--port=0", "--stop-with-input"]).env("PERSISTENCE", "1");
    for (mut command, named) in [
        (with_queues(home.path(), "e.conf"), "e.conf, line 2: messages-storage.enabled = true asks"),
        (test, "the variable PERSISTENCE asks"),
    ] {
        let output = command.output().expect("it runs");
        assert_eq!(output.status.code(), Some(2));
        assert!(errors(&output).contains(named), "{}", errors(&output));
    }
}

#[test]
fn queue_file_can_be_read_from_a_pipe() {
    let home = tempfile::tempdir().expect("a folder");
    let (reader, mut writer) = std::io::pipe().expect("a pipe");
    writer.write_all(b"[queues.orders]").expect("written");
    drop(writer);
    let output = with_queues(home.path(), "/dev/stdin").stdin(reader).output();
    assert_eq!(queue_names(&output.expect("it runs")), ["orders"]);
    let left = fs::read_dir(home.path()).expect("a folder").count();
    assert_eq!(left, 0, "the copy is removed");
}

#[test]
fn endless_input_file_is_rejected_with_the_size_limit() {
    let home = tempfile::tempdir().expect("a folder");
    std::os::unix::fs::symlink("/dev/zero", home.path().join("zero.toml")).expect("a link");
    fs::write(home.path().join("a.conf"), "include \"/dev/zero\"").expect("a file");
    let long = File::create(home.path().join("long")).expect("a file");
    long.set_len(2 << 30).expect("a sparse file");
    let node = "node --cluster c --id 1 --data data --member 1=a@127.0.0.1:1/127.0.0.1:2";
    for (words, limit) in [
        ("up --port 0 --queues /dev/zero", 16),
        ("with --queues a.conf -- true", 16),
        ("run zero.toml", 16),
        ("sweep zero.toml", 16),
        ("check /dev/zero", 32),
        ("check long", 512),
        ("compare long long", 256),
        ("keys create a --policy /dev/zero", 16),
        ("keys import a --profile default", 16),
        ("bench --endpoint https://127.0.0.1:1 --ca /dev/zero", 16),
        (&format!("{node} --cluster-key /dev/zero"), 16),
        (&format!("{node} --kms-keys /dev/zero"), 16),
        (&format!("{node} --webhooks-ca /dev/zero"), 16),
        (&format!("{node} --tls-cert /dev/zero --tls-key /dev/zero"), 1),
    ] {
        let mut command = zonemq(home.path(), words);
        command.env("AWS_SHARED_CREDENTIALS_FILE", "/dev/zero");
        let output = command.output().expect("it runs");
        let refusal = errors(&output);
        assert!(!output.status.success(), "{words}");
        let expected = format!("longer than {limit} MiB");
        assert!(refusal.contains(&expected), "{words}: {refusal}");
    }
}

#[test]
fn escape_codes_in_a_file_do_not_reach_the_terminal() {
    let home = tempfile::tempdir().expect("a folder");
    let red = "\u{1b}[31m\u{9b}2J";
    let history = json!({"at": 1, "event": red}).to_string();
    fs::write(home.path().join("h"), history).expect("a file");
    fs::write(home.path().join("a.toml"), "\"\\u001b[31m\" = 1").expect("a file");
    for words in ["check h", "run a.toml", "up --port 0 --queues a.toml", &format!("check {red}")] {
        let shown = errors(&zonemq(home.path(), words).output().expect("it runs"));
        assert!(shown.contains("\\u001b[31m"), "{words:?}: {shown:?}");
        assert!(!shown.contains(['\u{1b}', '\u{9b}']), "{shown:?}");
    }
}

/// The error that a node prints with this environment variable. The node's id is not among the members, so it never
/// starts.
fn node_with(folder: &Path, name: &str, value: &str) -> String {
    let mut node = zonemq(folder, "node --data .");
    node.env("ZONEMQ_CLUSTER", "orders").env("ZONEMQ_ID", "7");
    node.env("ZONEMQ_MEMBERS", "1=a@127.0.0.1:1/127.0.0.1:2");
    let output = node.env(name, value).output().expect("it runs");
    assert_eq!(output.status.code(), Some(2), "{}", errors(&output));
    errors(&output)
}

#[test]
fn error_points_out_a_trailing_comment_in_an_environment_variable() {
    let home = tempfile::tempdir().expect("a folder");
    for (name, value) in [
        ("ZONEMQ_CLUSTER", "orders # of the shop"),
        ("ZONEMQ_ID", "1\t#first"),
        ("ZONEMQ_BOOTSTRAP", "true # only here"),
        ("ZONEMQ_MEMBERS", "1=a@127.0.0.1:1/127.0.0.1:2 # one, for now"),
    ] {
        let refusal = node_with(home.path(), name, value);
        assert!(refusal.starts_with(&format!("zonemq: {name} is")), "{refusal}");
        assert!(refusal.ends_with("on a line of its own\n"), "{refusal}");
    }
    let identity = json!({"cluster": "orders # old", "id": 7, "zone": "a"});
    fs::write(home.path().join("identity.json"), identity.to_string()).expect("a file");
    let of_old_node = node_with(home.path(), "ZONEMQ_CLUSTER", "orders # old");
    assert!(of_old_node.starts_with("zonemq: warning: "), "{of_old_node}");
    assert_eq!(of_old_node.lines().count(), 2, "it goes on: {of_old_node}");
}

#[test]
fn boolean_environment_variables_accept_common_spellings_in_any_case() {
    let home = tempfile::tempdir().expect("a folder");
    let accepted = node_with(home.path(), "ZONEMQ_BOOTSTRAP", "true");
    for (name, value) in [
        ("ZONEMQ_BOOTSTRAP", "TRUE"),
        ("ZONEMQ_BOOTSTRAP", "1"),
        ("ZONEMQ_REQUIRE_TLS", "No"),
        ("ZONEMQ_AUTH", "ON"),
        ("ZONEMQ_AWS_COOLDOWNS", "False"),
        ("ZONEMQ_LOG_FORMAT", "Text"),
    ] {
        assert_eq!(node_with(home.path(), name, value), accepted, "{name}");
    }
}

#[test]
fn no_output_replaces_a_source_file() {
    let home = tempfile::tempdir().expect("a folder");
    let printed = zonemq(home.path(), "run smoke --print").output();
    let source = printed.expect("it runs").stdout;
    let sources = ["mine.toml", "sweep.runs/variant-1.toml"].map(|it| home.path().join(it));
    fs::create_dir(home.path().join("sweep.runs")).expect("writable");
    for file in &sources {
        fs::write(file, &source).expect("writable");
    }
    std::os::unix::fs::symlink("mine.toml", home.path().join("link.html")).expect("writable");
    for words in [
        "learn --lecture mine.toml",
        "learn quorum --lecture ./mine.toml",
        "run mine.toml --seconds 1 --report link.html",
        "run smoke --engine sim --history mine.toml",
        "sweep mine.toml --report link.html",
        "sweep sweep.runs/variant-1.toml",
        "compare a.html b.html --report mine.toml",
        "bench --plot mine.toml",
    ] {
        let output = zonemq(home.path(), words).output().expect("it runs");
        for file in &sources {
            assert!(fs::read(file).expect("readable") == source, "{words}");
        }
        assert!(!output.status.success(), "{words}");
        assert!(errors(&output).contains("would replace"), "{words}: {output:?}");
    }
}

#[test]
fn file_into_which_a_key_is_printed_is_closed_to_other_users() {
    let home = tempfile::tempdir().expect("a folder");
    for (words, name) in [("cluster-key", "cluster.key"), ("keys root --cluster-key cluster.key", "root.env")] {
        let file = File::create(home.path().join(name)).expect("a file");
        let open = fs::Permissions::from_mode(0o644);
        file.set_permissions(open).expect("its mode is set");
        let mut command = zonemq(home.path(), words);
        let output = command.stdout(file).output().expect("it runs");
        assert!(output.status.success(), "{}", errors(&output));
        let written = fs::metadata(home.path().join(name)).expect("the file");
        assert_eq!(written.permissions().mode() & 0o777, 0o600, "{words}");
        assert!(written.len() > 0, "{words}");
        assert!(errors(&output).contains("mode 600"), "{words}");
    }
}
