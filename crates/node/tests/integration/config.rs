//! The configuration of a node that a test starts in its own process.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use zonemq_edge::plain_http::PlainHttp;
use zonemq_edge::tls::authorities::Authorities;
use zonemq_keys::ClusterKey;
use zonemq_node::{
    Authentication, BodyEncryption, Build, ClientTls, ClockCommand, Cooldown, LinkKey, Member, NodeConfig, Progress,
    Recorder, RulesVersion, TopicSignatures,
};

pub(crate) const QUEUE_GROUPS: u32 = 12;
pub(crate) const ACCOUNT: &str = "000000000000";
pub(crate) const REGION: &str = "us-east-1";

pub(crate) fn cluster_key() -> ClusterKey {
    ClusterKey::new([7; 32])
}

/// `addresses` has those for clients and for peers of each node.
pub(crate) fn config(id: u64, addresses: &[[SocketAddr; 2]], folder: &Path) -> NodeConfig {
    let members = (1..).zip(addresses).map(|(id, [api, peer])| Member {
        id,
        zone: format!("zone-{id}"),
        api: (*api).into(),
        peer: (*peer).into(),
    });
    let [api, peers] = addresses[usize::try_from(id).unwrap() - 1];
    NodeConfig {
        queue_groups: QUEUE_GROUPS,
        spreading: None,
        cluster: "test".to_owned(),
        id,
        zone: format!("zone-{id}"),
        pid: 1,
        api,
        peers,
        members: members.collect(),
        bootstrap: id == 1,
        data: folder.join(format!("n{id}")),
        marks: Vec::new(),
        last_key: None,
        is_key_lost: false,
        segment_bytes: 1 << 20,
        marking: zonemq_node::Marking::EachWrite,
        snapshot_log_bytes: 4 << 20,
        open_files: 256,
        memory_budget: zonemq_edge::memory_budget::MemoryBudget(4 << 30),
        scrub_pause: Duration::from_hours(1),
        compare_every: 100,
        build: Build { release: "test".to_owned(), knows: RulesVersion::NEWEST },
        raise_rules_after: None,
        request_timeout: Duration::from_secs(10),
        account: ACCOUNT.to_owned(),
        region: REGION.to_owned(),
        authentication: Authentication::AsBootstrapped(zonemq_node::IfUnrecorded::RecordOrStop),
        routers_need_key: true,
        cluster_keys: vec![cluster_key()],
        body_encryption: BodyEncryption::On,
        other_services: None,
        clock_command: ClockCommand::FromHere,
        chosen: zonemq_node::ChosenAddresses::default(),
        link_keys: vec![LinkKey::None],
        tls: ClientTls::Off,
        plain_http: PlainHttp::FromAnywhere,
        topic_signatures: TopicSignatures::Off,
        cooldown: Cooldown::Off,
        recorder: Recorder::default(),
        progress: Progress::default(),
        webhooks_ca: Authorities::default(),
        kms_keys: None,
        public_url: None,
        setup: zonemq_node::Setup::default(),
        sns_certificate_host: None,
        faults: None,
        host_names: Vec::new(),
        webhooks_to: Vec::new(),
        metrics_from: Vec::new(),
        metrics_all_queues: false,
        takes_detours: true,
        leaves_slow_zones: true,
        admin_from: Vec::new(),
    }
}
