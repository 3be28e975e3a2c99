//! Does what the diagnosis says, with the requests and the procedures of the commands.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{anyhow, bail, ensure};
use zonemq_admin::diagnosis::{NextStep, RecoveryPlan, RecoveryRequest};
use zonemq_admin::refusals::RefusalCode;
use zonemq_admin::requests::MemberChange;
use zonemq_node::{ZoneRisk, zone_risk};
use zonemq_operator::{AdminRequest, CallError, Progress, RecoveryError};
use zonemq_raft::GroupId;

use super::{Outage, ZONES};
use crate::script::Scripted;
use crate::scripted_checks::operator::{Operator, Request};
use crate::scripted_checks::recovery_session::recover;

/// The time limit for all advised steps together.
const WHOLE_WITHIN: Duration = Duration::from_mins(3);
/// The time limit for one recovery.
const RECOVERED_WITHIN: Duration = Duration::from_secs(30);

impl Outage {
    pub(super) fn follow_until_whole(&mut self) -> anyhow::Result<()> {
        let end = self.operator.now() + WHOLE_WITHIN;
        while self.follow_one_step()? || !self.operator.is_settled() || self.crowded_group().is_some() {
            if self.operator.now() > end {
                let diagnosis = self.diagnose()?;
                let cluster = &self.operator.cluster;
                let groups: Vec<String> = diagnosis.groups.iter().map(ToString::to_string).collect();
                let unsettled = cluster.unsettled_queue_group(&self.operator.gone);
                let unsettled = unsettled.or_else(|| self.crowded_group());
                bail!("the cluster is not whole: {groups:?}; {unsettled:?}; {}", cluster.describe_positions());
            }
            self.operator.pass(Duration::from_secs(1))?;
        }
        self.operator.contact = self.best_node()?;
        Ok(())
    }

    /// Describes a group that has most of its votes in a minority of its zones.
    fn crowded_group(&self) -> Option<String> {
        let operator = &self.operator;
        operator.groups().into_iter().find_map(|group| {
            let mut voters = operator.hosts_of(group);
            // After a recovery, a new node can have the id of a destroyed one.
            voters.retain(|it| !operator.gone.contains(it));
            let risk = zone_risk(voters.iter().map(|it| operator.cluster.host(*it).zone.as_str()))?;
            matches!(risk, ZoneRisk::Crowded { .. }).then(|| format!("group {}: {risk}", group.0))
        })
    }

    /// Takes the first step that the diagnosis advises. Returns `false` if it advises none.
    pub(super) fn follow_one_step(&mut self) -> anyhow::Result<bool> {
        let Some(step) = self.diagnose()?.next_steps.into_iter().next() else {
            return Ok(false);
        };
        if step != NextStep::Wait {
            self.note(&step.to_string());
        }
        match step {
            NextStep::Wait => {}
            NextStep::Stop { nodes } => self.stop(&nodes),
            NextStep::Replace { node, add_in_zone } => {
                self.ensure_destroyed(node)?;
                if let Some(zone) = add_in_zone {
                    self.operator.add_node(&zone)?;
                    self.operator.pass(Duration::from_secs(1))?;
                }
                let replace = Request::Admin(AdminRequest::change_members(&MemberChange::Replace { node }));
                if let Err(refusal) = self.operator.ask(self.best_node()?, replace)? {
                    self.note(&format!("refused: {refusal}"));
                }
            }
            NextStep::Recover { silent, without_data } => {
                let mut request =
                    RecoveryRequest { destroyed: silent, abandon_groups: without_data, ..RecoveryRequest::default() };
                // The log of a survivor can name further nodes, which it learns of during the recovery.
                while let Some(silent) = self.recover(&request)? {
                    request.destroyed = silent;
                }
            }
            NextStep::AddNodes { .. } => {
                let cluster = &self.operator.cluster;
                let is_free = |zone: &&str| !cluster.hosts.iter().any(|it| it.is_up && it.zone == *zone);
                self.operator.add_node(ZONES.into_iter().find(is_free).unwrap_or(ZONES[0]))?;
                self.operator.pass(Duration::from_secs(1))?;
            }
            NextStep::FreeSpace
            | NextStep::Restore
            | NextStep::Separate { .. }
            | NextStep::UseKey { .. }
            | NextStep::Investigate { .. } => bail!("the advice does not fit: {step}"),
        }
        Ok(true)
    }

    pub(super) fn stop(&mut self, nodes: &BTreeSet<u64>) {
        for host in self.operator.cluster.hosts_of(&nodes.iter().copied().collect::<Vec<_>>()) {
            self.wipe(host);
            self.operator.gone.insert(host);
        }
    }

    fn ensure_destroyed(&self, node: u64) -> anyhow::Result<()> {
        let hosts = self.operator.cluster.hosts_of(&[node]);
        ensure!(hosts.iter().all(|host| self.operator.gone.contains(host)), "n{node} runs, and is said to be silent");
        Ok(())
    }

    /// Runs `zonemq recover`. Returns the silent nodes if it is refused because they include further ones.
    fn recover(&mut self, request: &RecoveryRequest) -> anyhow::Result<Option<BTreeSet<u64>>> {
        request.destroyed.iter().try_for_each(|node| self.ensure_destroyed(*node))?;
        let node = self.best_node()?;
        let end = self.operator.now() + RECOVERED_WITHIN;
        let mut continued_groups = BTreeSet::new();
        let recovered = recover(self, node, request, |outage, progress| {
            match progress {
                Progress::Planned(plan) => outage.prepare_recovery(plan)?,
                Progress::PlanChanged(_) => outage.note("the plan has changed"),
                Progress::Executing(plan) => {
                    let is_in_time = outage.operator.now() < end;
                    ensure!(is_in_time, "the recovery does not end: {plan:?}");
                    outage.note_plan(plan, request);
                }
                Progress::Executed(plan) => {
                    for continued in &plan.continued {
                        let group = GroupId(continued.group);
                        continued_groups.insert(group);
                        outage.ledger.note_recovery(group, continued.how.is_empty);
                    }
                }
                Progress::StillFailing(_) | Progress::Repeating(_) => {}
            }
            Ok(())
        });
        let recovered = match recovered {
            Ok(recovered) => recovered,
            Err(error) => {
                let silent = undeclared(&error).filter(|it| !it.is_subset(&request.destroyed));
                let silent = silent.ok_or_else(|| anyhow!("{error}"))?;
                self.note(&format!("refused: {error}"));
                return Ok(Some(silent.clone()));
            }
        };
        ensure!(
            recovered.removed.is_subset(&request.destroyed),
            "the folders of the nodes {:?} are deleted",
            recovered.removed
        );
        self.take_invariants();
        for group in continued_groups {
            self.operator.invariants.forget(group);
        }
        self.note("the recovery has ended");
        self.application.restart(&self.operator, node);
        Ok(None)
    }

    /// Checks the first plan, and resets the invariants of the groups that the recovery may change.
    fn prepare_recovery(&mut self, plan: &RecoveryPlan) -> anyhow::Result<()> {
        self.check_plan(plan)?;
        self.take_invariants();
        // A plan can grow while it is executed, but only by groups that do not work.
        let replicas = self.operator.cluster.replicas();
        for group in self.operator.groups() {
            let mut group_replicas = replicas.iter().filter(|(_, it)| it.id() == group);
            if !group_replicas.any(|(_, it)| it.status().hears_majority == Some(true)) {
                self.operator.invariants.forget(group);
            }
        }
        Ok(())
    }

    /// Records which violations the execution of this plan excuses from now on.
    fn note_plan(&mut self, plan: &RecoveryPlan, request: &RecoveryRequest) {
        if plan.continued.iter().any(|it| it.how.is_empty) {
            // The group begins without the votes of former replicas.
            self.operator.emptied.extend(self.operator.cluster.indexes());
        }
        let cluster = &self.operator.cluster;
        let recoveries = &mut self.recoveries;
        let mut known = request.destroyed.clone();
        for (_, replica) in cluster.replicas() {
            let members = replica.members().all();
            if members.iter().any(|it| request.destroyed.contains(it)) {
                recoveries.shrunk.insert(replica.id());
            }
            known.extend(members);
        }
        for group in plan.continued.iter().map(|it| GroupId(it.group)) {
            recoveries.continued.insert(group);
            if group == GroupId::CLUSTER {
                let gone = self.operator.gone.iter().map(|it| cluster.host(*it).id);
                recoveries.forgotten_ids.extend(gone.filter(|id| Some(id) > known.last()));
            }
        }
    }
}

impl AsRef<Operator> for Outage {
    fn as_ref(&self) -> &Operator {
        &self.operator
    }
}

impl AsMut<Operator> for Outage {
    fn as_mut(&mut self) -> &mut Operator {
        &mut self.operator
    }
}

/// The silent nodes, if a recovery was refused because not all of them were declared destroyed.
fn undeclared(error: &RecoveryError<anyhow::Error>) -> Option<&BTreeSet<u64>> {
    match error {
        RecoveryError::Interrupted(cause) => undeclared(cause),
        RecoveryError::Call(CallError::Refused(refused)) if refused.code == Some(RefusalCode::NotDeclared) => {
            Some(&refused.nodes)
        }
        _ => None,
    }
}
