//! Reports this node's [disk time](crate::disk_times) to the peers.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};
use zonemq_bug_injection::{Limit, limit};
use zonemq_wal::{GroupId, Wal, WalFailed};

use crate::codec;
use crate::disk_times::{DiskTime, LastReport};
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::NodeId;

/// The interval of the reports while the log grows. A rollback by less than this may not be detected.
const REPORT_INTERVAL_SECONDS: usize = 10;
/// A round of reports skips peers that have confirmed a report within this time, unless a rollback lies in between.
/// That matters because each newly met peer starts a round early.
const MIN_REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// A peer that does not answer in this time gets another report later.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// Sends the reports until the log fails.
pub(crate) async fn run(peers: Peers, wal: Wal) {
    let times = &peers.me.disk_times;
    let mut met = times.met();
    let mut rollbacks = times.rollbacks();
    let informed = times.informed();
    loop {
        let entries = wal.stats().written_entries();
        let mut due = met.borrow_and_update().clone();
        let is_outdated = |it: &LastReport| it.entries != entries && it.at.elapsed() >= MIN_REPORT_INTERVAL;
        due.retain(|peer| informed.borrow().get(peer).is_none_or(is_outdated));
        // Skip removed nodes, and this node's own id: another process with that id may have connected to check for
        // duplicates.
        due.retain(|peer| *peer != peers.me.node && !peers.me.security.was_removed(*peer));
        for sent in join_all(due.into_iter().map(|peer| report_to(&peers, peer))).await {
            match sent {
                Ok(Some(peer)) => informed.send_modify(|informed| {
                    let at = Instant::now();
                    informed.insert(peer, LastReport { entries, at });
                }),
                Ok(None) => {}
                // The failure stops the node.
                Err(_) => return,
            }
        }
        tokio::select! {
            // The senders live as long as `peers`.
            _ = met.changed() => {}
            // Until the peers have a new disk time, they would not notice a return to the previous disk.
            _ = rollbacks.changed() => informed.send_modify(BTreeMap::clear),
            () = sleep(report_interval()) => {}
        }
    }
}

/// Reports a new disk time to a peer. Returns the peer if it has confirmed the report.
async fn report_to(peers: &Peers, peer: NodeId) -> Result<Option<NodeId>, WalFailed> {
    let times = &peers.me.disk_times;
    if times.is_rolled_back() {
        let Some(time) = times.next_unstored().await else {
            return Ok(None);
        };
        return Ok(send_time(peers, peer, time).await.then_some(peer));
    }
    // First make sure that the peer has the previous disk time, which may be from an earlier process.
    if let Some(previous) = times.unconfirmed(peer)
        && !send_time(peers, peer, previous).await
    {
        return Ok(None);
    }
    let is_member = |peer: &NodeId| !peers.me.security.was_removed(*peer);
    let latest = times.store_next(peer, is_member).await?;
    Ok(send_time(peers, peer, latest).await.then_some(peer))
}

async fn send_time(peers: &Peers, peer: NodeId, time: DiskTime) -> bool {
    let message = Bytes::from(codec::encode(&time));
    let call = peers.call(peer, Service::Acknowledged, GroupId::CLUSTER, message);
    let knows = matches!(timeout(REPLY_TIMEOUT, call).await, Ok(Ok(_)));
    tracing::debug!(peer, time, knows, "reported this node's disk time to a peer");
    if knows {
        peers.me.disk_times.confirm(peer, time);
    }
    knows
}

/// The interval between two reports.
fn report_interval() -> Duration {
    Duration::from_secs(limit(Limit::SecondsBetweenDiskTimes, REPORT_INTERVAL_SECONDS) as u64)
}
