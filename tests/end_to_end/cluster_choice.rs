//! Which cluster a command changes: a typed option beats a variable, and the command says which one it has chosen.

use std::process::Output;

use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;

/// Runs a command in a shell whose variables name this cluster. Returns its output and its errors.
fn in_shell_of(cluster: &TestCluster, words: &[&str]) -> (Output, String) {
    let output = binary::command()
        .args(words)
        .env("ZONEMQ_ENDPOINT", format!("http://{}", cluster.api(1)))
        .env("ZONEMQ_CLUSTER_KEY", cluster.data().join("cluster.key"))
        .env("ZONEMQ_DATA", cluster.data())
        .output()
        .expect("it starts");
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    (output, errors)
}

fn single_node() -> TestCluster {
    TestCluster::start_with(&["--zones", "a"])
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_data_folder_beats_the_endpoint_and_the_key_in_variables() {
    let of_shell = single_node();
    let typed = single_node();
    let data = typed.data().display().to_string();
    let run = |line: &str| {
        let words: Vec<&str> = line.split(' ').chain(["--data", &data]).collect();
        let (output, errors) = in_shell_of(&of_shell, &words);
        assert!(output.status.success(), "{line}: {errors}");
        String::from_utf8(output.stdout).expect("UTF-8")
    };
    run("scale --yes --queue-groups 2");
    assert!(of_shell.status().queue_groups.is_empty());
    let has_groups = |it: &zonemq_tests::cluster::Status| it.queue_groups.len() == 2;
    typed.wait_until("it has queue groups", has_groups).await;
    assert_eq!(run("keys root"), typed.stdout(&["keys", "root"]));
    assert!(run("status --json").contains(&typed.status().cluster));
    run("fault slow-disk n1 --fsync 1ms --no-watch");
    assert!(typed.stdout(&["fault", "status"]).contains("slow-disk"));
}

#[test]
fn typed_option_beats_the_variable_of_an_option_that_it_excludes() {
    let copy = tempfile::tempdir().expect("a folder");
    let mut recover = binary::command();
    recover.args(["recover", "n1", "--copy"]).arg(copy.path());
    let output = recover.env("ZONEMQ_DATA", "other").output().expect("it starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("is not the data folder of a node"), "{errors}");
}

#[test]
fn commands_that_cannot_be_undone_name_their_cluster_first() {
    let mut cluster = single_node();
    let name = cluster.status().cluster;
    let at_endpoint = format!("cluster {name} at http://{}", cluster.api(1));
    let in_folder = format!("cluster {name} in {}", cluster.data().display());
    for (line, named) in [
        ("scale", &at_endpoint),
        ("spread orders", &at_endpoint),
        ("member remove n1", &at_endpoint),
        ("member replace n1", &at_endpoint),
        ("keys delete nobody", &at_endpoint),
        ("recover", &in_folder),
        ("recover n1", &in_folder),
    ] {
        let (_, errors) = in_shell_of(&cluster, &line.split(' ').collect::<Vec<_>>());
        let mut lines = errors.lines();
        if line.starts_with("recover") {
            let warning = lines.next().unwrap_or_default();
            assert!(warning.contains("ZONEMQ_ENDPOINT is ignored"), "{errors}");
        }
        let first = lines.next().unwrap_or_default();
        assert!(first.ends_with(named), "{line}: {errors}");
    }
    cluster.down();
    let fresh = cluster.zonemq(&["up", "--fresh", "--detach", "--port", "0", "--zones", "a"]);
    let errors = String::from_utf8_lossy(&fresh.stderr);
    assert!(errors.contains(&in_folder), "{errors}");
}

#[test]
fn commands_inside_with_mean_the_temporary_cluster() {
    let of_shell = single_node();
    let zonemq = binary::path().display().to_string();
    let script = format!(
        "set -e; '{zonemq}' health; '{zonemq}' keys list; '{zonemq}' fault kill n1 --no-watch; \
         if '{zonemq}' health; then exit 1; fi; echo \"$AWS_ENDPOINT_URL_SQS\""
    );
    let (output, errors) = in_shell_of(&of_shell, &["with", "--", "sh", "-c", &script]);
    assert!(output.status.success(), "{errors}");
    let printed = String::from_utf8_lossy(&output.stdout);
    let endpoint = printed.lines().last().expect("a line");
    assert!(errors.contains(&format!("{endpoint}/health")), "{errors}");
    assert!(of_shell.status().nodes[0].alive);
}

#[test]
fn with_obeys_the_variable_for_queue_urls_only_on_a_fixed_port() {
    let public_url = |options: &str| {
        let mut with = binary::command();
        with.arg("with").args(binary::words(options));
        with.args(["--", "sh", "-c", "cat \"$ZONEMQ_DATA/cluster.json\""]);
        let output = with.env("ZONEMQ_PUBLIC_URL", "http://127.0.0.1:1").output();
        let cluster: serde_json::Value = serde_json::from_slice(&output.expect("it starts").stdout).expect("JSON");
        (cluster["service"]["public_url"].clone(), cluster["nodes"][0]["api"].clone())
    };
    assert_eq!(public_url("--public-url http://queues").0, "http://queues");
    let (url, address) = public_url("");
    assert_eq!(url, serde_json::Value::Null);
    let free_port = address.as_str().and_then(|it| it.rsplit(':').next()).expect("a port");
    assert_eq!(public_url(&format!("--port {free_port}")).0, "http://127.0.0.1:1");
}

#[test]
fn policy_explain_looks_in_the_region_and_account_of_the_cluster() {
    let cluster = TestCluster::start_with(&binary::words("--zones a --region eu-west-1 --account 123456789012"));
    cluster.stdout(&["send", "orders", "one", "--create"]);
    let output = cluster.zonemq(&["policy", "explain", "orders", "SendMessage"]);
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn new_volume_counts_as_empty_and_a_router_on_the_port_is_named() {
    let first = single_node();
    let volume = tempfile::tempdir().expect("a folder");
    std::fs::create_dir(volume.path().join("lost+found")).expect("writable");
    let up = format!("up --zones a --port {} --data {}", first.regional().port(), volume.path().display());
    binary::assert_usage_error(&binary::run(&binary::words(&up)), "is the regional address");
}
