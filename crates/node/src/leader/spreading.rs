//! While this node leads a group, it spreads the queues that need it, and ends the hand-over of FIFO queues.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::join_all;
use tokio::time::sleep;
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::ids::{QueueId, QueueKey};
use zonemq_queue::spread::Spreading;
use zonemq_queue::state::State;
use zonemq_queue::time::{Millis, Seconds};
use zonemq_raft::ProposeError;

use super::send_load::{PERIOD, Streaks};
use super::service::LeaderService;
use crate::node_state::NodeState;

/// A FIFO queue forgets a deduplication id after this time.
const DEDUPLICATION_INTERVAL: Seconds = Seconds(300);
/// So many idle queues are spread at once.
const QUEUES_PER_PERIOD: usize = 100;

impl LeaderService {
    fn spreading(&self) -> Spreading {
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

    /// Spreads a queue that was just created or changed, if all queues are to be spread. Messages of topics and of other
    /// queues come without a send.
    pub(super) async fn spread_if_all_are(
        &self,
        queue: Option<QueueKey>,
    ) -> Result<(), ProposeError> {
        let is_wanted =
            |it: &QueueKey| self.spreading() == Spreading::All && self.spreads_before_send(it);
        match queue.filter(is_wanted) {
            Some(queue) => self.spread(queue).await,
            None => Ok(()),
        }
    }

    /// Ends the hand-overs whose homes have forgotten all messages of other partitions. `empty_since` has the times at
    /// which this leader found the last of them gone.
    async fn end_hand_overs(
        &self,
        empty_since: &mut BTreeMap<(QueueKey, QueueId), Millis>,
    ) -> Result<(), ProposeError> {
        let open: Vec<(QueueKey, QueueId)> = self.group.read(|state| {
            let all = state.spread_queues();
            let open = all.filter(|(queue, it)| it.is_handing_over && state.is_home_of(queue));
            open.map(|(queue, it)| (queue.clone(), it.id)).collect()
        });
        let open: BTreeSet<_> = open
            .into_iter()
            .filter(|(it, _)| !self.is_set_back(it))
            .collect();
        empty_since.retain(|queue, _| open.contains(queue));
        if open.is_empty() {
            return Ok(());
        }
        self.ensure_current().await?;
        // A clone, so that no entry waits for the scan.
        let state = self.group.read(State::clone);
        let now = state.queue_time(self.group.time().now());
        for queue in open {
            match empty_since.get(&queue) {
                Some(since) if *since + DEDUPLICATION_INTERVAL <= now => {
                    self.maintain(GroupCommand::EndHandOver(queue.0, queue.1))
                        .await?;
                }
                None if !state.holds_groups_of_others(&queue.0) => {
                    empty_since.insert(queue, now);
                }
                Some(_) | None => {}
            }
        }
        Ok(())
    }
}

fn is_spreadable(state: &State, queue: &QueueKey) -> bool {
    state.directory().is_in_force()
        && state.cluster().rules.supports_spread_queues()
        && state.spread_of(queue).is_none()
        && state.can_be_spread(queue)
}

/// Runs once the cluster has queue groups, until the group ends.
pub(crate) async fn run(node: Arc<NodeState>, service: Arc<LeaderService>) {
    let (groups, load) = (&node.groups, &service.send_load);
    groups.until_directory().await;
    let watch = || async {
        let (mut streaks, mut empty_since) = (Streaks::default(), BTreeMap::new());
        loop {
            let is_watched = service.spreading() == Spreading::Busy
                && groups.is_large()
                && groups.have_leaders();
            load.is_watched.store(is_watched, Relaxed);
            load.take();
            sleep(PERIOD).await;
            let mut waited = load.take();
            waited.retain(|queue, _| service.group.read(|state| is_spreadable(state, queue)));
            let mut busy = Vec::from_iter(streaks.judge(waited, service.cluster_group.is_none()));
            if service.spreading() == Spreading::All {
                // Those from before this was chosen.
                busy.extend(service.group.read(|state| {
                    let all = state.queue_keys().filter(|it| is_spreadable(state, it));
                    all.take(QUEUES_PER_PERIOD).cloned().collect::<Vec<_>>()
                }));
            }
            busy.retain(|queue| !service.is_set_back(queue));
            // What fails is tried again after the next period.
            join_all(busy.into_iter().map(|queue| service.spread(queue))).await;
            let _ = service.end_hand_overs(&mut empty_since).await;
        }
    };
    service.while_leading(node.config.id, watch).await;
}
