//! One Raft group as this node sees it: its leader, the path to that leader, and the local replica if there is one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use zonemq_queue::ids::QueueKey;
use zonemq_raft::{GroupId, GroupMembers, Leadership, is_replica};
use zonemq_requests::Session;
use zonemq_wal::RecoveredGroup;

use crate::leader::service::LeaderService;

/// How long a report counts as current. Nodes report once a second, and sooner if they have news.
pub(crate) const REPORT_TTL: Duration = Duration::from_secs(3);

/// The report that the leader of a queue group sends to all nodes while it has a majority. It is part of the format on
/// the link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupReport {
    pub(crate) group: u32,
    pub(crate) leader: u64,
    pub(crate) term: u64,
    pub(crate) committed_index: u64,
    pub(crate) members: GroupMembers,
    /// The revision of the placement (the wanted voters of all groups), if the committed members match it.
    pub(crate) settled_at: Option<u64>,
    /// Members that do not answer, or lack entries that were committed at least a second ago.
    pub(crate) behind: BTreeSet<u64>,
    pub(crate) messages: u64,
    pub(crate) refuses_sends: bool,
}

/// Why no replica of a group runs on this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Absence {
    #[default]
    NeverHeld,
    /// A replica is on the disk, and has not been started yet.
    Opening,
    /// The group has moved away after the entry with this index.
    GivenUp { index: u64 },
}

impl Absence {
    pub(crate) fn of(log: &RecoveredGroup) -> Absence {
        match &log.purged {
            _ if is_replica(log) => Absence::Opening,
            Some((index, _)) => Absence::GivenUp { index: *index },
            None => Absence::NeverHeld,
        }
    }
}

/// A path through other nodes to a leader that this node does not reach directly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Detour {
    /// The node to which this node sends the requests.
    pub(super) via: u64,
    pub(super) links: u8,
    /// When the leader was last known to have a majority.
    pub(super) since: Instant,
}

/// Everything that this node needs to send requests to one group.
#[derive(Debug)]
pub(crate) struct Route {
    pub(crate) id: GroupId,
    /// The session that numbers this node's requests to the group, whichever node leads. With one session for all
    /// groups, a request that hangs would keep the replies of the others in memory.
    pub(crate) session: Arc<Session>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    /// The latest report, and when it arrived.
    pub(crate) report: watch::Sender<Option<(Instant, Arc<GroupReport>)>>,
    /// The number of messages that this node has sent to partitions in this group since the latest report.
    pub(super) sent_since_report: AtomicU64,
    replica: RwLock<Option<Arc<LeaderService>>>,
    /// Why there is no replica. Meaningless while there is one.
    pub(crate) absence: watch::Sender<Absence>,
    /// Notified when a recovery wants an empty replica to be started here, for a group that was abandoned.
    pub(crate) start_empty: Notify,
    /// The detour to the leader, if one is needed. Subscribers are notified only when its next node changes.
    pub(super) detour: watch::Sender<Option<Detour>>,
    /// The spread queues whose partition in this group was at its limit of messages in flight a moment ago.
    pub(crate) at_in_flight_limit: watch::Sender<BTreeSet<QueueKey>>,
    known_since: Instant,
}

impl Route {
    pub(crate) fn new(id: GroupId, session: Arc<Session>, leadership: watch::Receiver<Leadership>) -> Route {
        Route {
            id,
            session,
            leadership,
            report: watch::Sender::default(),
            sent_since_report: AtomicU64::default(),
            replica: RwLock::default(),
            absence: watch::Sender::default(),
            start_empty: Notify::new(),
            detour: watch::Sender::default(),
            at_in_flight_limit: watch::Sender::default(),
            known_since: Instant::now(),
        }
    }

    /// Whether this node has listened too briefly to conclude anything from the lack of a report.
    pub(super) fn is_new(&self) -> bool {
        self.known_since.elapsed() < REPORT_TTL
    }

    /// The service of the replica on this node, whether it leads or not. `None` if this node has no replica.
    pub(crate) fn local_service(&self) -> Option<Arc<LeaderService>> {
        self.replica.read().clone()
    }

    pub(super) fn set_replica(&self, replica: Option<Arc<LeaderService>>) {
        *self.replica.write() = replica;
    }

    pub(crate) fn leader(&self) -> Option<u64> {
        self.leadership.borrow().leader
    }

    pub(super) fn current_detour(&self) -> Option<Detour> {
        self.detour.borrow().filter(|it| it.since.elapsed() < REPORT_TTL)
    }

    /// Resolves when the next node of the detour is no longer `via`.
    pub(super) async fn until_detour_is_not(&self, via: Option<u64>) {
        let has_changed = |now: &Option<Detour>| now.map(|it| it.via) != via;
        // The sender lives as long as `self`.
        let _ = self.detour.subscribe().wait_for(has_changed).await;
    }

    /// The latest report, however old.
    pub(crate) fn last_report(&self) -> Option<Arc<GroupReport>> {
        Some(self.report.borrow().as_ref()?.1.clone())
    }

    /// The latest report, if it has arrived within [`REPORT_TTL`]. Its leader had a majority then.
    pub(crate) fn current_report(&self) -> Option<Arc<GroupReport>> {
        let latest = self.report.borrow();
        let (at, report) = latest.as_ref()?;
        (at.elapsed() < REPORT_TTL).then(|| report.clone())
    }

    /// Stores a report, unless the current report has a higher term. An expired report is replaced whatever its term,
    /// because a recovery can set terms back.
    pub(crate) fn store(&self, report: GroupReport) {
        if self.current_report().is_none_or(|it| it.term <= report.term) {
            self.sent_since_report.store(0, Ordering::Relaxed);
            self.report.send_replace(Some((Instant::now(), Arc::new(report))));
        }
    }
}
