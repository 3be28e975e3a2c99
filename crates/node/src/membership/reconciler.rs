//! A reconciliation loop that brings the actual membership in line with the desired members in the replicated state. On
//! every node, it updates the links to peers. On the leader, it changes Raft's membership one [`Step`] at a time. Each step
//! is derived anew from the current and the desired membership, and from the progress of the nodes. No plan is stored, so a
//! new leader continues where the last one stopped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_admin::prediction::names;
use zonemq_queue::cluster::members::{MemberCommand, Members, NodeRole};
use zonemq_queue::command::Command;
use zonemq_raft::{GroupMembers, Role, Step, WantedMembers};

use super::catch_up::CatchUp;
use super::context::MembershipContext;
use super::plan::{Change, MemberStatus, Plan, plan};
use super::unresponsive::Unresponsive;
use crate::member_list::addresses_of;

/// The pause between rounds after a change. It doubles while nothing changes, up to [`LONGEST_PAUSE`].
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// How long the leader waits for a removed node to finish its clients' requests and stop.
const FINISH_TIMEOUT: Duration = Duration::from_secs(15);

/// The result of a round. After a change, the next round follows soon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Round {
    Changed,
    Idle,
}

/// Reconciles the membership in rounds, until the node stops.
pub(crate) async fn run(node: Arc<MembershipContext>) {
    let mut pause = SHORTEST_PAUSE;
    let mut reconciler = Reconciler::default();
    loop {
        pause = match reconciler.run_round(&node).await {
            Round::Changed => SHORTEST_PAUSE,
            Round::Idle => LONGEST_PAUSE.min(pause * 2),
        };
        node.dispatcher.peers.ticks().sleep(pause).await;
    }
}

#[derive(Debug, Default)]
struct Reconciler {
    /// The revision of the desired members and the Raft membership with which the member list was last updated.
    applied: Option<(u64, Arc<GroupMembers>)>,
    catch_up: CatchUp,
    unresponsive: Unresponsive,
    /// Nodes that are being removed, and since when.
    leaving_since: BTreeMap<u64, Instant>,
    /// The last step that was logged.
    logged_step: Option<Step>,
}

impl Reconciler {
    async fn run_round(&mut self, node: &MembershipContext) -> Round {
        let status = node.groups.cluster().status();
        if status.role == Role::Learner && status.hears_leader != Some(true) {
            // A learner never campaigns, so it contacts its peers itself: its address may have changed, or it may have been
            // removed.
            node.dispatcher.peers.greet(node.groups.cluster().id()).await;
        }
        let members = node.groups.cluster().read(|state| state.members().clone());
        let latest = Some((members.revision(), node.groups.cluster().members()));
        if self.applied != latest {
            node.member_list.update(&members, &node.dispatcher);
            self.applied = latest;
        }
        if !members.are_known() {
            return Round::Idle;
        }
        let me = node.config.id;
        // A removed node stops only once no group relies on it. If it leads, it first removes itself from the voters.
        if members.have_removed(me) && !node.groups.cluster().may_lead() && !node.groups.may_need(me, &members) {
            node.dispatcher.peers.note_removal();
            return Round::Idle;
        }
        // A new leader may lack earlier decisions until it has applied an entry of its own term.
        let leads = status.role == Role::Leader && status.applied_term == status.term;
        if let Some(command) = changed_address(node, &members) {
            // A failure is ignored: the next round tries again while the stored address differs.
            let _ = node.dispatcher.execute(Command::Member(Box::new(command)), None).await;
            return Round::Idle;
        }
        if !leads || !members.are_known() {
            self.catch_up = CatchUp::default();
            return Round::Idle;
        }
        let votes = |id: &u64| matches!(members.nodes().get(id), Some(it) if it.wanted == NodeRole::Voter);
        let silent: Vec<u64> = node.groups.cluster().silent().filter(votes).collect();
        for node in self.unresponsive.record(Instant::now(), &silent) {
            tracing::warn!("n{node} does not answer: `zonemq status` shows what to do");
        }
        match self.take_next_step(node, &members).await {
            Round::Idle => self.grow(node, &members).await,
            Round::Changed => Round::Changed,
        }
    }

    /// Gives votes to new nodes if this makes the cluster safer.
    async fn grow(&self, node: &MembershipContext, members: &Members) -> Round {
        if self.logged_step != Some(Step::Settled) {
            return Round::Idle;
        }
        let now = Instant::now();
        let statuses = members.nodes().iter().map(|(id, member)| MemberStatus {
            id: *id,
            zone: member.addresses.zone.clone(),
            wanted: member.wanted,
            answers: *id == node.config.id || self.catch_up.has_kept_up(now, *id),
        });
        let statuses: Vec<MemberStatus> = statuses.collect();
        // The plan fails if too few nodes respond, and then nothing changes automatically.
        let Ok(Plan { wanted, .. }) = plan(&statuses, Change::Grow) else {
            return Round::Idle;
        };
        if wanted.is_empty() {
            return Round::Idle;
        }
        let revision = members.revision();
        let change = MemberCommand::Change { revision, wanted };
        let _ = node.dispatcher.execute(Command::Member(Box::new(change)), None).await;
        Round::Changed
    }

    async fn take_next_step(&mut self, node: &MembershipContext, desired: &Members) -> Round {
        let group = node.groups.cluster();
        let wanted = &desired_members(desired);
        let now = Instant::now();
        let length = group.status().last_log_index;
        self.catch_up.record(now, length, &group.durable_indexes());
        let members = group.members();
        // Peers refuse a node once it has left the cluster's own group, so its queue groups must have moved away first.
        let leaving = |id: &u64| {
            members.learners.contains(id) && !wanted.learners.contains(id) && !node.groups.may_need(*id, desired)
        };
        self.leaving_since.retain(|node, _| leaving(node));
        for node in members.learners.iter().filter(|node| leaving(node)) {
            self.leaving_since.entry(*node).or_insert(now);
        }
        let has_kept_up = |node| self.catch_up.has_kept_up(now, node);
        let has_stopped = |node| {
            let since = self.leaving_since.get(&node);
            since.is_some_and(|since| !group.answers(node) || since.elapsed() >= FINISH_TIMEOUT)
        };
        let step = Step::next(node.config.id, &members, wanted, has_kept_up, has_stopped);
        if self.logged_step.as_ref() != Some(&step) {
            tracing::info!("{}", describe(&step));
            self.logged_step = Some(step.clone());
        }
        match step {
            Step::Settled | Step::WaitFor(_) | Step::LetFinish(_) => Round::Idle,
            step => match group.take_step(step).await {
                Ok(()) => Round::Changed,
                Err(error) => {
                    tracing::warn!(%error, "a change of members failed, and will be retried");
                    Round::Idle
                }
            },
        }
    }
}

/// The command that records this node's current addresses, if they differ from the stored ones.
fn changed_address(node: &MembershipContext, members: &Members) -> Option<MemberCommand> {
    let addresses = addresses_of(node.config.own()?);
    let known = members.nodes().get(&node.config.id)?;
    // In copied data, the addresses of the other nodes must be erased first (see `address_reset.rs`).
    (known.addresses != addresses && !node.member_list.is_distrusted())
        .then_some(MemberCommand::Move { node: node.config.id, addresses })
}

fn desired_members(members: &Members) -> WantedMembers {
    let ids_where_voter = |is_voter: bool| {
        let nodes = members.nodes().iter();
        let selected = nodes.filter(move |(_, it)| (it.wanted == NodeRole::Voter) == is_voter);
        selected.map(|(id, _)| *id).collect()
    };
    WantedMembers { voters: ids_where_voter(true), learners: ids_where_voter(false) }
}

/// A step, described for the log.
fn describe(step: &Step) -> String {
    match step {
        Step::Settled => "the cluster has the desired members".to_owned(),
        Step::EndJoint(voters) => {
            format!("completing an interrupted change of voters: {} vote", names(voters))
        }
        Step::AddLearner(node) => format!("n{node} gets a replica of all data"),
        Step::WaitFor(nodes) => format!("{} gets a vote once it keeps up", names(nodes)),
        Step::HandOver(_) => "handing over leadership: this node loses its vote".to_owned(),
        Step::ChangeVoters(voters) => format!("from now on {} vote", names(voters)),
        Step::LetFinish(nodes) => {
            format!("{} has lost its vote: it finishes its requests and stops", names(nodes))
        }
        Step::Remove(nodes) => format!("{} was removed from the cluster", names(nodes)),
    }
}
