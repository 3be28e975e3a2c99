//! `zonemq router`: serves a regional address until it receives a stop signal.

use std::net::SocketAddr;
use std::num::NonZero;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use tracing::info;
use zonemq_regional::{NodeEncryption, RegionalRouter, RouterConfig};
use zonemq_world::real::RealWorld;
use zonemq_world::{Address, AnyWorld};

use super::args::{LogFormat, threads};
use super::{allocator, log};
use crate::failure::Failure;
use crate::files::{key_file, lock};
use crate::local::parent_process::{parent_ended, removed};
use crate::local::{memory_limit, open_files};
use crate::options::Tls;
use crate::options::memory_size::memory_size;
use crate::options::other_services::{OtherServicesArgs, hidden};
use crate::terminal::output;
use crate::terminal::stop_signal::StopSignal;

#[derive(Args, Debug)]
#[command(
    mut_args(hidden),
    after_help = "Without --cluster-key, it cannot encrypt its connections to the nodes, so run it on their machine or in their \
                  private network."
)]
pub(crate) struct RouterArgs {
    /// Address for clients of a node, for example `10.0.0.1:9324`. Name one in each zone: the router learns of the
    /// others from them
    #[arg(long = "node", value_name = "ADDRESS", required = true, value_delimiter = ',', env = "ZONEMQ_NODES")]
    nodes: Vec<Address>,
    /// Address on which to listen for clients
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:9879", env = "ZONEMQ_LISTEN")]
    listen: SocketAddr,
    /// File with the cluster key, if the nodes have one. With it, connections to other machines are encrypted, and
    /// nodes judge each caller as if there were no router. While the key is replaced, name both files: `new.key,cluster.key`
    #[arg(long, value_name = "FILE", env = "ZONEMQ_CLUSTER_KEY")]
    cluster_key: Option<PathBuf>,
    /// Accept TLS too, with a certificate from nodes that have --tls auto
    #[arg(long, value_name = "AUTO|OFF", env = "ZONEMQ_TLS")]
    tls: Option<Tls>,
    /// Another name or address by which clients reach the router, for its certificate
    #[arg(long = "host-name", value_name = "NAME", value_delimiter = ',', env = "ZONEMQ_HOST_NAMES")]
    host_names: Vec<String>,
    /// Number of threads that serve requests [default: one less than the number of CPU cores, and at least one]
    #[arg(long, value_name = "COUNT", value_parser = threads, env = "ZONEMQ_THREADS")]
    pub(crate) threads: Option<NonZero<usize>>,
    /// Memory that the router may use, for example `256MiB`. Near it, clients with large messages are slowed down
    /// [default: the limit of the process, its container or its machine]
    #[arg(long, value_name = "SIZE", value_parser = memory_size, env = "ZONEMQ_MEMORY_BUDGET")]
    memory_budget: Option<u64>,
    /// Number of nodes that share the memory of this machine. The router gets as much as one of them
    #[arg(long, hide = true, default_value = "1")]
    nodes_on_machine: NonZero<u64>,
    /// Format of the log on standard error
    #[arg(long, value_enum, default_value_t = LogFormat::Text, env = "ZONEMQ_LOG_FORMAT")]
    log_format: LogFormat,
    /// Hold the lock of this file, and stop when the file is removed
    #[arg(long, hide = true, value_name = "FILE")]
    lock: Option<PathBuf>,
    /// Stop when no process holds the lock of this file
    #[arg(long, hide = true, value_name = "FILE")]
    stop_with: Option<PathBuf>,
    #[command(flatten)]
    other_services: OtherServicesArgs,
}

pub(crate) async fn run(args: RouterArgs) -> Result<(), Failure> {
    log::start(args.log_format, None, false);
    let keys = args.cluster_key.as_deref().map(key_file::read_available);
    let keys = keys.transpose()?.unwrap_or_default();
    let files = args.cluster_key.as_deref().map_or_default(key_file::files_in);
    let accepts_no_key = files.iter().any(|file| file == Path::new(key_file::NONE));
    let tls = args.tls == Some(Tls::Auto);
    if tls && keys.is_empty() {
        return Err(Failure::usage(
            "--tls auto needs the cluster key, which protects the certificate on its way: add --cluster-key",
        ));
    }
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let _held = args.lock.as_deref().map(hold).transpose()?;
    let other_services = args.other_services.for_server(keys.first(), output::error_text);
    let other_services = other_services.map(|to| (to, args.host_names.clone()));
    let config = RouterConfig {
        address: args.listen,
        nodes: args.nodes,
        keys,
        encryption: if accepts_no_key { NodeEncryption::Preferred } else { NodeEncryption::Required },
        host_names: args.host_names,
        tls,
        open_files: open_files::raise_limit()?,
        memory_budget: memory_limit::budget(args.memory_budget, args.nodes_on_machine)?,
        repeats: true,
        traffic: None,
        other_services,
    };
    let router = RegionalRouter::start(AnyWorld::new(RealWorld::new()), config).await;
    let router = router.map_err(Failure::usage)?;
    info!(address = %router.address(), "started");
    let reason = tokio::select! {
        never = allocator::return_free_memory() => match never {},
        () = stop.received() => "signal",
        () = parent_ended(args.stop_with) => "the parent process ended",
        () = removed(args.lock.as_deref()) => "its folder was removed",
    };
    info!(reason, "stopping");
    router.shutdown().await;
    Ok(())
}

fn hold(file: &Path) -> anyhow::Result<lock::Held> {
    let held = lock::take(file).with_context(|| format!("{} cannot be locked", file.display()))?;
    held.with_context(|| format!("another router holds {}", file.display()))
}
