//! Tests logs that have lost data, and replicas with a wrong state.

use std::assert_matches;

use tokio::sync::oneshot;
use zonemq_wal::Record;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn node_votes_again_once_its_lost_message_bodies_are_restored() {
    const BODY: &str = "a body of which a bit flips, and which is a good deal longer than what a \
        snapshot says of each message, so that one of a few dozen like it is due as soon as somebody \
        looks, and not only after many more of them";
    let (site, mut nodes) = Site::with_queue().await;
    send_some(&nodes, 2..60, BODY).await;
    let follower = leader_known_to(&nodes[&1]).await % 3 + 1;
    let group = &nodes[&follower].group;
    let snapshot = group.wait_for(|status| status.snapshot_index >= 30);
    timeout(TIMEOUT, snapshot).await.expect("a snapshot");
    assert_equal_state(&nodes).await;
    let checked = nodes[&follower].group.check_disk().await;
    nodes.remove(&follower).unwrap().stop().await;

    let log = site.folder_of(follower).join(format!("log/{:016x}.log", 1));
    let mut bytes = std::fs::read(&log).unwrap();
    let body = bytes.windows(BODY.len()).position(|at| at == BODY.as_bytes());
    bytes[body.unwrap()] ^= 1;
    std::fs::write(&log, bytes).unwrap();
    nodes.insert(follower, site.start(follower).await);
    nodes[&follower].until_it_votes().await;
    let again = nodes[&follower].group.check_disk().await;
    assert_eq!(again.problems, Vec::<String>::new());
    assert_eq!((again.contents, again.contents_hash), (58, checked.contents_hash));
    stop_all(nodes).await;
}

/// Swaps the last two entries in the log of a stopped node, so that its state becomes wrong as if its memory had
/// failed.
async fn swap_the_last_two_entries(folder: &Path) {
    let options = wal_options(folder);
    let (wal, recovered) = Wal::open(&RealWorld::new(), options).await.unwrap();
    let last = recovered.groups[&GROUP].entries.back().unwrap().index;
    let read = wal.read_entries(GROUP, last - 1, last + 1, usize::MAX);
    let entries = read.await.unwrap();
    let mut records = vec![Record::TruncateAfter { group: GROUP, index: Some(last - 2) }];
    let payloads = entries.iter().rev().map(|entry| entry.payload.clone());
    let swapped = entries.iter().zip(payloads);
    records.extend(swapped.map(|(entry, payload)| Record::Entry {
        group: GROUP,
        term: entry.term,
        index: entry.index,
        payload,
    }));
    let (done, durable) = oneshot::channel();
    wal.append(records, Box::new(|result| drop(done.send(result))));
    durable.await.unwrap().unwrap();
    wal.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_stops_when_its_state_diverges_from_the_others() {
    let (site, mut nodes) = Site::with_queue().await;
    for (sequence, body) in [(2, "short"), (3, "a longer one")] {
        let sent = propose(&nodes, send(sequence, body)).await;
        assert_matches!(sent, Ok(Outcome::Sent(_)));
    }
    assert_equal_state(&nodes).await;
    let odd = leader_known_to(&nodes[&1]).await % 3 + 1;
    nodes.remove(&odd).unwrap().stop().await;
    swap_the_last_two_entries(&site.folder_of(odd)).await;
    let odd = site.start(odd).await;

    let mut sequence = 4;
    let traffic = async {
        loop {
            let sent = propose(&nodes, send(sequence, "more")).await;
            assert_matches!(sent, Ok(Outcome::Sent(_)));
            sequence += 1;
            // The hashes of old states are forgotten, so the replica must not fall far behind.
            caught_up(&nodes).await;
        }
    };
    let ended = tokio::select! {
        ended = timeout(TIMEOUT, odd.group.ended()) => ended.expect("it stops"),
        () = traffic => unreachable!("traffic goes on for ever"),
    };
    let is_so =
        |ended: &StopReason| matches!(ended, StopReason::Failed(reason) if reason.contains("its memory may be faulty"));
    assert!(is_so(&ended), "{ended:?}");
    odd.stop().await;
    let sent = propose(&nodes, send(sequence, "after it")).await;
    assert_matches!(sent, Ok(Outcome::Sent(_)));
    assert_equal_state(&nodes).await;
    stop_all(nodes).await;
}
