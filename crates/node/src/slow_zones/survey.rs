//! Collects the latency measurements of other nodes in the background. A caller never waits for them: it gets the cached
//! answers, and calls again soon.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, timeout};

use super::context::SlowZonesContext;
use super::decision::NodeTimes;
use crate::message_kinds::Query;

/// A node is asked at most this often, however many groups need its times.
const ASK_PAUSE: Duration = Duration::from_millis(900);
/// An answer counts for this long after the question. On a lossy link, it may take most of that to arrive.
const ANSWER_TTL: Duration = Duration::from_secs(5);

impl SlowZonesContext {
    /// Returns the measurements of this node, and of those in `nodes` that have answered lately. Also asks them again.
    pub(super) fn survey(self: &Arc<Self>, nodes: &BTreeSet<u64>) -> BTreeMap<u64, NodeTimes> {
        let now = Instant::now();
        let me = self.config.id;
        let own = self.own_times();
        let mut asked = self.answers.asked.lock();
        asked.retain(|_, at| now - *at < ASK_PAUSE);
        for &node in nodes {
            if node != me && !asked.contains_key(&node) {
                asked.insert(node, now);
                tokio::spawn(timeout(ANSWER_TTL, self.clone().ask(node, now)));
            }
        }
        let mut latest = self.answers.latest.lock();
        latest.retain(|_, (at, _)| now - *at < ANSWER_TTL);
        let others = nodes.iter().filter_map(|node| Some((*node, latest.get(node)?.1.clone())));
        others.chain([(me, own)]).collect()
    }

    async fn ask(self: Arc<Self>, node: u64, asked: Instant) {
        let answer = self.dispatcher.peers.inspect(node, Query::Times.id(), Bytes::new());
        if let Ok(Ok(times)) = answer.await.map(|it| serde_json::from_slice(&it)) {
            self.answers.latest.lock().insert(node, (asked, times));
        }
    }
}
