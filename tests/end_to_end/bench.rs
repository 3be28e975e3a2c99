//! The results, plots and cleanup of `zonemq bench` on a real cluster.

use std::net::TcpListener;
use std::process::{Output, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use zonemq_tests::binary::{self, words};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::Queue;

fn results(output: &Output) -> Value {
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    serde_json::from_slice(&output.stdout).expect("JSON")
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is no number"))
}

/// The names in a JSON object, in alphabetical order.
pub(crate) fn keys(value: &Value) -> Vec<&str> {
    let object = value.as_object().expect("an object");
    let mut keys: Vec<&str> = object.keys().map(String::as_str).collect();
    keys.sort_unstable();
    keys
}

async fn queues_left(cluster: &TestCluster) -> usize {
    let listed = cluster.client(1).list_queues().send().await;
    listed.expect("a list").queue_urls().len()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_benchmark_workload_reports_results_and_deletes_its_queues() {
    let cluster = TestCluster::start();
    mixed_workload_reports_rates_latencies_and_a_timeline(&cluster).await;
    receive_workload_drains_a_prefilled_queue(&cluster).await;
    publish_workload_measures_a_topic_with_subscribed_queues(&cluster).await;
    rate_limits_the_sends_and_reports_the_time_to_the_receiver(&cluster);
    interrupted_benchmark_reports_partial_results(&cluster).await;
}

fn rate_limits_the_sends_and_reports_the_time_to_the_receiver(cluster: &TestCluster) {
    let results = results(&cluster.zonemq(&["bench", "--rate", "20", "--duration", "1s", "--json"]));
    let planned = 1.0 + 20.0 * number(&results["seconds"]);
    assert!((1.0..=planned + 1.0).contains(&number(&results["send"]["messages"])), "{results}");
    assert!(number(&results["send_to_receive"]["p99_9_ms"]) > 0.0, "{results}");
}

async fn mixed_workload_reports_rates_latencies_and_a_timeline(cluster: &TestCluster) {
    let plot = cluster.data().join("plot.svg");
    let plot_argument = plot.display().to_string();
    let bench = words("bench mixed --clients 8 --queues 2 --duration 1s --json");
    let output = cluster.zonemq(&[&bench[..], &["--plot", &plot_argument]].concat());
    let results = results(&output);
    let documented = [
        "batch",
        "body_bytes",
        "clients",
        "delete",
        "empty_receives",
        "ended",
        "endpoints",
        "errors",
        "first_error",
        "left_behind",
        "load_cpu_seconds",
        "message_groups",
        "messages",
        "messages_per_second",
        "queues",
        "rate",
        "receive",
        "receive_up_to",
        "seconds",
        "send",
        "send_to_receive",
        "servers",
        "started_unix_ms",
        "timeline",
        "workload",
    ];
    assert_eq!(keys(&results), documented);
    assert_eq!(results["workload"], "mixed");
    assert_eq!(results["ended"], "time");
    assert_eq!(results["errors"], serde_json::json!({}));
    assert_eq!(results["endpoints"].as_array().expect("a list").len(), 3);
    let seconds = number(&results["seconds"]);
    assert!((1.0..10.0).contains(&seconds), "{seconds}");
    assert!(number(&results["messages"]) > 0.0);
    assert_eq!(results["messages"], results["delete"]["messages"]);
    for operation in ["send", "receive", "delete"] {
        let latency = &results[operation]["latency"];
        let percentiles = ["min_ms", "p50_ms", "p99_ms", "p99_9_ms", "max_ms"];
        let values = percentiles.map(|name| number(&latency[name]));
        assert!(values.is_sorted() && values[0] > 0.0, "{operation}: {values:?}");
    }
    assert!(number(&results["send_to_receive"]["p50_ms"]) > 0.0);
    assert!(number(&results["servers"]["cpu_seconds"]) > 0.0);
    let sent = results["timeline"]["sent"].as_array().expect("a list");
    let sum: f64 = sent.iter().map(number).sum();
    assert!((sum - number(&results["send"]["messages"])).abs() < 0.5);

    let svg = std::fs::read_to_string(plot).expect("the plot");
    assert!(svg.starts_with("<svg") && svg.trim_end().ends_with("</svg>"));
    // Over time and by percentile.
    assert_eq!(svg.matches("<polyline data-name=\"send\"").count(), 2);
    assert_eq!(queues_left(cluster).await, 0);
}

async fn receive_workload_drains_a_prefilled_queue(cluster: &TestCluster) {
    let endpoint = format!("http://{}", cluster.api(2));
    let load = "--clients 4 --batch 10 --fill 203 --duration 60s --fifo --groups 5 --body 100";
    let bench = format!("bench receive --endpoint {endpoint} {load} --json");
    let output = binary::run(&words(&bench));
    let results = results(&output);
    assert_eq!(results["ended"], "drained");
    assert_eq!(results["messages"], 203);
    assert_eq!(results["message_groups"], 5);
    assert_eq!(results["endpoints"], serde_json::json!([endpoint]));
    // Nothing is known of the processes behind an address.
    assert_eq!(results["servers"], Value::Null);
    assert_eq!(results["send"], Value::Null);
    assert_eq!(queues_left(cluster).await, 0);
}

async fn publish_workload_measures_a_topic_with_subscribed_queues(cluster: &TestCluster) {
    let load = ["--queues", "3", "--clients", "1", "--duration", "1s"];
    let words = ["bench", "publish", "--fifo", "--json"];
    let results = results(&cluster.zonemq(&[&words[..], &load].concat()));
    assert_eq!(results["errors"], serde_json::json!({}));
    assert!(number(&results["send"]["messages"]) > 0.0);
    assert_eq!(results["messages"], results["send"]["messages"]);
    assert_eq!(results["left_behind"], serde_json::json!([]));
    assert_eq!(queues_left(cluster).await, 0);
}

async fn interrupted_benchmark_reports_partial_results(cluster: &TestCluster) {
    let bench = binary::command()
        .args(words("bench wait --clients 3 --duration 300s --json --data"))
        .arg(cluster.data())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("zonemq can be started");
    // The benchmark is running once one of its clients has received a message.
    let url = loop {
        let listed = cluster.client(1).list_queues().send().await;
        if let Some(url) = listed.expect("a list").queue_urls().first() {
            break url.clone();
        }
        tokio::task::yield_now().await;
    };
    let queue = Queue { client: cluster.client(1), url };
    queue.send("wakes one").await;
    while queue.counts().await.in_flight != 1 {
        tokio::task::yield_now().await;
    }
    let pid = Pid::from_raw(i32::try_from(bench.id()).expect("a process id"));
    kill(pid, Signal::SIGINT).expect("signalled");
    let output = tokio::task::spawn_blocking(|| bench.wait_with_output()).await;
    let results = results(&output.expect("no panic").expect("it ends"));
    assert_eq!(results["ended"], "interrupted");
    assert_eq!(results["left_behind"], serde_json::json!([]));
    assert_eq!(queues_left(cluster).await, 0);
}

#[test]
fn bad_endpoint_or_option_fails_the_benchmark_with_a_one_line_error() {
    let output_of = |output: Output, code| {
        let output_of = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "{output_of}");
        assert_eq!(output_of.trim().lines().count(), 1, "one sentence: {output_of}");
        output_of
    };
    // The port is closed once the listener is dropped.
    let free = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let nobody = format!("http://{}", free.local_addr().expect("an address"));
    drop(free);
    let output = binary::run(&["bench", "send", "--endpoint", &nobody]);
    let sentence = output_of(output, 1);
    assert!(sentence.contains("cannot be reached"), "{sentence}");
    assert!(sentence.contains("`zonemq up`"), "{sentence}");

    let output = binary::run(&["bench", "--endpoint", &nobody, "--clients", "0"]);
    assert!(output_of(output, 2).contains("clients: 0 is not between 2 and 20000"));
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("none").display().to_string();
    assert!(output_of(binary::run(&["bench", "--data", &data]), 2).contains("there is no cluster"));
}
