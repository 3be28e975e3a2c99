//! Carries out the action of a step on the simulated cluster.

use std::time::Duration;

use serde_json::json;
use zonemq_lessons::{Action, Fault, Step, Target};
use zonemq_workload::CallError;

use super::client::Task;
use super::faults::{Effect, lose_answers};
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
        let is_possible = match step.act {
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
                self.faults.end(&mut self.cluster, |effect| match effect {
                    Effect::Isolated(host) | Effect::Mute(host) => hosts.contains(&host),
                    Effect::Cut(one, other) => hosts.contains(&one) || hosts.contains(&other),
                    _ => false,
                });
                !hosts.is_empty()
            }
            Action::Heal => {
                self.faults.end(&mut self.cluster, |_| true);
                true
            }
            Action::Wait { millis } => self.pass(Duration::from_millis(millis)).map(|()| true)?,
            Action::AddNode => {
                self.cluster
                    .join(self.cluster.new_zone(), JoinRequest::Stay);
                self.faults.apply(&self.cluster);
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
        for effect in self.faults.active().collect::<Vec<_>>() {
            if let Effect::Mute(host) = effect {
                // A connection needs answers as well. Only those to requests get lost.
                lose_answers(host, false, &self.cluster);
                let _ = self.ask(Task::Connect(self.cluster.host(host).api))?;
                lose_answers(host, true, &self.cluster);
            }
        }
        Ok(self
            .ask(Task::Perform(step.act.clone(), contacts))?
            .map_err(|error| match error {
                CallError::Failed(why) => format!("the request failed: {why}"),
                CallError::Unknown(_) => format!("n{} gave no answer.", contacts.other.0),
            }))
    }

    /// The nodes of a target; none if no node has the role.
    fn resolve(&self, who: Target) -> Vec<HostIndex> {
        match who {
            Target::Leader => self.cluster.leader().into_iter().collect(),
            Target::Follower => self.cluster.hosts_of(
                self.followers()
                    .first()
                    .map(std::slice::from_ref)
                    .unwrap_or_default(),
            ),
            Target::Node(id) => self.cluster.hosts_of(&[id]),
            Target::All => self.members_since(self.now()),
        }
    }

    /// Returns whether the fault had a target.
    fn inject(&mut self, fault: Fault) -> anyhow::Result<bool> {
        let each = |who, effect: fn(HostIndex) -> Effect| {
            self.resolve(who).into_iter().map(effect).collect()
        };
        let effects: Vec<Effect> = match fault {
            Fault::Kill { who } => each(who, Effect::Crashed),
            Fault::Isolate { who } => each(who, Effect::Isolated),
            Fault::CutPower { who } => each(who, Effect::Dark),
            Fault::CutPowerAfterVote { who } => each(who, Effect::AwaitsVote),
            Fault::SwapSides => each(Target::Leader, Effect::Isolated),
            Fault::LoseResponses => each(Target::Leader, Effect::Mute),
            Fault::Cut { one, other } => {
                let ends = |one| {
                    self.resolve(other)
                        .into_iter()
                        .map(move |other| Effect::Cut(one, other))
                };
                self.resolve(one).into_iter().flat_map(ends).collect()
            }
            Fault::PowerFailure { machines } => {
                let mut hosts = self.resolve(Target::Leader);
                hosts.extend(
                    self.resolve(Target::All)
                        .into_iter()
                        .rev()
                        .filter(|host| Some(*host) != self.cluster.leader()),
                );
                hosts.into_iter().take(machines).map(Effect::Dark).collect()
            }
        };
        if fault == Fault::SwapSides {
            self.faults.end(&mut self.cluster, |effect| {
                matches!(effect, Effect::Isolated(_))
            });
        }
        for effect in &effects {
            self.faults.begin(*effect, &mut self.cluster);
            if let Effect::Isolated(host) | Effect::Crashed(host) = effect {
                self.notes.behind.get_or_insert(self.cluster.host(*host).id);
            }
        }
        if let Fault::PowerFailure { .. } = fault {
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
