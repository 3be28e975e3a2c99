//! The predictions, remote use and errors of `zonemq fault`.

use reqwest::Method;
use serde_json::Value;
use zonemq_tests::binary::{self, assert_usage_error};
use zonemq_tests::fault_cluster::FaultCluster;
use zonemq_tests::raw_http::Api;
use zonemq_tests::single_node::SingleNode;
use zonemq_tests::wait::until;

#[tokio::test(flavor = "multi_thread")]
async fn faults_are_predicted_and_injected_through_any_node() {
    let test = FaultCluster::new().await;
    dry_run_and_invalid_faults_inject_nothing(&test);
    faults_are_injected_and_healed_through_an_endpoint(&test);
}

fn dry_run_and_invalid_faults_inject_nothing(test: &FaultCluster) {
    let fault = test.cluster.fault_json("kill all --dry-run");
    assert_eq!(fault["prediction"]["leadership"]["outlook"], "nobody");
    assert_eq!(fault["observation"], Value::Null);
    assert!(test.cluster.status().nodes.iter().all(|node| node.alive));
    for (words, sentence) in [
        ("partition a", "two groups"),
        ("partition a|n1", "n1 is in two groups"),
        ("isolate all", "the whole cluster"),
        ("slow n1-n2", "required"),
        ("slow n1-n2 --loss 5", "a percentage such as 5%"),
        ("slow-disk n1", "--fsync"),
        ("cut n1-n7", "only n1, n2, n3"),
        ("cut n1-zone:a", "or a link"),
        ("pause n1 --for 25h", "faults last at most 24h"),
        ("undo 99", "no fault 99 is active"),
    ] {
        assert_usage_error(&test.cluster.try_fault(words), sentence);
    }
    test.assert_no_faults();
}

fn faults_are_injected_and_healed_through_an_endpoint(test: &FaultCluster) {
    let endpoint = format!("http://{}", test.cluster.api(test.followers[0]));
    let fault = |words: &str| {
        let words: Vec<&str> = words.split(' ').collect();
        let there = ["--endpoint", &endpoint, "--json"];
        binary::run(&[&["fault"], &words[..], &there].concat())
    };
    let output_of = |words: &str| -> Value {
        let output = fault(words);
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
    };
    let isolated = output_of("isolate leader");
    assert_eq!(isolated["observation"]["as_expected"], true, "{isolated}");
    assert_eq!(output_of("status"), test.cluster.fault_json("status"));
    let refused = fault("kill n1");
    assert_eq!(refused.status.code(), Some(2), "{refused:?}");
    output_of("heal");
    test.assert_no_faults();
}

#[tokio::test(flavor = "multi_thread")]
async fn fault_injection_is_forbidden_unless_enabled_at_startup() {
    let node = SingleNode::start(&[], &[]);
    let api = Api::at(node.api);
    let answers = async || api.request(Method::GET, "/admin/faults").send().await.is_ok();
    until("the node answers", answers).await;
    let call = serde_json::json!({ "operation": "ListQueues", "input": {} });
    for (status, printed) in [
        api.page(Method::GET, "/admin/faults").await,
        // The console cannot forward calls through this node either.
        api.post("/console/nodes/1", &call).await,
    ] {
        assert_eq!(status, 403, "{printed}");
        assert!(printed.contains("--enable-faults"), "{printed}");
    }
}
