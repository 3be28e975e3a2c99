//! The functions of a queue file under `zonemq with --chaos`.

use serde_json::json;
use zonemq_tests::binary::{self, errors};

use super::{Port, queue_file};

#[tokio::test(flavor = "multi_thread")]
async fn requests_for_functions_are_not_taken_for_those_of_the_command() {
    let port = Port::new();
    let (_folder, file) = queue_file(&format!("functions.charge = {{ url = '{}', queue = 'orders' }}", port.url));
    let _function = port.serve();
    let with = |option: &str| binary::run(&["with", "--queues", &file, option, "--", "true"]);
    let output = with("--chaos");
    assert!(errors(&output).contains("no request of the command"), "{output:?}");
    let output = with("--scenario=leader-kill");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("the command made no request"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn deletion_of_listed_failures_is_reported_once_for_all_runs() {
    let port = Port::new();
    let (folder, file) = queue_file(&format!("functions.charge = {{ url = '{}', queue = 'orders' }}", port.url));
    let mut function = port.serve();
    let called = folder.path().join("called");
    let script = format!(
        r#"rm -f {0}; curl -sf "$AWS_ENDPOINT_URL_SQS/000000000000/orders" -d 'Action=SendMessage&MessageBody=shoes' &&
           until [ -e {0} ]; do sleep 0.1; done"#,
        called.display()
    );
    tokio::spawn(async move {
        while let Some(call) = function.calls.recv().await {
            let failure = json!({ "itemIdentifier": call.records()[0]["messageId"] });
            call.respond(json!({ "batchItemFailures": [failure] }).to_string());
            std::fs::write(&called, "").expect("written");
        }
    });
    let chaos = "--chaos=redelivery,reorder";
    let output = binary::run(&["with", "--queues", &file, chaos, "--", "sh", "-c", &script]);
    let warnings = errors(&output).matches("partial failures are off").count();
    assert_eq!(warnings, 1, "{output:?}");
}
