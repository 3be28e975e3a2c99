//! The parts of a node that the placement of queue groups uses.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::Instant;
use zonemq_world::AnyWorld;

use crate::access::authentication::Authenticator;
use crate::cluster_query::peer::PeerClient;
use crate::config::NodeConfig;
use crate::member_list::MemberList;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;
use crate::slow_zones::context::SlowZonesContext;
use crate::space::disk::DiskMonitor;
use crate::status::context::StatusContext;

#[derive(Debug)]
pub(crate) struct PlacementContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) member_list: MemberList,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) disk_monitor: DiskMonitor,
    pub(crate) peer_client: PeerClient,
    pub(crate) status: Arc<StatusContext>,
    pub(crate) slow_zones: Arc<SlowZonesContext>,
    /// When an operator last accepted a loss of data with `/admin/recover`, and the id of the node whose data is to be
    /// used.
    pub(crate) recovery: watch::Sender<Option<(Instant, u64)>>,
}
