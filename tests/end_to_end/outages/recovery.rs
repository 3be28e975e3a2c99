//! Nodes are destroyed, and the operator does what `zonemq status` says.

use std::fs;

use serde_json::Value;
use zonemq_tests::binary::{self, assert_usage_error, words};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Queue, bodies};
use zonemq_tests::raw_http::Api;
use zonemq_tests::wait::{until, until_seen};

use super::{copy_folder, destroy, grow_to_six, metric, name, queue_in_each_group, until_status_says};

/// Six nodes, with one message in each group.
async fn six_nodes() -> (TestCluster, Vec<Queue>) {
    let cluster = TestCluster::start_with(&["--queue-groups", "6", "--request-timeout", "3s"]);
    let queues = queue_in_each_group(&cluster, "").await;
    for queue in &queues {
        queue.send("kept").await;
    }
    grow_to_six(&cluster).await;
    (cluster, queues)
}

async fn assert_messages_are_kept(cluster: &TestCluster, node: u64, queues: &[Queue]) {
    for queue in queues {
        let queue = queue.through(&cluster.client(node));
        assert_eq!(bodies(&queue.receive().await), ["kept"], "{}", queue.url);
        queue.send("new").await;
    }
}

fn diagnosis(cluster: &TestCluster) -> Value {
    cluster.json(&["status"])["diagnosis"].take()
}

/// Runs the commands that `zonemq status` prints for nodes that never return, until it has no advice left. Returns them.
async fn follow_advice(cluster: &TestCluster) -> Vec<String> {
    let mut commands = Vec::new();
    until("the cluster is whole", async || {
        let printed = cluster.stdout(&["status"]);
        let advice = printed
            .lines()
            .find(|line| line.starts_with("Start n"))
            .and_then(|line| line.split_once(" Only if "))
            .map_or("", |(_, commands)| commands);
        let quoted = advice.split('`').skip(1).step_by(2);
        for command in quoted.filter(|it| *it != "zonemq node --join") {
            let mut words: Vec<&str> = command.split(' ').skip(1).collect();
            words.extend((words[0] == "recover").then_some("--yes"));
            cluster.stdout(&words);
            commands.push(command.to_owned());
        }
        diagnosis(cluster)["next_steps"] == Value::Array(Vec::new())
    })
    .await;
    commands
}

/// By default, one pair of each kind: of a zone, of the cluster's own group, of a queue group, and of different groups.
#[tokio::test(flavor = "multi_thread")]
async fn advice_of_status_makes_six_nodes_whole_within_five_commands_after_two_are_destroyed() {
    let (mut cluster, queues) = six_nodes().await;
    cluster.down();
    let data = cluster.data();
    let saved = cluster.data().with_extension("saved");
    fs::rename(&data, &saved).expect("the folder can be moved");
    let mut pairs = vec![[1, 4], [1, 2], [5, 6], [3, 4]];
    if std::env::var_os("ZONEMQ_ALL_PAIRS").is_some() {
        pairs = (1..=6).flat_map(|one| (one + 1..=6).map(move |other| [one, other])).collect();
    }
    for pair in pairs {
        copy_folder(&saved, &data);
        cluster.up(&[]);
        cluster.groups_placed().await;
        destroy(&cluster, &pair);
        // Until then, a node may claim a majority that is gone.
        let has_noticed =
            |group: &Value| group["state"] != "degraded" || group["current"].as_array().is_some_and(|it| it.len() == 2);
        until("all have noticed", async || {
            diagnosis(&cluster)["groups"].as_array().is_some_and(|it| it.iter().all(has_noticed))
        })
        .await;
        let commands = follow_advice(&cluster).await;
        println!("{pair:?}: {commands:?}");
        assert!(commands.len() <= 5, "{pair:?}: {commands:?}");
        let node = (1..=6).find(|node| !pair.contains(node)).expect("four are left");
        assert_messages_are_kept(&cluster, node, &queues).await;
        cluster.down();
        fs::remove_dir_all(&data).expect("the folder can be removed");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn group_without_a_majority_is_not_placed_anew_and_is_recovered_only_on_confirmation() {
    let (cluster, queues) = six_nodes().await;
    destroy(&cluster, &[5, 6]);
    until("all have noticed", async || {
        let all = diagnosis(&cluster);
        let mut groups = all["groups"].as_array().into_iter().flatten();
        groups.any(|it| it["state"] == "without_majority") && !all.to_string().contains("unknown")
    })
    .await;
    // A node names the queues of a group only once it misses its leader, which can be after the advice has appeared.
    let status = async || cluster.stdout(&["status"]);
    until_seen("the advice, and the queue of group 1", status, |it| {
        it.contains("`zonemq recover --destroyed n5,n6`") && it.contains(name(&queues[0]))
    })
    .await;
    let public = cluster.get(4, "/admin/status").await.1 + &cluster.get(4, "/health").await.1;
    assert!(!public.contains("queue_names") && !public.contains(name(&queues[0])), "{public}");
    // The diagnosis asks the nodes, and so knows sooner than the planner, which relies on reports.
    for node in 1..=3 {
        until("the last report of group 1 has expired", async || {
            let status = cluster.get_json(node, "/admin/status").await;
            status.pointer("/queue_groups/0/leader") == Some(&Value::Null)
        })
        .await;
    }
    for zone in ["b", "c"] {
        cluster.stdout(&["member", "add", "--zone", zone]);
    }
    let advice = "zonemq recover --destroyed n5,n6";
    for (line, says) in [
        ("member replace n5", "members cannot be changed while queue group 1 is without a majority"),
        ("recover n4", advice),
        ("recover --destroyed n5 --yes", advice),
        ("recover --destroyed n4,n5,n6 --yes", "n4 responds"),
        ("recover --destroyed n5,n6 --abandon-group 1 --yes", "queue group 1 is not lost"),
        ("recover --destroyed n5,n6", "nothing was changed: add --yes"),
    ] {
        assert_usage_error(&cluster.zonemq(&words(line)), says);
    }
    assert_eq!(cluster.status().queue_groups[0].wanted.iter().sum::<u64>(), 4 + 5 + 6);

    let printed = cluster.stdout(&["recover", "--destroyed", "n5,n6", "--yes"]);
    assert!(printed.contains("Queue group 1 continues with the data of n4"), "{printed}");
    assert_messages_are_kept(&cluster, 1, &queues).await;
    cluster.groups_placed().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_empty_disks_count_for_no_majority_and_one_command_recovers_all_groups() {
    let (cluster, queues) = six_nodes().await;
    let emptied = [2, 3, 5, 6];
    destroy(&cluster, &emptied);
    cluster.fault_nodes("restart", &emptied);
    let printed = until_status_says(&cluster, "run `zonemq recover`").await;
    assert!(!printed.contains("as placed"), "{printed}");
    until("the metrics agree", async || {
        let state = "zonemq_group_state{group=\"1\",state=\"without_majority\"}";
        metric(&cluster, 4, "zonemq_raft_hears_majority{group=\"1\"}").await == Some(0.0)
            && metric(&cluster, 4, state).await == Some(1.0)
    })
    .await;

    let endpoint = format!("http://{}", cluster.api(2));
    let recovered = binary::run(&["recover", "--yes", "--endpoint", &endpoint]);
    assert!(recovered.status.success(), "{recovered:?}");
    assert_messages_are_kept(&cluster, 1, &queues).await;
    assert_eq!(follow_advice(&cluster).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_without_a_vote_continue_alone_and_lost_groups_are_abandoned() {
    let (cluster, queues) = six_nodes().await;
    let topics = Api::of(&cluster, 4);
    let topic = topics.create_topic(name(&queues[0]), &[]).await;
    topics.subscribe(&topic, &queues[5].arn().await, &[]).await;
    destroy(&cluster, &[1, 2, 3]);
    topics.publish(&topic, "waits in a channel").await;
    until("the metrics show it", async || {
        metric(&cluster, 4, "zonemq_channel_messages{group=\"1\"}").await == Some(1.0)
            && metric(&cluster, 4, "zonemq_channel_oldest_message_seconds{group=\"1\"}").await >= Some(1.0)
    })
    .await;
    until_status_says(&cluster, "`zonemq recover --destroyed n1,n2,n3 --abandon-group 4,5,6`").await;

    let recover = ["recover", "--destroyed", "n1,n2,n3", "--yes"];
    let partly = cluster.zonemq(&recover);
    assert_eq!(partly.status.code(), Some(1), "{partly:?}");
    assert_eq!(cluster.status().nodes.len(), 6, "their backups could still be restored");
    cluster.stdout(&[&recover[..], &["--abandon-group", "4,5,6"]].concat());

    assert_messages_are_kept(&cluster, 4, &queues[..3]).await;
    let client = cluster.client(5);
    client.list_queues().send().await.expect("all groups answer");
    Queue::create(&client, name(&queues[4]), &[]).await.send("new").await;
    until("the channel is empty", async || {
        metric(&cluster, 4, "zonemq_channel_messages{group=\"1\"}").await == Some(0.0)
    })
    .await;
    assert_eq!(follow_advice(&cluster).await, [""; 0]);
}
