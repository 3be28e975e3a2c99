//! `zonemq fault`: injects faults into a cluster, and removes them.
//!
//! A command becomes a `plan` for the current state of the cluster, and `zonemq_admin::prediction` predicts the effects.
//! Faults are sent to the nodes ([`target_cluster`]), or their processes are stopped ([`crate::local::processes`]).
//! Then [`observe`] reports the real effects.
//!
//! - A stopped node cannot remember anything, so the command records stopped processes in `faults.json`. A paused node gets
//!   the current faults on `resume`, and a restarted node when it starts.
//! - The same file tells the supervisor of the application which of its [`copies`] to kill or pause.
//! - All other faults go to all nodes as data, with `POST /admin/faults`. `node/src/fault_injection/` stores them as rules,
//!   and delays the requests of clients itself, because the paths that undo a fault are on the same port.
//! - `world/src/faulty/` applies the rules to `fsync`, and to each connection on the side that opened it. Neither `raft` nor
//!   `wal` is aware of them.

mod active;
mod args;
mod copies;
mod heal;
mod observe;
mod plan;
mod sides;
mod target_cluster;

use nix::sys::signal::Signal;
use serde::Serialize;
use zonemq_admin::prediction::Prediction;
use zonemq_admin::prediction::describe_groups;
use zonemq_admin::prediction::describe_regional;
use zonemq_admin::prediction::names;
use zonemq_admin::prediction::predict;
use zonemq_faults::Fault;
use zonemq_scenario::{Cut, Members};

use self::args::{ChangeFlags, InjectArgs};
pub(crate) use self::args::{FaultArgs, FaultCommand, Injection, Slowdown};
pub(crate) use self::heal::{heal_quietly, undo_quietly};
use self::observe::{Observation, Watch};
use self::plan::{Action, Plan, members, on_processes, plan};
use self::target_cluster::{ClusterState, TargetCluster};
use crate::client::status::{faults, queue_groups};
use crate::client::view::View;
use crate::failure::Failure;
use crate::local::cluster::DataFolder;
use crate::local::router;
use crate::local::stopped_nodes::{self, PlacedCopy, StopKind, Stopped};
use crate::options::{DataArgs, DurationArg};
use crate::terminal::output::print_line;
use crate::terminal::paragraph::labelled;

pub(crate) async fn run(args: FaultArgs) -> Result<(), Failure> {
    match args.command {
        FaultCommand::Status { json, cluster } => active::show(&cluster, json).await,
        FaultCommand::Heal { flags } => heal::heal(&flags).await,
        FaultCommand::Undo { number, when_due, flags } => {
            if when_due {
                heal::undo_when_due(number, &flags).await
            } else {
                heal::undo(number, &flags).await
            }
        }
        FaultCommand::Inject(InjectArgs { mut fault, mut options }) => {
            let expected = match &mut fault {
                Injection::Chaos { behaviour, name } => {
                    // `--queue` names the target here, and not a group.
                    *name = name.take().or(options.group.queue.take());
                    Some(behaviour.description())
                }
                Injection::FailService { .. } => Some("These calls get a server error, which SDKs retry"),
                _ => None,
            };
            // The cluster itself does not change then, so there is nothing to watch.
            options.flags.no_watch |= expected.is_some();
            let plan = |members: &Members, copies: &[PlacedCopy]| plan(&fault, members, copies);
            change(plan, options.group.queue, options.lasts, expected, &options.flags).await
        }
        FaultCommand::Restart { target, group, flags } => {
            let plan = |members: &Members, copies: &[PlacedCopy]| {
                on_processes("restart", &target, members, copies, Action::Restart)
            };
            change(plan, group.queue, None, None, &flags).await
        }
        FaultCommand::Resume { target, flags } => {
            let plan = |members: &Members, copies: &[PlacedCopy]| {
                on_processes("resume", &target, members, copies, Action::Resume)
            };
            change(plan, None, None, None, &flags).await
        }
    }
}

/// The output of `--json`, which is a stable format.
#[derive(Debug, Serialize)]
struct ChangeOutput<'t> {
    fault: &'t str,
    /// Number with which to undo the fault. `None` if there is nothing to undo, or nothing was done.
    number: Option<u64>,
    for_millis: Option<u64>,
    #[serde(skip)]
    lasts: Option<DurationArg>,
    /// Nodes that did not respond, and do not have the fault.
    #[serde(rename = "untold")]
    unreached: Vec<u64>,
    prediction: &'t Prediction,
    observation: Option<Observation>,
    /// The copies of the application that the fault hits.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    copies: &'t [String],
    /// A sentence about the messages of each copy that was killed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    messages_of_copies: Vec<String>,
}

/// The result of an injected or undone fault.
#[derive(Debug, Default)]
struct Outcome {
    number: Option<u64>,
    unreached: Vec<u64>,
    messages_of_copies: Vec<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct InjectedFault {
    /// Number with which to undo it.
    pub(crate) number: Option<u64>,
    /// Description, with the affected nodes.
    pub(crate) description: String,
    pub(crate) nodes: Vec<u64>,
}

/// How the nodes may work around a fault, if they are configured to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Workarounds {
    pub(crate) leave_slow_zones: bool,
    pub(crate) take_detours: bool,
}

impl Workarounds {
    const ALL: Workarounds = Workarounds { leave_slow_zones: true, take_detours: true };
}

/// Injects a fault without output. `cut` applies if it cuts links.
pub(crate) async fn inject(
    fault: &Injection,
    lasts: Option<DurationArg>,
    cut: Cut,
    workarounds: Workarounds,
    data: &DataArgs,
) -> Result<InjectedFault, Failure> {
    let target = TargetCluster::local(data)?;
    let (before, mut plan) = make_plan(&target, |members, copies| plan(fault, members, copies), None).await?;
    if cut == Cut::Drop {
        plan.action.drop_held_packets();
    }
    let outcome = apply_plan(&target, &before, &plan, lasts, workarounds).await?;
    Ok(InjectedFault { number: outcome.number, nodes: plan.action.nodes(), description: plan.words() })
}

/// Descriptions of all active faults.
pub(crate) async fn active(data: &DataArgs) -> Result<Vec<String>, Failure> {
    let (folder, cluster) = DataFolder::existing(&data.data)?;
    Ok(faults::active(&View::local(&folder, &cluster)?, Some(&folder)).await)
}

/// Reads the state of the cluster, and makes the plan for it. Roles are those in the Raft group of `queue`.
async fn make_plan(
    target: &TargetCluster,
    plan: impl FnOnce(&Members, &[PlacedCopy]) -> Result<Plan, Failure>,
    queue: Option<String>,
) -> Result<(ClusterState, Plan), Failure> {
    let group = match queue {
        Some(queue) => target.group_of(&queue).await?,
        None => 0,
    };
    let before = target.state().await?.of_group(group);
    let copies = target.processes().map_or_default(|it| stopped_nodes::read(&it.folder).copies);
    let plan = plan(&members(&before.topology), &copies)?;
    if !matches!(plan.action, Action::Resume(_) | Action::Restart(_)) {
        before.allows_faults()?;
    }
    Ok((before, plan))
}

/// Predicts the effect, injects the fault, and watches what happens. `expected` replaces the prediction.
async fn change(
    plan: impl FnOnce(&Members, &[PlacedCopy]) -> Result<Plan, Failure>,
    queue: Option<String>,
    lasts: Option<DurationArg>,
    expected: Option<&str>,
    flags: &ChangeFlags,
) -> Result<(), Failure> {
    let target = TargetCluster::of(&flags.cluster).await?;
    let (before, plan) = make_plan(&target, plan, queue).await?;
    let after = plan.action.after(&before.topology);
    let duration = lasts.map(|lasts| lasts.0);
    let restarted = plan.action.restarted();
    let mut prediction = predict(&after, restarted, target.request_timeout(), duration);
    // The router follows the cluster's own group.
    if let (Ok(local), 0) = (target.processes(), before.group)
        && router::running(&local.folder, &local.cluster).is_some()
    {
        let regional = describe_regional(&prediction, &after);
        prediction.says.push(regional);
    }
    let groups: Vec<_> = before.queue_groups.iter().map(queue_groups::topology).collect();
    prediction.says.extend(describe_groups(&after, restarted, &groups, before.group));
    if let Some(sentence) = expected {
        prediction.says = vec![format!("{sentence}.")];
    }
    let hits_only_copies = plan.action.nodes().is_empty() && !plan.copies.is_empty();
    if hits_only_copies {
        prediction.says.clear();
    }
    prediction.says.extend(plan.expected_of_copies());
    let words = plan.words();
    if !flags.json {
        print_expected(&words, &prediction);
    }
    let (done, observation) = if flags.dry_run {
        (Outcome::default(), None)
    } else if flags.no_watch || hits_only_copies {
        (apply_plan(&target, &before, &plan, lasts, Workarounds::ALL).await?, None)
    } else {
        let watch = Watch::begin(&target, before.group)?;
        let injection = apply_plan(&target, &before, &plan, lasts, Workarounds::ALL);
        let watched = watch.watch_during(&before, &after, &prediction.leadership, duration, injection);
        let (done, observation) = watched.await?;
        (done, Some(observation))
    };
    let output = ChangeOutput {
        fault: &words,
        number: done.number,
        for_millis: lasts.map(plan::millis),
        lasts,
        unreached: done.unreached,
        prediction: &prediction,
        observation,
        copies: &plan.copies,
        messages_of_copies: done.messages_of_copies,
    };
    if flags.json {
        print_line!("{}", serde_json::to_string_pretty(&output)?);
    } else {
        print_done(&output, flags);
    }
    Ok(())
}

fn print_expected(description: &str, prediction: &Prediction) {
    print_line!("{description}");
    for (number, sentence) in prediction.says.iter().enumerate() {
        let margin = if number == 0 { "Expected:" } else { "" };
        print_line!("{}", labelled(margin, sentence));
    }
}

fn print_done(output: &ChangeOutput<'_>, flags: &ChangeFlags) {
    if flags.dry_run {
        print_line!("No fault was injected.");
        return;
    }
    if let Some(number) = output.number {
        let lasts = output.lasts.map(|lasts| format!(" for {lasts}"));
        let done = format!(
            "fault {number}{}; `zonemq fault undo {number}` undoes it, `zonemq fault heal` undoes all.",
            lasts.unwrap_or_default()
        );
        print_line!("{}", labelled("Done:", &done));
    } else {
        print_line!("Done.");
    }
    if !output.unreached.is_empty() {
        let unreached = format!(
            "{} did not respond; `zonemq fault resume` or `restart` applies the fault there, too.",
            names(&output.unreached)
        );
        print_line!("{}", labelled("", &unreached));
    }
    for (number, sentence) in output.messages_of_copies.iter().enumerate() {
        print_line!("{}", labelled(if number == 0 { "Messages:" } else { "" }, sentence));
    }
    if let Some(observation) = &output.observation {
        print_line!("{}", labelled("Seen:", &observation.description()));
    }
}

async fn apply_plan(
    target: &TargetCluster,
    before: &ClusterState,
    plan: &Plan,
    lasts: Option<DurationArg>,
    workarounds: Workarounds,
) -> Result<Outcome, Failure> {
    let _lock = target.lock_for_change().await?;
    match &plan.action {
        Action::Inject(effects) => {
            let running = before.running()?;
            let number = target.next_number(before).await?;
            let fault = Fault {
                number,
                words: plan.words(),
                effects: effects.clone(),
                left_millis: lasts.map(plan::millis),
                keeps_leaders: !workarounds.leave_slow_zones && before.leaves_slow_zones,
                forbids_detours: !workarounds.take_detours && before.takes_detours,
            };
            let mut unreached = target.inject(&fault, &running).await?;
            unreached.extend(before.topology.ids().filter(|id| !running.contains(id)));
            unreached.sort_unstable();
            Ok(Outcome { number: Some(number), unreached, ..Outcome::default() })
        }
        Action::Pause(ids) => stop(target, before, plan, lasts, StopKind::Paused, ids).await,
        Action::Kill(ids) => stop(target, before, plan, lasts, StopKind::Killed, ids).await,
        Action::Resume(ids) => {
            let processes = target.processes()?;
            copies::release(&processes.folder, &plan.copies).await?;
            if !ids.is_empty() {
                processes.signal(ids, Signal::SIGCONT)?;
                stopped_nodes::no_longer_stopped(&processes.folder, ids).await?;
                target.catch_up(ids).await?;
            }
            Ok(Outcome::default())
        }
        Action::Restart(ids) => {
            let processes = target.processes()?;
            let mut stopped = Outcome::default();
            if !plan.copies.is_empty() {
                stopped = stop(target, before, plan, None, StopKind::Killed, &[]).await?;
            }
            let now = target.state().await?;
            processes.restart(ids, &now.faults()).await?;
            stopped_nodes::no_longer_stopped(&processes.folder, ids).await?;
            copies::release(&processes.folder, &plan.copies).await?;
            Ok(Outcome { number: None, ..stopped })
        }
    }
}

async fn stop(
    target: &TargetCluster,
    before: &ClusterState,
    plan: &Plan,
    lasts: Option<DurationArg>,
    how: StopKind,
    ids: &[u64],
) -> Result<Outcome, Failure> {
    let processes = target.processes()?;
    // The copies of a zone can be stopped after its nodes.
    let has_nodes = plan.copies.is_empty() || !processes.folder.living(&processes.nodes(ids))?.is_empty();
    let ids = if has_nodes { ids } else { &[] };
    match how {
        _ if !has_nodes => {}
        StopKind::Paused => processes.signal(ids, Signal::SIGSTOP)?,
        StopKind::Killed => processes.kill(ids).await?,
    }
    let running = crate::local::copies::read(&processes.folder);
    let last_number = before.last_number();
    let until = lasts.map(|lasts| stopped_nodes::until(lasts.0));
    let number = stopped_nodes::change(&processes.folder, |record| {
        let number = record.next_number(last_number);
        // An earlier fault that stopped the same processes has nothing left to undo.
        for stopped in &mut record.stopped {
            stopped.nodes.retain(|id| !ids.contains(id));
            stopped.copies.retain(|name| !plan.copies.contains(name));
        }
        record.stopped.push(Stopped {
            number,
            words: plan.words(),
            how,
            nodes: ids.to_vec(),
            copies: plan.copies.clone(),
            until_unix_millis: until,
        });
        number
    })
    .await?;
    let messages_of_copies = copies::until_stopped(&processes.folder, &plan.copies, how, &running).await?;
    if until.is_some() {
        processes.undo_when_expired(number)?;
    }
    Ok(Outcome { number: Some(number), unreached: Vec::new(), messages_of_copies })
}
