//! The store on real processes: short forms of the long checks, and the check of what is stored.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use zonemq_checks::report::Report;
use zonemq_checks::store::load::Load;
use zonemq_checks::store::memory::MemoryArgs;
use zonemq_checks::store::restart::RestartArgs;
use zonemq_checks::store::soak::SoakArgs;
use zonemq_checks::store::{full_disk, memory, restart, soak};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::{benchmark, binary};

const BODY_BYTES: usize = 1_000;

fn assert_holds(report: &Report) {
    assert!(report.end(), "{:#?}", report.missed());
}

/// Reports a test that cannot run here, also in the file that `ZONEMQ_SKIPPED` names.
fn skip(test: &str) {
    let line = format!("{test}: mounting a tmpfs is not allowed here\n");
    eprint!("skipped {line}");
    if let Some(path) = std::env::var_os("ZONEMQ_SKIPPED") {
        let file = File::options().create(true).append(true).open(path);
        let written = file.and_then(|mut file| file.write_all(line.as_bytes()));
        written.expect("ZONEMQ_SKIPPED names a writable file");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backlog_takes_less_memory_than_its_bodies() {
    let mut report = Report::begin("memory");
    // 80 MiB of bodies.
    let args = MemoryArgs { messages: 10_000, body: 8_192, limit: 160.0 };
    memory::run(&args, &mut report).await;
    assert_holds(&report);
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_nodes_serve_again_and_lose_nothing() {
    let mut report = Report::begin("restart");
    let args = RestartArgs {
        messages: 10_000,
        body: BODY_BYTES,
        limit: if benchmark::is_enforced() { 5.0 } else { f64::INFINITY },
        drain: true,
    };
    restart::run(&args, &mut report).await;
    assert_holds(&report);
}

#[tokio::test(flavor = "multi_thread")]
async fn backlog_loses_no_messages_while_nodes_are_killed() {
    let mut report = Report::begin("soak");
    let args = SoakArgs {
        minutes: 0.25,
        backlog: 5_000,
        body: BODY_BYTES,
        kill_every: 3.0,
        look_every: 0.5,
        // Within seconds a new cluster still grows: the long form holds it against ten percent.
        growth: 100.0,
        seed: 1,
    };
    soak::run(&args, &mut report).await;
    assert_holds(&report);
}

#[tokio::test(flavor = "multi_thread")]
async fn full_disks_reject_sends_until_space_is_freed() {
    if !full_disk::can_mount() {
        // The simulator's scenario failing-disks shows the same where nobody may mount.
        skip("full_disks_reject_sends_until_space_is_freed");
        return;
    }
    let mut report = Report::begin("full disks");
    let args =
        full_disk::FullDiskArgs { disk: 256, ballast: 96, body: 16_384, refused_within: 15.0, back_within: 30.0 };
    full_disk::run(&args, &mut report).await.expect("small disks");
    assert_holds(&report);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_disk_was_full_catches_up_when_the_queue_is_empty() {
    if !full_disk::can_mount() {
        skip("a_node_whose_disk_was_full_catches_up_when_the_queue_is_empty");
        return;
    }
    let filled = full_disk::fill_one(160, 65_536).await;
    filled.expect("the others do without it");
}

async fn filled(cluster: &TestCluster, messages: u64, body_bytes: usize) -> Load {
    let load = Load::create(cluster, "backlog", body_bytes, &[]).await;
    load.fill(messages).await;
    cluster.caught_up().await;
    load
}

/// The files of a node's log, in order.
fn segments(cluster: &TestCluster, node: u64) -> Vec<PathBuf> {
    let log = cluster.node_folder(node).join("store/log");
    let files = std::fs::read_dir(log).expect("a log");
    let paths = files.map(|file| file.expect("listed").path());
    let mut segments: Vec<PathBuf> = paths.filter(|path| path.extension().is_some_and(|end| end == "log")).collect();
    segments.sort();
    segments
}

/// Turns a bit of a file in the first body of a message. Where that was.
fn damage_a_body(path: &Path) -> usize {
    // So an encrypted one begins: see `queue/src/messages/encrypted_body.rs`.
    const ENCRYPTED_PREFIX: [u8; 4] = [0xff, 2, 0, 0];
    let mut bytes = std::fs::read(path).expect("a segment");
    let body = bytes.windows(ENCRYPTED_PREFIX.len()).position(|it| it == ENCRYPTED_PREFIX);
    let at = body.expect("a body in this segment") + 100;
    bytes[at] ^= 1;
    std::fs::write(path, bytes).expect("written");
    at
}

/// What `zonemq check-store` says of a folder, and its exit code.
fn check_store(folder: &Path) -> (String, Option<i32>) {
    let output = binary::run(&["check-store", &folder.display().to_string()]);
    let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
    text += &String::from_utf8_lossy(&output.stderr);
    (text, output.status.code())
}

/// All files of a folder with their bytes.
fn contents_of(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("listed").path();
        if path.is_dir() {
            found.extend(contents_of(&path));
        } else {
            let bytes = std::fs::read(&path).expect("readable");
            found.push((path, bytes));
        }
    }
    found.sort();
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn check_store_counts_messages_and_detects_corruption_without_writing() {
    let mut cluster = TestCluster::start();
    let load = filled(&cluster, 10_000, 8 * BODY_BYTES).await;
    let snapshots = [1, 2, 3].map(|node| {
        let store = cluster.node_folder(node).join("store");
        store.join("snapshots/group-0.snapshot")
    });
    cluster.wait_until("snapshots are taken", |_| snapshots.iter().all(|snapshot| snapshot.exists())).await;
    load.fill(100).await;
    cluster.caught_up().await;
    // Not what was acknowledged: a send that timed out may have been carried out all the same.
    let held = load.counts(0).await.expect("a living queue").visible;
    let held = format!("messages  {}, ", indicatif::HumanCount(held));
    let (text, code) = check_store(&cluster.node_folder(1));
    assert!(text.contains("is running (process"), "{text}");
    assert_eq!(code, Some(2));

    cluster.down();
    let before = contents_of(&cluster.data());
    let (text, code) = check_store(&cluster.data());
    assert_eq!(code, Some(0), "{text}");
    let member = format!("members   1=a@{api}/", api = cluster.api(1));
    for words in ["node n1 of zone a", member.as_str(), held.as_str()] {
        assert!(text.contains(words), "{words}: {text}");
    }
    assert_eq!(text.matches("intact: ").count(), 3, "{text}");
    assert!(contents_of(&cluster.data()) == before, "files were changed by a check");
    finds_each_kind_of_damage(&cluster.node_folder(2), &segments(&cluster, 2));
}

fn finds_each_kind_of_damage(folder: &Path, log: &[PathBuf]) {
    let snapshot = folder.join("store/snapshots/group-0.snapshot");
    let finds = |what: &str, words: &str| {
        let (text, code) = check_store(folder);
        assert_eq!(code, Some(1), "{what}: {text}");
        assert!(text.contains(words), "{what}: {text}");
    };
    let restored = |path: &Path, change: &dyn Fn(&Path), what: &str, words: &str| {
        let whole = std::fs::read(path).expect("readable");
        change(path);
        finds(what, words);
        std::fs::write(path, whole).expect("writable");
    };
    let last = log.last().expect("a segment");
    let damage = |path: &Path| {
        damage_a_body(path);
    };
    restored(&log[0], &damage, "a body", "the content of a message");
    restored(last, &damage, "an entry", "the log ends with entry");
    let flip = |at: usize| {
        move |path: &Path| {
            let mut bytes = std::fs::read(path).expect("readable");
            bytes[at] ^= 1;
            std::fs::write(path, bytes).expect("writable");
        }
    };
    restored(last, &flip(8), "a header's copy", "at byte 0");
    restored(&snapshot, &flip(40), "the snapshot", "the snapshot cannot be");
    let remove = |path: &Path| std::fs::remove_file(path).expect("removed");
    restored(&snapshot, &remove, "no snapshot", "it is missing");
    restored(&log[1], &remove, "no segment", "is missing");
    let (text, code) = check_store(folder);
    assert_eq!(code, Some(0), "{text}");
}

#[test]
fn check_store_rejects_a_folder_without_node_data() {
    let folder = tempfile::tempdir().expect("a folder");
    let (text, code) = check_store(folder.path());
    assert!(text.contains("neither a node nor a cluster"), "{text}");
    assert_eq!(code, Some(2));
}
