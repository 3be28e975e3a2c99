//! Starts node processes, sends them signals, and waits until they have ended.

use std::fs::OpenOptions;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::Context;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::process::{Child, Command};
use zonemq_faults::Fault;
use zonemq_world::World;
use zonemq_world::real::RealWorld;

use crate::files::durable_file;
use crate::files::node_folder::holder;
use crate::local::cluster::{Audience, Cluster, DataFolder, LocalNode};
use crate::local::memory_limit;
use crate::options::topics::PRIVATE_NETWORKS;
use crate::options::{Switch, word};

/// A node that takes longer to hand over leadership and sync its log is killed.
pub(crate) const STOP_TIMEOUT: Duration = Duration::from_secs(15);
/// How long [`stop_holder`] waits. It is longer than the router waits for open requests (3 s), and triggers for calls
/// (5 s).
const HOLDER_STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Polling interval for the end of a process.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// When a node stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lifetime {
    /// Only when it is stopped explicitly.
    Detached,
    /// Also when the supervising `up` ends, even by SIGKILL.
    FollowsUp,
}

impl Lifetime {
    /// The lifetime of a server that is added to a running cluster.
    pub(crate) fn in_running(folder: &DataFolder) -> anyhow::Result<Lifetime> {
        Ok(match folder.up_pid()? {
            Some(_) => Lifetime::FollowsUp,
            None => Lifetime::Detached,
        })
    }
}

/// Starts a node process with these faults. It logs to `node.log` in its folder.
pub(crate) fn start(
    folder: &DataFolder,
    cluster: &Cluster,
    node: &LocalNode,
    lifetime: Lifetime,
    faults: &[Fault],
) -> anyhow::Result<Child> {
    let home = folder.node_folder(node);
    let made = RealWorld::new().disk().create_folder(&home);
    made.with_context(|| format!("{} cannot be created", home.display()))?;

    // Cooldowns are off by default, because they slow tests down.
    let cooldowns = cluster.service.aws_cooldowns.unwrap_or(Switch::Off);
    let mut command = server("node", folder, &log_file(folder, node), lifetime)?;
    command
        .arg("--enable-faults")
        .arg("--stopped-nodes")
        .arg(folder.faults_file())
        // Nodes always log hints, and `up` decides whether to show them.
        .arg("--hints=on")
        .args(["--cluster", &cluster.name])
        .args(["--id", &node.id.to_string()])
        .arg("--data")
        .arg(&home)
        .args(["--account", &cluster.service.account])
        .args(["--region", &cluster.service.region])
        .args(["--aws-cooldowns", &word(&cooldowns)])
        // All local nodes run the same release, so new rules need no delay.
        .args(["--raise-rules", "now"])
        .args(["--request-timeout", &cluster.service.request_timeout.to_string()])
        .args(["--scrub-pause", &cluster.service.scrub_pause.to_string()]);
    if let Some(groups) = cluster.service.queue_groups {
        command.args(["--queue-groups", &groups.to_string()]);
    }
    if let Some(spreading) = cluster.service.spread_queues {
        command.args(["--spread-queues", spreading.as_str()]);
    }
    if let Some(switch) = cluster.service.leave_slow_zones {
        command.args(["--leave-slow-zones", &word(&switch)]);
    }
    // The mark reveals lost writes after a crash of the machine, which ends a temporary cluster anyway.
    if let Some(switch) = cluster.service.sync_end_mark.or(cluster.temporary.then_some(Switch::Off)) {
        command.args(["--sync-end-mark", &word(&switch)]);
    }
    command.args(cluster.memory_options());
    if let Some(auth) = cluster.service.auth {
        command.args(["--auth", &word(&auth)]);
    }
    if cluster.service.has_tls() {
        command.args(["--tls", "auto"]);
    }
    command.arg("--cluster-key").arg(folder.key_file());
    if let Some(keys) = &cluster.kms_keys {
        command.arg("--kms-keys").arg(keys);
    }
    command.args(cluster.other_services.words());
    // Lets the user see warnings about forwarded calls, but only at the cluster's first start: a restarted node would
    // keep the pipe of a finished command open.
    let others = &cluster.other_services;
    if others.other_services.is_some() && !others.other_services_bridged && !cluster.formed {
        command.stdout(std::io::stderr());
    }
    if folder.setup_file().exists() {
        command.arg("--setup").arg(folder.setup_file());
    }
    if let Some(url) = &cluster.service.public_url {
        command.args(["--public-url", url]);
    }
    cluster.service.topics.pass_on(&mut command);
    for name in &cluster.service.host_names {
        command.args(["--host-name", name]);
    }
    for member in &cluster.nodes {
        command.args(["--member", &member.member().to_string()]);
    }
    if cluster.audience.is_remote() {
        let all_interfaces = if cluster.listens_on_ipv6 {
            // This socket takes IPv4 too.
            SocketAddr::from((Ipv6Addr::UNSPECIFIED, node.api.port()))
        } else {
            SocketAddr::from((Ipv4Addr::UNSPECIFIED, node.api.port()))
        };
        command.args(["--listen", &all_interfaces.to_string()]);
    }
    if cluster.audience == Audience::Tests {
        command.args(["--admin-from", PRIVATE_NETWORKS]);
    }
    if cluster.skips_syncs() {
        command.arg("--skip-syncs");
    }
    if cluster.allows_chaos() {
        command.arg("--allow-chaos");
        command.args(cluster.temporary.then_some("--count-chances"));
    }
    if !cluster.formed && node.id == cluster.nodes[0].id {
        command.arg("--bootstrap");
    }
    if !faults.is_empty() {
        let faults = serde_json::to_string(faults).context("faults cannot be written")?;
        command.args(["--active-faults", &faults]);
    }
    command.spawn().with_context(|| format!("{} cannot be started", node.name()))
}

/// The subcommand of this program that runs a node or a router, with the options that both have.
pub(super) fn server(
    subcommand: &str,
    folder: &DataFolder,
    log_file: &Path,
    lifetime: Lifetime,
) -> anyhow::Result<Command> {
    let mut command = in_background(subcommand, log_file)?;
    command.args(["--threads", &threads_per_node().to_string()]);
    if lifetime == Lifetime::FollowsUp {
        command.arg("--stop-with").arg(folder.up_lock());
    }
    Ok(command)
}

/// A subcommand of this program that writes to a log, and has no terminal.
pub(crate) fn in_background(subcommand: &str, log_file: &Path) -> anyhow::Result<Command> {
    let log = durable_file::open_or_create(OpenOptions::new().append(true), log_file)
        .with_context(|| format!("{} cannot be written", log_file.display()))?;
    let program = std::env::current_exe().context("cannot find the zonemq program")?;
    let mut command = Command::new(program);
    // Environment variables of this command must not override the options of its servers.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("ZONEMQ_") && text != "ZONEMQ_LOG" {
            command.env_remove(&name);
        }
    }
    command
        .arg(subcommand)
        .stdin(Stdio::null())
        .stdout(log.try_clone().context("the log file cannot be shared")?)
        .stderr(log)
        // Ctrl-C in the terminal must reach only `up`, which stops the servers gracefully.
        .process_group(0);
    Ok(command)
}

/// Number of threads for each node of a cluster on one machine. The leader does about as much work as all others
/// together. With more threads than cores, each hop of a request between two threads costs a wake-up, which is a
/// quarter of the time of a single send.
fn threads_per_node() -> NonZero<usize> {
    NonZero::new(memory_limit::usable_cores() / 2).unwrap_or(NonZero::<usize>::MIN)
}

pub(crate) fn log_file(folder: &DataFolder, node: &LocalNode) -> PathBuf {
    folder.node_folder(node).join("node.log")
}

/// Sends a signal. A process that has already ended is no error.
pub(crate) fn signal(pid: Pid, signal: Signal) -> anyhow::Result<()> {
    // Processes of other containers have no pid here, and the kernel interprets 0 and negative numbers as groups of
    // processes, including this one.
    anyhow::ensure!(pid.as_raw() > 0, "this cluster runs in another container: run this command there");
    match kill(pid, signal) {
        Ok(()) | Err(Errno::ESRCH) => Ok(()),
        Err(error) => Err(error).with_context(|| format!("{signal} cannot be sent to {pid}")),
    }
}

/// Stops these nodes gracefully, even if they are paused, and kills those that take too long. Returns the names of
/// killed nodes.
pub(crate) async fn stop(folder: &DataFolder, nodes: &[LocalNode]) -> anyhow::Result<Vec<String>> {
    for (_, pid) in folder.living(nodes)? {
        signal(pid, Signal::SIGTERM)?;
        signal(pid, Signal::SIGCONT)?;
    }
    if wait_until_gone(folder, nodes, STOP_TIMEOUT).await? {
        return Ok(Vec::new());
    }
    let still_running = folder.living(nodes)?;
    for (_, pid) in &still_running {
        signal(*pid, Signal::SIGKILL)?;
    }
    wait_until_gone(folder, nodes, STOP_TIMEOUT).await?;
    Ok(still_running.iter().map(|(node, _)| node.name()).collect())
}

/// Stops the process that holds this lock, if there is one, and kills it if that takes too long.
pub(crate) async fn stop_holder(lock: &Path) -> anyhow::Result<()> {
    for signals in [&[Signal::SIGTERM, Signal::SIGCONT][..], &[Signal::SIGKILL]] {
        let Some(pid) = holder(lock)? else { break };
        for next_signal in signals {
            signal(pid, *next_signal)?;
        }
        wait_until(HOLDER_STOP_TIMEOUT, || Ok(holder(lock)?.is_none())).await?;
    }
    Ok(())
}

/// Waits until none of these nodes is running. Returns `false` after the timeout.
pub(crate) async fn wait_until_gone(
    folder: &DataFolder,
    nodes: &[LocalNode],
    within: Duration,
) -> anyhow::Result<bool> {
    wait_until(within, || Ok(folder.living(nodes)?.is_empty())).await
}

/// Waits until the condition holds. Returns `false` after the timeout.
pub(crate) async fn wait_until(within: Duration, condition: impl Fn() -> anyhow::Result<bool>) -> anyhow::Result<bool> {
    let deadline = Instant::now() + within;
    while !condition()? {
        if Instant::now() > deadline {
            return Ok(false);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_in_another_pid_namespace_is_not_signaled() {
        // Nothing would come of this signal if it were sent.
        let refused = signal(Pid::from_raw(0), Signal::SIGCONT).expect_err("refused");
        assert!(refused.to_string().contains("another container"));
    }
}
