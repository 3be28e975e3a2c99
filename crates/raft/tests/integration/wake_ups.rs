//! Tests that entries wake no task that has nothing to do with them.

use std::assert_matches;
use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn entries_do_not_wake_a_task_that_waits_for_the_end_of_a_follower() {
    let (_site, nodes) = Site::with_queue().await;
    let follower = &nodes[&(leader_known_to(&nodes[&1]).await % 3 + 1)].group;
    {
        let polls = Cell::new(0);
        let mut ended = pin!(follower.ended());
        // `FuturesUnordered` polls a future only after that future has been woken.
        let mut waiting = FuturesUnordered::from_iter([poll_fn(|context| {
            polls.set(polls.get() + 1);
            ended.as_mut().poll(context)
        })]);
        tokio::select! {
            reason = waiting.next() => panic!("{reason:?}"),
            () = send_some(&nodes, 2..42, "a body") => {}
        }
        // The first poll, and a few snapshots.
        assert!(polls.get() < 10, "{polls:?} polls for 40 entries");
        follower.stop().await;
        let reason = timeout(TIMEOUT, waiting.next()).await;
        assert_matches!(reason, Ok(Some(StopReason::Failed(_))));
    }
    stop_all(nodes).await;
}
