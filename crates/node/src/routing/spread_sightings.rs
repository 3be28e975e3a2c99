//! Keeps a late send out of the partitions of a queue that was spread only after its regional router had repeated it.
//!
//! The home stores a repeated send if the queue is not spread yet. Its first attempt may still be on its way, and would be
//! stored a second time in another partition, which does not know the request id. So a node chooses a partition only if
//! the router still waited for this attempt when the node already knew the queue as spread. A repeat then comes later
//! still, and the home refuses it.
//!
//! The evidence is a grant of the request's [`Lease`] that is not older than the node's first *sighting* of the spread
//! queue. Only the first sends to that queue at a node have to wait for such a grant, until the router's next request
//! or probe.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use zonemq_queue::ids::QueueId;
use zonemq_requests::{Expired, Lease};

/// The most sightings that are kept. Beyond this, all are cleared, so that deleted queues take no memory. Clearing only
/// makes the next send to each queue wait once more.
const MAX_SIGHTINGS: usize = 100_000;

/// When this node first routed a send to each spread queue, on the clock of leases.
#[derive(Debug, Default)]
pub(super) struct SpreadSightings(Mutex<BTreeMap<QueueId, Duration>>);

impl SpreadSightings {
    /// Waits until the request with this lease may go to a partition of a queue that the caller has found to be spread.
    pub(super) async fn admit(&self, queue: QueueId, lease: &Lease) -> Result<(), Expired> {
        let sighted = {
            let mut all = self.0.lock();
            if all.len() > MAX_SIGHTINGS {
                all.clear();
            }
            *all.entry(queue).or_insert_with(|| lease.now())
        };
        lease.until_granted_at(sighted).await
    }
}
