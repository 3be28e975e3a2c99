//! Options for the service that nodes offer to clients, shared by `zonemq up` and `zonemq node`.

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use serde::{Deserialize, Serialize};
use zonemq_node::{NodeConfig, Spreading};

use crate::options::heading::{CLUSTER, NETWORK, SECURITY, SQS};
use crate::options::memory_size::memory_size;
use crate::options::topics::TopicArgs;
use crate::options::{Auth, DurationArg, Switch, Tls, account};

/// Options for the service that nodes offer to clients.
#[derive(Args, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServiceArgs {
    /// AWS account id in queue URLs and ARNs
    #[arg(help_heading = SQS, long, default_value = "000000000000", value_parser = account, env = "ZONEMQ_ACCOUNT")]
    pub(crate) account: String,
    /// AWS region in ARNs, if a request does not contain one
    #[arg(help_heading = SQS, long, default_value = "us-east-1", env = "ZONEMQ_REGION")]
    pub(crate) region: String,
    /// Time after which a request fails with status 503 if no majority responds, for example `10s` or `500ms`
    #[arg(help_heading = SQS, long, default_value = "10s", env = "ZONEMQ_REQUEST_TIMEOUT")]
    pub(crate) request_timeout: DurationArg,
    /// Pause between two checks of all stored data, which also repair damage
    #[arg(long, default_value = "12h", value_name = "TIME", env = "ZONEMQ_SCRUB_PAUSE")]
    #[serde(default = "ServiceArgs::default_scrub_pause")]
    pub(crate) scrub_pause: DurationArg,
    /// Mark the end of the log before each write is acknowledged. `off` saves writing this second file, but a damaged disk can then
    /// lose the writes of its last 100 ms unnoticed [default: on, except in a temporary cluster]
    #[arg(long, value_name = "ON|OFF", num_args = 0..=1, default_missing_value = "on", env = "ZONEMQ_SYNC_END_MARK")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sync_end_mark: Option<Switch>,
    /// Memory that each node may use, for example `2GiB`. Near it, sends to the largest queues are refused [default: `auto`, the
    /// limit of the process, or that of its container or machine, which the nodes of a local cluster share]
    #[arg(long, value_name = "SIZE", value_parser = memory_size, env = "ZONEMQ_MEMORY_BUDGET")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) memory_budget: Option<u64>,
    /// Divide queues and topics among this many Raft groups, so that more nodes hold more messages: at least two for
    /// each three nodes that you expect. This cannot be changed or undone. Existing queues stay where they are
    #[arg(
        help_heading = CLUSTER,
        long,
        value_name = "COUNT",
        value_parser = super::queue_groups(),
        env = "ZONEMQ_QUEUE_GROUPS"
    )]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) queue_groups: Option<u32>,
    /// Give eligible queues a partition in every queue group: `busy` ones once there are six nodes, or `all`, to
    /// test clients. Only the first start counts; `zonemq scale` changes it [default: on-request]
    #[arg(help_heading = CLUSTER, long, value_name = "BUSY|ALL|ON-REQUEST", requires = "queue_groups", env = "ZONEMQ_SPREAD_QUEUES")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) spread_queues: Option<Spreading>,
    /// Hand over leadership if another voter would commit in less than half the time, for ten seconds in a row. Use the
    /// same value on all nodes [default: on]
    #[arg(help_heading = CLUSTER, long, value_name = "ON|OFF", env = "ZONEMQ_LEAVE_SLOW_ZONES")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) leave_slow_zones: Option<Switch>,
    /// Enforce the 60 seconds that AWS requires after DeleteQueue and between two PurgeQueue requests [default: on
    /// for `node`, off for `up`]
    #[arg(help_heading = SQS, long, value_name = "ON|OFF", env = "ZONEMQ_AWS_COOLDOWNS")]
    #[serde(default)]
    pub(crate) aws_cooldowns: Option<Switch>,
    /// Print a line when a message is dropped, or a request names a queue or topic that does not exist [default: on, but
    /// `zonemq node` logs only dropped messages]
    #[arg(help_heading = SQS, long, value_name = "ON|OFF", env = "ZONEMQ_HINTS")]
    #[serde(skip)]
    pub(crate) hints: Option<Switch>,
    /// Additional host name by which clients call the nodes. Nodes that listen on this machine only need it, and so do
    /// browsers if signatures are not required. Web pages of that host can call the nodes
    #[arg(
        help_heading = NETWORK,
        long = "host-name",
        value_name = "NAME",
        value_delimiter = ',',
        env = "ZONEMQ_HOST_NAMES"
    )]
    #[serde(default)]
    pub(crate) host_names: Vec<String>,
    /// URL by which clients reach the cluster, if it is behind a proxy with another name or path, for example
    /// `https://queues.example/sqs`. Queue URLs begin with it [default: the address in each request]
    #[arg(help_heading = NETWORK, long, value_name = "URL", value_parser = public_url, env = "ZONEMQ_PUBLIC_URL")]
    #[serde(default)]
    pub(crate) public_url: Option<String>,
    /// Require clients to sign requests with an access key, which `zonemq keys` manages. `advise` accepts all
    /// requests, and logs missing or invalid signatures [default: on if the cluster was created on a network and with a
    /// cluster key. Otherwise off on loopback, and a node on a network needs this option]
    #[arg(help_heading = SECURITY, long, value_name = "OFF|ADVISE|ON", env = "ZONEMQ_AUTH")]
    #[serde(default)]
    pub(crate) auth: Option<Auth>,
    /// Accept TLS from clients on the same port as plain HTTP, with certificates of the cluster's own CA. `zonemq ca`
    /// prints the CA certificate
    #[arg(help_heading = SECURITY, long, value_name = "AUTO|OFF", env = "ZONEMQ_TLS")]
    #[serde(default)]
    pub(crate) tls: Option<Tls>,
    #[command(flatten)]
    #[serde(flatten)]
    pub(crate) topics: TopicArgs,
}

impl ServiceArgs {
    pub(crate) fn has_tls(&self) -> bool {
        self.tls == Some(Tls::Auto)
    }

    /// For `cluster.json` files of releases without this option.
    fn default_scrub_pause() -> DurationArg {
        DurationArg(NodeConfig::SCRUB_PAUSE)
    }
}

/// Whether the user has set `--region` and `--account`, or their variables. It adds no option to a command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GivenNames {
    pub(crate) region: bool,
    pub(crate) account: bool,
}

impl FromArgMatches for GivenNames {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_given = |id| matches.value_source(id) != Some(ValueSource::DefaultValue);
        Ok(GivenNames { region: is_given("region"), account: is_given("account") })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        GivenNames::from_arg_matches(matches).map(|given| *self = given)
    }
}

impl Args for GivenNames {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// Parses a URL to which the paths of queues are added.
pub(crate) fn public_url(text: &str) -> Result<String, String> {
    let address = text.trim_end_matches('/');
    let mut schemes = ["http://", "https://"].into_iter();
    let host = schemes.find_map(|scheme| address.strip_prefix(scheme));
    let is_plain = |host: &str| !host.is_empty() && !host.contains([' ', '?', '#']);
    if host.is_some_and(is_plain) {
        Ok(address.to_owned())
    } else {
        Err("expected a URL such as https://queues.example/sqs".to_owned())
    }
}
