//! A failed `with` and `trace` say what has become of each message, with the error of its function.

use tempfile::TempDir;
use tokio::process::Command;
use zonemq_tests::binary::{self, errors};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::wait;

use super::{Port, queue_file};

/// A file with a filter that rejects, a topic without subscribers, a typo, and a function that fails in each call.
fn file_with_mistakes(port: &Port) -> (TempDir, String) {
    let mut function = port.serve();
    tokio::spawn(async move {
        while let Some(call) = function.calls.recv().await {
            call.respond(r#"{"errorType": "KeyError", "errorMessage": "'order' \u001b[2J"}"#);
        }
    });
    queue_file(&format!(
        "queues.billing = {{}}\n\
         queues.receipts = {{ attributes.VisibilityTimeout = 1, dead_letters = {{ queue = 'dead', after = 1 }} }}\n\
         topics.placed.subscribers.kitchen.filter.type = ['placed']\n\
         topics.lonely = {{}}\n\
         topics.paid.subscribers = ['biling', 'receipts']\n\
         functions.mail = {{ url = '{}', queue = 'receipts' }}",
        port.url
    ))
}

/// Runs a script under `with`, after it has published to each topic and waited for the dead letter.
async fn after_mistakes(file: &str, option: &str, script: &str) -> std::process::Output {
    let script = format!(
        "for topic in placed lonely paid; do $0 publish $topic shoes; done; \
         until $0 peek dead 2>&1 | grep -q shoes; do sleep 0.1; done; {script}"
    );
    let mut with = Command::from(binary::command());
    with.args(["with", "--queues", file, option, "--", "sh", "-c", &script]);
    with.arg(binary::path()).output().await.expect("it runs")
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_command_is_followed_by_what_became_of_its_messages() {
    let port = Port::new();
    let (_folder, file) = file_with_mistakes(&port);
    let failed = after_mistakes(&file, "--hints=on", "exit 3").await;
    let printed = errors(&failed);
    for part in [
        "names both biling and billing",
        "1 message of the topic lonely (the topic had no confirmed subscription)",
        "not delivered to kitchen: its filter rejected it, because the attribute type is missing",
        "dead has 1 dead letter of receipts. It failed in the function mail: KeyError: 'order'",
        "biling has 1 message waiting",
    ] {
        assert!(printed.contains(part), "{part} in {printed}");
    }
    assert!(!printed.contains('\u{1b}'), "{printed}");
    assert_eq!(failed.status.code(), Some(3));
    for (option, script) in [("--hints=on", "true"), ("--hints=off", "false")] {
        let printed = errors(&after_mistakes(&file, option, script).await);
        assert!(!printed.contains("dead letter"), "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_calls_stay_out_of_the_table_of_chaos_and_are_summed_up() {
    let port = Port::new();
    let (_folder, file) = file_with_mistakes(&port);
    let failed = after_mistakes(&file, "--chaos", "false").await;
    assert!(!errors(&failed).contains("KeyError"), "{failed:?}");
    let sum = "1 call of the function mail failed: KeyError";
    assert!(String::from_utf8_lossy(&failed.stdout).contains(sum), "{failed:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn trace_tells_of_each_subscriber_and_of_each_failed_call_once() {
    let port = Port::new();
    let (_folder, file) = file_with_mistakes(&port);
    let cluster = TestCluster::start_with(&["--queue-groups", "3", "--queues", &file]);
    for (topic, parts) in [
        ("lonely", &["had no confirmed subscription"][..]),
        ("placed", &["no subscriber took it", "attribute type is missing"]),
        ("paid", &["delivered to biling", "function mail: KeyError", "moved to dead"]),
    ] {
        let id = cluster.stdout(&["publish", topic, "shoes"]);
        let trace = async || cluster.stdout(&["trace", id.trim()]);
        let has_each_once = |it: &String| parts.iter().all(|part| it.matches(part).count() == 1);
        wait::until_seen(topic, trace, has_each_once).await;
    }
    for node in 1..=3 {
        let state = async || cluster.get_json(node, "/admin/functions").await;
        wait::until_seen("the state", state, |it| it["functions"][0]["failing"].is_string()).await;
        for public in ["/metrics", "/admin/status"] {
            assert!(!cluster.get(node, public).await.1.contains("KeyError"));
        }
    }
}

#[test]
fn function_that_is_down_is_named_with_its_queue() {
    let port = Port::new();
    let function = format!("functions.mail = {{ url = '{}', queue = 'orders' }}", port.url);
    let (_folder, file) = queue_file(&function);
    let script = "$0 send orders m; false";
    let mut with = binary::command();
    with.args(["with", "--queues", &file, "--", "sh", "-c", script]);
    let printed = errors(&with.arg(binary::path()).output().expect("it runs"));
    let line = "orders has 1 message waiting. The function mail is paused, because";
    assert!(printed.contains(line), "{printed}");
}
