//! Keeps the history of queues (their statistics over time) alive across restarts and changes of leader. The history is in
//! memory and not in the log, so the replicas of a group exchange [their records](crate::statistics::queue_history::copies)
//! directly: when a replica starts, after each record that a leader makes, and when a node stops.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Notify;
use tokio::time::timeout;
use zonemq_raft::Peers;

use super::inspection::Inspection;
use super::peer::query_link;
use crate::leader::service::LeaderService;
use crate::routing::dispatcher::Dispatcher;
use crate::statistics::queue_history::copies::Offer;

/// The maximum number of round trips in one exchange. Remaining records follow in the next exchange.
const MAX_OFFERS: usize = 64;
/// The longest that the last exchange may delay the stop of a node.
const STOP_TIMEOUT: Duration = Duration::from_millis(1500);

/// Exchanges records once the group has a leader, and then whenever `has_led` is notified. Runs until it is dropped.
pub(crate) async fn run(peers: Peers, replica: Arc<LeaderService>, has_led: Arc<Notify>) {
    let _ = replica.group.leadership().wait_for(|it| it.leader.is_some()).await;
    loop {
        exchange(&peers, &replica).await;
        has_led.notified().await;
    }
}

/// Completes the current records, and tries for [`STOP_TIMEOUT`] to pass them to the other voters before this node stops.
pub(crate) async fn before_stop(dispatcher: &Dispatcher) {
    let exchanges = dispatcher.groups.replicas().map(async |replica| {
        replica.end_history();
        exchange(&dispatcher.peers, &replica).await;
    });
    let _ = timeout(STOP_TIMEOUT, join_all(exchanges)).await;
}

async fn exchange(peers: &Peers, replica: &LeaderService) {
    let mut others = replica.group.members().all_voters();
    others.remove(&replica.group.me());
    join_all(others.into_iter().map(|node| exchange_with(peers, replica, node))).await;
}

async fn exchange_with(peers: &Peers, replica: &LeaderService, node: u64) -> Option<()> {
    let mut offer = replica.statistics.queue_history.exchange(None);
    for _ in 0..MAX_OFFERS {
        let query = Inspection::OfferHistory(replica.group.id().0, offer);
        let peer_offer: Offer = query_link(peers, node, &query).await?;
        let may_have_more = peer_offer.has_records();
        offer = replica.statistics.queue_history.exchange(Some(peer_offer));
        if !may_have_more && !offer.has_records() {
            break;
        }
    }
    Some(())
}
