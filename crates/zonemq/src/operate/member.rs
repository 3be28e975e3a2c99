//! `zonemq member`: adds, replaces, drains and removes nodes.
//!
//! 1. This command, or a new node (`operator/src/joining.rs`), posts a signed request to `/admin/members`.
//! 2. `node/src/membership/plan.rs`, a pure function, decides which nodes will vote, or rejects the change.
//! 3. The desired members become a command in the log (`queue/src/cluster/members.rs`). Ids are never reused.
//! 4. The leader takes one step at a time towards them (`node/src/membership/reconciler.rs`), so the next one can continue.
//!    Queue groups move in the same way (`node/src/placement/`).
//! 5. All other parts query the current members, and keep no copy.

use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use tokio::time::{Instant, sleep};
use zonemq_admin::prediction::names;
use zonemq_admin::requests::{MemberChange, NewNode};
use zonemq_admin::responses::WantedRole::{Drained, Learner, Removed, Voter};
use zonemq_admin::responses::{AcceptedChange, MemberInfo, MemberStanding, ReplicaCopy};
use zonemq_operator::{AdminRequest, join};
use zonemq_world::real::RealWorld;
use zonemq_world::{Random, World};

use crate::client::operator_request::{ask, parsed};
use crate::client::status::scale::unused_nodes;
use crate::client::status::second_try::ask_patiently;
use crate::client::view::View;
use crate::failure::Failure;
use crate::local::cluster::{DataFolder, LocalNode, free_port};
use crate::local::launch;
use crate::local::processes::Processes;
use crate::local::stopped_nodes::no_longer_stopped;
use crate::options::{ClusterArgs, DataArgs, node_name, zone};
use crate::terminal::output::print_line;
use crate::terminal::paragraph::for_terminal;
use crate::terminal::{diagnosis, table};

/// How long a change is watched. A small copy takes seconds, and a node must keep up for five more before it votes. A
/// large copy takes longer.
const WATCH_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// While clients send, a node that is up to date can lag behind by this many entries.
const ENTRIES_IN_FLIGHT: u64 = 100;

#[derive(Args, Debug)]
pub(crate) struct MemberArgs {
    #[command(subcommand)]
    command: MemberCommand,
}

#[derive(Debug, Subcommand)]
enum MemberCommand {
    /// Show the members, which of them vote, and the progress of new copies
    Status {
        #[command(flatten)]
        operator: ClusterArgs,
        /// Print JSON in a stable format
        #[arg(long)]
        json: bool,
    },
    /// Add a node to the local cluster. For other clusters, use `zonemq node --join ADDRESS`
    Add {
        /// Availability zone of the new node
        #[arg(long, value_parser = zone)]
        zone: String,
        #[command(flatten)]
        data: DataArgs,
    },
    /// Remove a node that has failed or is being retired, and give its vote to one that has a copy of the data. The
    /// node cannot rejoin with its old id
    Replace(NamedArgs),
    /// Remove a node without a replacement, if the remaining nodes are safe without it
    Remove(NamedArgs),
    /// Give the vote of a node to another one, so that you can stop it for longer. It keeps its data
    Drain(NamedArgs),
    /// Let a drained node vote again when a vote is free
    Undrain(NamedArgs),
}

#[derive(Args, Debug)]
struct NamedArgs {
    /// Node, for example `n2`
    #[arg(value_name = "NODE", value_parser = node_name)]
    node: u64,
    #[command(flatten)]
    operator: ClusterArgs,
}

/// A requested change of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    Replace,
    Remove,
    Drain,
    Undrain,
}

pub(crate) async fn run(args: MemberArgs) -> Result<(), Failure> {
    match args.command {
        MemberCommand::Status { operator, json } => {
            let answer = ask(&operator, &AdminRequest::members()).await?;
            if json {
                print_line!("{}", answer.trim_end());
            } else {
                let listed: Vec<MemberInfo> = parsed(&answer)?;
                print_line!("{}", render_table(&listed));
                for advice in listed.iter().filter_map(peer_address_advice) {
                    print_line!("{}", for_terminal(&advice));
                }
                let view = View::of(&operator).await?;
                diagnosis::print(&ask_patiently(&view, &[]).await?.diagnosis, view.endpoint());
            }
            Ok(())
        }
        MemberCommand::Add { zone, data } => add(zone, data).await,
        MemberCommand::Replace(named) => apply_change(Change::Replace, named).await,
        MemberCommand::Remove(named) => apply_change(Change::Remove, named).await,
        MemberCommand::Drain(named) => apply_change(Change::Drain, named).await,
        MemberCommand::Undrain(named) => apply_change(Change::Undrain, named).await,
    }
}

async fn apply_change(change: Change, NamedArgs { node, operator }: NamedArgs) -> Result<(), Failure> {
    let is_permanent = matches!(change, Change::Replace | Change::Remove);
    if is_permanent {
        operator.announce().await?;
    }
    let accepted = request_change(change, node, &operator).await?;
    print_line!("{}", prediction(change, node, &accepted));
    match watch(&operator, change, node).await {
        WatchResult::Complete => {}
        WatchResult::NoResponse => {
            print_line!("The change continues by itself: `zonemq member status` shows its progress.");
            return Ok(());
        }
        WatchResult::TimedOut => {
            let why = "the change is not complete yet, and continues by itself: `zonemq member status` shows \
                       its progress";
            return Err(anyhow!(why).into());
        }
    }
    if is_permanent && let Some(folder) = operator.local_folder()? {
        delete_node(&folder, node).await?;
    }
    print_line!("Done.");
    Ok(())
}

async fn request_change(change: Change, node: u64, operator: &ClusterArgs) -> Result<AcceptedChange, Failure> {
    let change = match change {
        Change::Replace => MemberChange::Replace { node },
        Change::Remove => MemberChange::Remove { node },
        Change::Drain => MemberChange::Drain { node },
        Change::Undrain => MemberChange::Undrain { node },
    };
    parsed(&ask(operator, &AdminRequest::change_members(&change)).await?)
}

/// Replaces a node of a local cluster, and waits until it is removed.
pub(crate) async fn replace_here(node: u64, data: &DataArgs) -> Result<(), Failure> {
    let operator = ClusterArgs::local(data);
    request_change(Change::Replace, node, &operator).await?;
    if watch(&operator, Change::Replace, node).await != WatchResult::Complete {
        let late = anyhow!("n{node} was not replaced within {} s", WATCH_TIMEOUT.as_secs());
        return Err(late.into());
    }
    let (folder, _) = DataFolder::existing(&data.data)?;
    delete_node(&folder, node).await
}

fn prediction(change: Change, node: u64, accepted: &AcceptedChange) -> String {
    let copies = match &accepted.new_voters[..] {
        [] => String::new(),
        new => format!("{} will vote once it has kept up for five seconds. ", names(new)),
    };
    let after = match change {
        Change::Drain if accepted.moves_queue_groups => {
            format!("The queue groups of n{node} move to other nodes. You can then stop it.")
        }
        Change::Drain => format!("You can then stop n{node}, which keeps its data."),
        Change::Undrain => format!("n{node} can vote again when a vote is free."),
        Change::Replace | Change::Remove => {
            format!(
                "n{node} then stops, and cannot rejoin with this id. Clients that know only its address need \
                 another one."
            )
        }
    };
    format!("{copies}Voters will be {}. {after}", names(&accepted.voters))
}

/// The state of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WatchResult {
    Complete,
    /// The change takes longer than expected.
    TimedOut,
    /// No node responds: the one that is asked may be the one that leaves.
    NoResponse,
}

/// Waits until the change of a node is complete.
async fn watch(operator: &ClusterArgs, change: Change, node: u64) -> WatchResult {
    let until = Instant::now() + WATCH_TIMEOUT;
    while Instant::now() < until {
        let Ok(answer) = ask(operator, &AdminRequest::members()).await else {
            return WatchResult::NoResponse;
        };
        if parsed(&answer).is_ok_and(|listed: Vec<_>| is_complete(&listed, change, node)) {
            return WatchResult::Complete;
        }
        sleep(POLL_INTERVAL).await;
    }
    WatchResult::TimedOut
}

/// Whether the change is complete. A follower may not know of it yet.
fn is_complete(listed: &[MemberInfo], change: Change, node: u64) -> bool {
    let wanted = listed.iter().find(|it| it.id == node);
    let wanted = wanted.map(|it| it.wanted);
    let is_applied = match change {
        Change::Replace | Change::Remove => wanted.is_none(),
        Change::Drain => wanted == Some(Drained),
        Change::Undrain => matches!(wanted, Some(Learner | Voter)),
    };
    is_applied && listed.iter().all(is_settled)
}

/// Deletes the data of a removed node, and stops its process.
pub(super) async fn delete_node(folder: &DataFolder, node: u64) -> Result<(), Failure> {
    let Some(mut cluster) = folder.load()? else {
        return Ok(());
    };
    let (removed, remaining): (Vec<LocalNode>, Vec<LocalNode>) =
        cluster.nodes.into_iter().partition(|it| it.id == node);
    // The removed node stops by itself, unless it is paused.
    launch::stop(folder, &removed).await?;
    cluster.nodes = remaining;
    folder.save(&cluster)?;
    no_longer_stopped(folder, &[node]).await?;
    for node in removed {
        folder.remove_node(&node)?;
    }
    Ok(())
}

async fn add(zone: String, data: DataArgs) -> Result<(), Failure> {
    let node = start_another(zone, &data).await?;
    let listed: Vec<MemberInfo> = parsed(&ask(&ClusterArgs::local(&data), &AdminRequest::members()).await?)?;
    let has_groups = listed.iter().any(|it| it.is_needed_by_queue_groups);
    print_line!(
        "{} is running in zone {} at http://{}, and is receiving a copy of {}. `zonemq member status{}` \
         shows its progress.",
        node.name(),
        node.zone,
        node.api,
        if has_groups { "its share of the data" } else { "all data" },
        data.as_option()
    );
    if let Some(advice) = unused_nodes(listed.len()).filter(|_| !has_groups) {
        print_line!("{advice}");
    }
    Ok(())
}

/// Starts another node, which joins the local cluster.
pub(crate) async fn start_another(zone: String, data: &DataArgs) -> Result<LocalNode, Failure> {
    let (folder, mut cluster) = DataFolder::existing(&data.data)?;
    if folder.living(&cluster.nodes)?.is_empty() {
        return Err(Failure::Usage(format!(
            "no node of this cluster is running: start it with `zonemq up{}`",
            data.as_option()
        )));
    }
    let (api, peer) = free_port(&cluster)?;
    let new_node = NewNode {
        disk: NewNode::disk_name(RealWorld::new().random().next_u128()),
        zone: zone.clone(),
        api: api.to_string(),
        peer: peer.to_string(),
        id: None,
    };
    let joined = join(&mut ClusterArgs::local(data).transport()?, new_node, None).await?;
    let node = LocalNode { id: joined.id, zone, api, peer };
    cluster.nodes.push(node.clone());
    folder.save(&cluster)?;
    let processes = Processes { folder, cluster };
    processes.start(std::slice::from_ref(&node), &[]).await?;
    Ok(node)
}

fn is_settled(member: &MemberInfo) -> bool {
    let wanted = match member.wanted {
        Voter => Some(MemberStanding::Voter),
        Learner | Drained => Some(MemberStanding::Learner),
        Removed => None,
    };
    member.now == wanted && !is_draining(member)
}

fn is_draining(member: &MemberInfo) -> bool {
    member.wanted == Drained && member.is_needed_by_queue_groups
}

fn is_empty(member: &MemberInfo) -> bool {
    member.copy == Some(ReplicaCopy::Empty) || member.applied_index == Some(0)
}

fn is_up_to_date(member: &MemberInfo) -> bool {
    member.applied_index.is_some_and(|applied| applied + ENTRIES_IN_FLIGHT > member.last_log_index)
}

/// A wrong peer address shows only in a learner that gets no copy, or that the other nodes cannot ask.
fn peer_address_advice(member: &MemberInfo) -> Option<String> {
    let MemberInfo { id, peer, .. } = member;
    let is_learner = member.now == Some(MemberStanding::Learner) && member.wanted == Learner;
    (is_learner && (is_empty(member) || !member.answers)).then(|| {
        format!("n{id} gets its copy only if the other nodes reach it at {peer}: check --advertise and the firewall.")
    })
}

/// The current state of the member.
fn state(member: &MemberInfo) -> String {
    match (member.now, member.wanted) {
        (Some(MemberStanding::Voter), Voter) if is_empty(member) => "will vote once it has data".to_owned(),
        (Some(MemberStanding::Voter), Voter) => "votes".to_owned(),
        (Some(MemberStanding::Learner), Drained) if is_draining(member) => "gives up its queue groups".to_owned(),
        (Some(MemberStanding::Learner), Learner) if is_empty(member) => "its copy is missing".to_owned(),
        (Some(MemberStanding::Learner), Learner) if !member.answers => "its copy is missing or unreachable".to_owned(),
        (Some(MemberStanding::Learner), Learner) if member.is_needed_by_queue_groups => "holds queue groups".to_owned(),
        (Some(MemberStanding::Learner), Learner)
            if member.copy != Some(ReplicaCopy::Whole) || !is_up_to_date(member) =>
        {
            "its copy is incomplete".to_owned()
        }
        (Some(MemberStanding::Learner), Learner) => "has all data, and can vote".to_owned(),
        (Some(MemberStanding::Learner), Drained) => "drained: can be stopped".to_owned(),
        (Some(MemberStanding::Learner), Voter) => "will vote once it keeps up".to_owned(),
        (None, Voter | Learner | Drained) => "joins".to_owned(),
        _ => "leaves".to_owned(),
    }
}

/// The progress of the member's copy of the data.
fn copy_progress(member: &MemberInfo) -> String {
    if is_empty(member) {
        return "empty".to_owned();
    }
    let Some(applied) = member.applied_index else {
        let is_silent = !member.answers;
        return if is_silent { "does not respond" } else { "" }.to_owned();
    };
    if is_up_to_date(member) {
        // The numbers are those of the cluster's own group.
        let lacks_queue_groups = member.copy == Some(ReplicaCopy::Filling);
        return if lacks_queue_groups { "incomplete" } else { "100 %" }.to_owned();
    }
    let percent = applied * 100 / member.last_log_index;
    format!("{percent} %")
}

fn render_table(listed: &[MemberInfo]) -> String {
    let has_groups = listed.iter().any(|it| !it.queue_groups.is_empty());
    let header = ["node", "zone", "API address", "standing", "copy"].into_iter();
    let header: Vec<_> = header.chain(has_groups.then_some("queue groups")).collect();
    let mut table = table::with_header(header);
    for member in listed {
        let groups: Vec<String> = member.queue_groups.iter().map(u32::to_string).collect();
        let cells =
            [format!("n{}", member.id), member.zone.clone(), member.api.clone(), state(member), copy_progress(member)];
        table.add_row(cells.into_iter().chain(has_groups.then(|| groups.join(", "))).collect::<Vec<_>>());
    }
    table.to_string()
}

#[cfg(test)]
mod tests {
    use zonemq_admin::responses::WantedRole;

    use super::*;

    fn member(now: Option<MemberStanding>, wanted: WantedRole, applied_index: Option<u64>) -> MemberInfo {
        MemberInfo {
            id: 2,
            zone: "b".to_owned(),
            api: "127.0.0.1:1".to_owned(),
            peer: "127.0.0.1:2".to_owned(),
            wanted,
            now,
            answers: applied_index.is_some(),
            applied_index,
            last_log_index: 200,
            copy: applied_index.map(|_| ReplicaCopy::Whole),
            queue_groups: Vec::new(),
            is_needed_by_queue_groups: false,
        }
    }

    #[test]
    fn node_that_lost_its_data_is_shown_as_empty_and_not_yet_voting() {
        let empty = MemberInfo {
            last_log_index: 0,
            copy: Some(ReplicaCopy::Empty),
            ..member(Some(MemberStanding::Voter), Voter, Some(0))
        };
        let actual = (state(&empty), copy_progress(&empty));
        let expected = ("will vote once it has data", "empty");
        assert_eq!((actual.0.as_str(), actual.1.as_str()), expected);
    }

    #[test]
    fn membership_change_is_complete_when_raft_has_the_desired_role() {
        for (now, wanted, settled) in [
            (Some(MemberStanding::Voter), Voter, true),
            (Some(MemberStanding::Learner), Voter, false),
            (Some(MemberStanding::Learner), Drained, true),
            (Some(MemberStanding::Voter), Drained, false),
            (None, Learner, false),
            (Some(MemberStanding::Learner), Removed, false),
        ] {
            assert_eq!(is_settled(&member(now, wanted, None)), settled, "{now:?} {wanted:?}");
        }
    }

    #[test]
    fn stale_member_list_does_not_count_as_a_completed_change() {
        let stays = member(Some(MemberStanding::Voter), Voter, None);
        let other = MemberInfo { id: 1, ..member(Some(MemberStanding::Voter), Voter, None) };
        for change in [Change::Replace, Change::Remove, Change::Drain] {
            assert!(!is_complete(&[stays.clone(), other.clone()], change, 2));
        }
        assert!(is_complete(std::slice::from_ref(&other), Change::Remove, 2));
        let drained = member(Some(MemberStanding::Learner), Drained, None);
        let drained_alone = std::slice::from_ref(&drained);
        assert!(!is_complete(drained_alone, Change::Undrain, 2));
        assert!(is_complete(&[drained, other], Change::Drain, 2));
    }

    #[test]
    fn member_table_shows_how_complete_each_copy_is() {
        let half = render_table(&[member(Some(MemberStanding::Voter), Voter, Some(100))]);
        assert!(half.contains("50 %"), "{half}");
        let without_queue_groups =
            MemberInfo { copy: Some(ReplicaCopy::Filling), ..member(Some(MemberStanding::Voter), Voter, Some(200)) };
        assert_eq!(copy_progress(&without_queue_groups), "incomplete");
    }

    #[test]
    fn learner_is_said_to_have_all_data_only_if_it_reports_so() {
        let learner = |applied_index| member(Some(MemberStanding::Learner), Learner, applied_index);
        for (member, expected, names_peer_address) in [
            (learner(Some(200)), "has all data, and can vote", false),
            (learner(Some(50)), "its copy is incomplete", false),
            (MemberInfo { copy: Some(ReplicaCopy::Filling), ..learner(Some(200)) }, "its copy is incomplete", false),
            (MemberInfo { last_log_index: 9, ..learner(Some(0)) }, "its copy is missing", true),
            (learner(None), "its copy is missing or unreachable", true),
        ] {
            assert_eq!(state(&member), expected);
            assert_eq!(peer_address_advice(&member).is_some(), names_peer_address, "{expected}");
        }
    }
}
