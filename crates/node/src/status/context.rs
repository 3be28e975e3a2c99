//! The parts of a node that its status and its health checks use.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::sync::Semaphore;

use super::latest_diagnosis::LatestDiagnosis;
use crate::access::authentication::Authenticator;
use crate::config::NodeConfig;
use crate::encryption::keyring::Keyring;
use crate::member_list::MemberList;
use crate::readiness::Readiness;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;
use crate::slow_zones::context::SlowZonesContext;
use crate::space::disk::DiskMonitor;

#[derive(Debug)]
pub(crate) struct StatusContext {
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) member_list: MemberList,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) disk_monitor: DiskMonitor,
    pub(crate) readiness: Readiness,
    pub(crate) slow_zones: Arc<SlowZonesContext>,
    /// Whether the node is about to stop.
    pub(crate) is_stopping: AtomicBool,
    pub(crate) diagnosis: LatestDiagnosis,
    /// Limits the concurrent requests to `/admin/statuses`, each of which queries all nodes.
    pub(crate) surveys: Semaphore,
}
