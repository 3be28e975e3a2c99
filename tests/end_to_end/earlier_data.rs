//! The data of each earlier release opens whole, and so does a backup file of it.
//!
//! The program of each release wrote its folder in `tests/earlier-data`, and since format 15 a backup file as well.
//! `scripts/record-data` has the requests: `early` messages are in snapshots, and `late` ones only in the log.

use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use aws_sdk_sqs::types::{Message, QueueAttributeName};
use tempfile::TempDir;
use zonemq_tests::client::connect_with_retries;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Counts, Queue, bodies};
use zonemq_tests::raw_http::Api;
use zonemq_tests::{binary, wait, web};

/// The first formats with topics, and with spread queues, that were released.
const WITH_TOPICS: u32 = 9;
const WITH_SPREAD_QUEUES: u32 = 14;
const TOPIC: &str = "arn:aws:sns:us-east-1:000000000000:events";

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_1_opens_whole() {
    check(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_9_opens_whole() {
    check(9).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_11_opens_whole() {
    check(11).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_14_opens_whole() {
    check(14).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_15_opens_whole() {
    check(15).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_format_15_is_restored_whole() {
    check_backup(&unpack(15), "recorded.backup", 15).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_16_opens_whole() {
    check(16).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_format_16_is_restored_whole() {
    check_backup(&unpack(16), "recorded.backup", 16).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_18_opens_whole() {
    check(18).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_format_18_is_restored_whole() {
    check_backup(&unpack(18), "recorded.backup", 18).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_19_opens_whole() {
    check(19).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_format_19_is_restored_whole() {
    check_backup(&unpack(19), "recorded.backup", 19).await;
}

/// The switch to the oldest served rules cannot wait for a node that may be gone for good.
#[tokio::test(flavor = "multi_thread")]
async fn data_of_old_rules_is_served_without_one_node_and_without_permission_to_raise_them() {
    for format in [1, 9, 11, 14, 15, 16, 18, 19] {
        let home = unpack(format);
        let nodes = TwoNodes::start(&home.path().join("data"));
        // The first request to each queue may meet an election.
        let queue = |name: &str| Queue {
            client: connect_with_retries(nodes.api),
            url: format!("http://{}/000000000000/{name}", nodes.api),
        };
        nodes.until_healthy().await;
        order_and_deduplication_are_kept(&queue("jobs.fifo")).await;
        attributes_of_messages_are_kept(&queue("wide")).await;
        let status = web::get(format!("http://{}/admin/status", nodes.api)).await;
        let status = status.expect("a response").text().await.expect("a text");
        assert!(status.contains(r#""rules":18,"#), "{format}: {status}");
    }
}

/// The first two nodes of a local cluster of three.
struct TwoNodes {
    api: SocketAddr,
    processes: [Child; 2],
}

impl TwoNodes {
    fn start(data: &Path) -> TwoNodes {
        let file = std::fs::read(data.join("cluster.json")).expect("a local cluster");
        let cluster: serde_json::Value = serde_json::from_slice(&file).expect("JSON");
        let free = [(); 6].map(|()| TcpListener::bind("127.0.0.1:0").expect("a free port"));
        let at = free.map(|it| it.local_addr().expect("an address"));
        let members = format!("1=a@{}/{},2=b@{}/{},3=c@{}/{}", at[0], at[1], at[2], at[3], at[4], at[5]);
        let processes = [1, 2].map(|id| {
            let words = format!("node --id {id} --data n{id} --raise-rules never");
            let mut node = binary::command();
            node.args(binary::words(&words))
                .args(["--cluster", cluster["cluster"].as_str().expect("a name")])
                .env("ZONEMQ_MEMBERS", &members);
            if data.join("cluster.key").exists() {
                node.args(["--cluster-key", "cluster.key"]);
            }
            node.current_dir(data).stderr(Stdio::null());
            node.spawn().expect("it starts")
        });
        TwoNodes { api: at[0], processes }
    }

    async fn until_healthy(&self) {
        let is_healthy = async || {
            let response = web::get(format!("http://{}/health", self.api)).await;
            response.is_ok_and(|it| it.status().is_success())
        };
        wait::until("the node is healthy", is_healthy).await;
    }
}

impl Drop for TwoNodes {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

fn unpack(format: u32) -> TempDir {
    let home = tempfile::tempdir().expect("a folder");
    let archive = format!("../../tests/earlier-data/format-{format}.tar.gz");
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(Path::new(env!("CARGO_MANIFEST_DIR")).join(archive));
    let unpacked = tar.current_dir(&home).status();
    assert!(unpacked.expect("tar starts").success());
    home
}

async fn check(format: u32) {
    let home = unpack(format);
    let checked = binary::run(&["check-store", &home.path().join("data").display().to_string()]);
    assert!(checked.status.success(), "{checked:?}");

    let cluster = TestCluster::start_in(home.path(), &[]);
    let file = home.path().join("backup").display().to_string();
    cluster.stdout(&["backup", &file]);
    contents_are_kept(&cluster, format).await;
    drop(cluster);
    check_backup(&home, "backup", format).await;
}

async fn check_backup(home: &TempDir, name: &str, format: u32) {
    let [file, key] = [name, "data/cluster.key"].map(|it| home.path().join(it).display().to_string());
    let restored = TestCluster::start_with(&["--restore", &file, "--cluster-key", &key]);
    contents_are_kept(&restored, format).await;
}

async fn contents_are_kept(cluster: &TestCluster, format: u32) {
    let queue =
        |name: &str| Queue { client: cluster.client(2), url: format!("http://{}/000000000000/{name}", cluster.api(2)) };
    settings_are_kept(&queue("orders")).await;
    let dead = receive_all(&queue("failed")).await;
    assert_eq!(sorted(&dead), ["dead early", "dead late"]);
    order_and_deduplication_are_kept(&queue("jobs.fifo")).await;
    attributes_of_messages_are_kept(&queue("wide")).await;
    if format >= WITH_SPREAD_QUEUES {
        let wide = cluster.get_json(1, "/admin/queues/wide").await;
        assert!(wide["partitions"][1].is_object(), "{wide}");
    }
    if format >= WITH_TOPICS {
        for message in [r#"{"paid":"now"}"#, r#"{"open":"now"}"#] {
            Api::of(cluster, 3).publish(TOPIC, message).await;
        }
        let paid = ["early", "late", "now"].map(|when| format!(r#"{{"paid":"{when}"}}"#));
        assert_eq!(sorted(&receive_all(&queue("paid")).await), paid);
    }

    let later = queue("later");
    let hidden = Counts { visible: 0, in_flight: 2, delayed: 2 };
    assert_eq!(later.counts().await, hidden);
    cluster.advance_clock(1, Duration::from_hours(2)).await;
    assert_eq!(
        sorted(&receive_all(&later).await),
        ["delayed early", "delayed late", "in flight early", "in flight late"]
    );
}

async fn settings_are_kept(orders: &Queue) {
    assert_eq!(orders.attribute(QueueAttributeName::VisibilityTimeout).await, "3600");
    let redrive = orders.attribute(QueueAttributeName::RedrivePolicy).await;
    assert!(redrive.contains(":failed"), "{redrive}");
    let tags = orders.client.list_queue_tags().queue_url(&orders.url);
    let tags = tags.send().await.expect("listed").tags.expect("tags");
    assert_eq!(tags["team"], "shop");
    assert_eq!(orders.counts().await, Counts::NONE);
}

async fn order_and_deduplication_are_kept(jobs: &Queue) {
    for id in ["early-1", "late-3"] {
        jobs.send_to("g", "duplicate", id).await;
    }
    let sent = ["early", "late"].map(|half| [1, 2, 3].map(|number| format!("job {number} {half}")));
    assert_eq!(bodies(&receive_all(jobs).await), sent.concat());
}

async fn attributes_of_messages_are_kept(wide: &Queue) {
    let messages = receive_all(wide).await;
    let sent = [1, 2, 3].map(|number| ["early", "late"].map(|half| format!("größe {number} {half}")));
    assert_eq!(sorted(&messages), sent.concat());
    for message in messages {
        let half = message.message_attributes().expect("attributes")["half"].string_value();
        assert_eq!(message.body().and_then(|it| it.rsplit(' ').next()), half);
    }
}

/// Receives and deletes messages until none is visible.
async fn receive_all(queue: &Queue) -> Vec<Message> {
    let mut all = Vec::new();
    while queue.counts().await.visible > 0 {
        let receive = queue.receiver().message_attribute_names("All");
        let received = receive.max_number_of_messages(10).send().await;
        let received = received.expect("received").messages.unwrap_or_default();
        assert!(!received.is_empty(), "{} hides messages", queue.url);
        for message in received {
            queue.delete(&message).await;
            all.push(message);
        }
    }
    all
}

fn sorted(messages: &[Message]) -> Vec<&str> {
    let mut bodies = bodies(messages);
    bodies.sort_unstable();
    bodies
}
