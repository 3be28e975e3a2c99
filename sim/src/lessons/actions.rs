//! Carries out the action of a step on the simulated cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use zonemq_admin::requests::MemberChange;
use zonemq_bug_injection::are_election_timers_stopped;
use zonemq_lessons::{Action, Check, Control, EntryNode, FaultStep, Step, Timing};
use zonemq_scenario::{Kind, Links, Target};
use zonemq_workload::CallError;

use super::client::Task;
use super::faults::{AWAITS_VOTE, HostFault};
use super::runner::{LessonRunner, SHORT_WAIT};
use crate::cluster::HostIndex;
use crate::cluster::joining::JoinRequest;
use crate::script::Scripted;

/// How long a step lasts that injects a fault and has no expectation: enough for an election, and less than the lease
/// of a leader.
pub(super) const FAULT_SHOWN: Duration = Duration::from_millis(700);
/// How long machines have no power in a power failure.
const POWER_OUTAGE: Duration = Duration::from_millis(1500);
/// Time between a fault and the message that is sent "at the same moment".
const FAULT_LEAD: Duration = Duration::from_millis(5);

/// How an action has ended.
pub(super) enum Performed {
    /// The action has no result of its own, so the step describes its consequences.
    Done,
    /// The action succeeded, and this sentence describes it.
    Described(String),
    /// The action had no effect, or its request failed, for this reason.
    Failed(String),
}

impl Performed {
    pub(super) fn no_target() -> Performed {
        Performed::Failed("no node has this role now, so nothing was done.".to_owned())
    }
}

impl LessonRunner {
    pub(super) fn perform(&mut self, step: &Step) -> anyhow::Result<Performed> {
        let is_possible = match &step.act {
            Action::Control(control) => return self.control(control),
            Action::DestroyDisk { who } => return self.destroy_disks(who),
            Action::Fault { fault, .. } => self.inject(fault)?,
            Action::Restart { who } => {
                let hosts = self.resolve(who);
                self.faults.end(&mut self.cluster, |effect| effect.stopped().is_some_and(|host| hosts.contains(&host)));
                self.recreate_queues()?;
                !hosts.is_empty()
            }
            Action::Reconnect { who } => {
                let hosts = self.resolve(who);
                self.faults.end(&mut self.cluster, |effect| {
                    let is_end = |host: &HostIndex| effect.host == *host || effect.peer == Some(*host);
                    effect.affects_links() && hosts.iter().any(is_end)
                });
                !hosts.is_empty()
            }
            Action::Heal => {
                self.heal();
                self.recreate_queues()?;
                true
            }
            Action::Wait { millis } => self.pass(Duration::from_millis(*millis)).map(|()| true)?,
            Action::AddNode => {
                self.cluster.join(self.cluster.new_zone(), JoinRequest::Stay);
                // An isolated node must not reach the new one either.
                for (number, _) in self.faults.active(|it| it.kind == Kind::Isolate) {
                    self.faults.suspend(number, &mut self.cluster);
                    self.faults.resume(number, &mut self.cluster);
                }
                true
            }
            Action::ReplaceNode => {
                // The first node stays, because clients usually connect to it.
                let Some(old) = self.followers().into_iter().find(|id| *id != 1) else {
                    return Ok(Performed::Failed("no node can be replaced now.".to_owned()));
                };
                return self.change_members(old, MemberChange::Replace { node: old });
            }
            _ => true,
        };
        if !is_possible {
            return Ok(Performed::no_target());
        }
        if step.act.queue().is_none() {
            return Ok(Performed::Done);
        }
        let contacts = self.contacts(step.via)?;
        for (number, fault) in self.faults.active(|it| it.kind == Kind::LoseResponses) {
            // Only responses to requests shall get lost, so the fault is suspended while the client connects.
            self.faults.suspend(number, &mut self.cluster);
            let _ = self.ask(Task::Connect(self.cluster.host(fault.host).api))?;
            self.faults.resume(number, &mut self.cluster);
        }
        let task = Task::Perform(step.act.clone(), contacts);
        if let (Action::Send(message), Check::Done, true) = (&step.act, &step.check, self.gates.is_holding()) {
            let (through, _) = match message.through {
                EntryNode::FormerLeader => contacts.former,
                EntryNode::Other => contacts.other,
            };
            return self.begin_send(task, (message.queue, &message.body), through);
        }
        Ok(match self.ask(task)? {
            Ok(()) => Performed::Done,
            Err(CallError::Failed(why)) => Performed::Failed(format!("the request failed: {why}")),
            Err(CallError::Unknown(_)) => Performed::Failed(format!("n{} gave no answer.", contacts.other.0)),
        })
    }

    /// Ends all faults, lets all messages pass, and lets the timers run.
    pub(super) fn heal(&mut self) {
        self.faults.end(&mut self.cluster, |_| true);
        for (link, _) in self.gates.waiting() {
            self.gates.release(link);
        }
        self.timers.set_stopped(false, self.cluster.now());
    }

    /// Asks the leader for a change after which this node leaves.
    pub(super) fn change_members(&mut self, leaving: u64, change: MemberChange) -> anyhow::Result<Performed> {
        let Some(leader) = self.cluster.leader() else {
            return Ok(Performed::Failed("only a leader changes the members, and there is none.".to_owned()));
        };
        if let Err(error) = self.ask(Task::Change(self.cluster.host(leader).api, change))? {
            return Ok(Performed::Failed(format!("the change was rejected: {error}")));
        }
        self.notes.leaving = Some(leaving);
        Ok(Performed::Done)
    }

    /// The nodes of a target; none if no node has the role.
    pub(super) fn resolve(&self, target: &Target) -> Vec<HostIndex> {
        let ids = match target {
            // `All` and `Follower` resolve even without a leader, and leave out nodes that a lesson has cut off or
            // removed.
            Target::All => return self.members_since(self.now()),
            Target::List(targets) => {
                let hosts: BTreeSet<HostIndex> = targets.iter().flat_map(|it| self.resolve(it)).collect();
                return hosts.into_iter().collect();
            }
            Target::Follower => self.followers().into_iter().take(1).collect(),
            _ => target.resolve(&self.cluster.members()).unwrap_or_default(),
        };
        self.cluster.hosts_of(&ids)
    }

    /// Returns whether the fault had a target.
    fn inject(&mut self, fault: &FaultStep) -> anyhow::Result<bool> {
        let (mut hosts, peers) = match &fault.target {
            Links::Of(target) => (self.resolve(target), vec![None]),
            Links::OneWay(one, other) | Links::BothWays(one, other) => {
                let peers = self.resolve(other).into_iter().map(Some);
                (self.resolve(one), peers.collect())
            }
        };
        let mut kind = fault.kind;
        match fault.timing {
            Timing::Now => {}
            Timing::AfterVote => kind = AWAITS_VOTE,
            Timing::SwapSides => self.faults.end(&mut self.cluster, |it| it.kind == kind && it.peer.is_none()),
            Timing::Brief { machines } => {
                hosts.reverse();
                hosts.sort_by_key(|host| Some(*host) != self.cluster.leader());
                hosts.truncate(machines);
            }
        }
        let is_one_way = matches!(fault.target, Links::OneWay(..));
        let cut = fault.cut;
        let faults_of_host = |host| {
            let others = peers.iter().filter(move |peer| **peer != Some(host));
            others.map(move |&peer| HostFault { kind, host, peer, is_one_way, cut })
        };
        let effects: Vec<HostFault> = hosts.into_iter().flat_map(faults_of_host).collect();
        for effect in &effects {
            self.faults.begin(*effect, &mut self.cluster);
            if matches!(kind, Kind::Isolate | Kind::Kill) && effect.peer.is_none() {
                let id = self.cluster.host(effect.host).id;
                self.notes.behind.get_or_insert(id);
            }
        }
        if let Timing::Brief { .. } = fault.timing {
            self.pass(POWER_OUTAGE)?;
            self.faults.end(&mut self.cluster, |effect| effects.contains(&effect));
        }
        // Lets the fault take effect before the client sends.
        self.pass(FAULT_LEAD)?;
        Ok(!effects.is_empty())
    }

    /// Whether a step ends after a moment, so that the next message can be chosen before any node gives up waiting.
    pub(super) fn is_brief(&self, act: &Action) -> bool {
        self.gates.is_holding()
            && matches!(
                act,
                Action::Send(_)
                    | Action::Control(
                        Control::Hold { .. }
                            | Control::Deliver(_)
                            | Control::Drop(_)
                            | Control::Release(_)
                            | Control::TimeOut { .. }
                    )
            )
    }

    /// Runs the simulation long enough to show the consequences of a step that has no expectation.
    pub(super) fn show_consequences(&mut self, act: &Action) -> anyhow::Result<()> {
        match act {
            _ if self.is_brief(act) => Ok(()),
            Action::Fault { send: None, .. } => self.pass(FAULT_SHOWN),
            Action::Heal
            | Action::Restart { .. }
            | Action::Reconnect { .. }
            | Action::AddNode
            | Action::ReplaceNode
            | Action::Control(Control::StartTimers | Control::Release(_) | Control::Repair(_)) => {
                self.pass(FAULT_SHOWN)?;
                let is_scripted = self.gates.is_holding() || are_election_timers_stopped();
                let is_over = |runner: &LessonRunner| is_scripted || runner.is_quiet();
                self.until(SHORT_WAIT.saturating_sub(FAULT_SHOWN), is_over).map(drop)
            }
            _ => Ok(()),
        }
    }
}
