//! The public interface stays compatible. The lists in `tests/surface` have one line for each command, flag, variable,
//! exit code, metric, JSON key and file key. After an addition, run these tests with `REWRITE=1` to update the lists.

pub(crate) mod baseline;
mod command_output;
mod commands;
mod content;
mod files;
mod metrics;
mod requests;
pub(crate) mod shape;

use std::collections::BTreeSet;

use zonemq_tests::cluster::TestCluster;

use self::content::Content;

#[test]
fn commands_keep_their_flags_variables_and_exit_codes() {
    let mut lines = BTreeSet::new();
    // The help does not list the other names of a fault.
    for command in ["", "fault clients-only", "fault full-disk", "fault throttle-disk"] {
        commands::describe(command, &mut lines);
    }
    baseline::check("commands.txt", &lines);
}

#[test]
fn configuration_and_scenario_files_keep_their_keys() {
    baseline::check("files.txt", &files::keys());
}

#[tokio::test(flavor = "multi_thread")]
async fn json_keeps_its_keys_and_types_and_metrics_keep_their_names_and_labels() {
    let folder = tempfile::tempdir().expect("a folder");
    let queues = content::write_queue_file(folder.path());
    let cluster = TestCluster::start_with(&["--tls", "auto", "--queues", &queues]);
    let content = Content::create(&cluster).await;
    let metrics = metrics::series(&cluster).await;
    let mut lines = command_output::of_commands(&cluster, &content);
    lines.extend(requests::answers(&cluster, &content).await);
    lines.extend(command_output::of_faults(&cluster));
    baseline::check("json.txt", &lines);
    baseline::check("metrics.txt", &metrics);
}

#[test]
fn manual_documents_every_key_and_value_of_scenario_files() {
    let manual = include_str!("../../docs/scenario-file.md");
    let lines = include_str!("../surface/files.txt").lines();
    for line in lines.filter_map(|line| line.strip_prefix("scenario: ")) {
        let name = match line.split_once(" = ") {
            Some((_, word)) => word.to_owned(),
            None => line.replace("[]", ".N"),
        };
        assert!(manual.contains(&format!("| `{name}")), "{name} has no row");
    }
}
