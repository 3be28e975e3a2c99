//! What an operator sees of spread queues, and can do with them, while a queue group is down.

use aws_sdk_sqs::types::QueueAttributeName;
use serde_json::{Value, json};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::Queue;
use zonemq_tests::raw_http::Api;
use zonemq_tests::wait::until_seen;

/// The home of the first is group 1, which survives. That of the second is group 2.
const QUEUES: [&str; 2] = ["basket", "dead"];
const SECOND_GROUP: [u64; 3] = [4, 5, 6];
const MESSAGES: u64 = 20;
const OUTAGE: &str = "1 of 2 partitions is unavailable";

/// Group 1 is on n1 to n3, and group 2 on n4 to n6. Both queues are spread, and have messages in both groups.
async fn cluster_with_spread_queues() -> (TestCluster, Vec<Queue>) {
    let options = "--queue-groups 2 --nodes-per-zone 2 --request-timeout 3s";
    let cluster = TestCluster::start_with(&options.split(' ').collect::<Vec<_>>());
    let status = cluster.groups_placed().await;
    assert_eq!(status.queue_groups[1].voters, [4, 5, 6].into());
    let mut queues = Vec::new();
    for (home, name) in (1..).zip(QUEUES) {
        let queue = cluster.create_queue(1, name).await;
        cluster.stdout(&["spread", name]);
        cluster.spread_queues_known(queues.len() + 1).await;
        // A node prefers the partition that it leads.
        for (_, node) in (0..MESSAGES).zip((1..=6).cycle()) {
            let client = cluster.client(node);
            let url = queue.url.clone();
            Queue { client, url }.send("work").await;
        }
        let is_counted = |it: &Value| it["visible"] == MESSAGES && it["partitions"][1]["uncounted"] == false;
        let report = until_listed(&cluster, 1, name, is_counted).await;
        assert_eq!(report["group"], home);
        assert!((1..MESSAGES).contains(&messages_in(&report, 1)), "{report}");
        queues.push(queue);
    }
    // Like the metrics, the count of an unavailable partition is that of the last periodic reading.
    let is_full = |it: &&str| it.starts_with("zonemq_messages{") && it.ends_with(&format!(" {MESSAGES}"));
    let full = async || cluster.get(1, "/metrics").await.1.lines().filter(is_full).count();
    until_seen("a reading of all messages", full, |it| *it == QUEUES.len()).await;
    (cluster, queues)
}

/// The entry of a queue in the console's list on this node, once it meets the condition.
async fn until_listed(cluster: &TestCluster, node: u64, name: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    let entry = async || {
        let list = cluster.get_json(node, "/admin/queues?partial=true").await;
        let all = list["queues"].as_array().expect("queues");
        let mut named = all.iter().filter(|it| it["name"] == name);
        let entry = named.next().cloned().unwrap_or_default();
        assert_eq!(named.next(), None, "it is listed once");
        entry
    };
    until_seen(name, entry, is_so).await
}

fn has_reason(report: &Value, end: &str) -> bool {
    report["reason"] == format!("{OUTAGE}: its messages wait, and are {end}")
}

fn messages_in(report: &Value, group: u32) -> u64 {
    let mut partitions = report["partitions"].as_array().expect("partitions").iter();
    let partition = partitions.find(|it| it["group"] == group);
    partition.and_then(|it| it["messages"].as_u64()).expect("a count")
}

async fn peek(cluster: &TestCluster, name: &str) -> (Vec<Value>, Value) {
    let page = cluster.get_json(1, &format!("/admin/queues/{name}/messages?limit=100")).await;
    let messages = page["messages"].as_array().expect("messages").iter();
    (messages.map(|it| it["id"].clone()).collect(), page)
}

async fn delete(cluster: &TestCluster, name: &str, ids: &[&Value]) -> (u16, String) {
    let api = Api::of(cluster, 1);
    let path = format!("/admin/queues/{name}/delete");
    api.post(&path, &json!({"messages": ids})).await
}

#[tokio::test(flavor = "multi_thread")]
async fn peek_and_delete_by_id_use_the_available_partitions_and_name_the_others() {
    let (cluster, _) = cluster_with_spread_queues().await;
    let mut before = Vec::new();
    for name in QUEUES {
        let page = async || peek(&cluster, name).await.1;
        let all = until_seen(name, page, |it| it["searched"] == MESSAGES).await;
        assert_eq!(all.get("incomplete"), None);
        before.push(peek(&cluster, name).await.0);
    }
    cluster.fault_nodes("kill", &SECOND_GROUP);
    for (name, all) in QUEUES.into_iter().zip(before) {
        let report = until_listed(&cluster, 1, name, |it| has_reason(it, "counted as last seen")).await;
        let (ids, page) = peek(&cluster, name).await;
        assert_eq!(ids.len() as u64, messages_in(&report, 1));
        assert_eq!(page["skipped_groups"], json!([2]));
        let printed = cluster.stdout(&["peek", name]);
        assert!(printed.contains(&format!("incomplete: {OUTAGE} (group 2)")), "{printed}");

        assert_eq!(delete(&cluster, name, &[&ids[0]]).await, (200, r#"{"deleted":1}"#.to_owned()));
        let unreachable = all.iter().find(|id| !ids.contains(id)).expect("one in group 2");
        let (status, text) = delete(&cluster, name, &[&ids[1], unreachable]).await;
        assert_eq!(status, 503);
        assert!(text.starts_with("messages deleted: 1. Not found: 1") && text.contains(OUTAGE), "{text}");
        let left = async || peek(&cluster, name).await.0;
        until_seen(name, left, |left| *left == ids[2..]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn spread_queue_stays_listed_without_its_home_and_partial_counts_are_marked() {
    let (cluster, _) = cluster_with_spread_queues().await;
    cluster.fault_nodes("kill", &SECOND_GROUP);
    for name in QUEUES {
        let listed = until_listed(&cluster, 1, name, |it| has_reason(it, "counted as last seen")).await;
        assert_eq!(listed["visible"], MESSAGES);
        let report = cluster.get_json(1, &format!("/admin/queues/{name}")).await;
        assert_eq!((&report["group"], &report["condition"]), (&listed["group"], &json!("partitions_unavailable")));
    }
    let counts = async |node| {
        let metrics = cluster.get(node, "/metrics").await.1;
        let value =
            |start: &str| metrics.lines().find(|it| it.starts_with(start))?.rsplit(' ').next()?.parse::<u64>().ok();
        [value("zonemq_messages{"), value("zonemq_uncounted_groups")]
    };
    cluster.fault_nodes("restart", &[2]);
    until_seen("the count of its peers", async || counts(2).await, |it| *it == [Some(MESSAGES), Some(0)]).await;
    cluster.fault_nodes("kill", &[1, 2, 3]);
    // Now no node has seen group 2, and n4 has a replica of it that cannot apply its log.
    cluster.fault_nodes("restart", &[1, 2, 3, 4]);
    for (node, name) in [1, 4].into_iter().flat_map(|node| QUEUES.map(|name| (node, name))) {
        let listed = until_listed(&cluster, node, name, |it| has_reason(it, "missing from the counts")).await;
        assert_eq!(listed["visible"], messages_in(&listed, 1));
        let partitions = listed["partitions"].as_array().expect("partitions").iter();
        let uncounted = partitions.filter(|it| it["uncounted"] == true);
        assert_eq!(uncounted.map(|it| &it["group"]).collect::<Vec<_>>(), [2]);
    }
    until_seen("the mark", async || counts(1).await, |it| it[1] == Some(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_unavailable_partitions_once_and_a_change_until_it_has_reached_them() {
    let (cluster, queues) = cluster_with_spread_queues().await;
    cluster.fault_nodes("kill", &SECOND_GROUP);
    let change = queues[0].client.set_queue_attributes().queue_url(&queues[0].url);
    let change = change.attributes(QueueAttributeName::VisibilityTimeout, "5");
    change.send().await.expect_err("a partition is down");

    let status = async || {
        let text = cluster.stdout(&["status"]);
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    };
    let pending = "settings or permissions of basket is stored in group 1, but has not reached queue group 2.";
    let outage = format!("Spread queues basket, dead: {OUTAGE}.");
    let text = until_seen("status", status, |it| it.contains(pending) && it.contains(&outage)).await;
    assert_eq!(text.matches(OUTAGE).count(), 1, "{text}");
    let found = cluster.json(&["status"]);
    assert_eq!(
        found["diagnosis"]["pending_changes"],
        json!({"count": 1, "changes": [{"queue": "basket", "kind": "settings", "home": 1, "groups": [2]}]})
    );
    assert_eq!(
        found["diagnosis"]["unavailable_partitions"],
        json!([{"queues": 2, "queue_names": QUEUES, "partitions": 2, "groups": [2], "is_certain": true}])
    );
    for node in 1..=3 {
        let (_, public) = cluster.get(node, "/admin/status").await;
        assert!(!public.contains("basket"), "{public}");
    }

    cluster.fault_json("heal");
    until_seen("status", status, |it| !it.contains("has not reached") && !it.contains("unavailable")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn similar_name_is_suggested_although_another_group_is_silent() {
    let cluster = TestCluster::start_with(&["--queue-groups", "2", "--nodes-per-zone", "2"]);
    let status = cluster.groups_placed().await;
    assert_eq!(status.queue_groups[1].voters, SECOND_GROUP.into());
    cluster.create_queue(1, QUEUES[0]).await;
    cluster.fault_nodes("pause", &SECOND_GROUP);
    let (_, hint) = cluster.get(1, "/admin/near-match?queue=baskte").await;
    assert_eq!(hint, "Did you mean basket?");
}
