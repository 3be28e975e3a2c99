//! The parts of a node that the handlers of SQS, SNS and CloudWatch requests use.

use std::sync::Arc;

use zonemq_edge::door::Door;
use zonemq_edge::emulator::connections::EmulatorConnections;
use zonemq_edge::emulator::forwarding::Forwarding;
use zonemq_edge::request_body::RequestBodies;
use zonemq_queue::ids::QueueKey;
use zonemq_recording::Recorder;
use zonemq_sqs::{Defaults, SharedMd5};
use zonemq_world::AnyWorld;

use crate::access::authentication::Authenticator;
use crate::cluster_query::peer::PeerClient;
use crate::config::NodeConfig;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::member_list::MemberList;
use crate::metrics::registry::Metrics;
use crate::readiness::Readiness;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;
use crate::sns_signatures::signer::Signer;
use crate::space::disk::DiskMonitor;

#[derive(Debug)]
pub(crate) struct ApiContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) defaults: Defaults,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) member_list: MemberList,
    pub(crate) peer_client: PeerClient,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) door: Arc<Door>,
    pub(crate) readiness: Readiness,
    pub(crate) disk_monitor: DiskMonitor,
    pub(crate) signer: Arc<Signer>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) recorder: Recorder,
    pub(crate) request_bodies: RequestBodies,
    pub(crate) body_sums: SharedMd5,
    pub(crate) emulator_connections: EmulatorConnections,
    /// Lets the resets at this node run one after the other.
    pub(crate) resets: tokio::sync::Mutex<()>,
}

impl ApiContext {
    /// The key of the queue with this name in the default account and region.
    pub(crate) fn default_queue(&self, name: &str) -> QueueKey {
        QueueKey { account: self.defaults.account.clone(), region: self.defaults.region.clone(), name: name.to_owned() }
    }
}

impl ApiContext {
    /// Forwards calls to the emulator of other AWS services (`--other-services`). `None` if no such emulator is
    /// configured.
    pub(crate) fn emulator(&self) -> Option<Forwarding<'_>> {
        Some(Forwarding {
            to: self.config.other_services.as_ref()?,
            world: &self.world,
            connections: &self.emulator_connections,
            door: &self.door,
            failing: self.config.faults.as_ref().map_or_default(ActiveFaults::failing_services),
        })
    }

    /// Like [`Self::emulator`], but also `None` if the other emulator serves only STS.
    pub(crate) fn emulator_of_all_services(&self) -> Option<Forwarding<'_>> {
        self.emulator().filter(|it| !it.to.is_only_for_sts)
    }

    /// Like [`Self::emulator`], but `None` unless the other emulator has the bridge.
    pub(crate) fn bridge(&self) -> Option<Forwarding<'_>> {
        self.emulator().filter(|it| it.to.is_bridge())
    }
}
