//! Decides when a leader [spreads](zonemq_queue::spread) a queue over several groups, and ends the *hand-over* of a
//! FIFO queue: the time in which its original group (its *home*) may still hold message groups that now belong to other
//! partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;

use zonemq_queue::channels::GroupCommand;
use zonemq_queue::ids::{QueueId, QueueKey};
use zonemq_queue::spread::Spreading;
use zonemq_queue::state::State;
use zonemq_queue::time::{Millis, Seconds};
use zonemq_raft::ProposeError;

use super::service::LeaderService;

/// How long a FIFO queue remembers a deduplication id.
const DEDUPLICATION_INTERVAL: Seconds = Seconds(300);

impl LeaderService {
    pub(crate) fn spreading(&self) -> Spreading {
        let cluster = self.cluster_group.as_ref().unwrap_or(&self.group);
        cluster.read(State::spreading).unwrap_or_default()
    }

    /// Whether a queue should be spread before it takes another message.
    pub(super) fn spreads_before_send(&self, queue: &QueueKey) -> bool {
        let is_wanted = match self.spreading() {
            Spreading::OnRequest => false,
            Spreading::Busy => queue.is_fifo() && self.send_load.is_watched.load(Relaxed),
            Spreading::All => true,
        };
        is_wanted && self.group.read(|state| is_spreadable(state, queue))
    }

    /// Spreads a queue that was just created or changed, if all queues are to be spread. Waiting for the first send is
    /// not enough, because messages from topics and from other queues arrive without one.
    pub(super) async fn spread_if_all_are(&self, queue: Option<QueueKey>) -> Result<(), ProposeError> {
        let is_wanted = |it: &QueueKey| self.spreading() == Spreading::All && self.spreads_before_send(it);
        match queue.filter(is_wanted) {
            Some(queue) => self.spread(queue).await,
            None => Ok(()),
        }
    }

    /// Ends each hand-over whose home has held no message of another partition for the deduplication interval.
    /// `empty_since` records when this leader first found none.
    pub(crate) async fn end_hand_overs(
        &self,
        empty_since: &mut BTreeMap<(QueueKey, QueueId), Millis>,
    ) -> Result<(), ProposeError> {
        let open: Vec<(QueueKey, QueueId)> = self.group.read(|state| {
            let all = state.spread_queues();
            let open = all.filter(|(queue, it)| {
                (it.is_handing_over || state.can_stop_forwarding(queue)) && state.is_home_of(queue)
            });
            open.map(|(queue, it)| (queue.clone(), it.id)).collect()
        });
        let open: BTreeSet<_> = open.into_iter().filter(|(it, _)| !self.is_set_back(it)).collect();
        empty_since.retain(|queue, _| open.contains(queue));
        if open.is_empty() {
            return Ok(());
        }
        self.ensure_current().await?;
        // Scan a clone of the state, so that applying entries does not wait for the scan.
        let state = self.group.read(State::clone);
        let now = state.queue_time(self.group.time().now());
        for queue in open {
            let has_ended = state.spread_of(&queue.0).is_some_and(|it| !it.is_handing_over);
            let since = empty_since.get(&queue);
            if has_ended || since.is_some_and(|it| *it + DEDUPLICATION_INTERVAL <= now) {
                self.maintain(GroupCommand::EndHandOver(queue.0, queue.1)).await?;
            } else if since.is_none() && !state.holds_groups_of_others(&queue.0) {
                empty_since.insert(queue, now);
            }
        }
        Ok(())
    }
}

pub(crate) fn is_spreadable(state: &State, queue: &QueueKey) -> bool {
    state.directory().is_in_force() && state.spread_of(queue).is_none() && state.can_be_spread(queue)
}
