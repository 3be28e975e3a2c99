//! `zonemq node`: runs a node until it receives a stop signal, or its disk fails.

pub(crate) mod allocator;
pub(crate) mod args;
mod certificate_expiry;
mod certificate_files;
mod joining;
mod log;
mod peer_keys;
pub(crate) mod router;
pub(crate) mod threads;

use std::mem::ManuallyDrop;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use tracing::{error, info, warn};
use zonemq_admin::responses::MissingKey;
use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_edge::plain_http::PlainHttp;
use zonemq_edge::tls::authorities::Authorities;
use zonemq_faults::Fault;
use zonemq_keys::ClusterKey;
use zonemq_node::{
    ActiveFaults, Authentication, BodyEncryption, Build, ChosenAddresses, ClientTls, ClockCommand, Cooldown,
    IfUnrecorded, KmsKeys, LinkKey, Marking, Member, Node, NodeConfig, NodeFailure, Progress, Recorder, RulesVersion,
    Setup, StartError, TopicSignatures, UnsafeSettings, ZoneRisk, zone_risk,
};
use zonemq_world::faulty::{FaultHooks, FaultyWorld, SharedFaultRules};
use zonemq_world::real::{FileSystem, RealWorld};
use zonemq_world::{AnyWorld, Clock, World};

use self::args::{NodeArgs, api_at, peers_at};
use crate::failure::Failure;
use crate::files::identity::Identity;
use crate::files::key_file::read_secret;
use crate::files::node_folder::{last_key, lock_folder, marks, own_key_file, store_folder, test_server_file};
use crate::local::parent_process::parent_ended;
use crate::local::stopped_nodes::FaultsFile;
use crate::local::{memory_limit, open_files};
use crate::options::{Auth, Switch};
use crate::setup::image;
use crate::terminal::read_progress;
use crate::terminal::stop_signal::{Stop, StopSignal};

/// Version, commit and build profile, for the status, metrics and the log.
const RELEASE: &str = env!("ZONEMQ_RELEASE");
/// If handing over leadership takes longer, the other nodes elect a new leader.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// Keys for connections to peers, access keys and encryption.
struct Keys {
    links: Vec<LinkKey>,
    cluster: Vec<ClusterKey>,
    own: Option<ClusterKey>,
    kms: Option<KmsKeys>,
}

pub(crate) async fn run(args: NodeArgs) -> Result<(), Failure> {
    log::start(args.log_format, args.service.hints, args.is_quiet);
    let world = if args.skip_syncs { RealWorld::without_syncs() } else { RealWorld::new() };
    let held = match args.join {
        // Joining writes to the folder immediately, so it must be locked first.
        Some(_) => Some(lock_folder(&args.data, world.disk())?),
        None => None,
    };
    let args = joining::complete(args).await?;
    let me = check_members(&args)?.clone();
    check_zones(&args)?;
    if args.other_services.other_services.is_some() && args.setup.is_none() {
        return Err(Failure::usage(
            "only `zonemq up`, `zonemq with` and `zonemq test` pass requests on to other services",
        ));
    }
    let keys = peer_keys::read_all(&args)?;
    check_key_is_named(&args, &keys).map_err(Failure::usage)?;
    let read_kms_keys = |file| read_secret(file, "for --kms-keys", KmsKeys::parse);
    let mut keys = Keys {
        links: peer_keys::for_links(&keys, &args, &me)?,
        cluster: peer_keys::of_cluster(&keys, args.service.auth)?,
        own: None,
        kms: args.kms_keys.as_deref().map(read_kms_keys).transpose()?,
    };
    let tls = certificate_files::client_tls(&args, &keys.cluster)?;
    check_keyless(&args, &me, &keys).map_err(Failure::usage)?;
    let open_files = open_files::raise_limit()?;
    let memory_budget = memory_limit::budget(args.service.memory_budget, args.nodes_on_machine)?;
    // The lock must be held until the process has ended, not only until its tasks are dropped.
    let _held = ManuallyDrop::new(match held {
        Some(held) => held,
        None => lock_folder(&args.data, world.disk())?,
    });
    claim_folder(&args, &me, world.disk())?;
    if args.setup.is_none() {
        end_use_for_tests(&args.data, world.disk())?;
    }
    let had_own_key = own_key_file(&args.data).exists();
    keys.own = peer_keys::of_itself(world.disk(), &args, &keys.cluster)?;
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let mut parent_ended = Box::pin(parent_ended(args.stop_with.clone()));

    let fault_rules = args.enable_faults.then(SharedFaultRules::new);
    let world = with_faults(world, &args, fault_rules.as_ref());
    let progress = Progress::default();
    let clock = world.clock().clone();
    let config = NodeConfig {
        recorder: Recorder::new(move || clock.elapsed()),
        tls,
        faults: active_faults(&args, fault_rules)?,
        webhooks_ca: args.service.topics.authorities()?,
        ..config(&args, &me, keys, open_files, memory_budget, progress.clone())
    };
    let node = Node::open(AnyWorld::new(world), config);
    let node = tokio::select! {
        node = read_progress::shown(&progress, node) => node.map_err(failed_start)?,
        // No request has been accepted yet.
        () = stop.received() => return Ok(()),
    };
    let stopped = Arc::new(FaultsFile(args.stopped_nodes.clone()));
    let console = zonemq_console::start(&node.inspector(), stopped);
    let node = node.serve(console);
    info!(release = RELEASE, node = me.id, zone = me.zone, api = %me.api, peer = %me.peer, "started");

    let reason = tokio::select! {
        failure = node.failed() => {
            return Err(after_failure(node, failure).await);
        }
        refusal = node.unsafe_settings() => {
            // A leader hands over, so that the other nodes learn what is committed.
            let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, node.shutdown()).await;
            if !had_own_key && matches!(refusal, UnsafeSettings::MissingKey(_)) {
                // A later start with the right key would let the newly generated key, which is stored beside the data,
                // decrypt the data too.
                let _ = std::fs::remove_file(own_key_file(&args.data));
            }
            return Err(Failure::usage(refusal));
        }
        () = stop_requested(&node, &mut stop, args.shutdown_delay) => "signal",
        () = &mut parent_ended => "the parent process ended",
        never = peer_keys::note_fingerprint(&node, &args.data) => match never {},
        never = allocator::return_free_memory() => match never {},
    };
    info!(reason, "stopping");
    tokio::select! {
        () = node.shutdown() => info!("stopped"),
        () = tokio::time::sleep(SHUTDOWN_TIMEOUT) => error!("did not stop in time: exiting"),
        () = stop.received() => info!("received a second signal: exiting immediately"),
    }
    Ok(())
}

/// Logs why a node cannot go on, and returns that as the failure of its command.
async fn after_failure(node: Node, failure: NodeFailure) -> Failure {
    error!(%failure, "this node stops");
    match failure {
        NodeFailure::Disk(reason) => Failure::Disk(reason),
        NodeFailure::UnsupportedRules(sentence) => Failure::Usage(sentence),
        NodeFailure::DuplicateNode(_) | NodeFailure::BootstrappedTwice(_) => Failure::Usage(failure.to_string()),
        NodeFailure::Removed(reason) => Failure::Removed(reason),
        NodeFailure::NoMember => {
            // Requests in progress are completed.
            let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, node.shutdown()).await;
            Failure::Usage(failure.to_string())
        }
    }
}

/// Waits for a signal, and then gives load balancers this time to notice that the node stops. Ctrl-C does not wait.
async fn stop_requested(node: &Node, stop: &mut StopSignal, delay: Duration) {
    if stop.next().await == Stop::Terminated && !delay.is_zero() {
        node.announce_shutdown();
        info!(?delay, "reporting 503 on /health before stopping");
        let _ = tokio::time::timeout(delay, stop.received()).await;
    }
}

/// Whether clients must sign requests. Without `--auth`, only the single node of an image serves a network unsigned, since
/// the user decides with its published ports who reaches it.
fn authentication(args: &NodeArgs, me: &Member, has_key: bool) -> Authentication {
    match args.service.auth {
        Some(Auth::On) => Authentication::On,
        Some(Auth::Advise) => Authentication::Advise,
        Some(Auth::Off) => Authentication::Off,
        None => Authentication::AsBootstrapped(if api_at(args, me).ip().is_loopback() {
            IfUnrecorded::ServeThisMachine
        } else if has_key {
            IfUnrecorded::RecordOrStop
        } else if args.cluster_keys.is_empty() && image::is_in_any_image() {
            IfUnrecorded::Serve
        } else {
            IfUnrecorded::Stop
        }),
    }
}

/// Refuses the start if the data has a key, and the node has none. Other checks would advise creating one, which could
/// overwrite its file.
fn check_key_is_named(args: &NodeArgs, keys: &[LinkKey]) -> Result<(), UnsafeSettings> {
    if peer_keys::cluster_keys(keys).next().is_none()
        && !own_key_file(&args.data).exists()
        && !args.cluster_key_lost
        && let fingerprint @ Some(_) = last_key(&args.data)
    {
        return Err(UnsafeSettings::MissingKey(MissingKey { fingerprint }));
    }
    Ok(())
}

/// Refuses the start before anything is written, if the node has no key with which its data could prove the settings safe.
fn check_keyless(args: &NodeArgs, me: &Member, keys: &Keys) -> Result<(), UnsafeSettings> {
    if keys.cluster.is_empty()
        && !own_key_file(&args.data).exists()
        && authentication(args, me, false) == Authentication::AsBootstrapped(IfUnrecorded::Stop)
    {
        return Err(UnsafeSettings::Unauthenticated);
    }
    Ok(())
}

fn config(
    args: &NodeArgs,
    me: &Member,
    keys: Keys,
    open_files: usize,
    memory_budget: MemoryBudget,
    progress: Progress,
) -> NodeConfig {
    let other_services = args.other_services.for_server(keys.cluster.first(), crate::terminal::output::text);
    NodeConfig {
        recorder: Recorder::default(),
        progress,
        open_files,
        memory_budget,
        segment_bytes: NodeConfig::SEGMENT_BYTES,
        marking: match args.service.sync_end_mark {
            Some(Switch::On) | None => Marking::EachWrite,
            Some(Switch::Off) => Marking::Background,
        },
        snapshot_log_bytes: memory_budget.snapshot_log_bytes(),
        scrub_pause: args.service.scrub_pause.0,
        compare_every: NodeConfig::COMPARE_EVERY,
        build: Build { release: RELEASE.to_owned(), knows: RulesVersion::NEWEST },
        raise_rules_after: args.raise_rules.after(),
        cluster: args.cluster.clone(),
        id: me.id,
        zone: me.zone.clone(),
        pid: std::process::id(),
        api: api_at(args, me),
        peers: peers_at(args, me),
        chosen: ChosenAddresses { api: args.listen.is_none(), peers: args.listen_peers.is_none() },
        authentication: authentication(args, me, !keys.cluster.is_empty()),
        body_encryption: if peer_keys::may_be_missing(&keys.links) { BodyEncryption::Off } else { BodyEncryption::On },
        kms_keys: keys.kms,
        link_keys: keys.links,
        routers_need_key: !keys.cluster.is_empty(),
        cluster_keys: keys.cluster.into_iter().chain(keys.own).collect(),
        metrics_from: args.metrics_from.clone(),
        metrics_all_queues: args.metrics_all_queues,
        admin_from: args.admin_from.clone(),
        // This crate's files are in the parent folder, because the node recognizes a new disk by an empty folder.
        data: store_folder(&args.data),
        marks: marks(&args.data),
        last_key: last_key(&args.data),
        is_key_lost: args.cluster_key_lost,
        members: args.members.clone(),
        bootstrap: args.is_bootstrap_node(),
        queue_groups: args.service.queue_groups.unwrap_or(0),
        spreading: args.service.spread_queues,
        takes_detours: true,
        leaves_slow_zones: args.service.leave_slow_zones != Some(Switch::Off),
        request_timeout: args.service.request_timeout.0,
        account: args.service.account.clone(),
        region: args.service.region.clone(),
        cooldown: match args.service.aws_cooldowns.unwrap_or(Switch::On) {
            Switch::On => Cooldown::Minute,
            Switch::Off => Cooldown::Off,
        },
        host_names: args.service.host_names.clone(),
        public_url: args.service.public_url.clone(),
        topic_signatures: match args.service.topics.sns_signatures {
            Some(Switch::Off) => TopicSignatures::Off,
            Some(Switch::On) | None => TopicSignatures::On,
        },
        sns_certificate_host: args.service.topics.sns_certificate_host.clone(),
        webhooks_to: args.service.topics.webhooks_to(),
        webhooks_ca: Authorities::default(),
        other_services,
        clock_command: if args.enable_faults { ClockCommand::FromHere } else { ClockCommand::Refused },
        tls: ClientTls::Off,
        plain_http: if args.require_tls { PlainHttp::FromHere } else { PlainHttp::FromAnywhere },
        setup: Setup { gives_hints: args.service.hints == Some(Switch::On), ..args.setup.clone().unwrap_or_default() },
        faults: None,
    }
}

/// The real world, wrapped with fault rules if faults are allowed.
fn with_faults(world: RealWorld, args: &NodeArgs, fault_rules: Option<&SharedFaultRules>) -> FaultyWorld<RealWorld> {
    let fault_hooks = fault_rules.map(|fault_rules| {
        for member in &args.members {
            fault_rules.locate(member.id, member.peer.clone());
        }
        let fault_rules = fault_rules.clone();
        FaultHooks { faults: fault_rules, me: args.id }
    });
    FaultyWorld::new(world, fault_hooks)
}

/// The active faults, which can include some from the start.
fn active_faults(args: &NodeArgs, fault_rules: Option<SharedFaultRules>) -> Result<Option<ActiveFaults>, Failure> {
    let Some(fault_rules) = fault_rules else { return Ok(None) };
    let mut active_faults = ActiveFaults::new(args.id, fault_rules);
    if args.allow_chaos {
        active_faults = active_faults.allowing_chaos(args.count_chances);
    }
    if args.other_services.other_services.is_some() {
        active_faults = active_faults.with_other_services();
    }
    let active = args.active_faults.as_deref().unwrap_or("[]");
    let active: Vec<Fault> = serde_json::from_str(active)
        .map_err(|error| Failure::Usage(format!("--active-faults is not a list of faults: {error}")))?;
    for fault in active {
        active_faults.post(fault).map_err(|error| Failure::Usage(format!("--active-faults: {error}")))?;
    }
    Ok(Some(active_faults))
}

/// Checks the member list, and returns this node.
fn check_members(args: &NodeArgs) -> Result<&Member, Failure> {
    if args.cluster.is_empty() || args.members.is_empty() {
        return Err(Failure::usage(
            "a node of a new cluster needs --cluster, --id and all members with --member; a node that joins a \
             running cluster needs --join",
        ));
    }
    for (index, member) in args.members.iter().enumerate() {
        if args.members[..index].iter().any(|other| other.id == member.id) {
            return Err(Failure::Usage(format!("two members have the id {}", member.id)));
        }
    }
    args.members
        .iter()
        .find(|member| member.id == args.id)
        .ok_or_else(|| Failure::Usage(format!("node {} is not among the --member list", args.id)))
}

/// Checks the zones of the members. A new cluster must store acknowledged messages in a majority of the zones; an
/// existing one only logs a warning.
fn check_zones(args: &NodeArgs) -> Result<(), Failure> {
    let is_new_cluster = args.is_bootstrap_node() && !store_folder(&args.data).exists();
    match zone_risk(args.members.iter().map(|member| member.zone.as_str())) {
        Some(risk @ ZoneRisk::Crowded { .. }) if is_new_cluster => {
            return Err(Failure::Usage(format!(
                "{risk}; if this cluster already exists, start the node without --bootstrap"
            )));
        }
        // A node that joins knows the members, but not which of them vote.
        Some(risk) if args.join.is_none() && !args.is_quiet => warn!("{risk}"),
        _ => {}
    }
    Ok(())
}

/// Checks the identity of the data folder, or writes it.
fn claim_folder(args: &NodeArgs, me: &Member, disk: &FileSystem) -> Result<(), Failure> {
    let shown = args.data.display();
    let wanted = Identity { cluster: args.cluster.clone(), id: me.id, zone: me.zone.clone() };
    match Identity::read(&args.data)? {
        Some(found) if found == wanted => Ok(()),
        Some(found) if found.is_unclaimed() && found.id == me.id => Ok(wanted.write(disk, &args.data)?),
        Some(found) if found.is_unclaimed() => Err(Failure::Usage(format!(
            "{shown} was restored from a backup file, and must be node {} of its new cluster: the other nodes start \
             with empty folders",
            found.id
        ))),
        Some(found) => Err(Failure::Usage(format!(
            "{shown} belongs to node {} of zone {} in cluster {}, not to node {} of zone {} in \
             cluster {}",
            found.id, found.zone, found.cluster, wanted.id, wanted.zone, wanted.cluster
        ))),
        None if store_folder(&args.data).exists() => Err(Failure::Usage(format!(
            "{shown} contains data, but no identity.json with the node that it belongs to: if a restore was interrupted, \
             empty the folder and restore again"
        ))),
        None => {
            wanted.write(disk, &args.data)?;
            Ok(())
        }
    }
}

/// Once a node has used the data of the image's server for tests, the image never lets anybody reset it again.
fn end_use_for_tests(folder: &std::path::Path, disk: &FileSystem) -> anyhow::Result<()> {
    let file = test_server_file(folder);
    if file.exists() {
        let removed = std::fs::remove_file(&file).and_then(|()| disk.sync_folder(folder));
        removed.with_context(|| format!("{} cannot be removed", file.display()))?;
    }
    Ok(())
}

/// The exit code for a failed start.
fn failed_start(error: StartError) -> Failure {
    match error {
        StartError::NotAMember(_)
        | StartError::NoMember(_)
        | StartError::DuplicateNode(_)
        | StartError::UnsupportedRules(_)
        | StartError::LinkKeys(_)
        | StartError::Tls(_) => Failure::Usage(error.to_string()),
        StartError::Log(_) => Failure::Disk(error.to_string()),
        // A restart can help: the address may become available, or the port free.
        StartError::Listen { .. } | StartError::Group(_) | StartError::Thread(_) => Failure::Runtime(error.into()),
    }
}
