//! Options of `zonemq bench`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use zonemq_bench::{Credentials, Endpoint, Options, QueueKind, Trust, Workload};
use zonemq_keys::Secret;

use crate::options::{CaArgs, DataArgs, DurationArg};

#[derive(Args, Debug)]
pub(crate) struct BenchArgs {
    /// What the clients do
    #[arg(value_enum, default_value_t = WorkloadArg::Mixed)]
    workload: WorkloadArg,
    #[command(flatten)]
    pub(super) data: DataArgs,
    /// URL of an SQS server, for example `http://127.0.0.1:9324`. With several, clients are distributed evenly
    /// [default: the nodes of the local cluster]
    #[arg(long = "endpoint", value_name = "URL")]
    pub(super) endpoints: Vec<Endpoint>,
    #[command(flatten)]
    pub(super) tls: CaArgs,
    /// Number of concurrent clients
    #[arg(long, default_value_t = 64, value_name = "COUNT")]
    clients: usize,
    /// Duration of the load, for example `10s`
    #[arg(long, default_value = "10s", value_name = "TIME")]
    duration: DurationArg,
    /// Send this many messages per second, whatever the server does, and count latencies from the planned times
    /// [default: as fast as the server responds]
    #[arg(long, value_name = "MESSAGES")]
    rate: Option<u32>,
    /// Size of each message body
    #[arg(long, default_value_t = 1024, value_name = "BYTES")]
    body: usize,
    /// Messages per request. 1 uses SendMessage and DeleteMessage instead of batches
    #[arg(long, default_value_t = 1, value_name = "MESSAGES")]
    batch: usize,
    /// Maximum number of messages per receive, which are then deleted together [default: as --batch]
    #[arg(long, value_name = "MESSAGES")]
    receive_up_to: Option<usize>,
    /// Number of queues. They are created first, and deleted at the end
    #[arg(long, default_value_t = 1, value_name = "COUNT")]
    queues: usize,
    /// Use FIFO queues
    #[arg(long)]
    fifo: bool,
    /// Number of message groups in FIFO queues
    #[arg(long, default_value_t = 64, value_name = "COUNT", requires = "fifo")]
    groups: u32,
    /// Total number of messages that `receive` sends first
    #[arg(long, default_value_t = 100_000, value_name = "MESSAGES")]
    fill: u64,
    /// Number of messages that `mixed` sends first, and keeps in the queues: senders wait for receivers
    #[arg(long, value_name = "MESSAGES")]
    standing: Option<u64>,
    /// Number of threads for the load [default: half of the CPU cores]
    #[arg(long, value_name = "COUNT")]
    threads: Option<usize>,
    /// Print JSON in a stable format
    #[arg(long)]
    pub(super) json: bool,
    /// Write a chart of throughput and latencies to this SVG file
    #[arg(long, value_name = "FILE")]
    pub(super) plot: Option<PathBuf>,
    /// Process id of a server, to report its CPU time and memory [default: the nodes of the local cluster]
    #[arg(long = "server-pid", value_name = "PID")]
    server_pids: Vec<u32>,
    /// Sign the requests with the secret in AWS_SECRET_ACCESS_KEY. For a local cluster with --auth on, requests are
    /// always signed
    #[arg(long)]
    sign: bool,
    #[arg(long, hide = true, env = "AWS_SECRET_ACCESS_KEY", default_value = "", hide_env = true)]
    secret_key: String,
    /// Access key id in the requests
    #[arg(long, env = "AWS_ACCESS_KEY_ID", default_value = "zonemq", hide_env = true)]
    access_key: String,
    /// Region in the requests
    #[arg(long, env = "AWS_REGION", default_value = "us-east-1", hide_env = true)]
    region: String,
}

/// What the clients do.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum WorkloadArg {
    /// All clients send
    Send,
    /// All clients receive and delete messages that were sent before
    Receive,
    /// Half of the clients send, the other half receive and delete
    Mixed,
    /// All clients wait with long polling, and no message arrives
    Wait,
    /// All clients publish to one topic, to which all queues are subscribed
    Publish,
}

impl BenchArgs {
    /// Converts the options. `local` are the nodes of the local cluster, which are used if no endpoint is given.
    pub(super) fn options(&self, local: Vec<(Endpoint, u32)>, run: String) -> Options {
        let (endpoints, pids) = local.into_iter().unzip();
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        Options {
            // The local cluster does not serve other endpoints.
            server_pids: match (&self.server_pids[..], &self.endpoints[..]) {
                ([], []) => pids,
                (named, _) => named.to_vec(),
            },
            endpoints: match &self.endpoints[..] {
                [] => endpoints,
                named => named.to_vec(),
            },
            trust: Trust::default(),
            credentials: Credentials {
                access_key: self.access_key.clone(),
                secret: self.sign.then(|| Secret::new(self.secret_key.clone())),
                region: self.region.clone(),
            },
            run,
            workload: match self.workload {
                WorkloadArg::Send => Workload::Send,
                WorkloadArg::Receive => Workload::Receive { fill: self.fill },
                WorkloadArg::Mixed => Workload::Mixed { standing: self.standing },
                WorkloadArg::Wait => Workload::Wait,
                WorkloadArg::Publish => Workload::Publish,
            },
            clients: self.clients,
            queues: self.queues,
            kind: if self.fifo { QueueKind::Fifo { groups: self.groups } } else { QueueKind::Standard },
            body_bytes: self.body,
            batch: self.batch,
            receive_up_to: self.receive_up_to.unwrap_or(self.batch),
            rate: self.rate,
            duration: self.duration.0,
            threads: self.threads.unwrap_or((cores / 2).max(1)),
        }
    }
}
