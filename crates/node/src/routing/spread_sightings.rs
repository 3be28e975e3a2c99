//! Prevents a send from being stored twice if its queue is spread (partitioned) just after a regional router has
//! repeated the send.
//!
//! The queue's home group stores a repeated send if the queue is not spread yet. The first attempt may still be in
//! transit, and would be stored a second time in another partition, which does not know the request id. So a node
//! chooses a partition for an attempt only if the router was still waiting for that attempt when the node already knew
//! that the queue is spread. Any repeat is then sent after the queue was spread, and the home group refuses it.
//!
//! A *sighting* is the time at which a node first routes a send to a spread queue. The proof that the router was still
//! waiting is a grant of the request's [`Lease`] that is not older than the sighting. Only a node's first sends to a
//! queue have to wait for such a grant, which comes with the router's next request or probe.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use zonemq_queue::ids::QueueId;
use zonemq_requests::{Expired, Lease};

/// The maximum number of sightings that are kept. Beyond this, all are cleared, so that deleted queues take no memory.
/// Clearing only makes the next send to each queue wait once more.
const MAX_SIGHTINGS: usize = 100_000;

/// When this node first routed a send to each spread queue, on the clock of leases.
#[derive(Debug, Default)]
pub(super) struct SpreadSightings(Mutex<BTreeMap<QueueId, Duration>>);

impl SpreadSightings {
    /// Waits until the request with this lease may go to a partition of a queue that the caller has found to be spread.
    pub(super) async fn admit(&self, queue: QueueId, lease: &Lease) -> Result<(), Expired> {
        let sighted_at = {
            let mut sightings = self.0.lock();
            if sightings.len() > MAX_SIGHTINGS {
                sightings.clear();
            }
            *sightings.entry(queue).or_insert_with(|| lease.now())
        };
        lease.until_granted_at(sighted_at).await
    }
}
