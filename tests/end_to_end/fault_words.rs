//! The predictions, remote use and errors of `zonemq fault`.

use std::time::{Duration, Instant};

use serde_json::Value;
use zonemq_tests::binary;
use zonemq_tests::faulted::{FaultSite, SOON};
use zonemq_tests::single_node::SingleNode;

#[tokio::test(flavor = "multi_thread")]
async fn faults_are_predicted_and_injected_through_any_node() {
    let site = FaultSite::new().await;
    dry_run_and_invalid_faults_inject_nothing(&site);
    faults_are_injected_and_healed_through_an_endpoint(&site);
}

fn dry_run_and_invalid_faults_inject_nothing(site: &FaultSite) {
    let told = site.cluster.told("kill all --dry-run");
    assert_eq!(told["prediction"]["leadership"]["outlook"], "nobody");
    assert_eq!(told["observation"], Value::Null);
    assert!(site.cluster.status().nodes.iter().all(|node| node.alive));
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
        let output = site.cluster.fault_words(words);
        let why = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{words}: {why}");
        assert!(why.contains(sentence), "{words}: {why}");
    }
    assert_eq!(site.cluster.told("status")["faults"], Value::Array(vec![]));
}

fn faults_are_injected_and_healed_through_an_endpoint(site: &FaultSite) {
    let endpoint = format!("http://{}", site.cluster.api(site.followers[0]));
    let fault = |words: &str| {
        let words: Vec<&str> = words.split(' ').collect();
        let there = ["--endpoint", &endpoint, "--json"];
        binary::run(&[&["fault"], &words[..], &there].concat())
    };
    let told = |words: &str| -> Value {
        let output = fault(words);
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
    };
    let isolated = told("isolate leader");
    assert_eq!(isolated["observation"]["as_expected"], true, "{isolated}");
    assert_eq!(told("status"), site.cluster.told("status"));
    let refused = fault("kill n1");
    assert_eq!(refused.status.code(), Some(2), "{refused:?}");
    told("heal");
    assert_eq!(site.cluster.told("status")["faults"], Value::Array(vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn fault_injection_is_forbidden_unless_enabled_at_startup() {
    let node = SingleNode::start(&[], &[]);
    let api = node.api;
    let url = format!("http://{api}/admin/faults");
    let until = Instant::now() + SOON;
    let answer = loop {
        match reqwest::get(&url).await {
            Ok(answer) => break answer,
            Err(error) => assert!(Instant::now() < until, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    let (status, told) = (answer.status(), answer.text().await.expect("a sentence"));
    // The console cannot forward calls through this node either.
    let call = serde_json::json!({ "operation": "ListQueues", "input": {} });
    let through = reqwest::Client::new().post(format!("http://{api}/console/nodes/1"));
    let through = through.json(&call).send().await.expect("an answer");
    let (refused, why) = (through.status(), through.text().await.expect("a sentence"));
    for (status, told) in [(status, told), (refused, why)] {
        assert_eq!(status.as_u16(), 403, "{told}");
        assert!(told.contains("--enable-faults"), "{told}");
    }
}
