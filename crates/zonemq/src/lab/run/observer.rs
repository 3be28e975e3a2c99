//! Records the roles and log positions of all nodes for the report.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;
use zonemq_admin::responses::Status;
use zonemq_history::event::EventKind;
use zonemq_recording::micros;
use zonemq_report::{GroupLeaders, Progress, Role, RoleChange};
use zonemq_workload::Recorder;

use crate::http;
use crate::local::cluster::{DataFolder, LocalNode};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum number of log positions that are recorded. More would make the report's page slow.
const MAX_PROGRESS: usize = 60_000;

/// The recorded data.
#[derive(Debug, Default)]
pub(crate) struct Observations {
    /// The changes of roles, ordered by time.
    pub(crate) roles: Vec<RoleChange>,
    /// The log positions, ordered by time.
    pub(crate) progress: Vec<Progress>,
    pub(crate) group_leaders: GroupLeaders,
    /// Number of points that exceeded the limit.
    pub(crate) left_out: usize,
    /// The highest active rules version.
    rules: u16,
    has_queue_groups: bool,
}

/// Polls all nodes until it is dropped.
#[derive(Debug)]
pub(crate) struct Observer {
    observations: Arc<Mutex<Observations>>,
    _pollers: JoinSet<()>,
}

impl Observer {
    pub(crate) fn begin(folder: &DataFolder, nodes: &[LocalNode], recorder: &Recorder) -> Observer {
        let observations: Arc<Mutex<Observations>> = Arc::default();
        let mut pollers = JoinSet::new();
        for (index, node) in nodes.iter().enumerate() {
            let poller = Poller {
                index,
                node: node.clone(),
                folder: folder.clone(),
                recorder: recorder.clone(),
                observations: observations.clone(),
                last: None,
            };
            pollers.spawn(poller.poll());
        }
        Observer { observations, _pollers: pollers }
    }

    /// Stops the observer, and returns its data.
    pub(crate) fn end(self) -> Observations {
        let mut observations = std::mem::take(&mut *self.observations.lock());
        // Nodes are polled in parallel, so their observations can arrive out of order.
        observations.roles.sort_by_key(|change| change.at);
        observations.progress.sort_by_key(|progress| progress.at);
        observations
    }
}

/// Polls one node.
struct Poller {
    index: usize,
    node: LocalNode,
    folder: DataFolder,
    recorder: Recorder,
    observations: Arc<Mutex<Observations>>,
    /// The node's last role and term.
    last: Option<(Role, u64)>,
}

impl Poller {
    async fn poll(mut self) {
        let client = http::Client::default();
        loop {
            let at = micros(self.recorder.elapsed());
            let status = client.status(self.node.api).await;
            let replicas = status.iter().flat_map(|it| it.replicas.iter().flatten());
            let led =
                replicas.filter(|it| it.group > 0 && it.leader == Some(self.node.id)).map(|it| (it.group, it.term));
            let now = micros(self.recorder.elapsed());
            self.observations.lock().group_leaders.note(now, self.index, &led.collect());
            match status {
                Ok(status) => self.note(at, &status),
                Err(_) if self.is_gone() => {
                    let term = self.last.map_or(0, |(_, term)| term);
                    self.record_role(at, Role::Down, term);
                }
                // The node is paused, or starting.
                Err(_) => {}
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn is_gone(&self) -> bool {
        matches!(self.folder.node_pid(&self.node), Ok(None))
    }

    fn note(&mut self, at: u64, status: &Status) {
        self.record_role(at, status.role, status.term);
        let mut observations = self.observations.lock();
        if let Some(number) = status.rules.filter(|rules| *rules > observations.rules) {
            observations.rules = number;
            self.recorder.note(EventKind::Rules { number });
        }
        if !status.queue_groups.is_empty() && !observations.has_queue_groups {
            observations.has_queue_groups = true;
            self.recorder.note(EventKind::QueueGroups);
        }
        if observations.progress.len() < MAX_PROGRESS {
            observations.progress.push(Progress {
                at,
                node: self.index,
                last: status.last_log_index,
                durable: None,
                committed: status.committed_index,
                applied: status.applied_index,
            });
        } else {
            observations.left_out += 1;
        }
    }

    fn record_role(&mut self, at: u64, role: Role, term: u64) {
        if self.last != Some((role, term)) {
            self.last = Some((role, term));
            self.observations.lock().roles.push(RoleChange { at, node: self.index, role, term });
        }
    }
}
