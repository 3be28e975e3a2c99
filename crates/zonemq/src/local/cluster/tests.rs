//! Tests of the layout and the data folder of a local cluster.

use std::fs;

use clap::Parser;

use super::*;

#[derive(Parser)]
struct Options {
    #[command(flatten)]
    shape: ShapeArgs,
    #[command(flatten)]
    service: ServiceArgs,
}

fn options(line: &str) -> Options {
    let words = std::iter::once("up").chain(line.split_whitespace());
    Options::try_parse_from(words).expect("a command line")
}

fn plan(line: &str) -> Result<Cluster, Failure> {
    let Options { shape, service } = options(line);
    Cluster::plan(&shape, &service)
}

fn refusal<T: std::fmt::Debug>(result: Result<T, Failure>) -> String {
    match result.expect_err("refused") {
        Failure::Usage(sentence) => sentence,
        other => unreachable!("{other:?}"),
    }
}

#[test]
fn first_nodes_are_in_different_zones_on_consecutive_ports() {
    let cluster = plan("--zones a,b --nodes-per-zone 2 --port 9324").expect("a plan");
    let layout: Vec<String> = cluster.nodes.iter().map(|node| node.member().to_string()).collect();
    assert_eq!(
        layout,
        [
            "1=a@127.0.0.1:9324/127.0.0.1:9424",
            "2=b@127.0.0.1:9325/127.0.0.1:9425",
            "3=a@127.0.0.1:9326/127.0.0.1:9426",
            "4=b@127.0.0.1:9327/127.0.0.1:9427",
        ]
    );
}

#[test]
fn invalid_cluster_layout_is_rejected() {
    for line in ["--zones a,a", "--nodes-per-zone 0", "--nodes-per-zone 4", "--port 65500"] {
        refusal(plan(line));
    }
}

#[test]
fn existing_cluster_keeps_its_layout_and_rejects_another() {
    let home = tempfile::tempdir().expect("a folder");
    let folder = DataFolder::at(home.path()).expect("a path");
    let cluster = plan("--port 9500").expect("a plan");
    for line in ["", "--zones a,b,c", "--nodes-per-zone 1", "--port 9500", "--port 0", "--port 9324"] {
        cluster.agrees_with(&options(line).shape, &folder).expect(line);
    }
    for line in ["--zones a,b", "--zones a,b,d", "--nodes-per-zone 2"] {
        refusal(cluster.agrees_with(&options(line).shape, &folder));
    }
}

#[test]
fn changing_the_port_of_a_local_cluster_updates_all_its_nodes() {
    let cluster = plan("--port 9500").expect("a plan");
    let moved = cluster.clone().on_port(Some(9600)).expect("room");
    let ports = moved.nodes.iter().map(|node| (node.api.port(), node.peer.port()));
    assert_eq!(ports.collect::<Vec<_>>(), [(9600, 9700), (9601, 9701), (9602, 9702)]);
    for same in [None, Some(0)] {
        assert_eq!(cluster.clone().on_port(same).expect("as it is"), cluster);
    }
    refusal(cluster.on_port(Some(u16::MAX)));
}

#[test]
fn cluster_file_survives_a_round_trip() {
    let home = tempfile::tempdir().expect("a folder");
    let folder = DataFolder::at(home.path()).expect("a path");
    let cluster = plan("--port 0").expect("a plan");
    folder.save(&cluster).expect("written");
    assert_eq!(folder.load().expect("readable"), Some(cluster));
}

#[test]
fn folder_with_unrelated_files_is_neither_used_nor_cleared() {
    let home = tempfile::tempdir().expect("a folder");
    let theirs = home.path().join("thesis.txt");
    fs::write(&theirs, "years of work").expect("written");
    let folder = DataFolder::at(home.path()).expect("a path");
    refusal(folder.prepare());
    folder.clear().expect("nothing to do");
    assert!(theirs.exists());

    folder.save(&plan("--port 0").expect("a plan")).expect("written");
    fs::create_dir(home.path().join("n1")).expect("made");
    folder.clear().expect("cleared");
    assert!(theirs.exists(), "what we did not make stays");
    assert!(!home.path().join("n1").exists());
    assert_eq!(folder.load().expect("readable"), None);
}

#[test]
fn git_ignores_the_data_folder_unless_it_has_rules_of_its_own() {
    let home = tempfile::tempdir().expect("a folder");
    let folder = DataFolder::at(home.path()).expect("a path");
    folder.prepare().expect("an empty folder");
    let rules = home.path().join(".gitignore");
    assert_eq!(fs::read_to_string(&rules).expect("written"), "*\n");
    fs::write(&rules, "n1\n").expect("written");
    folder.prepare().expect("nothing else lies there");
    assert_eq!(fs::read_to_string(&rules).expect("kept"), "n1\n");
}
