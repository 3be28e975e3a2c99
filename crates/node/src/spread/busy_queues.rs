//! On the leader of a group, decides which queues to spread, that is, to partition over all queue groups. Depending on the
//! cluster's setting, these are the queues whose sends keep waiting, or all queues. The same task ends the transition of a
//! newly spread FIFO queue, which `spread-queues.md` calls its hand-over.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::join_all;
use tokio::time::sleep;
use zonemq_queue::spread::Spreading;

use crate::leader::send_load::{PERIOD, Streaks};
use crate::leader::service::LeaderService;
use crate::leader::spreading::is_spreadable;
use crate::routing::dispatcher::Dispatcher;

/// The maximum number of existing queues that are spread in one period, if all queues are to be spread.
const QUEUES_PER_PERIOD: usize = 100;

/// Runs once the cluster has queue groups, until the group ends.
pub(crate) async fn run(dispatcher: Dispatcher, service: Arc<LeaderService>) {
    let groups = &dispatcher.groups;
    let load = &service.send_load;
    groups.until_directory().await;
    let watch = || async {
        let mut streaks = Streaks::default();
        let mut empty_since = BTreeMap::new();
        loop {
            let is_watched = service.spreading() == Spreading::Busy && groups.is_large() && groups.have_leaders();
            load.is_watched.store(is_watched, Relaxed);
            load.take();
            sleep(PERIOD).await;
            let mut waited = load.take();
            waited.retain(|queue, _| service.group.read(|state| is_spreadable(state, queue)));
            let mut busy = Vec::from_iter(streaks.judge(waited, service.cluster_group.is_none()));
            if service.spreading() == Spreading::All {
                // Also spread the queues that were created before this setting was chosen.
                busy.extend(service.group.read(|state| {
                    let all = state.queue_keys().filter(|it| is_spreadable(state, it));
                    all.take(QUEUES_PER_PERIOD).cloned().collect::<Vec<_>>()
                }));
            }
            busy.retain(|queue| !service.is_set_back(queue));
            // Failures are retried after the next period.
            join_all(busy.into_iter().map(|queue| service.spread(queue))).await;
            let _ = service.end_hand_overs(&mut empty_since).await;
        }
    };
    service.while_leading(dispatcher.me, watch).await;
}
