//! The parts of a running node that its request handlers and background tasks share.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use zonemq_queue::cluster::members::Members;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::{Content, ContentLocation};
use zonemq_raft::Group;
use zonemq_recording::Recorder;
use zonemq_world::{AnyWorld, World};

use crate::access::authentication::Authenticator;
use crate::access::request_time::Now;
use crate::config::NodeConfig;
use crate::config::setup::SetupProgress;
use crate::console::viewers::ClusterViews;
use crate::disk_space::monitor::DiskMonitor;
use crate::encryption::keyring::Keyring;
use crate::encryption::message_bodies::Encryption;
use crate::http::origin_check::OriginCheck;
use crate::http::request_body::RequestBodies;
use crate::inspection::queue_ranking::QueueReadings;
use crate::member_list::MemberList;
use crate::metrics::registry::Metrics;
use crate::routing::groups::Groups;
use crate::routing::reports::Reports;
use crate::routing::router::Router;
use crate::sns_signatures::signer::Signer;
use crate::status::latest_diagnosis::LatestDiagnosis;

/// Shared by all request handlers.
#[derive(Debug)]
pub(crate) struct NodeState {
    pub(crate) world: AnyWorld,
    pub(crate) config: NodeConfig,
    pub(crate) member_list: MemberList,
    pub(crate) defaults: zonemq_sqs::Defaults,
    pub(crate) groups: Arc<Groups>,
    pub(crate) reports: Arc<Reports>,
    /// Whether the node is about to stop.
    pub(crate) is_stopping: Arc<AtomicBool>,
    /// When an operator last accepted the loss of data, and the node whose data counts.
    pub(crate) recovery: watch::Sender<Option<(Instant, u64)>>,
    pub(crate) diagnosis: LatestDiagnosis,
    /// Limit the surveys that callers have asked for, and the backups that this node makes.
    pub(crate) surveys: Semaphore,
    pub(crate) backups: Arc<Semaphore>,
    pub(crate) setup_progress: watch::Sender<SetupProgress>,
    pub(crate) router: Router,
    pub(crate) disk_monitor: DiskMonitor,
    pub(crate) encryption: Encryption,
    pub(crate) metrics: Metrics,
    pub(crate) recorder: Recorder,
    pub(crate) cluster_views: ClusterViews,
    pub(crate) queue_readings: QueueReadings,
    pub(crate) request_bodies: RequestBodies,
    pub(crate) body_sums: zonemq_sqs::SharedMd5,
    pub(crate) origin_check: OriginCheck,
    pub(crate) authenticator: Authenticator,
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) signer: Signer,
}

impl NodeState {
    /// The group with the data of the cluster itself.
    pub(crate) fn cluster(&self) -> &Group {
        self.groups.cluster()
    }

    /// The queue of this name in the default account and region.
    pub(crate) fn default_queue(&self, name: &str) -> QueueKey {
        QueueKey {
            account: self.defaults.account.clone(),
            region: self.defaults.region.clone(),
            name: name.to_owned(),
        }
    }

    /// The decrypted content of a message, or why it cannot be read.
    pub(crate) async fn content_of(
        &self,
        group: &Group,
        location: ContentLocation,
    ) -> Result<Content, String> {
        let mut content = group.content_at(location).await?;
        let decrypted = self.encryption.decrypt(&mut content);
        decrypted.map_err(|why| format!("it is encrypted: {why}"))?;
        Ok(content)
    }

    /// The current time for checking signatures.
    pub(crate) fn now(&self) -> Now {
        Now::of(self.world.clock(), self.cluster())
    }

    /// Updates the links to the members in the replicated state.
    pub(crate) fn update_members(&self, members: &Members) {
        let (served, faults) = (self.cluster().members(), self.config.faults.as_ref());
        let peers = &self.router.peers;
        self.member_list.update(members, &served, peers, faults);
    }
}
