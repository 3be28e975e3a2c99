//! Each kind of injected fault has its predicted effect on real processes.

use std::time::{Duration, Instant};

use serde_json::Value;
use zonemq_tests::benchmark;
use zonemq_tests::fault_cluster::{FaultCluster, LONG_TIMEOUT, SHORT_TIMEOUT, assert_unavailable};
use zonemq_tests::web;

#[tokio::test(flavor = "multi_thread")]
async fn isolation_shorter_than_the_election_timeout_keeps_the_leader() {
    let test = &FaultCluster::new().await;
    let fault = test.inject("isolate leader --for 20ms");
    let observation = &fault["observation"];
    assert_eq!(observation["before"], observation["after"], "{fault}");
    assert_eq!(observation["ended_early"], true, "{fault}");
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_majority_side_of_a_partition_elects_a_leader() {
    let test = &FaultCluster::new().await;
    let fault = test.inject("partition leader rest");
    assert_eq!(fault["prediction"]["leadership"]["outlook"], "changes");
    assert!(fault["observation"]["leaderless_millis"].as_u64() > Some(100));
    assert_unavailable(&test.send(test.leader, SHORT_TIMEOUT).await);
    for follower in &test.followers {
        test.send(*follower, SHORT_TIMEOUT).await.expect("acknowledged");
    }
    test.undo(&fault);
    test.wait_until_recovered().await;

    // With each node isolated, there is no leader, and no send is acknowledged.
    let fault = test.inject("partition a b c");
    assert_eq!(fault["prediction"]["leadership"]["outlook"], "nobody");
    let sent = tokio::join!(test.send(1, SHORT_TIMEOUT), test.send(2, SHORT_TIMEOUT), test.send(3, SHORT_TIMEOUT));
    for sent in <[_; 3]>::from(sent) {
        assert_unavailable(&sent);
    }
    test.undo(&fault);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn isolated_zone_is_unavailable_until_the_fault_expires() {
    let test = &FaultCluster::new().await;
    let away = test.followers[0];
    let zone = ["a", "b", "c"][usize::try_from(away).expect("small") - 1];
    let fault = test.inject(&format!("isolate zone:{zone} --for 4s"));
    let began = Instant::now();
    assert_eq!(fault["prediction"]["connected"], 2);
    test.assert_not_replicated_to(away).await;
    assert_unavailable(&test.send(away, SHORT_TIMEOUT).await);
    let (health, why) = test.cluster.get(away, "/health").await;
    assert_eq!(health, 503);
    assert!(why.contains("nothing of its leader"), "{why}");
    // The command has exited, so the nodes themselves must end the fault.
    test.wait_until_recovered().await;
    assert!(began.elapsed() > Duration::from_secs(2));
    test.assert_no_faults();
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_way_cut_from_the_leader_affects_only_that_follower() {
    let test = &FaultCluster::new().await;
    let [away, other] = test.followers;
    let fault = test.inject(&format!("cut n{}->n{away}", test.leader));
    assert_eq!(fault["prediction"]["leadership"]["outlook"], "stays");
    test.assert_not_replicated_to(away).await;
    test.send(other, SHORT_TIMEOUT).await.expect("acknowledged");
    test.undo(&fault);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_that_can_send_but_not_receive_is_replaced() {
    let test = &FaultCluster::new().await;
    let fault = test.inject("cut all->leader");
    let gap = fault["observation"]["leaderless_millis"].as_u64();
    assert!(gap > Some(1000), "its heartbeats are heard first: {fault:#}");
    assert_ne!(test.cluster.leader().await, test.leader);
    test.undo(&fault);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn half_open_and_refused_connections_stop_replication_and_requests_take_a_detour() {
    let test = &FaultCluster::new().await;
    let [away, other] = test.followers;
    for word in ["half-open", "refuse", "cut"] {
        let words = format!("{word} n{away}-n{}", test.leader);
        let fault = test.inject(&words);
        test.assert_not_replicated_to(away).await;
        test.wait_until_serving(away).await;
        test.send(other, SHORT_TIMEOUT).await.expect("acknowledged");
        test.undo(&fault);
        test.wait_until_recovered().await;
    }
    let fault = test.inject("half-open leader");
    assert_ne!(fault["observation"]["after"]["leader"], test.leader);
    test.undo(&fault);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn link_latency_adds_one_round_trip_to_each_send() {
    let test = &FaultCluster::new().await;
    let usual = test.sends(test.leader, 10).await;
    // Beyond 25 ms the leader loses its lease, and takes no writes.
    let fault = test.inject("slow leader --latency 22ms");
    let slow = test.sends(test.leader, 10).await;
    println!("usual {usual:?}, with 22 ms there and back {slow:?}");
    assert!(slow[0] >= Duration::from_millis(44), "{slow:?}");
    test.undo(&fault);
    test.wait_until_faster_than(Duration::from_millis(44)).await;

    // One of two followers: the other one makes the majority.
    let one = format!("slow n{}-n{} --latency 200ms", test.leader, test.followers[0]);
    test.inject(&one);
    test.wait_until_faster_than(Duration::from_millis(200)).await;
    test.cluster.fault_json("heal");
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn jitter_and_packet_loss_delay_some_sends() {
    let test = &FaultCluster::new().await;
    let usual = test.sends(test.leader, 20).await;
    let fault = test.inject("slow leader --jitter 24ms");
    let jittery = test.sends(test.leader, 20).await;
    let least = Duration::from_millis(8);
    assert!(jittery[10] > least, "{jittery:?}");
    benchmark::at_most("median send without jitter", usual[10], jittery[10].saturating_sub(least));
    test.undo(&fault);

    let fault = test.inject("slow all --loss 30%");
    let lossy = test.sends(test.followers[0], 20).await;
    println!("with loss {lossy:?}");
    // The first retransmission of TCP.
    assert!(lossy[19] >= Duration::from_millis(190), "{lossy:?}");
    test.undo(&fault);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bandwidth_limit_delays_large_messages() {
    let test = &FaultCluster::new().await;
    let fault = test.inject("slow leader --bytes-per-second 100000");
    let client = test.client(test.leader, LONG_TIMEOUT);
    let began = Instant::now();
    let request = client.send_message().queue_url(&test.url);
    let sent = request.message_body("m".repeat(100_000)).send().await;
    sent.expect("it is acknowledged");
    let took = began.elapsed();
    println!("100,000 bytes took {took:?}");
    assert!(took >= Duration::from_millis(900), "{took:?}");
    test.undo(&fault);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_disks_delay_sends_only_if_a_majority_is_slow() {
    let test = &FaultCluster::new().await;
    let one = format!("slow-disk n{} --fsync 400ms", test.followers[0]);
    test.inject(&one);
    test.wait_until_faster_than(Duration::from_millis(400)).await;
    test.inject("slow-disk all --fsync 400ms");
    let slow = test.sends(test.leader, 3).await;
    assert!(slow[0] >= Duration::from_millis(400), "{slow:?}");
    test.cluster.fault_json("heal");
    test.wait_until_faster_than(Duration::from_millis(400)).await;
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_stays_healthy_while_all_disks_are_slow() {
    let test = &FaultCluster::new().await;
    let health = format!("http://{}/health", test.cluster.api(test.leader));
    test.inject("slow-disk all --fsync 3s");
    let watch = async {
        loop {
            let answer = web::get(&health).await.expect("an answer");
            assert!(answer.status().is_success(), "{:?}", answer.text().await);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        // The sync takes longer than the request timeout, so the send fails.
        sent = test.send(test.leader, LONG_TIMEOUT) => assert!(sent.is_err(), "{sent:?}"),
        () = watch => {}
    }
    test.cluster.fault_json("heal");
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_with_a_full_disk_transfers_leadership() {
    let test = &FaultCluster::new().await;
    let fault = test.inject("full-disk leader");
    assert_eq!(fault["prediction"]["leadership"]["outlook"], "changes");
    assert_ne!(test.cluster.leader().await, test.leader);
    for id in 1..=3 {
        test.send(id, LONG_TIMEOUT).await.expect("acknowledged");
    }
    test.undo(&fault);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_disks_on_a_majority_reject_sends_but_allow_receives_and_deletes() {
    let test = &FaultCluster::new().await;
    test.send(test.leader, SHORT_TIMEOUT).await.expect("acknowledged");
    let [one, other] = test.followers;
    let fault = test.inject(&format!("full-disk n{one},n{other}"));
    let until = Instant::now() + LONG_TIMEOUT;
    let why = loop {
        match test.send(one, SHORT_TIMEOUT).await {
            Err(why) => break why,
            Ok(_) => assert!(Instant::now() < until, "sends are accepted"),
        }
    };
    let named = format!("the disks of n{one}, n{other} are full");
    assert!(why.contains(&named), "{why}");
    let client = test.client(test.leader, SHORT_TIMEOUT);
    let received = client.receive_message().queue_url(&test.url).send().await;
    let received = received.expect("a receive succeeds");
    let handle = received.messages()[0].receipt_handle().expect("a handle");
    let delete = client.delete_message().queue_url(&test.url);
    let deleted = delete.receipt_handle(handle).send().await;
    deleted.expect("a delete succeeds");
    let (health, says) = test.cluster.get(test.leader, "/health").await;
    assert!(health == 200 && says.contains(&named), "{says}");
    let shown = test.cluster.stdout(&["status"]);
    assert!(shown.contains(&format!("The disk of n{one} is full")), "{shown}");
    test.undo(&fault);
    test.wait_until_serving(test.leader).await;
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_cut_off_from_its_clients_keeps_replicating() {
    let test = &FaultCluster::new().await;
    let away = test.followers[0];
    let fault = test.inject(&format!("clients-only n{away}"));
    let held = test.send(away, Duration::from_secs(1)).await;
    assert!(held.is_err_and(|why| why.contains("timeout")));
    test.send(test.leader, SHORT_TIMEOUT).await.expect("acknowledged");
    test.cluster.caught_up().await;
    // A waiting request continues when the fault is removed.
    let held_for = Duration::from_millis(500);
    let (sent, ()) = tokio::join!(test.send(away, LONG_TIMEOUT), async {
        tokio::time::sleep(held_for).await;
        test.undo(&fault);
    });
    assert!(sent.expect("acknowledged") >= held_for);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn send_takes_effect_although_its_response_is_lost() {
    let test = &FaultCluster::new().await;
    let fault = test.inject("lose-responses leader");
    let lost = test.send(test.leader, Duration::from_secs(1)).await;
    assert!(lost.is_err_and(|why| why.contains("timeout")));
    let client = test.client(test.followers[0], SHORT_TIMEOUT);
    let received = client.receive_message().queue_url(&test.url).send().await;
    assert_eq!(received.expect("a receive").messages().len(), 1);
    test.undo(&fault);
    test.wait_until_serving(test.leader).await;
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_and_killed_nodes_return_when_the_fault_expires() {
    let test = &FaultCluster::new().await;
    let fault = test.inject("pause leader --for 3s");
    assert_ne!(fault["observation"]["after"]["leader"], test.leader);
    let active = test.cluster.fault_json("status");
    assert_eq!(active["faults"][0]["number"], fault["number"], "{active}");
    assert!(active["faults"][0]["left_millis"].as_u64() < Some(3000));
    test.wait_until_recovered().await;
    test.wait_until_no_faults().await;

    let before = test.cluster.status();
    test.inject(&format!("kill n{} --for 2s", test.leader));
    let wait = test.cluster.wait_until("another process", |status| {
        let nodes = status.nodes.iter().zip(&before.nodes);
        let mut only_it = nodes.map(|(now, then)| (now.id == test.leader) == (now.pid != then.pid));
        status.all_caught_up() && only_it.all(|condition| condition)
    });
    wait.await;

    // The same faults can be removed by their numbers.
    let killed = test.cluster.fault_json("kill follower");
    let paused = test.inject("pause follower");
    assert_eq!(paused["prediction"]["leadership"]["outlook"], "nobody");
    test.undo(&paused);
    test.undo(&killed);
    test.wait_until_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_transfers_leadership_and_keeps_active_faults() {
    let test = &FaultCluster::new().await;
    let injected = test.inject("restart leader");
    let gap = injected["observation"]["leaderless_millis"].as_u64();
    assert!(gap < Some(300), "{injected:#}");
    let leader = test.cluster.leader().await;

    let away = (1..=3).find(|id| *id != leader).expect("a follower");
    let cut = test.cluster.fault_json(&format!("isolate n{away}"));
    test.cluster.fault("restart", &format!("n{away}"));
    assert_unavailable(&test.send(away, SHORT_TIMEOUT).await);
    let informed_nodes = |active: &Value| active["faults"][0]["nodes"].as_array().map(Vec::len);
    let active = test.cluster.fault_json("status");
    assert_eq!(informed_nodes(&active), Some(3), "{active:#}");

    // A paused node learns of added and removed faults when it resumes.
    test.cluster.fault("pause", &format!("n{away}"));
    test.undo(&cut);
    let slow = test.cluster.fault_json("slow all --latency 10ms --no-watch");
    assert_eq!(slow["untold"], Value::from(vec![away]));
    test.cluster.fault("resume", &format!("n{away}"));
    let active = test.cluster.fault_json("status");
    assert_eq!(active["faults"].as_array().map(Vec::len), Some(1));
    assert_eq!(informed_nodes(&active), Some(3), "{active:#}");
    test.cluster.fault_json("heal");
    test.wait_until_recovered().await;
}
