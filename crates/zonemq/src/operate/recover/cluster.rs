//! Recovers the whole cluster through one of its nodes: shows the plan, asks, and repeats its steps until all groups serve.

use std::collections::BTreeSet;
use std::time::Duration;

use ::http::{Method, StatusCode};
use anyhow::anyhow;
use tokio::time::{Instant, sleep};
use zonemq_admin::diagnosis::{
    Continued, Diagnosis, GroupState, NextStep, RecoveryPlan, RecoveryRefused, RecoveryRequest,
    capitalized, group_name,
};
use zonemq_admin::prediction::names;

use crate::client::status::best_node;
use crate::client::view::View;
use crate::failure::Failure;
use crate::http::{forbidden, no_response};
use crate::operate::member::delete_node;
use crate::options::ClusterArgs;
use crate::terminal::confirmation::confirm;
use crate::terminal::diagnosis::print;
use crate::terminal::output::print_line;

/// The node asks all others, and may wait for a leader.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// A snapshot of many millions of messages is written twice in this time.
const TIMEOUT: Duration = Duration::from_mins(2);
/// After this time, nodes no longer name a leader that has died.
const UNKNOWN_FOR: Duration = Duration::from_secs(5);
/// An accepted recovery waits this long for a silent node, which may be busy with the copies that it gets.
const SILENT_FOR: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(300);
/// A step that fails so often in a row is reported, since it may need the operator.
const LASTING_FAILURE: u32 = 10;

/// The node that plans and coordinates.
struct Coordinator<'v> {
    view: &'v View,
    url: String,
}

pub(super) async fn recover(
    operator: &ClusterArgs,
    view: &View,
    request: RecoveryRequest,
    is_confirmed: bool,
) -> Result<(), Failure> {
    let coordinator = Coordinator::of(view).await?;
    let plan = coordinator.first_plan(&request).await?;
    let is_abandoned = |group: &&u32| {
        plan.continued
            .iter()
            .any(|it| it.group == **group && it.how.is_empty)
    };
    if let Some(group) = request.abandon_groups.iter().find(|it| !is_abandoned(it)) {
        let why = format!(
            "queue group {group} is not lost, or does not exist: leave it out of --abandon-group"
        );
        return Err(Failure::Usage(why));
    }
    if plan.continued.is_empty() && plan.removed.is_empty() {
        print_line!("There is nothing that a recovery could change.");
        return outcome(&plan.diagnosis, view);
    }
    if !approve(&plan, is_confirmed)? {
        return Err(Failure::usage("nothing was changed"));
    }
    let (diagnosis, removed) = coordinator.execute(request, &plan, is_confirmed).await?;
    if let Some(folder) = operator.local_folder()? {
        for node in &removed {
            delete_node(&folder, *node).await?;
        }
    }
    outcome(&diagnosis, view)
}

/// Shows a plan. Returns whether the operator accepts it.
fn approve(plan: &RecoveryPlan, is_confirmed: bool) -> Result<bool, Failure> {
    for line in describe(plan) {
        print_line!("{line}");
    }
    Ok(is_confirmed || confirm()?)
}

/// Recovers the groups that `zonemq recover NODE` has left without a majority. The operator has accepted the loss.
pub(super) async fn finish(view: &View) -> Result<(), Failure> {
    let (coordinator, request) = (Coordinator::of(view).await?, RecoveryRequest::default());
    let plan = coordinator.first_plan(&request).await?;
    approve(&plan, true)?;
    let (diagnosis, _) = coordinator.execute(request, &plan, true).await?;
    outcome(&diagnosis, view)
}

impl Coordinator<'_> {
    async fn of(view: &View) -> Result<Coordinator<'_>, Failure> {
        let url = best_node(view).await?.url("/admin/recovery");
        Ok(Coordinator { view, url })
    }

    async fn ask(&self, request: &RecoveryRequest) -> Result<RecoveryPlan, Failure> {
        let json = serde_json::json!(request).to_string();
        let client = self.view.client.with_timeout(RESPONSE_TIMEOUT);
        let response = client.send(Method::POST, &self.url, json).await;
        let response = response.map_err(|error| no_response(&self.url, error))?;
        match response.status {
            StatusCode::CONFLICT => Err(Failure::Usage(response.message())),
            StatusCode::FORBIDDEN => Err(forbidden(&response.message())),
            StatusCode::NOT_FOUND => Err(Failure::usage(
                "the node runs an earlier release: name the node whose data to keep, as in `zonemq recover n1`",
            )),
            _ => {
                let mut plan: RecoveryPlan = response.json()?;
                plan.diagnosis.next_steps.append(&mut plan.further_steps);
                Ok(plan)
            }
        }
    }

    /// The same after the operator has accepted. A refused request has changed nothing, so it is repeated for a while.
    async fn ask_again(&self, request: &RecoveryRequest) -> Result<RecoveryPlan, Failure> {
        let until = Instant::now() + SILENT_FOR;
        // A node that was declared destroyed and responds must not be removed if it falls silent again.
        let is_final = |why: &str| {
            let mut refusals = (request.destroyed.iter()).map(|it| RecoveryRefused::Responds(*it));
            refusals.any(|it| why.contains(&it.to_string()))
        };
        loop {
            match self.ask(request).await {
                Err(Failure::Usage(why)) if !is_final(&why) && Instant::now() < until => {
                    sleep(PAUSE).await;
                }
                result => return result,
            }
        }
    }

    /// The plan, once the nodes have noticed what has happened.
    async fn first_plan(&self, request: &RecoveryRequest) -> Result<RecoveryPlan, Failure> {
        let until = Instant::now() + UNKNOWN_FOR;
        loop {
            let plan = self.ask(request).await?;
            if plan.is_complete() || Instant::now() >= until {
                return Ok(plan);
            }
            sleep(PAUSE).await;
        }
    }

    /// Repeats the steps until none is left that can help. Returns the state of the cluster, and the removed nodes.
    async fn execute(
        &self,
        request: RecoveryRequest,
        shown: &RecoveryPlan,
        is_confirmed: bool,
    ) -> Result<(Diagnosis, BTreeSet<u64>), Failure> {
        let mut has_begun = false;
        let executed = self
            .repeat_steps(request, shown, is_confirmed, &mut has_begun)
            .await;
        executed.map_err(|failure| match failure {
            // Exit code 2 would say that nothing was changed.
            _ if has_begun => {
                anyhow!("the recovery has begun, and has not ended: {failure}").into()
            }
            failure => failure,
        })
    }

    async fn repeat_steps(
        &self,
        request: RecoveryRequest,
        first: &RecoveryPlan,
        is_confirmed: bool,
        has_begun: &mut bool,
    ) -> Result<(Diagnosis, BTreeSet<u64>), Failure> {
        let (mut shown, mut removed) = (first.sources(), first.removed.clone());
        let mut until = Instant::now() + TIMEOUT;
        let (mut failures, mut attempts) = (Vec::new(), 0);
        loop {
            // The plan can change while the operator reads it, and after each step.
            let plan = self.ask_again(&request).await?;
            if plan.is_done() {
                if !plan.without_data.is_empty() {
                    // These are still members, and their folders may hold the last copies of a group.
                    removed.retain(|node| !plan.diagnosis.silent.contains(node));
                }
                return Ok((plan.diagnosis, removed));
            }
            if !plan.sources().is_subset(&shown) || !plan.removed.is_subset(&removed) {
                print_line!("The plan has changed.");
                if !approve(&plan, is_confirmed).unwrap_or(false) {
                    return Err(Failure::usage("the changed plan was not accepted"));
                }
                shown.extend(plan.sources());
                removed.extend(&plan.removed);
                until = Instant::now() + TIMEOUT;
                continue;
            }
            if Instant::now() >= until {
                print(&plan.diagnosis, self.view.endpoint());
                let failures: String = failures
                    .iter()
                    .flat_map(|why: &String| ["; ", why])
                    .collect();
                return Err(anyhow!("run the command again{failures}").into());
            }
            let step = RecoveryRequest {
                execute: true,
                shown: plan.checks_shown.then(|| shown.clone()),
                ..request.clone()
            };
            *has_begun = true;
            failures = self.ask_again(&step).await?.failures;
            attempts = if failures.is_empty() { 0 } else { attempts + 1 };
            if attempts == LASTING_FAILURE {
                print_line!("Still trying: {}.", failures.join("; "));
            }
            sleep(PAUSE).await;
        }
    }
}

/// What will be kept, and what may be lost.
fn describe(plan: &RecoveryPlan) -> Vec<String> {
    let mut lines: Vec<String> = plan
        .continued
        .iter()
        .map(|it| describe_group(it, &plan.diagnosis))
        .collect();
    if plan.continued.iter().any(|it| !it.how.is_empty) {
        lines.push(
            "What only other nodes had is lost, even if it was acknowledged: the latest messages may be missing, and \
             deleted ones may return."
                .to_owned(),
        );
    }
    if plan.continued.iter().any(|it| it.group == 0) {
        lines.push("Access keys that were deleted last may return as well: check them with `zonemq keys list`.".to_owned());
    }
    lines.extend(plan.without_data.iter().map(|group| {
        format!("Queue group {group} stays down, because no node that responds has its data. Until it is restored or abandoned, no node is removed.")
    }));
    if !plan.removed.is_empty() {
        lines.push(format!(
            "Removed from the cluster for good: {}. Never start them with their old data.",
            names(&plan.removed)
        ));
    }
    lines
}

fn describe_group(continued: &Continued, diagnosis: &Diagnosis) -> String {
    let Continued {
        group,
        node,
        missing_entries,
        given_up,
        how,
    } = continued;
    let name = capitalized(&group_name(*group));
    let given_up = given_up
        .as_ref()
        .map_or_else(String::new, |it| format!(" {it}"));
    if how.is_empty {
        return format!(
            "{name} begins anew on n{node}. All its queues, topics and messages are lost.{given_up}"
        );
    }
    let contents = diagnosis
        .groups
        .get(*group as usize)
        .and_then(|it| it.affected.as_ref());
    let kept = contents.map_or_else(String::new, |it| {
        format!(" (queues: {}, messages: {})", it.queues, it.messages)
    });
    let missing = match missing_entries {
        0 => String::new(),
        count => format!(" At least {count} committed entries of its log are missing there."),
    };
    format!("{name} continues with the data of n{node}{kept}.{missing}{given_up}")
}

fn outcome(diagnosis: &Diagnosis, view: &View) -> Result<(), Failure> {
    let has_step = |is_it: fn(&NextStep) -> bool| diagnosis.next_steps.iter().any(is_it);
    if diagnosis.outages().next().is_some() || has_step(|it| matches!(it, NextStep::UseKey { .. }))
    {
        print(diagnosis, view.endpoint());
        return Err(anyhow!("not all groups serve requests").into());
    }
    print_line!("All groups serve requests.");
    let groups = &diagnosis.groups;
    if has_step(|it| matches!(it, NextStep::AddNodes { .. })) {
        print_line!("The cluster tolerates no further failure.");
        print(diagnosis, view.endpoint());
    } else if groups.iter().any(|it| it.state == GroupState::Degraded) {
        print_line!(
            "Some of them have too few copies yet: `zonemq status` shows their progress, and what to do."
        );
    } else if groups
        .first()
        .is_some_and(|own| own.members.all_voters().len() < 3)
    {
        print_line!(
            "The cluster tolerates no further failure: add nodes until it has three zones."
        );
    }
    Ok(())
}
