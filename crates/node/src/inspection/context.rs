//! The parts of a node that the read-only views under `/admin` use.

use std::sync::Arc;

use zonemq_queue::time::Millis;
use zonemq_recording::Recorder;
use zonemq_world::AnyWorld;

use super::function_reports::FunctionReports;
use super::queue_ranking::QueueReadings;
use crate::cluster_query::peer::PeerClient;
use crate::config::NodeConfig;
use crate::member_list::MemberList;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;
use crate::status::context::StatusContext;

#[derive(Debug)]
pub(crate) struct InspectionContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) member_list: MemberList,
    pub(crate) peer_client: PeerClient,
    pub(crate) status: Arc<StatusContext>,
    pub(crate) recorder: Recorder,
    pub(crate) queue_readings: QueueReadings,
    pub(crate) functions: FunctionReports,
    /// When the node started. Message events from before this time were only in memory, and are lost.
    pub(crate) started: Millis,
}
