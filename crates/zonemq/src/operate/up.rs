//! `zonemq up`: starts the local cluster, waits until it is ready, and, without --detach, runs until Ctrl-C.

mod application;
mod functions;
mod other_services;
mod protections;
mod restore;
mod supervision;

use std::fs;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::Context;
use clap::{ArgMatches, Args};
use tempfile::TempDir;
use zonemq_faults::chaos::{Behaviour, Rule};
use zonemq_node::{ScriptState, Setup};

use self::other_services::{OtherServices, until_emulator_responds};
use self::protections::Protections;
pub(crate) use self::restore::RestoreArgs;
use self::supervision::{supervise, wait_until_ready};
use crate::application::procfile::ProcfileArgs;
use crate::client::operator::local_client;
use crate::client::{chaos, status};
use crate::failure::Failure;
use crate::files::lock;
use crate::local::children::Children;
use crate::local::cluster::{Audience, Cluster, DataFolder, ShapeArgs};
use crate::local::hints::HintPrinter;
use crate::local::launch::{self, Lifetime};
use crate::local::{copies, ministack, parent_process, ports, router, stopped_nodes};
use crate::operate::trigger::detached;
use crate::operate::welcome::{print_json, print_next, print_welcome};
use crate::operate::{ca, ignored_input, logs};
use crate::options::other_services::OtherServicesArgs;
use crate::options::service::{GivenNames, ServiceArgs};
use crate::options::{Auth, DataArgs, Switch, memory_size};
use crate::setup::init_scripts::ScriptRunner;
use crate::setup::{SetupArgs, SetupPlan, WaitingNodes, persistence};
use crate::terminal::confirmation::name_cluster;
use crate::terminal::output::{hold_errors, print_error, print_line, release_errors};
use crate::terminal::stop_signal::StopSignal;

#[derive(Args, Debug)]
#[command(after_help = protections::HELP)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command")]
pub(crate) struct UpArgs {
    #[command(flatten)]
    pub(crate) data: DataArgs,
    #[command(flatten)]
    pub(crate) shape: ShapeArgs,
    /// Port of the regional address, which outlasts the loss of any zone. 0 selects a free one [default: 555 above
    /// that of the first node, or as in the existing cluster]
    #[arg(long, value_name = "PORT")]
    pub(crate) regional_port: Option<u16>,
    /// Delete the data of the existing cluster first
    #[arg(long)]
    pub(crate) fresh: bool,
    #[command(flatten)]
    pub(crate) restore: RestoreArgs,
    /// Return when the cluster is ready; `zonemq down` stops it
    #[arg(long)]
    pub(crate) detach: bool,
    #[command(flatten)]
    pub(crate) setup: SetupArgs,
    #[command(flatten)]
    pub(crate) application: ProcfileArgs,
    /// Print the addresses of the cluster as one line of JSON in a stable format when it is ready
    #[arg(long)]
    pub(crate) json: bool,
    /// Use a new temporary folder, and end with the standard input: `run` and `with` start their clusters in this way
    #[arg(long, hide = true, conflicts_with_all = ["detach", "procfile"])]
    pub(crate) temporary: bool,
    /// The cluster runs a scenario
    #[arg(long, hide = true, requires = "temporary")]
    pub(crate) measured: bool,
    /// Whether a server for tests stops when its standard input ends. All other temporary clusters do
    #[arg(skip)]
    pub(crate) stop_with_input: bool,
    /// Let other machines and containers connect. Clients must sign their requests then, unless you add --auth off
    #[arg(long)]
    pub(crate) listen: bool,
    /// File with the KMS keys that queues and topics may name, as for `zonemq node`. `none` forgets that of the last start
    #[arg(long, value_name = "FILE")]
    pub(crate) kms_keys: Option<std::path::PathBuf>,
    #[command(flatten)]
    pub(crate) other_services: OtherServicesArgs,
    /// Who can connect, unless --listen decides that
    #[arg(skip)]
    pub(crate) audience: Audience,
    /// Whether other machines can connect over IPv6 too
    #[arg(skip)]
    pub(crate) listens_on_ipv6: bool,
    /// The behaviour of chaos that is on from the start
    #[arg(skip)]
    pub(crate) chaos: Option<Behaviour>,
    // Before `service`, which takes its values out of the parsed arguments.
    #[command(flatten)]
    pub(crate) given: GivenNames,
    #[command(flatten)]
    pub(crate) service: ServiceArgs,
}

impl UpArgs {
    /// Whether another command has started this `up`, such as `with` or `run`.
    fn is_internal(&self) -> bool {
        self.temporary && !self.audience.is_test_server()
    }

    fn lifetime(&self) -> Lifetime {
        if self.detach { Lifetime::Detached } else { Lifetime::FollowsUp }
    }

    fn audience(&self) -> Audience {
        if self.listen { Audience::Network } else { self.audience }
    }

    /// The options of all nodes.
    fn service(&self) -> ServiceArgs {
        let default = self.listen.then_some(Auth::On);
        ServiceArgs { auth: self.service.auth.or(default), ..self.service.clone() }
    }
}

/// Tools that were written for LocalStack wait for this line in the output of a server for tests.
pub(crate) const READY_LINE: &str = "Ready.";

/// Holds back all warnings of `up --json` and `test --json` until the JSON is printed, because programs that read both
/// outputs expect it in the first line. The cluster of `with` has a pipe of its own for the JSON.
pub(crate) fn hold_warnings_for_json(matches: &ArgMatches) {
    let is_held = match matches.subcommand() {
        Some(("test", given)) => given.get_flag("json"),
        Some(("up", given)) => given.get_flag("json") && !given.get_flag("temporary"),
        _ => false,
    };
    if is_held {
        hold_errors();
    }
}

/// Reads the files of the options, and names input that has no effect. A server for tests keeps its data if a setting of
/// another emulator asks for that.
fn read_input(args: &mut UpArgs) -> Result<SetupPlan, Failure> {
    // `with` warns of ignored variables itself, once for all its clusters.
    if !args.is_internal() {
        ignored_input::warn_for_local_cluster();
    }
    let plan = SetupPlan::read(&args.setup)?;
    if args.audience.is_test_server()
        && let Some(folder) = persistence::folder(plan.storage())?
    {
        print_error!("queues and messages are kept in {}", folder.display());
        args.data.data = folder;
        args.temporary = false;
    }
    Ok(plan)
}

/// Returns when the process that has started this one is gone, if that stops the cluster.
async fn until_orphaned(args: &UpArgs) {
    if args.stop_with_input || args.is_internal() {
        parent_process::input_ended().await;
    } else {
        std::future::pending::<()>().await;
    }
}

pub(crate) async fn run(mut args: UpArgs) -> Result<(), Failure> {
    let started = Instant::now();
    let plan = read_input(&mut args)?;
    let procfile = args.application.read()?;
    // The temporary folder is removed when this function returns.
    let temporary = args.temporary.then(temporary_folder).transpose()?;
    let path = temporary.as_ref().map_or(&*args.data.data, TempDir::path);
    let folder = DataFolder::at(path)?;
    folder.prepare()?;
    let _held = folder.lock_for_up()?.ok_or_else(|| already_running(&folder))?;
    let undo = protections::Undo::before_start(&folder)?;
    let backup = restore::check(&mut args, &folder).await?;
    let mut cluster = prepare_cluster(&args, &plan, &folder).await?;
    let is_restored = backup.is_some();
    if let Some(backup) = backup {
        restore::write(backup, &folder, &cluster).await?;
    }
    stopped_nodes::forget(&folder)?;
    folder.save(&cluster)?;
    folder.make_key()?;
    let lifetime = args.lifetime();
    let mut services = OtherServices::start(&folder, &mut cluster, lifetime)?;
    let setup = plan.for_nodes(args.temporary || args.audience.is_test_server());
    folder.save_setup(&setup)?;

    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let mut orphaned = pin!(until_orphaned(&args));
    let shows_hints = args.service.hints.map_or(!args.is_internal(), |it| it == Switch::On);
    if shows_hints && !args.is_internal() {
        plan.check_region(&cluster.service.region, args.given);
    }
    let _hints = shows_hints.then(|| HintPrinter::start(folder.clone()));
    let mut children = Children::start(&folder, &cluster, lifetime)?;

    let mut failed_scripts = Vec::new();
    let starting = async {
        wait_until_ready(&folder, &cluster, &mut children).await?;
        cluster.formed = true;
        folder.save(&cluster)?;
        if cluster.service.has_tls() {
            ca::save(&folder, &cluster).await?;
        }
        // Before the init scripts, whose functions call the regional address.
        application::start_router(procfile.as_ref(), &folder, &cluster, lifetime).await?;
        if is_restored {
            restore::until_all_vote(&folder, &cluster).await?;
        }
        services.until_ready(&cluster).await?;
        failed_scripts = set_up(&folder, &cluster, &plan, setup).await?;
        if args.is_internal() || args.detach {
            // From now on, the triggers run elsewhere: in `with`, or after `--detach` in a process of their own.
            services.stop_triggers().await;
        }
        if let Some(behaviour) = args.chaos {
            chaos::switch_on(&folder, &cluster, Rule::everywhere(behaviour)).await?;
        }
        if procfile.is_some() {
            application::start_copies(&folder).await?;
        }
        functions::start(&args, &plan.functions(), &folder, &cluster).await
    };
    let ready = tokio::select! {
        ready = starting => ready.map(Some),
        () = stop.received() => Ok(None),
        () = &mut orphaned => Ok(None),
    };
    let Ok(Some(triggers)) = ready else {
        let saved = services.stop().await;
        children.give_up(&folder, &cluster).await?;
        if let Some(temporary) = temporary.filter(|_| ready.is_err()) {
            keep_logs(&folder, &cluster).context("the temporary folder was not removed")?;
            // The folder is kept, because the error message refers to the logs in it.
            let _ = temporary.keep();
        }
        return ready.and(saved.map_err(Failure::from));
    };
    undo.cancel();
    print_ready(&args, &folder, &cluster, lifetime, started.elapsed()).await?;
    print_failed_scripts(&args, &failed_scripts);
    // With `--json`, programs expect only that one line.
    let announce = |message: &str| {
        if !args.json {
            print_line!("{message}");
        }
    };
    if lifetime == Lifetime::Detached {
        return Ok(());
    }
    let mut result = Ok(());
    tokio::select! {
        ended = supervise(&folder, &mut children, announce) => return ended,
        failure = services.failed(&cluster) => result = Err(failure),
        () = stop.received() => announce("Stopping."),
        () = &mut orphaned => {}
        never = logs::follow_copies(&folder), if !args.json => never,
    }
    // The copies stop first, so that they can finish their messages.
    let result = result.and(copies::stop(&folder).await.map_err(Failure::from));
    if let Some(triggers) = triggers {
        triggers.stop_soon().await;
    }
    let saved = services.stop().await.map_err(Failure::from);
    stop_all(&folder, &cluster).await.and(result).and(saved)
}

async fn print_ready(
    args: &UpArgs,
    folder: &DataFolder,
    cluster: &Cluster,
    lifetime: Lifetime,
    took: Duration,
) -> Result<(), Failure> {
    let status = status::collect(folder, cluster).await?;
    if args.json {
        print_json(folder, cluster)?;
        release_errors();
    } else {
        print_welcome(folder, cluster, &status, took)?;
        application::print_copies(folder);
        for sentence in status.disk_advice() {
            print_line!("{sentence}");
        }
        if let Some(behaviour) = args.chaos {
            print_line!("Chaos is on: {behaviour}. {}.", behaviour.description());
        }
        if cluster.audience.is_test_server() {
            print_line!("{READY_LINE}");
        } else {
            print_next(folder, cluster, &args.data.as_option(), lifetime);
        }
    }
    Ok(())
}

/// Repeats which scripts have failed, as the last line of the start. Under `with`, no other lines hide the failures.
fn print_failed_scripts(args: &UpArgs, failed: &[String]) {
    let line = format!("The setup is incomplete, because these init scripts failed: {}.", failed.join(", "));
    match (failed.is_empty() || args.is_internal(), args.json) {
        (true, _) => {}
        (false, true) => print_error!("{line}"),
        (false, false) => print_line!("{line}"),
    }
}

/// Applies the file and runs the scripts. Returns the names of those that failed.
async fn set_up(
    folder: &DataFolder,
    cluster: &Cluster,
    plan: &SetupPlan,
    setup: Setup,
) -> Result<Vec<String>, Failure> {
    let nodes =
        WaitingNodes { client: local_client(folder), addresses: cluster.nodes.iter().map(|node| node.api).collect() };
    plan.apply_file(&nodes).await?;
    if plan.has_scripts() {
        until_emulator_responds(cluster).await?;
    }
    let runner = || ScriptRunner::new(folder, cluster);
    let progress = plan.run_scripts(&nodes, runner).await?;
    let failed = progress.scripts.iter().filter(|(_, state)| *state == ScriptState::Error);
    let failed = failed.map(|(name, _)| name.clone()).collect();
    // The finished setup is saved, so that a restarted node does not wait for the scripts.
    folder.save_setup(&Setup { progress, ..setup })?;
    Ok(failed)
}

fn temporary_folder() -> anyhow::Result<TempDir> {
    let made = tempfile::Builder::new().prefix("zonemq-").tempdir();
    made.context("cannot create a temporary folder")
}

/// Deletes everything but the logs, to which the error message refers.
fn keep_logs(folder: &DataFolder, cluster: &Cluster) -> std::io::Result<()> {
    let remove = |path: &Path| {
        if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
    };
    let node_folders = cluster.nodes.iter().map(|node| folder.node_folder(node));
    let node_folders: Vec<PathBuf> = node_folders.filter(|home| home.exists()).collect();
    let logs = cluster.nodes.iter().map(|node| launch::log_file(folder, node));
    let kept: Vec<PathBuf> = node_folders.iter().cloned().chain(logs).collect();
    for parent in std::iter::once(folder.path()).chain(node_folders.iter().map(PathBuf::as_path)) {
        for entry in fs::read_dir(parent)? {
            let path = entry?.path();
            if !kept.contains(&path) {
                remove(&path)?;
            }
        }
    }
    Ok(())
}

/// The existing cluster in the folder, or a new one, with free ports. No node is running yet.
async fn prepare_cluster(args: &UpArgs, plan: &SetupPlan, folder: &DataFolder) -> Result<Cluster, Failure> {
    let existing = folder.load()?;
    if let Some(cluster) = &existing {
        // This process has the lock, so the nodes of an earlier `up` in the foreground are stopping.
        let timeout = if cluster.follows_up { launch::STOP_TIMEOUT } else { lock::RELEASE_TIMEOUT };
        if !launch::wait_until_gone(folder, &cluster.nodes, timeout).await? {
            return Err(already_running(folder));
        }
    }
    // These processes of an earlier start may still run if only its nodes were killed.
    detached::stop(folder).await?;
    ministack::stop(folder).await?;
    router::stop(folder).await?;
    let audience = args.audience();
    let mut service = args.service();
    let stored = existing.as_ref().filter(|it| it.formed && !args.fresh);
    let mut kms_keys = args.kms_keys.clone();
    if let Some(last) = stored.filter(|_| !audience.is_test_server()) {
        let given = Protections { service: &mut service, kms_keys: &mut kms_keys };
        protections::announce(&given.complete_from(last), args.json);
    }
    service.memory_budget.take_if(|it| *it == memory_size::AUTO);
    let kms_keys = protections::file_of_kms_keys(kms_keys)?;
    let stored = stored.map(|it| [&it.service.region, &it.service.account]);
    plan.choose_names(&mut service, args.given, stored);
    let cluster = match &existing {
        Some(cluster) if !args.fresh => {
            cluster.agrees_with(&args.shape, folder)?;
            cluster.clone().on_port(args.shape.port)?
        }
        _ => Cluster::plan(&args.shape, &service)?,
    };
    router::check_port(&cluster, args.regional_port)?;
    let last = existing.as_ref().filter(|_| !audience.is_test_server());
    let other_services = args.other_services.clone().or_remembered(last.map(|it| &it.other_services));
    other_services.check(Some(cluster.first_address().port()))?;
    if other_services.starts_ministack() {
        other_services::check(&service, args.temporary).await?;
    }
    // The old cluster is deleted only after all options are checked, so that a wrong option deletes nothing.
    if let Some(old) = existing.filter(|_| args.fresh) {
        name_cluster(&old.name, format_args!("in {}", folder.path().display()));
        folder.clear()?;
    }
    let mut cluster = Cluster {
        service,
        audience,
        temporary: args.temporary,
        is_measured: args.measured,
        follows_up: !args.detach,
        kms_keys,
        listens_on_ipv6: args.listens_on_ipv6,
        other_services,
        ..cluster
    };
    cluster.memory_budget()?;
    ports::are_free(&cluster).await?;
    if !args.temporary && !audience.is_test_server() {
        let (address, warning) = router::choose_address(&cluster, args.regional_port).await?;
        cluster.regional = Some(address);
        warning.inspect(|warning| print_error!("{warning}"));
    }
    Ok(cluster)
}

fn already_running(folder: &DataFolder) -> Failure {
    Failure::Usage(format!(
        "the cluster in {} is already running: `zonemq status` shows it, `zonemq down` stops it",
        folder.path().display()
    ))
}

/// Stops all nodes, including those that `zonemq fault restart` started.
async fn stop_all(folder: &DataFolder, cluster: &Cluster) -> Result<(), Failure> {
    // Other nodes may have joined.
    let latest = folder.load()?;
    let nodes = &latest.as_ref().unwrap_or(cluster).nodes;
    for name in launch::stop(folder, nodes).await? {
        print_error!("{name} did not stop in time and was killed");
    }
    Ok(router::stop(folder).await?)
}
