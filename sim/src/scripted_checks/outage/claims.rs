//! Compares what the diagnosis, `/health` and the metrics claim with what the simulator knows. Claims are checked only
//! once the nodes had time to notice the last failure.

use std::time::Duration;

use anyhow::Context;
use zonemq_admin::diagnosis::{Diagnosis, GroupDiagnosis, GroupState, RecoveryPlan, diagnose};
use zonemq_admin::responses::Status;
use zonemq_operator::AdminRequest;
use zonemq_raft::{CopyState, GroupId};

use super::{Outage, ledger};
use crate::cluster::HostIndex;
use crate::script::Scripted;
use crate::scripted_checks::operator::Request;

impl Outage {
    /// Makes a diagnosis as `zonemq status` does, and checks it.
    pub(super) fn diagnose(&mut self) -> anyhow::Result<Diagnosis> {
        let requests: Vec<_> =
            self.reachable().map(|host| self.operator.begin(host, Request::Admin(AdminRequest::status()))).collect();
        let mut statuses: Vec<Status> = Vec::new();
        for pending in requests {
            if let Ok(response) = self.operator.finish(pending)? {
                let text = response.as_str().context("a response is text")?;
                statuses.push(serde_json::from_str(text)?);
            }
        }
        let diagnosis = diagnose(&statuses);
        for group in &diagnosis.groups {
            if !self.is_true(group) {
                self.violations.push(format!("diagnosis: it is false that {group}"));
            }
        }
        Ok(diagnosis)
    }

    fn reachable(&self) -> impl Iterator<Item = HostIndex> {
        let running = self.operator.cluster.running();
        running.filter(|host| !self.cut_off.contains(host))
    }

    /// The state of the replica on a node that can be reached.
    fn copy_state(&self, node: u64, group: GroupId) -> Option<CopyState> {
        let cluster = &self.operator.cluster;
        let host = self.reachable().find(|host| cluster.host(*host).id == node)?;
        Some(cluster.replica(host, group)?.status().copy)
    }

    fn is_true(&self, claim: &GroupDiagnosis) -> bool {
        let group = GroupId(claim.group);
        let follows = |node| self.copy_state(node, group).is_some_and(|copy| copy != CopyState::Empty);
        match claim.state {
            GroupState::Available => claim
                .members
                .all_voters()
                .into_iter()
                .all(|node| self.copy_state(node, group) == Some(CopyState::Complete)),
            GroupState::Degraded => claim.members.is_majority(follows),
            GroupState::WithoutMajority => ledger::longest_log(&self.operator, group).1 > 0,
            GroupState::Lost => ledger::longest_log(&self.operator, group).1 == 0,
            GroupState::Unknown => true,
        }
    }

    /// Checks that a plan recovers only groups that would not come back by themselves.
    pub(super) fn check_plan(&mut self, plan: &RecoveryPlan) -> anyhow::Result<()> {
        self.operator.pass(Duration::from_secs(2))?;
        let later = self.diagnose()?;
        for group in plan.continued.iter().filter_map(|it| later.groups.get(it.group as usize)) {
            if group.state.serves() {
                self.violations.push(format!("diagnosis: a recovery was planned, but {group}"));
            }
        }
        Ok(())
    }

    /// `/health` and the metrics must agree with the diagnosis. A change of a leader can begin and end between two
    /// diagnoses, so only a difference that lasts is certain.
    pub(super) fn check_tools(&mut self) -> anyhow::Result<()> {
        if !self.differences_of_tools()?.is_empty() {
            self.operator.pass(Duration::from_secs(1))?;
            let differences = self.differences_of_tools()?;
            self.violations.extend(differences);
        }
        Ok(())
    }

    /// Describes where `/health` and the metrics differ from the diagnosis. Returns nothing if the diagnosis changes
    /// meanwhile.
    fn differences_of_tools(&mut self) -> anyhow::Result<Vec<String>> {
        let mut differences = Vec::new();
        let serving = |it: &Diagnosis| -> Vec<bool> { it.groups.iter().map(|group| group.state.serves()).collect() };
        let before = serving(&self.diagnose()?);
        let host = self.best_node()?;
        let get = |path| Request::Admin(AdminRequest::get(path));
        let metrics = self.operator.ask(host, get("/metrics"))??;
        let is_healthy = self.operator.ask(host, get("/health"))?.is_ok();
        if serving(&self.diagnose()?) != before {
            return Ok(differences);
        }
        let name = self.name(host);
        let metrics = metrics.as_str().context("a response is text")?;
        if is_healthy && !before.contains(&true) {
            differences.push(format!("health: {name} is healthy, although no group serves"));
        }
        for (group, serves) in before.into_iter().enumerate() {
            let has_state =
                |state| metrics.contains(&format!("zonemq_group_state{{group=\"{group}\",state=\"{state}\"}} 1"));
            if (has_state("available") || has_state("degraded")) != serves {
                differences.push(format!("metrics: {name} disagrees with the diagnosis of group {group}"));
            }
        }
        Ok(differences)
    }
}
