//! Damages the files of stopped nodes. One damaged disk loses nothing, and nothing intact is given up unasked.

use std::fs;
use std::path::{Path, PathBuf};

use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::Queue;
use zonemq_tests::wait::{until, until_seen};

const BLOCK: usize = 4096;
/// Each write of the log ends with this.
const TRAILER: &[u8] = b"\xe7zq-end\xe7";

#[derive(Clone, Copy, Debug)]
enum Damage {
    Truncated,
    Missing,
    LastBlockZeroed,
    LastWriteDropped,
    ForeignBytes,
    MiddleBlockZeroed,
}

/// The files in a folder whose names contain this, in order.
fn files(folder: &Path, part: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(folder).unwrap().map(Result::unwrap);
    let found = all.filter(|it| it.file_name().to_string_lossy().contains(part));
    let mut paths: Vec<_> = found.map(|it| it.path()).collect();
    paths.sort();
    paths
}

fn newest_segment(cluster: &TestCluster, node: u64) -> PathBuf {
    files(&cluster.node_folder(node).join("store/log"), ".log").pop().unwrap()
}

/// The end of the last write in these bytes. No test writes more than a MiB.
fn end_of(segment: &[u8]) -> usize {
    let mut words = segment[..segment.len().min(1 << 20)].chunks(TRAILER.len());
    (words.rposition(|word| word == TRAILER).unwrap() + 1) * TRAILER.len()
}

/// Waits until the end mark covers all that was written to this segment, and no write has a copy.
async fn until_marked(segment: &Path) {
    until("the end is marked", async || {
        let marks = files(segment.parent().unwrap(), "end-mark").into_iter().map(|it| fs::read(it).unwrap());
        let marks: Vec<Vec<u8>> = marks.collect();
        let end = end_of(&fs::read(segment).unwrap());
        let has_copy = |mark: &Vec<u8>| mark.windows(TRAILER.len()).any(|it| it == TRAILER);
        marks.iter().any(|mark| mark[52..60] == end.to_le_bytes()) && !marks.iter().any(has_copy)
    })
    .await;
}

/// Damages the writes after `from`.
fn apply(damage: Damage, segment: &Path, from: usize) {
    let mut bytes = fs::read(segment).unwrap();
    let end = end_of(&bytes);
    match damage {
        Damage::Truncated => bytes.truncate(from),
        Damage::Missing => return fs::remove_file(segment).unwrap(),
        Damage::LastBlockZeroed => bytes[end - BLOCK..end].fill(0),
        Damage::LastWriteDropped => {
            // Shorter writes are notes, which may follow the last message.
            let start = end_of(&bytes[..end - 1_000]);
            bytes[start..end].fill(0);
        }
        Damage::ForeignBytes => bytes[end - BLOCK..end + BLOCK].fill(0x5a),
        Damage::MiddleBlockZeroed => bytes[from..from + BLOCK].fill(0),
    }
    fs::write(segment, bytes).unwrap();
}

/// Flips a bit in the middle of a write that ends here.
fn flip_before(segment: &Path, end: usize) {
    let mut bytes = fs::read(segment).unwrap();
    bytes[end - 800] ^= 1;
    fs::write(segment, bytes).unwrap();
}

fn check_store(cluster: &TestCluster, node: u64) -> (Option<i32>, String) {
    let output = binary::run(&["check-store", cluster.node_folder(node).to_str().unwrap()]);
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

async fn send(queue: &Queue, count: u64) {
    for _ in 0..count {
        queue.send(&"x".repeat(1_000)).await;
    }
}

/// Receives and deletes all messages, of which there must be this many.
async fn assert_drained(queue: &Queue, count: u64) {
    let counts = until_seen("the queue is served", async || queue.try_counts().await, Option::is_some).await;
    assert_eq!(counts.unwrap().visible, count);
    let received = zonemq_tests::drain::drain(std::slice::from_ref(&queue.client), &queue.url).await;
    assert_eq!(received.len() as u64, count);
}

fn status(cluster: &TestCluster) -> String {
    String::from_utf8(cluster.zonemq(&["status", "--json"]).stdout).unwrap()
}

async fn until_status_says(cluster: &TestCluster, words: &str) {
    until_seen(words, async || status(cluster), |status| status.contains(words)).await;
}

async fn until_available(cluster: &TestCluster) {
    let groups = async || cluster.get_json(1, "/admin/diagnosis").await["groups"].as_array().unwrap().clone();
    until_seen("all groups are available", groups, |all| all.iter().all(|it| it["state"] == "available")).await;
}

/// n3 is behind, n2 is damaged, and both start before n1.
async fn survives_each_damage(arguments: &[&str]) {
    let mut cluster = TestCluster::start_with(arguments);
    let quiet = cluster.create_queue(1, "quiet").await;
    let busy = cluster.create_queue(1, "busy").await;
    for damage in [
        Damage::LastBlockZeroed,
        Damage::LastWriteDropped,
        Damage::MiddleBlockZeroed,
        Damage::ForeignBytes,
        Damage::Truncated,
        Damage::Missing,
    ] {
        println!("{damage:?}");
        cluster.terminate(3).await;
        let segment = newest_segment(&cluster, 2);
        let from = end_of(&fs::read(&segment).unwrap());
        send(&quiet, 1).await;
        send(&busy, 20).await;
        until_marked(&segment).await;
        cluster.fault_nodes("kill", &[2, 1]);
        apply(damage, &segment, from);
        let (code, report) = check_store(&cluster, 2);
        let name = segment.file_name().unwrap().to_str().unwrap();
        assert!(code == Some(1) && report.contains(name), "{report}");

        cluster.fault_nodes("restart", &[3, 2]);
        until_status_says(&cluster, "n2 lacks data, because its log is damaged").await;
        cluster.fault("restart", "n1");
        assert_drained(&quiet, 1).await;
        assert_drained(&busy, 20).await;
        until_available(&cluster).await;
    }
    cluster.down();
    let (code, report) = check_store(&cluster, 2);
    assert!(code == Some(0) && report.contains("repaired"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_node_and_one_that_is_behind_wait_for_the_intact_one() {
    survives_each_damage(&["--sync-end-mark", "off"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_disk_loses_nothing_of_any_queue_group() {
    survives_each_damage(&["--queue-groups", "3"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn by_default_a_disk_that_drops_its_last_write_loses_no_message() {
    let cluster = TestCluster::start();
    let queue = cluster.create_queue(1, "orders").await;
    // Each majority now includes n2.
    cluster.terminate(3).await;
    let segment = newest_segment(&cluster, 2);
    send(&queue, 10).await;
    cluster.fault_nodes("kill", &[2, 1]);
    apply(Damage::LastWriteDropped, &segment, 0);
    // n2 and n3 elect a leader only if n2 has all its entries again. Otherwise they wait for n1.
    cluster.fault_nodes("restart", &[3, 2]);
    let is_decided = |status: &String| status.contains("n2 lacks data") || status.contains(r#""role": "leader""#);
    until_seen("n2 and n3 decide", async || status(&cluster), is_decided).await;
    cluster.fault("restart", "n1");
    assert_drained(&queue, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_logs_with_different_flipped_bits_repair_each_other() {
    let mut cluster = TestCluster::start();
    let queue = cluster.create_queue(1, "orders").await;
    let mut places = Vec::new();
    for node in 1..=3 {
        send(&queue, 10).await;
        cluster.caught_up().await;
        let segment = newest_segment(&cluster, node);
        places.push((end_of(&fs::read(&segment).unwrap()), segment));
    }
    cluster.down();
    for (end, segment) in places {
        flip_before(&segment, end);
    }
    cluster.up(&[]);
    assert_drained(&queue, 30).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_keeps_the_entries_after_a_flipped_bit_and_recover_names_their_number() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let queue = cluster.create_queue(1, "orders").await;
    send(&queue, 6).await;
    let segment = newest_segment(&cluster, 1);
    let sixth = end_of(&fs::read(&segment).unwrap());
    send(&queue, 99).await;
    cluster.fault("kill", "n1");
    flip_before(&segment, sixth);
    cluster.fault("restart", "n1");
    until_status_says(&cluster, "n1 lacks data, because its log is damaged").await;

    let said = cluster.stdout(&["recover", "--yes"]);
    assert!(said.contains("gives up 100 entries (intact: at least 99)"), "{said}");
    assert_drained(&queue, 5).await;
    cluster.fault("kill", "n1");
    cluster.fault("restart", "n1");
    assert_drained(&queue, 0).await;

    // The kept files are those of a node that has run with the damage.
    cluster.fault("kill", "n1");
    let store = cluster.node_folder(1).join("store");
    let kept = files(&store, "before-recovery-").pop().unwrap();
    for folder in ["log", "snapshots"] {
        fs::remove_dir_all(store.join(folder)).unwrap();
        fs::rename(kept.join(folder), store.join(folder)).unwrap();
    }
    flip_before(&segment, sixth);
    assert_eq!(check_store(&cluster, 1).0, Some(0));
    cluster.fault("restart", "n1");
    assert_drained(&queue, 105).await;
}
