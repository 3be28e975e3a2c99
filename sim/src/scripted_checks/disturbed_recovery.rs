//! Another node fails while `zonemq recover` runs. If that node is only silent for a moment, the recovery must end all the
//! same. If it loses the data that the plan relied on, the folders with the last copies must not be deleted.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use rand::seq::SliceRandom;
use serde_json::json;
use zonemq_admin::diagnosis::RecoveryRequest;
use zonemq_admin::refusals::RefusalCode;
use zonemq_faults::{LinkRule, Passage};
use zonemq_operator::Progress;
use zonemq_raft::GroupId;

use super::operator::{Operator, sqs};
use super::recovery_session::recover;
use crate::cluster::HostIndex;
use crate::invariants::Invariants;
use crate::script::Scripted;
use crate::world::SimRandom;

/// After this time, no node remembers a leader that is gone.
const NOTICED_WITHIN: Duration = Duration::from_secs(6);
/// The silent node misses this many surveys, of a second each.
const MISSED_SURVEYS: u32 = 3;
/// With six nodes, this group has no node in common with the other queue group.
const GROUP: GroupId = GroupId(2);
const BODY: &str = "kept";

/// A queue group with one message, which has lost two of its three nodes.
struct Loss {
    queue: String,
    survivor: HostIndex,
    /// The nodes that are down and declared destroyed, although their disks are intact.
    declared: Vec<HostIndex>,
    /// A node of the other queue group.
    bystander: HostIndex,
    request: RecoveryRequest,
}

/// A node falls silent just before the first step. Returns the violations.
pub(super) fn check_silent_node(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 2, 2)?;
    let loss = Loss::begin(&mut operator, seed)?;
    let mut violations = operator.invariants.take_violations();
    let result = silence_a_node(&mut operator, &loss).context("recovery");
    // A recovery gives up voters, so the invariants begin anew when it has ended.
    operator.invariants = Invariants::default();
    let result = result.and_then(|()| loss.expect_message(&mut operator));
    violations.extend(operator.violations(result));
    Ok(violations)
}

/// The survivor loses its disk while the operator reads the plan. Returns the violations.
pub(super) fn check_lost_source(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 2, 2)?;
    let loss = Loss::begin(&mut operator, seed)?;
    let mut violations = operator.invariants.take_violations();
    let result = empty_the_survivor(&mut operator, &loss).context("recovery");
    // The cluster's own group may have needed a recovery too.
    operator.invariants = Invariants::default();
    violations.extend(operator.violations(result));
    Ok(violations)
}

fn silence_a_node(operator: &mut Operator, loss: &Loss) -> anyhow::Result<()> {
    let mut missed = 0;
    let recovered = recover(operator, loss.survivor, &loss.request, |operator, event| {
        match event {
            Progress::Executing(_) if missed == 0 => {
                operator.set_links(&[loss.bystander], LinkRule::passing(Passage::Held));
            }
            Progress::Repeating(refused) if refused.code == Some(RefusalCode::NotDeclared) => {
                missed += 1;
                if missed == MISSED_SURVEYS {
                    operator.set_links(&[loss.bystander], LinkRule::default());
                }
            }
            _ => {}
        }
        Ok(())
    });
    let recovered = recovered.map_err(|error| anyhow!("{error}"))?;
    ensure!(missed >= MISSED_SURVEYS, "the silence was not noticed");
    ensure!(recovered.removed == loss.request.destroyed, "only {:?} are removed", recovered.removed);
    operator.gone.extend(&loss.declared);
    // The command returns while the survivor may still be the only voter of its group.
    operator.settle()
}

fn empty_the_survivor(operator: &mut Operator, loss: &Loss) -> anyhow::Result<()> {
    let mut planned = BTreeSet::new();
    let node = operator.contact;
    let recovered = recover(operator, node, &loss.request, |operator, event| {
        let Progress::Planned(plan) = event else {
            return Ok(());
        };
        planned.clone_from(&plan.removed);
        operator.kill(&[loss.survivor]);
        operator.disk(loss.survivor).replace();
        operator.emptied.insert(loss.survivor);
        operator.cluster.restart(loss.survivor);
        operator.pass(NOTICED_WITHIN)
    });
    let recovered = recovered.map_err(|error| anyhow!("{error}"))?;
    let is_down = recovered.diagnosis.outages().any(|it| it.group == GROUP.0);
    ensure!(is_down, "the group serves without the declared nodes");
    let removed = recovered.removed;
    ensure!(planned == loss.request.destroyed, "the first plan removes {planned:?}");
    ensure!(
        removed.is_empty(),
        "it deletes the folders of the nodes {removed:?}, which have the last copies of a queue group"
    );
    Ok(())
}

impl Loss {
    fn begin(operator: &mut Operator, seed: u64) -> anyhow::Result<Loss> {
        let mut declared = operator.hosts_of(GROUP);
        let mut others: Vec<HostIndex> = operator.cluster.indexes().collect();
        others.retain(|it| !declared.contains(it));
        SimRandom::new(seed, "disturbed recovery").draw(|rng| {
            declared.shuffle(rng);
            others.shuffle(rng);
        });
        let survivor = declared.pop().context("the group has no voters")?;
        let bystander = *others.first().context("there is no other node")?;
        operator.contact = *others.last().context("there is no other node")?;

        let queue = operator.name_in(GROUP)?;
        operator.create_queue(&queue, &json!({}))?;
        operator.sqs("SendMessage", &queue, json!({"MessageBody": BODY}))?;
        operator.settle()?;
        operator.kill(&declared);
        operator.pass(NOTICED_WITHIN)?;
        let destroyed = declared.iter().map(|it| operator.cluster.host(*it).id);
        let request = RecoveryRequest { destroyed: destroyed.collect(), ..RecoveryRequest::default() };
        Ok(Loss { queue, survivor, declared, bystander, request })
    }

    fn expect_message(&self, operator: &mut Operator) -> anyhow::Result<()> {
        let input = json!({"WaitTimeSeconds": 20});
        let response = operator.until_served(|| sqs("ReceiveMessage", &self.queue, input.clone()))?;
        ensure!(response["Messages"][0]["Body"] == BODY, "no loss: the message has not arrived");
        Ok(())
    }
}
