//! Each kind of injected fault has its predicted effect on real processes.

use std::time::{Duration, Instant};

use serde_json::Value;
use zonemq_tests::cluster::Status;
use zonemq_tests::faulted::{FaultSite, PROMPT, SOON, assert_expected, assert_unavailable};

#[tokio::test(flavor = "multi_thread")]
async fn isolation_shorter_than_the_election_timeout_keeps_the_leader() {
    let site = &FaultSite::new().await;
    let told = site.cluster.told("isolate leader --for 20ms");
    let observation = &told["observation"];
    assert_eq!(observation["before"], observation["after"], "{told}");
    assert_eq!(observation["ended_early"], true, "{told}");
    assert_expected(&told);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_majority_side_of_a_partition_elects_a_leader() {
    let site = &FaultSite::new().await;
    let told = site.cluster.told("partition leader rest");
    assert_expected(&told);
    assert_eq!(told["prediction"]["leadership"]["outlook"], "changes");
    assert!(told["observation"]["leaderless_millis"].as_u64() > Some(100));
    assert_unavailable(&site.send(site.leader, PROMPT).await);
    for follower in &site.followers {
        site.send(*follower, PROMPT).await.expect("acknowledged");
    }
    site.undo(&told);
    site.wait_until_whole().await;

    // With each node isolated, there is no leader, and no send is acknowledged.
    let told = site.cluster.told("partition a b c");
    assert_expected(&told);
    assert_eq!(told["prediction"]["leadership"]["outlook"], "nobody");
    let sent = tokio::join!(
        site.send(1, PROMPT),
        site.send(2, PROMPT),
        site.send(3, PROMPT)
    );
    for sent in <[_; 3]>::from(sent) {
        assert_unavailable(&sent);
    }
    site.undo(&told);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn isolated_zone_is_unavailable_until_the_fault_expires() {
    let site = &FaultSite::new().await;
    let away = site.followers[0];
    let zone = ["a", "b", "c"][usize::try_from(away).expect("small") - 1];
    let told = site.cluster.told(&format!("isolate zone:{zone} --for 4s"));
    let began = Instant::now();
    assert_expected(&told);
    assert_eq!(told["prediction"]["connected"], 2);
    site.leaves_behind(away).await;
    assert_unavailable(&site.send(away, PROMPT).await);
    let (health, why) = site.cluster.health(away, "/health").await;
    assert_eq!(health, 503);
    assert!(why.contains("nothing of its leader"), "{why}");
    // The command has exited, so the nodes themselves must end the fault.
    site.wait_until_whole().await;
    assert!(began.elapsed() > Duration::from_secs(2));
    let active = site.cluster.told("status");
    assert_eq!(active["faults"], Value::Array(vec![]));
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_way_cut_from_the_leader_affects_only_that_follower() {
    let site = &FaultSite::new().await;
    let [away, other] = site.followers;
    let told = site.cluster.told(&format!("cut n{}->n{away}", site.leader));
    assert_expected(&told);
    assert_eq!(told["prediction"]["leadership"]["outlook"], "stays");
    site.leaves_behind(away).await;
    site.send(other, PROMPT).await.expect("acknowledged");
    site.undo(&told);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_that_can_send_but_not_receive_is_replaced() {
    let site = &FaultSite::new().await;
    let told = site.cluster.told("cut all->leader");
    assert_expected(&told);
    let gap = told["observation"]["leaderless_millis"].as_u64();
    assert!(gap > Some(1000), "its heartbeats are heard first: {told:#}");
    assert_ne!(site.cluster.leader().await, site.leader);
    site.undo(&told);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn half_open_and_refused_connections_disconnect_a_follower() {
    let site = &FaultSite::new().await;
    let [away, other] = site.followers;
    for word in ["half-open", "refuse", "cut"] {
        let words = format!("{word} n{away}-n{}", site.leader);
        let told = site.cluster.told(&words);
        assert_expected(&told);
        site.leaves_behind(away).await;
        assert_unavailable(&site.send(away, PROMPT).await);
        site.send(other, PROMPT).await.expect("acknowledged");
        site.undo(&told);
        site.wait_until_whole().await;
    }
    let told = site.cluster.told("half-open leader");
    assert_expected(&told);
    assert_ne!(told["observation"]["after"]["leader"], site.leader);
    site.undo(&told);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn link_latency_adds_one_round_trip_to_each_send() {
    let site = &FaultSite::new().await;
    let usual = site.sends(site.leader, 10).await;
    // Beyond 25 ms the leader loses its lease, and takes no writes.
    let told = site.cluster.told("slow leader --latency 22ms");
    assert_expected(&told);
    let slow = site.sends(site.leader, 10).await;
    println!("usual {usual:?}, with 22 ms there and back {slow:?}");
    assert!(slow[0] >= Duration::from_millis(44), "{slow:?}");
    site.undo(&told);
    let after = site.sends(site.leader, 10).await;
    assert!(after[0] < Duration::from_millis(44), "{after:?}");

    // One of two followers: the other one makes the majority.
    let one = format!(
        "slow n{}-n{} --latency 200ms",
        site.leader, site.followers[0]
    );
    let told = site.cluster.told(&one);
    assert_expected(&told);
    let fast = site.sends(site.leader, 10).await;
    assert!(fast[0] < Duration::from_millis(200), "{fast:?}");
    site.cluster.told("heal");
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn jitter_and_packet_loss_delay_some_sends() {
    let site = &FaultSite::new().await;
    let usual = site.sends(site.leader, 20).await;
    let told = site.cluster.told("slow leader --jitter 24ms");
    assert_expected(&told);
    let jittery = site.sends(site.leader, 20).await;
    println!("usual {usual:?}, with jitter {jittery:?}");
    assert!(jittery[10] > usual[10] + Duration::from_millis(8));
    site.undo(&told);

    let told = site.cluster.told("slow all --loss 30%");
    assert_expected(&told);
    let lossy = site.sends(site.followers[0], 20).await;
    println!("with loss {lossy:?}");
    // The first retransmission of TCP.
    assert!(lossy[19] >= Duration::from_millis(190), "{lossy:?}");
    site.undo(&told);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bandwidth_limit_delays_large_messages() {
    let site = &FaultSite::new().await;
    let told = site.cluster.told("slow leader --bytes-per-second 100000");
    assert_expected(&told);
    let client = site.client(site.leader, SOON);
    let began = Instant::now();
    let request = client.send_message().queue_url(&site.url);
    let sent = request.message_body("m".repeat(100_000)).send().await;
    sent.expect("it is acknowledged");
    let took = began.elapsed();
    println!("100,000 bytes took {took:?}");
    assert!(took >= Duration::from_millis(900), "{took:?}");
    site.undo(&told);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_disks_delay_sends_only_if_a_majority_is_slow() {
    let site = &FaultSite::new().await;
    let one = format!("slow-disk n{} --fsync 400ms", site.followers[0]);
    assert_expected(&site.cluster.told(&one));
    let fast = site.sends(site.leader, 10).await;
    assert!(fast[0] < Duration::from_millis(400), "{fast:?}");
    assert_expected(&site.cluster.told("slow-disk all --fsync 400ms"));
    let slow = site.sends(site.leader, 3).await;
    println!("one slow disk {fast:?}, all {slow:?}");
    assert!(slow[0] >= Duration::from_millis(400), "{slow:?}");
    site.cluster.told("heal");
    let after = site.sends(site.leader, 10).await;
    assert!(after[0] < Duration::from_millis(400), "{after:?}");
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_stays_healthy_while_all_disks_are_slow() {
    let site = &FaultSite::new().await;
    let health = format!("http://{}/health", site.cluster.api(site.leader));
    assert_expected(&site.cluster.told("slow-disk all --fsync 3s"));
    let watch = async {
        loop {
            let answer = reqwest::get(&health).await.expect("an answer");
            assert!(answer.status().is_success(), "{:?}", answer.text().await);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        // The sync takes longer than the request timeout, so the send fails.
        sent = site.send(site.leader, SOON) => assert!(sent.is_err(), "{sent:?}"),
        () = watch => {}
    }
    site.cluster.told("heal");
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_with_a_full_disk_transfers_leadership() {
    let site = &FaultSite::new().await;
    let told = site.cluster.told("full-disk leader");
    assert_expected(&told);
    assert_eq!(told["prediction"]["leadership"]["outlook"], "changes");
    assert_ne!(site.cluster.leader().await, site.leader);
    for id in 1..=3 {
        site.send(id, SOON).await.expect("acknowledged");
    }
    site.undo(&told);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_disks_on_a_majority_reject_sends_but_allow_receives_and_deletes() {
    let site = &FaultSite::new().await;
    site.send(site.leader, PROMPT).await.expect("acknowledged");
    let [one, other] = site.followers;
    let told = site.cluster.told(&format!("full-disk n{one},n{other}"));
    assert_expected(&told);
    let until = Instant::now() + SOON;
    let why = loop {
        match site.send(one, PROMPT).await {
            Err(why) => break why,
            Ok(_) => assert!(Instant::now() < until, "sends are accepted"),
        }
    };
    let named = format!("the disks of n{one}, n{other} are full");
    assert!(why.contains(&named), "{why}");
    let client = site.client(site.leader, PROMPT);
    let received = client.receive_message().queue_url(&site.url).send().await;
    let received = received.expect("a receive succeeds");
    let handle = received.messages()[0].receipt_handle().expect("a handle");
    let delete = client.delete_message().queue_url(&site.url);
    let deleted = delete.receipt_handle(handle).send().await;
    deleted.expect("a delete succeeds");
    let (health, says) = site.cluster.health(site.leader, "/health").await;
    assert!(health == 200 && says.contains(&named), "{says}");
    let shown = site.cluster.zonemq(&["status"]);
    let shown = String::from_utf8_lossy(&shown.stdout).into_owned();
    assert!(
        shown.contains(&format!("The disk of n{one} is full")),
        "{shown}"
    );
    site.undo(&told);
    site.serves_again(site.leader).await;
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_cut_off_from_its_clients_keeps_replicating() {
    let site = &FaultSite::new().await;
    let away = site.followers[0];
    let told = site.cluster.told(&format!("clients-only n{away}"));
    assert_expected(&told);
    let held = site.send(away, Duration::from_secs(1)).await;
    assert!(held.is_err_and(|why| why.contains("timeout")));
    site.send(site.leader, PROMPT).await.expect("acknowledged");
    let wait = site.cluster.wait_until("it follows", Status::all_caught_up);
    wait.await;
    // A waiting request continues when the fault is removed.
    let held_for = Duration::from_millis(500);
    let (sent, ()) = tokio::join!(site.send(away, SOON), async {
        tokio::time::sleep(held_for).await;
        site.undo(&told);
    });
    assert!(sent.expect("acknowledged") >= held_for);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn send_takes_effect_although_its_response_is_lost() {
    let site = &FaultSite::new().await;
    let told = site.cluster.told("lose-responses leader");
    assert_expected(&told);
    let lost = site.send(site.leader, Duration::from_secs(1)).await;
    assert!(lost.is_err_and(|why| why.contains("timeout")));
    let client = site.client(site.followers[0], PROMPT);
    let received = client.receive_message().queue_url(&site.url).send().await;
    assert_eq!(received.expect("a receive").messages().len(), 1);
    site.undo(&told);
    site.serves_again(site.leader).await;
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_and_killed_nodes_return_when_the_fault_expires() {
    let site = &FaultSite::new().await;
    let told = site.cluster.told("pause leader --for 3s");
    assert_expected(&told);
    assert_ne!(told["observation"]["after"]["leader"], site.leader);
    let active = site.cluster.told("status");
    assert_eq!(active["faults"][0]["number"], told["number"], "{active}");
    assert!(active["faults"][0]["left_millis"].as_u64() < Some(3000));
    site.wait_until_whole().await;
    site.wait_until_nothing_is_broken().await;

    let before = site.cluster.status();
    let told = site
        .cluster
        .told(&format!("kill n{} --for 2s", site.leader));
    assert_expected(&told);
    let wait = site.cluster.wait_until("another process", |status| {
        let nodes = status.nodes.iter().zip(&before.nodes);
        let mut only_it = nodes.map(|(now, then)| (now.id == site.leader) == (now.pid != then.pid));
        status.all_caught_up() && only_it.all(|is_so| is_so)
    });
    wait.await;

    // The same faults can be removed by their numbers.
    let killed = site.cluster.told("kill follower");
    let paused = site.cluster.told("pause follower");
    assert_eq!(paused["prediction"]["leadership"]["outlook"], "nobody");
    assert_expected(&paused);
    site.undo(&paused);
    site.undo(&killed);
    site.wait_until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_transfers_leadership_and_keeps_active_faults() {
    let site = &FaultSite::new().await;
    let told = site.cluster.told("restart leader");
    assert_expected(&told);
    let gap = told["observation"]["leaderless_millis"].as_u64();
    assert!(gap < Some(300), "{told:#}");
    let leader = site.cluster.leader().await;

    let away = (1..=3).find(|id| *id != leader).expect("a follower");
    let cut = site.cluster.told(&format!("isolate n{away}"));
    site.cluster.fault("restart", &format!("n{away}"));
    assert_unavailable(&site.send(away, PROMPT).await);
    let told_to = |active: &Value| active["faults"][0]["nodes"].as_array().map(Vec::len);
    let active = site.cluster.told("status");
    assert_eq!(told_to(&active), Some(3), "{active:#}");

    // A paused node learns of added and removed faults when it resumes.
    site.cluster.fault("pause", &format!("n{away}"));
    site.undo(&cut);
    let slow = site.cluster.told("slow all --latency 10ms --no-watch");
    assert_eq!(slow["untold"], Value::from(vec![away]));
    site.cluster.fault("resume", &format!("n{away}"));
    let active = site.cluster.told("status");
    assert_eq!(active["faults"].as_array().map(Vec::len), Some(1));
    assert_eq!(told_to(&active), Some(3), "{active:#}");
    site.cluster.told("heal");
    site.wait_until_whole().await;
}
