//! The state that the detection of slow zones shares between its tasks, and the parts of the node that it uses.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;
use zonemq_admin::responses::HandOver;
use zonemq_raft::{GroupId, RecentTimes};

use super::decision::NodeTimes;
use crate::config::NodeConfig;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::routing::dispatcher::Dispatcher;

#[derive(Debug)]
pub(crate) struct SlowZonesContext {
    pub(super) config: Arc<NodeConfig>,
    pub(super) dispatcher: Dispatcher,
    pub(super) measurements: Mutex<Measurements>,
    pub(super) answers: Answers,
    /// This node's last transfer of leadership because of slowness, and its time, for each group.
    pub(super) hand_overs: Mutex<BTreeMap<GroupId, (Instant, HandOver)>>,
}

/// This node's own latencies. The round trips to peers are not here, but kept by their connections.
#[derive(Debug)]
pub(super) struct Measurements {
    /// Until when to measure frequently, because a leader has asked for the results.
    pub(super) wanted_until: Instant,
    pub(super) sync: RecentTimes,
    pub(super) scheduling_delay: RecentTimes,
}

/// The latest measurements of the other nodes, and when each was last asked.
#[derive(Debug, Default)]
pub(super) struct Answers {
    pub(super) asked: Mutex<BTreeMap<u64, Instant>>,
    /// Each node's last answer, with the time of the question.
    pub(super) latest: Mutex<BTreeMap<u64, (Instant, NodeTimes)>>,
}

impl SlowZonesContext {
    pub(crate) fn new(config: Arc<NodeConfig>, dispatcher: Dispatcher) -> SlowZonesContext {
        let now = Instant::now();
        SlowZonesContext {
            config,
            dispatcher,
            measurements: Mutex::new(Measurements {
                wanted_until: now,
                sync: RecentTimes::new(now),
                scheduling_delay: RecentTimes::new(now),
            }),
            answers: Answers::default(),
            hand_overs: Mutex::default(),
        }
    }

    /// Whether this node may transfer leadership away from a slow zone: the option is on, and no injected fault forbids it.
    pub(super) fn is_on(&self) -> bool {
        let faults = self.config.faults.as_ref();
        self.config.leaves_slow_zones && !faults.is_some_and(ActiveFaults::keep_leaders)
    }

    /// This node's last transfer of leadership because of slowness, for each group.
    pub(crate) fn hand_overs(&self) -> Vec<HandOver> {
        let with_age =
            |(at, hand_over): &(Instant, HandOver)| HandOver { seconds_ago: at.elapsed().as_secs(), ..*hand_over };
        self.hand_overs.lock().values().map(with_age).collect()
    }
}
