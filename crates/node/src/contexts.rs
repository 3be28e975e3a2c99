//! Builds a context for each module of this crate: a struct with the parts of the node that this module needs.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::sync::{Semaphore, watch};
use zonemq_edge::emulator::config::OtherServices;
use zonemq_edge::emulator::connections::EmulatorConnections;
use zonemq_edge::request_body::RequestBodies;
use zonemq_queue::time::Millis;
use zonemq_sqs::{Defaults, SharedMd5};
use zonemq_world::{AnyWorld, Clock, World};

use crate::access::authentication::Authenticator;
use crate::access::context::AccessContext;
use crate::admin::context::AdminContext;
use crate::api::context::ApiContext;
use crate::backup;
use crate::backup::context::BackupContext;
use crate::cluster_query::peer::PeerClient;
use crate::config::NodeConfig;
use crate::encryption::keyring::Keyring;
use crate::event_catalog::context::CatalogContext;
use crate::inspection::context::InspectionContext;
use crate::inspection::function_reports::FunctionReports;
use crate::inspection::queue_ranking::QueueReadings;
use crate::member_list::MemberList;
use crate::membership::context::MembershipContext;
use crate::metrics::endpoint::MetricsContext;
use crate::metrics::registry::Metrics;
use crate::placement::context::PlacementContext;
use crate::readiness::Readiness;
use crate::routing::dispatcher::Dispatcher;
use crate::secrets::context::SecretsContext;
use crate::slow_zones::context::SlowZonesContext;
use crate::sns_signatures::signer::Signer;
use crate::status::context::StatusContext;
use crate::status::latest_diagnosis::LatestDiagnosis;
use crate::status::survey;
use crate::webhooks::context::WebhookContext;

#[derive(Debug)]
pub(crate) struct Contexts {
    pub(crate) access: Arc<AccessContext>,
    pub(crate) slow_zones: Arc<SlowZonesContext>,
    pub(crate) status: Arc<StatusContext>,
    pub(crate) membership: Arc<MembershipContext>,
    pub(crate) placement: Arc<PlacementContext>,
    pub(crate) backup: Arc<BackupContext>,
    pub(crate) webhooks: Arc<WebhookContext>,
    pub(crate) catalog: Arc<CatalogContext>,
    pub(crate) scrapes: Arc<MetricsContext>,
    pub(crate) api: Arc<ApiContext>,
    pub(crate) inspection: Arc<InspectionContext>,
    pub(crate) admin: Arc<AdminContext>,
    pub(crate) secrets: Arc<SecretsContext>,
    pub(crate) signer: Arc<Signer>,
}

impl Contexts {
    #[expect(clippy::too_many_lines, reason = "a flat list of who uses what")]
    pub(crate) fn new(
        world: &AnyWorld,
        config: NodeConfig,
        dispatcher: &Dispatcher,
        member_list: &MemberList,
        keyring: &Arc<Keyring>,
        metrics: Metrics,
    ) -> Contexts {
        let config = Arc::new(config);
        let metrics = Arc::new(metrics);
        let groups = &dispatcher.groups;
        let disk_monitor = &groups.of_cluster().space.disk_monitor;
        let encryption = &groups.of_cluster().encryption;
        let clock = world.clock().clone();
        let cluster = groups.cluster().clone();
        let authenticator = Arc::new(Authenticator::new(&config, keyring.clone(), clock, cluster));
        let door = Arc::new(config.door());
        let readiness = Readiness::new(&config);
        let recorder = &config.recorder;
        let peer_client = PeerClient {
            world: world.clone(),
            me: config.id,
            peers: dispatcher.peers.clone(),
            authenticator: authenticator.clone(),
        };
        let secrets = Arc::new(SecretsContext {
            world: world.clone(),
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            keyring: keyring.clone(),
        });
        let signer = Arc::new(Signer::new(secrets.clone()));
        let access = Arc::new(AccessContext {
            world: world.clone(),
            config: config.clone(),
            authenticator: authenticator.clone(),
            door: door.clone(),
        });
        let slow_zones = Arc::new(SlowZonesContext::new(config.clone(), dispatcher.clone()));
        let status = Arc::new(StatusContext {
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            member_list: member_list.clone(),
            authenticator: authenticator.clone(),
            keyring: keyring.clone(),
            disk_monitor: disk_monitor.clone(),
            readiness: readiness.clone(),
            slow_zones: slow_zones.clone(),
            is_stopping: AtomicBool::default(),
            diagnosis: LatestDiagnosis::default(),
            surveys: Semaphore::new(survey::MAX_AT_ONCE),
        });
        let membership = Arc::new(MembershipContext {
            world: world.clone(),
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            member_list: member_list.clone(),
            authenticator: authenticator.clone(),
            encryption: encryption.clone(),
            peer_client: peer_client.clone(),
            status: status.clone(),
        });
        let placement = Arc::new(PlacementContext {
            world: world.clone(),
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            member_list: member_list.clone(),
            authenticator: authenticator.clone(),
            disk_monitor: disk_monitor.clone(),
            peer_client: peer_client.clone(),
            status: status.clone(),
            slow_zones: slow_zones.clone(),
            recovery: watch::Sender::default(),
        });
        let backup = Arc::new(BackupContext {
            world: world.clone(),
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            keyring: keyring.clone(),
            backups: Arc::new(Semaphore::new(backup::endpoints::MAX_AT_ONCE)),
        });
        let webhooks = Arc::new(WebhookContext {
            world: world.clone(),
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            member_list: member_list.clone(),
            signer: signer.clone(),
            dropped_messages: metrics.webhook_dropped.clone(),
        });
        let catalog = Arc::new(CatalogContext {
            world: world.clone(),
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            encryption: encryption.clone(),
        });
        let scrapes = Arc::new(MetricsContext {
            world: world.clone(),
            config: config.clone(),
            groups: groups.clone(),
            metrics: metrics.clone(),
            status: status.clone(),
        });
        let api = Arc::new(ApiContext {
            world: world.clone(),
            config: config.clone(),
            defaults: defaults(&config),
            member_list: member_list.clone(),
            peer_client: peer_client.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            authenticator: authenticator.clone(),
            door: door.clone(),
            readiness: readiness.clone(),
            disk_monitor: disk_monitor.clone(),
            signer: signer.clone(),
            metrics: metrics.clone(),
            recorder: recorder.clone(),
            request_bodies: RequestBodies::new(config.memory_budget.bodies_bytes()),
            body_sums: SharedMd5::default(),
            emulator_connections: EmulatorConnections::default(),
            resets: tokio::sync::Mutex::default(),
        });
        let inspection = Arc::new(InspectionContext {
            world: world.clone(),
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            member_list: member_list.clone(),
            peer_client: peer_client.clone(),
            status: status.clone(),
            recorder: recorder.clone(),
            queue_readings: QueueReadings::default(),
            functions: FunctionReports::default(),
            started: Millis(world.clock().now_millis()),
        });
        let admin = Arc::new(AdminContext {
            world: world.clone(),
            config: config.clone(),
            dispatcher: dispatcher.clone(),
            groups: groups.clone(),
            authenticator: authenticator.clone(),
            secrets: secrets.clone(),
            status: status.clone(),
            placement: placement.clone(),
        });
        Contexts {
            access,
            slow_zones,
            status,
            membership,
            placement,
            backup,
            webhooks,
            catalog,
            scrapes,
            api,
            inspection,
            admin,
            secrets,
            signer,
        }
    }
}

fn defaults(config: &NodeConfig) -> Defaults {
    Defaults {
        account: config.account.clone(),
        region: config.region.clone(),
        public_url: config.public_url.clone(),
        certificate_host: config.sns_certificate_host.clone(),
        address: Some(config.api),
        cooldown: config.cooldown,
        is_for_tests: config.setup.is_for_tests,
        is_for_development: config.setup.is_for_development,
        has_functions: config.other_services.as_ref().is_some_and(OtherServices::is_bridge),
        found_by_name: config.setup.found_by_name(),
    }
}
