//! Configuration of a node.

pub(crate) mod setup;

use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::http::Uri;
use zonemq_admin::responses::PeerInfo;
use zonemq_edge::door::Door;
use zonemq_edge::emulator::config::OtherServices;
use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_edge::origin_check::OriginCheck;
use zonemq_edge::plain_http::PlainHttp;
use zonemq_edge::tls::authorities::Authorities;
use zonemq_edge::tls::certificate::ShownCertificate;
use zonemq_keys::{ClusterKey, KmsKeys};
use zonemq_policy::Subnet;
use zonemq_queue::cluster::rules::Build;
use zonemq_queue::command::Cooldown;
use zonemq_queue::spread::Spreading;
use zonemq_raft::{Group, GroupConfig, GroupId, LinkKey};
use zonemq_recording::Recorder;
use zonemq_sqs::shared::Links;
use zonemq_wal::{Marking, Progress};
use zonemq_world::{Address, Host};

use crate::config::setup::Setup;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::fault_injection::chaos::Chaos;
use crate::folder_marks::FolderMark;

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The node's id, which is never reused for another node.
    pub id: u64,
    /// The availability zone of the node.
    pub zone: String,
    /// API address for clients.
    pub api: Address,
    /// Address for peers.
    pub peer: Address,
}

/// Formats a member as the value of `zonemq node --member`.
impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}@{}/{}", self.id, self.zone, self.api, self.peer)
    }
}

impl From<&Member> for PeerInfo {
    fn from(member: &Member) -> PeerInfo {
        PeerInfo {
            id: member.id,
            zone: member.zone.clone(),
            api: member.api.to_string(),
            peer: member.peer.to_string(),
        }
    }
}

impl NodeConfig {
    /// The addresses for the links in the messages of topics. The links use the first of these that exists: the public
    /// URL, the `subscriber_endpoint` at which the subscriber has called the service, and this node's address.
    pub(crate) fn links(&self, subscriber_endpoint: Option<String>) -> Links {
        let scheme = match self.plain_http {
            PlainHttp::FromAnywhere => "http",
            PlainHttp::FromHere => "https",
        };
        let own_endpoint = || Some(format!("{scheme}://{}", self.own()?.api));
        Links {
            endpoint: self.public_url.clone().or(subscriber_endpoint).or_else(own_endpoint).unwrap_or_default(),
            certificate_host: self.sns_certificate_host.clone(),
        }
    }

    /// The settings by which this node admits requests.
    pub(crate) fn door(&self) -> Door {
        let own_host = self.own().and_then(|it| match &it.api.host {
            Host::Name(name) => Some(name.clone()),
            Host::Ip(_) => None,
        });
        let public_host = self.public_url.as_ref().and_then(|url| Some(url.parse::<Uri>().ok()?.host()?.to_owned()));
        let origins = OriginCheck {
            host_names: self.host_names.clone(),
            announced_names: own_host.into_iter().chain(public_host).collect(),
            is_loopback_only: self.api.ip().is_loopback(),
            admin_from: self.admin_from.clone(),
        };
        Door { origins, plain_http: self.plain_http }
    }

    /// The state of chaos, if it takes part in requests.
    pub(crate) fn chaos(&self) -> Option<&Chaos> {
        self.faults.as_ref()?.chaos().filter(|it| it.is_awake())
    }

    /// Recommended size of a log file. A file of this size is preallocated in a few milliseconds, and filled in a few
    /// hundred milliseconds under full load.
    pub const SEGMENT_BYTES: u64 = 16 << 20;
    /// Recommended pause between scrubs: all stored data is read at least once a day.
    pub const SCRUB_PAUSE: Duration = Duration::from_hours(12);
    /// Recommended number of entries between state comparisons: some seconds under full load.
    pub const COMPARE_EVERY: u64 = 8192;

    /// The configuration of this node's replica of a Raft group.
    pub(crate) fn of_group(&self, group: GroupId) -> GroupConfig {
        GroupConfig {
            group,
            me: self.id,
            voters: self.members.iter().map(|member| member.id).collect(),
            bootstrap: self.bootstrap,
            snapshots: snapshots_folder(&self.data),
            scrub_pause: self.scrub_pause,
            compare_every: self.compare_every,
            knows: self.build.knows,
            request_timeout: self.request_timeout,
            backlog_bytes: self.memory_budget.backlog_bytes(),
            progress: self.progress.clone(),
        }
    }

    /// This node as a member of the cluster.
    pub(crate) fn own(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.id == self.id)
    }
}

/// The listening addresses that the node has chosen itself, because the operator gave none. For such an address, a
/// member that is known by a host name also listens on IPv6 once that name has an IPv6 address.
#[derive(Clone, Copy, Debug, Default)]
pub struct ChosenAddresses {
    /// The address for clients.
    pub api: bool,
    /// The address for peers.
    pub peers: bool,
}

/// Access to the command that advances the clock of the queues, for tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockCommand {
    /// The clock cannot be advanced.
    Refused,
    /// Allowed for the operator, which includes callers on the node's own machine if clients need not sign.
    FromHere,
    /// Allowed for all callers, as the simulator needs.
    FromAnywhere,
}

/// TLS for clients.
#[derive(Clone, Debug)]
pub enum ClientTls {
    /// Plain HTTP only.
    Off,
    /// With a certificate given by the operator, who may replace it at run time.
    Given(ShownCertificate),
    /// With a certificate issued by the cluster's own authority.
    Auto,
}

impl ClientTls {
    /// The certificate to serve, which may not exist yet; `None` for plain HTTP only.
    pub(crate) fn certificate(&self) -> Option<ShownCertificate> {
        match self {
            ClientTls::Off => None,
            ClientTls::Given(shown) => Some(shown.clone()),
            ClientTls::Auto => Some(ShownCertificate::default()),
        }
    }
}

/// Whether requests must be signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authentication {
    /// No signature is checked, and every caller may use all operations of SQS and SNS. An access key of twelve digits
    /// selects the account.
    Off,
    /// Requests are allowed as with `Off`, and the log names requests that `On` would reject.
    Advise,
    /// Signatures are required. An unsigned request gets only what a policy allows to anonymous callers.
    On,
    /// Signatures are required if that was recorded when the cluster was created. The value applies if it was not.
    AsBootstrapped(IfUnrecorded),
}

/// The behaviour of a node if neither its options nor its cluster say whether requests must be signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfUnrecorded {
    /// The node accepts unsigned requests from whoever reaches it.
    Serve,
    /// The node accepts unsigned requests, but none that a router passes on for another machine.
    ServeThisMachine,
    /// The node makes a new cluster require signatures. In an existing cluster, the node stops.
    RecordOrStop,
    /// The node stops.
    Stop,
}

impl Authentication {
    /// Whether signatures are required, given this node's replica of the cluster's own group. Policies apply only if they
    /// are.
    pub(crate) fn requires_signatures(self, cluster: &Group) -> bool {
        match self {
            Authentication::Off | Authentication::Advise => false,
            Authentication::AsBootstrapped(IfUnrecorded::Serve | IfUnrecorded::ServeThisMachine) => {
                cluster.read(|state| state.access_keys().requires_signatures())
            }
            Authentication::On | Authentication::AsBootstrapped(_) => true,
        }
    }
}

/// Whether bodies of new messages are encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyEncryption {
    /// No new bodies are encrypted, because some nodes may have no key, and could not read them.
    Off,
    /// Bodies are encrypted as configured for each queue and topic.
    On,
}

/// Whether messages of topics are signed. A signature costs about a hundred times as much CPU time as the message itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicSignatures {
    /// The signature field is empty.
    Off,
    /// Messages are signed if the cluster has a key.
    On,
}

/// Configuration of one node.
#[derive(Clone, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "independent options")]
pub struct NodeConfig {
    /// Records what the node does. It outlives the node if its owner keeps a clone.
    pub recorder: Recorder,
    /// The cluster's name. Nodes of different clusters never connect.
    pub cluster: String,
    /// This node's id.
    pub id: u64,
    /// This node's zone.
    pub zone: String,
    /// Process id, for the status.
    pub pid: u32,
    /// Listening address for clients.
    pub api: SocketAddr,
    /// Listening address for peers.
    pub peers: SocketAddr,
    /// Whether the node has chosen `api` and `peers` itself.
    pub chosen: ChosenAddresses,
    /// Keys that authenticate peers, the preferred one first.
    pub link_keys: Vec<LinkKey>,
    /// TLS for clients.
    pub tls: ClientTls,
    /// Whether callers on other machines must use TLS.
    pub plain_http: PlainHttp,
    /// Whether signatures are required.
    pub authentication: Authentication,
    /// The cluster keys, newest first. The root access keys are derived from them, and they encrypt shared secrets.
    pub cluster_keys: Vec<ClusterKey>,
    /// Whether regional routers must sign their requests with a cluster key. If false, as on a node that has created a key
    /// only for itself, a router without a key is treated like any other proxy.
    pub routers_need_key: bool,
    /// Whether bodies of messages are encrypted.
    pub body_encryption: BodyEncryption,
    /// Master keys that queues refer to by KmsMasterKeyId. If absent, a key for any name is derived from the cluster's
    /// master key.
    pub kms_keys: Option<KmsKeys>,
    /// The data folder.
    pub data: PathBuf,
    /// The marker files that were found in the data folder.
    pub marks: Vec<FolderMark>,
    /// The fingerprint of the cluster key that has last decrypted the data folder, if it is known.
    pub last_key: Option<String>,
    /// Whether the node runs even if none of its keys decrypts its data. It then encrypts nothing.
    pub is_key_lost: bool,
    /// Size of the log files.
    pub segment_bytes: u64,
    /// When the write-ahead log updates its end mark, which tells a lost end of the log from a torn write.
    pub marking: Marking,
    /// Limit of open files of the process, including connections.
    pub open_files: usize,
    /// The memory that the process may use.
    pub memory_budget: MemoryBudget,
    /// Reports the progress of the start.
    pub progress: Progress,
    /// Bytes of log between two snapshots.
    pub snapshot_log_bytes: u64,
    /// Pause between two scrubs, which read and check all stored data.
    pub scrub_pause: Duration,
    /// Number of entries between two comparisons of the replicas' states.
    pub compare_every: u64,
    /// The release that this node runs.
    pub build: Build,
    /// How long all nodes must have supported a new rules version (the behaviour of the state machine) before the cluster
    /// switches to it. Until then, a downgrade is possible. With `None`, this node does not raise the version of an
    /// existing cluster. A new cluster switches without waiting in either case.
    pub raise_rules_after: Option<Duration>,
    /// The nodes of the cluster that this node knows at its start, including itself. In a new cluster all of them vote.
    pub members: Vec<Member>,
    /// Creates a new cluster if the folder is empty. Set on exactly one node of a new cluster.
    pub bootstrap: bool,
    /// The number of queue groups (Raft groups that share the queues) to create, unless the cluster has some. This cannot
    /// be undone. With 0, this node asks for none, but takes part in those that exist. At most
    /// [`MAX_QUEUE_GROUPS`](crate::MAX_QUEUE_GROUPS).
    pub queue_groups: u32,
    /// Which queues are automatically partitioned over all queue groups, unless the cluster has recorded a choice.
    pub spreading: Option<Spreading>,
    /// Whether a leader transfers its leadership to a voter that would commit much sooner.
    pub leaves_slow_zones: bool,
    /// Whether requests go through another node if the link to the leader is cut. With queue groups, they always do.
    pub takes_detours: bool,
    /// How long a request may wait for a leader and a majority before it fails with 503.
    pub request_timeout: Duration,
    /// The account of callers whose access key is not an account id.
    pub account: String,
    /// The region of callers whose signature names none.
    pub region: String,
    /// Whether AWS's waiting periods of 60 seconds apply, after DeleteQueue and between purges.
    pub cooldown: Cooldown,
    /// The URL of the service, if it differs from the one in requests; without a trailing slash.
    pub public_url: Option<String>,
    /// Whether messages of topics are signed.
    pub topic_signatures: TopicSignatures,
    /// The host in SigningCertURL of topic messages; AWS's own if absent.
    pub sns_certificate_host: Option<String>,
    /// Networks of HTTP endpoints that may be subscribed to topics, besides the node's own machine.
    pub webhooks_to: Vec<Subnet>,
    /// Certificate authorities for HTTP endpoints, besides those that the machine trusts.
    pub webhooks_ca: Authorities,
    /// Additional host names of this node. Web pages of these hosts may call it.
    pub host_names: Vec<String>,
    /// Networks that may read `/metrics`, besides the node's own machine and `admin_from`. If empty, every network
    /// may, unless signatures are required.
    pub metrics_from: Vec<Subnet>,
    /// Whether empty queues have their own series in `/metrics` even if there are many queues.
    pub metrics_all_queues: bool,
    /// Networks with operator access besides the node's own machine.
    pub admin_from: Vec<Subnet>,
    /// Access to the command that advances the clock of the queues.
    pub clock_command: ClockCommand,
    /// The queue file and init scripts that a server for tests or development processes before it is ready.
    pub setup: Setup,
    /// The emulator to which a local cluster forwards requests for other AWS services.
    pub other_services: Option<OtherServices>,
    /// Injected faults; `None` if fault injection is disabled.
    pub faults: Option<ActiveFaults>,
}

pub(crate) fn log_folder(data: &Path) -> PathBuf {
    data.join("log")
}

pub(crate) fn snapshots_folder(data: &Path) -> PathBuf {
    data.join("snapshots")
}
