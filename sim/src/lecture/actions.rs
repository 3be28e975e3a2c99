//! Carries out the action of a step on the simulated cluster.

use std::time::Duration;

use serde_json::json;
use zonemq_lessons::{Action, FaultStep, Step, Timing};
use zonemq_scenario::{Kind, Links, Target};
use zonemq_workload::CallError;

use super::client::Task;
use super::faults::{AWAITS_VOTE, HostFault};
use super::runner::{LessonRunner, SHORT_WAIT};
use crate::cluster::HostIndex;
use crate::joining::JoinRequest;
use crate::script::Scripted;

/// The length of a fault's step that expects nothing: enough for an election, and less than the lease of a leader.
const FAULT_SHOWN: Duration = Duration::from_millis(700);
/// How long machines have no power in a power failure.
const WITHOUT_POWER: Duration = Duration::from_millis(1500);
/// Time between a fault and the message that is sent "at the same moment".
const FAULT_LEAD: Duration = Duration::from_millis(5);

impl LessonRunner {
    /// The inner error says why the step had no effect, or why its request failed.
    pub(super) fn perform(&mut self, step: &Step) -> anyhow::Result<Result<(), String>> {
        let is_possible = match &step.act {
            Action::Fault { fault, .. } => self.inject(fault)?,
            Action::Restart { who } => {
                let hosts = self.resolve(who);
                self.faults.end(&mut self.cluster, |effect| {
                    effect.stopped().is_some_and(|host| hosts.contains(&host))
                });
                !hosts.is_empty()
            }
            Action::Reconnect { who } => {
                let hosts = self.resolve(who);
                self.faults.end(&mut self.cluster, |effect| {
                    let is_end =
                        |host: &HostIndex| effect.host == *host || effect.peer == Some(*host);
                    effect.is_of_links() && hosts.iter().any(is_end)
                });
                !hosts.is_empty()
            }
            Action::Heal => {
                self.faults.end(&mut self.cluster, |_| true);
                true
            }
            Action::Wait { millis } => self.pass(Duration::from_millis(*millis)).map(|()| true)?,
            Action::AddNode => {
                self.cluster
                    .join(self.cluster.new_zone(), JoinRequest::Stay);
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
                    return Ok(Err("no node can be replaced now.".to_owned()));
                };
                let change = Task::Change(
                    self.contacts(None)?.former.1,
                    json!({ "action": "replace", "node": old }),
                );
                if let Err(error) = self.ask(change)? {
                    return Ok(Err(format!("the change was rejected: {error}")));
                }
                self.notes.leaving = Some(old);
                true
            }
            _ => true,
        };
        if !is_possible {
            return Ok(Err(
                "no node has this role now, so nothing was done.".to_owned()
            ));
        }
        if step.act.queue().is_none() {
            return Ok(Ok(()));
        }
        let contacts = self.contacts(step.via)?;
        for (number, mute) in self.faults.active(|it| it.kind == Kind::LoseResponses) {
            // A connection needs answers as well. Only those to requests get lost.
            self.faults.suspend(number, &mut self.cluster);
            let _ = self.ask(Task::Connect(self.cluster.host(mute.host).api))?;
            self.faults.resume(number, &mut self.cluster);
        }
        Ok(self
            .ask(Task::Perform(step.act.clone(), contacts))?
            .map_err(|error| match error {
                CallError::Failed(why) => format!("the request failed: {why}"),
                CallError::Unknown(_) => format!("n{} gave no answer.", contacts.other.0),
            }))
    }

    /// The nodes of a target; none if no node has the role.
    fn resolve(&self, target: &Target) -> Vec<HostIndex> {
        let ids = match target {
            // These two also exist without a leader, and leave out nodes that a lesson has cut off or removed.
            Target::All => return self.members_since(self.now()),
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
            Timing::SwapSides => self
                .faults
                .end(&mut self.cluster, |it| it.kind == kind && it.peer.is_none()),
            Timing::Brief { machines } => {
                hosts.reverse();
                hosts.sort_by_key(|host| Some(*host) != self.cluster.leader());
                hosts.truncate(machines);
            }
        }
        let of_host = |host| {
            peers
                .iter()
                .map(move |&peer| HostFault { kind, host, peer })
        };
        let effects: Vec<HostFault> = hosts.into_iter().flat_map(of_host).collect();
        for effect in &effects {
            self.faults.begin(*effect, &mut self.cluster);
            if matches!(kind, Kind::Isolate | Kind::Kill) && effect.peer.is_none() {
                let id = self.cluster.host(effect.host).id;
                self.notes.behind.get_or_insert(id);
            }
        }
        if let Timing::Brief { .. } = fault.timing {
            self.pass(WITHOUT_POWER)?;
            self.faults
                .end(&mut self.cluster, |effect| effects.contains(&effect));
        }
        // A client notices nothing for a moment.
        self.pass(FAULT_LEAD)?;
        Ok(!effects.is_empty())
    }

    /// Lets the consequences of a step that expects nothing happen.
    pub(super) fn let_happen(&mut self, act: &Action) -> anyhow::Result<()> {
        match act {
            Action::Fault { send: None, .. } => self.pass(FAULT_SHOWN),
            Action::Heal
            | Action::Restart { .. }
            | Action::Reconnect { .. }
            | Action::AddNode
            | Action::ReplaceNode => {
                self.pass(FAULT_SHOWN)?;
                self.until(
                    SHORT_WAIT.saturating_sub(FAULT_SHOWN),
                    LessonRunner::is_quiet,
                )
                .map(drop)
            }
            _ => Ok(()),
        }
    }
}
