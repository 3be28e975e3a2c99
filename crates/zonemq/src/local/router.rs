//! The router of a local cluster, which serves its regional address.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, anyhow};
use nix::sys::signal::Signal;
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::sync::mpsc;
use tokio::time::timeout;
use zonemq_regional::{NodeEncryption, RegionalRouter, RouterConfig, Traffic};
use zonemq_world::AnyWorld;

use crate::failure::Failure;
use crate::files::key_file;
use crate::http::{self, Client};
use crate::local::cluster::{Cluster, DataFolder, PEER_PORT_OFFSET, free_ports};
use crate::local::launch::{self, Lifetime};
use crate::local::{open_files, ports};
use crate::terminal::output;

/// The default regional port is the first node's port plus this offset. The offset is not a round number, because
/// people use round offsets for a second cluster.
const PORT_OFFSET: u16 = 555;
/// How many random ports are tried. They are nearly always free.
const TRIES: usize = 10;
/// How long the router may take to start. The nodes are already running, and only have to answer a probe.
const START_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The regional address of a cluster, if its router runs.
pub(crate) fn running(folder: &DataFolder, cluster: &Cluster) -> Option<SocketAddr> {
    let is_running = matches!(folder.router_pid(), Ok(Some(_)));
    cluster.regional.filter(|_| is_running)
}

/// Whether a node has this port, or may get it when it joins.
fn is_reserved_for_nodes(cluster: &Cluster, port: u16) -> bool {
    let mut distances = cluster.nodes.iter().filter_map(|it| port.checked_sub(it.api.port()));
    distances.any(|distance| distance < 2 * PEER_PORT_OFFSET)
}

/// Rejects a `--regional-port` among those of the nodes.
pub(crate) fn check_port(cluster: &Cluster, given: Option<u16>) -> Result<(), Failure> {
    match given.filter(|port| is_reserved_for_nodes(cluster, *port)) {
        Some(port) => Err(Failure::Usage(format!(
            "--regional-port {port} is among the 200 ports from that of a node on, which nodes use: choose another one"
        ))),
        None => Ok(()),
    }
}

/// Chooses the regional address: with the given port, the stored one or the usual one, or else any free one. Returns a
/// warning too, if that port is taken.
pub(crate) async fn choose_address(
    cluster: &Cluster,
    given: Option<u16>,
) -> Result<(SocketAddr, Option<String>), Failure> {
    let usual = || cluster.nodes.first()?.api.port().checked_add(PORT_OFFSET);
    let wanted = given.or(cluster.regional.map(|it| it.port())).or_else(usual);
    let wanted = wanted.filter(|port| *port != 0);
    if let Some(port) = wanted {
        ports::wait_for_release(listen_address(cluster, port)).await;
    }
    let is_free = |port: &u16| {
        !is_reserved_for_nodes(cluster, *port) && ports::check_free(listen_address(cluster, *port)).is_ok()
    };
    let others = (0..TRIES).map_while(|_| free_ports(1).ok()?.first().copied());
    let port = wanted.into_iter().chain(others).find(is_free);
    let port = port.context("no free port was found for the regional address")?;
    let warning = wanted.filter(|wanted| *wanted != port).map(|wanted| {
        format!("port {wanted} is taken, so the regional address has port {port} from now on; --regional-port sets another one")
    });
    Ok((SocketAddr::from((Ipv4Addr::LOCALHOST, port)), warning))
}

/// The router listens where the nodes do.
fn listen_address(cluster: &Cluster, port: u16) -> SocketAddr {
    let ip = if cluster.audience.is_remote() { Ipv4Addr::UNSPECIFIED } else { Ipv4Addr::LOCALHOST };
    SocketAddr::new(IpAddr::V4(ip), port)
}

/// Starts the router as a process, and waits until it passes requests on.
pub(crate) async fn start(
    folder: &DataFolder,
    cluster: &Cluster,
    address: SocketAddr,
    lifetime: Lifetime,
) -> anyhow::Result<()> {
    let log_file = folder.router_log();
    let mut command = if folder.application_plan().exists() {
        // The supervisor of the application must see its requests, so it runs the router in its own process.
        let mut command = launch::server("application", folder, &log_file, lifetime)?;
        command.arg("--data").arg(folder.path());
        command
    } else {
        router_command(folder, cluster, address, lifetime)?
    };
    let mut child = command.spawn().context("the router cannot be started")?;
    let started = tokio::select! {
        started = wait_until_serving(address) => started,
        ended = child.wait() => Err(ended.map_or_else(anyhow::Error::from, |how| anyhow!("it ended ({how})"))),
    };
    if started.is_err() {
        // An error means that it has ended.
        let _ = child.kill().await;
    }
    started.with_context(|| format!("its log is {}", log_file.display()))
}

fn router_command(
    folder: &DataFolder,
    cluster: &Cluster,
    address: SocketAddr,
    lifetime: Lifetime,
) -> anyhow::Result<Command> {
    let mut command = launch::server("router", folder, &folder.router_log(), lifetime)?;
    command
        .args(["--listen", &listen_address(cluster, address.port()).to_string()])
        .arg("--cluster-key")
        .arg(folder.key_file())
        .arg("--lock")
        .arg(folder.router_lock())
        .args(cluster.nodes.iter().map(|it| format!("--node={}", it.api)))
        .args(cluster.service.has_tls().then_some("--tls=auto"))
        .args(cluster.memory_options())
        .args(cluster.other_services.words());
    if cluster.other_services.other_services.is_some() {
        // For the origin check of the calls that it passes on itself.
        command.args(cluster.service.host_names.iter().map(|it| format!("--host-name={it}")));
    }
    Ok(command)
}

/// Starts the router of a running cluster again, if it has died or is stopping.
pub(crate) async fn start_dead(folder: &DataFolder, cluster: &Cluster) -> anyhow::Result<()> {
    let Some(address) = cluster.regional else {
        return Ok(());
    };
    if let Some(pid) = folder.router_pid()? {
        launch::signal(pid, Signal::SIGCONT)?;
        // A router that stops closes its port at once, and keeps its lock until its last request has ended.
        match timeout(START_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => stop(folder).await?,
            _ => return Ok(()),
        }
    }
    start(folder, cluster, address, Lifetime::in_running(folder)?).await
}

/// Starts a router in this process, with the network of this world, on this port or else on a free one. It
/// reports to `traffic`.
pub(crate) async fn start_here(
    folder: &DataFolder,
    cluster: &Cluster,
    (world, port): (AnyWorld, u16),
    repeats: bool,
    traffic: Option<mpsc::Sender<Traffic>>,
) -> Result<RegionalRouter, Failure> {
    let key = key_file::read_file(&folder.key_file())?;
    let other_services = cluster.other_services.for_server(Some(&key), output::error_text);
    let config = RouterConfig {
        address: listen_address(cluster, port),
        nodes: cluster.nodes.iter().map(|node| node.api.into()).collect(),
        keys: vec![key],
        encryption: NodeEncryption::Required,
        host_names: Vec::new(),
        tls: cluster.service.has_tls(),
        open_files: open_files::raise_limit()?,
        memory_budget: cluster.memory_budget()?,
        repeats,
        traffic,
        other_services: other_services.map(|to| (to, cluster.service.host_names.clone())),
    };
    let router = RegionalRouter::start(world, config).await;
    let router = router.context("the router cannot be started")?;
    wait_until_serving(router.address()).await?;
    Ok(router)
}

async fn wait_until_serving(address: SocketAddr) -> anyhow::Result<()> {
    let client = Client::default();
    let url = http::url(address, "/health/live");
    let polling = async {
        while !client.get(&url).await.is_ok_and(|it| it.status.is_success()) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let served = timeout(START_TIMEOUT, polling).await;
    served.context("the router reaches no node")
}

/// Stops the router's process, if there is one.
pub(crate) async fn stop(folder: &DataFolder) -> anyhow::Result<()> {
    launch::stop_holder(&folder.router_lock()).await
}
