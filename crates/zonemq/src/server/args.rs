//! Options of `zonemq node`.

use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZero;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::{Args, ValueEnum};
use zonemq_node::{Member, Setup, Subnet};
use zonemq_world::{Address, Host};

use crate::options::heading::{CLUSTER, NETWORK, SECURITY};
use crate::options::members::{Advertised, advertised, member};
use crate::options::other_services::{self, OtherServicesArgs};
use crate::options::service::ServiceArgs;
use crate::options::{DurationArg, zone};

/// The exit codes in the help text. Service managers use them to decide whether to restart a node.
const NODE_EXIT_CODES: &str = "\
Exit codes:
   0  the node was asked to stop
   1  the node failed, and logged the reason; a restart may help
   2  the settings are invalid; a restart fails in the same way
  66  the data folder was removed while the node was running
  74  the disk failed, or stored data cannot be read";

#[derive(Args, Debug)]
#[command(after_help = NODE_EXIT_CODES)]
#[allow(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
#[command(mut_args(other_services::hidden))]
pub(crate) struct NodeArgs {
    /// Name of the cluster. A data folder belongs to the same cluster permanently
    #[arg(
        help_heading = CLUSTER,
        long,
        env = "ZONEMQ_CLUSTER",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) cluster: String,
    /// Id of this node in the member list
    #[arg(
        help_heading = CLUSTER,
        long,
        env = "ZONEMQ_ID",
        default_value_t = 0,
        hide_default_value = true
    )]
    pub(crate) id: u64,
    /// Data folder of this node
    #[arg(long, value_name = "FOLDER", env = "ZONEMQ_DATA")]
    pub(crate) data: PathBuf,
    /// A node of the cluster as `ID=ZONE@API/PEER`, with its addresses for clients and for other nodes, for example
    /// `1=a@10.0.0.1:9324/10.0.0.1:9424`. Host names work, too. List all nodes, including this one, and use the same
    /// list on each node
    #[arg(
        help_heading = CLUSTER,
        long = "member",
        value_name = "MEMBER",
        value_parser = member,
        value_delimiter = ',',
        env = "ZONEMQ_MEMBERS"
    )]
    pub(crate) members: Vec<Member>,
    /// Join a running cluster through any of its nodes, for example `10.0.0.1:9324`. The cluster assigns an id and
    /// sends its name and members. Use the same options for later starts. With --id, a node that has lost its disk
    /// rejoins
    #[arg(help_heading = CLUSTER, long, value_name = "ADDRESS", env = "ZONEMQ_JOIN")]
    pub(crate) join: Option<String>,
    /// File with the CA certificate, if --join begins with `https://` [default: the CA certificates of this machine]
    #[arg(help_heading = CLUSTER, long, value_name = "FILE", env = "ZONEMQ_CA")]
    pub(crate) ca: Option<PathBuf>,
    /// Availability zone of a node that joins
    #[arg(help_heading = CLUSTER, long, value_parser = zone, env = "ZONEMQ_ZONE")]
    pub(crate) zone: Option<String>,
    /// Addresses at which clients and other nodes reach a node that joins, for example `10.0.0.4:9324/10.0.0.4:9424`
    /// [default: the address from which it reaches the cluster, and the ports on which it listens]
    #[arg(help_heading = CLUSTER, long, value_name = "API/PEER", value_parser = advertised, env = "ZONEMQ_ADVERTISE")]
    pub(crate) advertise: Option<Advertised>,
    /// Address on which to listen for clients, for example `0.0.0.0:9324` or `[::]:9324` [default: this node's address in the member
    /// list, or for host names except localhost all addresses of IPv4, and of IPv6 once the name has one]
    #[arg(help_heading = NETWORK, long, value_name = "ADDRESS", env = "ZONEMQ_LISTEN")]
    pub(crate) listen: Option<SocketAddr>,
    /// Address on which to listen for other nodes [default: as for --listen]
    #[arg(help_heading = NETWORK, long, value_name = "ADDRESS", env = "ZONEMQ_LISTEN_PEERS")]
    pub(crate) listen_peers: Option<SocketAddr>,
    /// File with the cluster key, with which nodes authenticate each other. Use the same file on every node, and keep
    /// it secret. To change the key, name both files: `new.key,old.key`. `none` stands for nodes without a key
    #[arg(help_heading = SECURITY, long = "cluster-key", value_name = "FILE", env = "ZONEMQ_CLUSTER_KEY")]
    pub(crate) cluster_keys: Vec<PathBuf>,
    /// Run although the cluster key of the stored data is lost for good. Encrypted messages cannot be received, access
    /// keys stop working, and new messages are not encrypted
    #[arg(help_heading = SECURITY, long, env = "ZONEMQ_CLUSTER_KEY_LOST")]
    pub(crate) cluster_key_lost: bool,
    /// File with the keys for encrypted queues: on each line the name that queues use as KmsMasterKeyId, for example
    /// `alias/orders`, and the output of `openssl rand -hex 32`. Use the same file on every node [default: keys for
    /// all names, derived from the cluster key]
    #[arg(help_heading = SECURITY, long, value_name = "FILE", env = "ZONEMQ_KMS_KEYS")]
    pub(crate) kms_keys: Option<PathBuf>,
    /// File with the certificate for TLS clients, followed by its intermediate certificates, in PEM format. It is
    /// read again when it changes. The port also accepts plain HTTP
    #[arg(
        help_heading = SECURITY,
        long,
        value_name = "FILE",
        requires = "tls_key",
        conflicts_with = "tls",
        env = "ZONEMQ_TLS_CERT"
    )]
    pub(crate) tls_cert: Option<PathBuf>,
    /// File with the private key of the certificate, in PEM format and without a password
    #[arg(
        help_heading = SECURITY,
        long,
        value_name = "FILE",
        requires = "tls_cert",
        env = "ZONEMQ_TLS_KEY"
    )]
    pub(crate) tls_key: Option<PathBuf>,
    /// Reject plain HTTP from other machines
    #[arg(help_heading = SECURITY, long, env = "ZONEMQ_REQUIRE_TLS")]
    pub(crate) require_tls: bool,
    /// Network whose callers count as operators without a signature, for example `10.0.0.0/8`. They can read and delete
    /// messages, and start a recovery. With --enable-faults, they can also inject faults
    #[arg(
        help_heading = SECURITY,
        long,
        value_name = "NETWORK",
        value_delimiter = ',',
        env = "ZONEMQ_ADMIN_FROM"
    )]
    pub(crate) admin_from: Vec<Subnet>,
    /// Network that can read /metrics, in addition to this machine, for example `10.0.0.0/8` [default: none if
    /// clients must sign, otherwise all]
    #[arg(
        help_heading = SECURITY,
        long,
        value_name = "NETWORK",
        value_delimiter = ',',
        env = "ZONEMQ_METRICS_FROM"
    )]
    pub(crate) metrics_from: Vec<Subnet>,
    /// Report each empty queue in /metrics even if there are more than about 1,000 queues. Up to 20,000 nonempty
    /// queues are always reported
    #[arg(help_heading = NETWORK, long, env = "ZONEMQ_METRICS_ALL_QUEUES")]
    pub(crate) metrics_all_queues: bool,
    /// Create a new cluster if no node has data. Set this on one node only. It has no effect once the cluster exists,
    /// but remove it before you start this node with an empty data folder
    #[arg(help_heading = CLUSTER, long, env = "ZONEMQ_BOOTSTRAP")]
    bootstrap: bool,
    /// The same as --bootstrap on the node with this id, so that all nodes can have the same settings
    #[arg(help_heading = CLUSTER, long, value_name = "ID", env = "ZONEMQ_BOOTSTRAP_ON")]
    bootstrap_on: Option<u64>,
    #[command(flatten)]
    pub(crate) service: ServiceArgs,
    /// When to activate features that the previous release does not know, after all nodes run the new one: `now`,
    /// `never`, or after a time such as `after:10m`. Until then, you can return to the previous release
    #[arg(
        help_heading = CLUSTER,
        long,
        value_name = "WHEN",
        default_value = "after:10m",
        env = "ZONEMQ_RAISE_RULES"
    )]
    pub(crate) raise_rules: RaiseRules,
    /// After SIGTERM, keep serving for this time while /health returns 503, so that load balancers can remove the node
    /// before it stops, for example `5s`. A second signal ends the delay
    #[arg(
        help_heading = NETWORK,
        long,
        value_name = "TIME",
        default_value = "0s",
        value_parser = time_or_zero,
        env = "ZONEMQ_SHUTDOWN_DELAY"
    )]
    pub(crate) shutdown_delay: Duration,
    /// Number of threads that serve requests [default: one less than the number of CPU cores, and at least one]
    #[arg(long, value_name = "COUNT", value_parser = threads, env = "ZONEMQ_THREADS")]
    pub(crate) threads: Option<NonZero<usize>>,
    /// Number of nodes that share the memory of this machine
    #[arg(long, hide = true, default_value = "1")]
    pub(crate) nodes_on_machine: NonZero<u64>,
    /// Format of the log on standard error
    #[arg(long, value_enum, default_value_t = LogFormat::Text, env = "ZONEMQ_LOG_FORMAT")]
    pub(crate) log_format: LogFormat,
    /// Stop when no process holds the lock of this file, so that nodes end with their `up`
    #[arg(long, hide = true, value_name = "FILE")]
    pub(crate) stop_with: Option<PathBuf>,
    /// Whether the log leaves out what only operators of a cluster need.
    #[arg(skip)]
    pub(crate) is_quiet: bool,
    /// File with the setup of a local cluster
    #[arg(long, hide = true, value_name = "FILE", value_parser = read_setup)]
    pub(crate) setup: Option<Setup>,
    /// Allow `zonemq fault` and the console to inject faults
    #[arg(long, env = "ZONEMQ_ENABLE_FAULTS")]
    pub(crate) enable_faults: bool,
    /// Never sync: only for the single node of a temporary cluster
    #[arg(long, hide = true, requires = "enable_faults")]
    pub(crate) skip_syncs: bool,
    /// Allow chaos: only for the nodes of local clusters
    #[arg(long, hide = true, requires = "enable_faults")]
    pub(crate) allow_chaos: bool,
    /// Count the chances of chaos while it is off: only for the nodes of temporary clusters
    #[arg(long, hide = true, requires = "allow_chaos")]
    pub(crate) count_chances: bool,
    #[command(flatten)]
    pub(crate) other_services: OtherServicesArgs,
    /// Initial faults as JSON
    #[arg(long, hide = true, value_name = "JSON", requires = "enable_faults")]
    pub(crate) active_faults: Option<String>,
    /// The file in which `zonemq fault` lists killed and paused nodes, for the console
    #[arg(long, hide = true, value_name = "FILE", requires = "enable_faults")]
    pub(crate) stopped_nodes: Option<PathBuf>,
}

impl NodeArgs {
    /// Whether this node creates the cluster if no node has data.
    pub(crate) fn is_bootstrap_node(&self) -> bool {
        self.join.is_none() && (self.bootstrap || self.bootstrap_on == Some(self.id))
    }
}

/// When to activate a new rules version: `now`, `never`, or some time after the last node was upgraded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RaiseRules(Option<Duration>);

impl RaiseRules {
    pub(crate) fn after(self) -> Option<Duration> {
        self.0
    }
}

impl FromStr for RaiseRules {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "now" => Ok(RaiseRules(Some(Duration::ZERO))),
            "never" => Ok(RaiseRules(None)),
            _ => {
                let after = text.strip_prefix("after:").ok_or("expected now, never, or a time such as after:10m")?;
                let after: DurationArg = after.parse().map_err(|error| format!("after:TIME: {error}"))?;
                Ok(RaiseRules(Some(after.0)))
            }
        }
    }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum LogFormat {
    /// Text for people
    Text,
    /// One JSON object per line
    Json,
}

/// The address on which this node listens for clients.
pub(crate) fn api_at(args: &NodeArgs, me: &Member) -> SocketAddr {
    args.listen.unwrap_or_else(|| listens_at(&me.api))
}

/// The address on which this node listens for other nodes.
pub(crate) fn peers_at(args: &NodeArgs, me: &Member) -> SocketAddr {
    args.listen_peers.unwrap_or_else(|| listens_at(&me.peer))
}

/// The default address to listen on for a node with this public address.
pub(crate) fn listens_at(address: &Address) -> SocketAddr {
    match &address.host {
        Host::Ip(ip) => SocketAddr::new(*ip, address.port),
        Host::Name(_) if address.is_loopback() => (Ipv4Addr::LOCALHOST, address.port).into(),
        // The name may belong to a proxy, or not resolve yet.
        Host::Name(_) => (Ipv4Addr::UNSPECIFIED, address.port).into(),
    }
}

fn read_setup(file: &str) -> anyhow::Result<Setup> {
    let file = std::io::BufReader::new(std::fs::File::open(file)?);
    Ok(serde_json::from_reader(file)?)
}

pub(super) fn threads(count: &str) -> Result<NonZero<usize>, String> {
    count.parse().map_err(|_| "expected a number of at least 1".to_owned())
}

fn time_or_zero(text: &str) -> Result<Duration, String> {
    match text {
        "0" | "0s" | "0ms" => Ok(Duration::ZERO),
        _ => text.parse().map(|DurationArg(time)| time),
    }
}
