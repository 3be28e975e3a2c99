//! Recovers the whole cluster through one of its nodes: shows the plan, asks for confirmation, and repeats the plan's
//! steps until all groups serve.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use http::StatusCode;
use zonemq_admin::diagnosis::{Diagnosis, RecoveryPlan, RecoveryRequest};
use zonemq_admin::refusals::RefusalCode;
use zonemq_bug_injection::{Bug, is_injected};

use crate::request::AdminRequest;
use crate::transport::{CallError, Refused, Transport, call};

/// The time limit for an accepted plan. It is enough to write a snapshot of many millions of messages twice.
const TIMEOUT: Duration = Duration::from_mins(2);
/// How long to wait for a settled first plan. After this time, nodes no longer name a leader that has died.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(5);
/// An accepted recovery waits this long for a silent node, which may be busy with the copies that it gets.
const SILENT_NODE_TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(300);
/// A step that fails this often in a row is reported, since it may need the operator.
const FAILURES_BEFORE_REPORT: u32 = 10;

/// The environment of a recovery: the node that coordinates it, a clock, and the operator who confirms it. Any error
/// ends the recovery.
pub trait Session: Transport {
    /// The time since any fixed moment.
    fn now(&self) -> Duration;

    /// Waits for this time.
    fn pause(&mut self, time: Duration) -> impl Future<Output = Result<(), Self::Error>>;

    /// Reports the progress to the operator.
    fn show(&mut self, progress: Progress<'_>) -> Result<(), Self::Error>;

    /// Whether the plan that was shown last is accepted.
    fn confirm(&mut self) -> Result<bool, Self::Error>;
}

/// An event of a recovery.
#[derive(Clone, Copy, Debug)]
pub enum Progress<'p> {
    /// The first plan.
    Planned(&'p RecoveryPlan),
    /// A plan with a source or a removal that no accepted plan had.
    PlanChanged(&'p RecoveryPlan),
    /// The node is about to be asked for the steps of this accepted plan.
    Executing(&'p RecoveryPlan),
    /// The node has taken the steps of this plan that were possible.
    Executed(&'p RecoveryPlan),
    /// Steps have failed many times in a row, most recently for these reasons.
    StillFailing(&'p [String]),
    /// A refused request is about to be repeated.
    Repeating(&'p Refused),
}

/// A recovery that has completed all possible steps. Groups without data may still be down.
#[derive(Debug)]
pub struct Recovered {
    /// The state of the cluster.
    pub diagnosis: Diagnosis,
    /// The nodes that are no longer members. Only their folders may be deleted.
    pub removed: BTreeSet<u64>,
    /// Whether there was nothing to do, so that no plan was shown.
    pub was_needless: bool,
}

/// Why a recovery has not ended. Nothing was changed, except with [`RecoveryError::Interrupted`].
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError<E> {
    /// A request has failed.
    #[error(transparent)]
    Call(#[from] CallError<E>),
    /// The [`Session`] could not pause, show or ask.
    #[error("{0}")]
    Session(E),
    /// A queue group that was to be abandoned is not lost, or does not exist.
    #[error("queue group {0} is not lost, or does not exist: leave it out of --abandon-group")]
    NotLost(u32),
    /// The first plan was not accepted.
    #[error("nothing was changed")]
    Declined,
    /// A later plan was not accepted.
    #[error("the changed plan was not accepted")]
    ChangeDeclined,
    /// Steps are left after two minutes.
    #[error("run the command again{}", failures.iter().flat_map(|why| ["; ", why.as_str()]).collect::<String>())]
    TimedOut {
        /// The state of the cluster.
        diagnosis: Box<Diagnosis>,
        /// Why the last steps have failed.
        failures: Vec<String>,
    },
    /// Any other error, after a step was requested.
    #[error("the recovery has begun, and has not ended: {}", .0.to_string())]
    Interrupted(Box<RecoveryError<E>>),
}

type Outcome<T, S> = Result<T, RecoveryError<<S as Transport>::Error>>;

/// Plans a recovery for the destroyed nodes and the abandoned groups of `request`, and carries it out if it is accepted.
/// It takes no step that was not shown.
pub async fn recover<S: Session>(session: &mut S, request: &RecoveryRequest) -> Outcome<Recovered, S> {
    let mut recovery = Recovery::new(session, request);
    let plan = recovery.first_plan().await?;
    let is_abandoned = |group: &&u32| {
        let mut continued = plan.continued.iter();
        continued.any(|it| it.group == **group && it.how.is_empty)
    };
    if let Some(group) = request.abandon_groups.iter().find(|it| !is_abandoned(it)) {
        return Err(RecoveryError::NotLost(*group));
    }
    if plan.continued.is_empty() && plan.removed.is_empty() {
        return Ok(Recovered { diagnosis: plan.diagnosis, removed: BTreeSet::new(), was_needless: true });
    }
    recovery.execute(&plan).await
}

/// Recovers the groups that a recovery from a named node has left without a majority. Unlike [`recover`], it also waits
/// for the groups if there is no step to take.
pub async fn finish_recovery<S: Session>(session: &mut S) -> Outcome<Recovered, S> {
    let mut recovery = Recovery::new(session, &RecoveryRequest::default());
    let plan = recovery.first_plan().await?;
    recovery.execute(&plan).await
}

/// Whether a group is led without a majority of voters that have its data. Voters that have just returned with empty disks
/// respond, and their leader does not notice at once that it has lost them.
fn may_lose_a_leader(diagnosis: &Diagnosis) -> bool {
    let mut serving = diagnosis.groups.iter().filter(|it| it.state.serves());
    serving.any(|it| !it.members.is_majority(|node| it.current.contains(&node)))
}

struct Recovery<'s, S> {
    session: &'s mut S,
    /// The request for a plan, which changes nothing.
    request: RecoveryRequest,
    has_begun: bool,
}

impl<'s, S: Session> Recovery<'s, S> {
    fn new(session: &'s mut S, request: &RecoveryRequest) -> Recovery<'s, S> {
        let request = RecoveryRequest { execute: false, shown: None, ..request.clone() };
        Recovery { session, request, has_begun: false }
    }

    fn show(&mut self, progress: Progress<'_>) -> Outcome<(), S> {
        self.session.show(progress).map_err(RecoveryError::Session)
    }

    async fn pause(&mut self) -> Outcome<(), S> {
        let paused = self.session.pause(PAUSE).await;
        paused.map_err(RecoveryError::Session)
    }

    async fn ask(&mut self, request: &AdminRequest) -> Result<RecoveryPlan, CallError<S::Error>> {
        call(self.session, request).await
    }

    /// Sends a request after the operator has accepted the plan. A refused request has changed nothing, so it is
    /// repeated for a while.
    async fn ask_with_retries(&mut self, request: &AdminRequest) -> Outcome<RecoveryPlan, S> {
        let deadline = self.session.now() + SILENT_NODE_TIMEOUT;
        loop {
            match self.ask(request).await {
                Err(CallError::Refused(refused))
                    if Self::is_retryable(&refused)
                        && self.session.now() < deadline
                        && !is_injected(Bug::RecoveryStopsHalfway) =>
                {
                    self.show(Progress::Repeating(&refused))?;
                    self.pause().await?;
                }
                result => return Ok(result?),
            }
        }
    }

    /// Whether a refusal is worth repeating. A node that was declared destroyed and responds must not be removed if it
    /// falls silent again.
    fn is_retryable(refused: &Refused) -> bool {
        let responds = refused.code == Some(RefusalCode::NodeResponds);
        let has_changed_nothing =
            matches!(refused.status, StatusCode::CONFLICT | StatusCode::FORBIDDEN | StatusCode::NOT_FOUND);
        has_changed_nothing && !responds
    }

    /// The plan, once the nodes have noticed what has happened.
    async fn first_plan(&mut self) -> Outcome<RecoveryPlan, S> {
        let deadline = self.session.now() + SETTLE_TIMEOUT;
        let request = AdminRequest::recovery(&self.request);
        loop {
            let plan = self.ask(&request).await?;
            let is_settled = plan.is_complete() && !may_lose_a_leader(&plan.diagnosis);
            if is_settled || self.session.now() >= deadline {
                return Ok(plan);
            }
            self.pause().await?;
        }
    }

    /// Shows the first plan, and carries it out if it is accepted.
    async fn execute(&mut self, first: &RecoveryPlan) -> Outcome<Recovered, S> {
        self.show(Progress::Planned(first))?;
        if !self.session.confirm().map_err(RecoveryError::Session)? {
            return Err(RecoveryError::Declined);
        }
        match self.repeat_steps(first).await {
            Err(error) if self.has_begun => Err(RecoveryError::Interrupted(Box::new(error))),
            result => result,
        }
    }

    /// Repeats the steps until none is left that can help.
    async fn repeat_steps(&mut self, first: &RecoveryPlan) -> Outcome<Recovered, S> {
        let mut shown = first.sources();
        let mut removed = first.removed.clone();
        let mut deadline = self.session.now() + TIMEOUT;
        let mut failures = Vec::new();
        let mut attempts = 0;
        let plan_request = AdminRequest::recovery(&self.request);
        loop {
            // The plan can change while the operator reads it, and after each step.
            let plan = self.ask_with_retries(&plan_request).await?;
            if plan.is_done() {
                if !plan.without_data.is_empty() && !is_injected(Bug::RecoveryDeletesLastCopy) {
                    // The silent nodes are still members, and their folders may hold the last copies of a group.
                    removed.retain(|node| !plan.diagnosis.silent.contains(node));
                }
                return Ok(Recovered { diagnosis: plan.diagnosis, removed, was_needless: false });
            }
            if !plan.sources().is_subset(&shown) || !plan.removed.is_subset(&removed) {
                self.show(Progress::PlanChanged(&plan))?;
                if !self.session.confirm().unwrap_or(false) {
                    return Err(RecoveryError::ChangeDeclined);
                }
                shown.extend(plan.sources());
                removed.extend(&plan.removed);
                deadline = self.session.now() + TIMEOUT;
                continue;
            }
            if self.session.now() >= deadline {
                return Err(RecoveryError::TimedOut { diagnosis: Box::new(plan.diagnosis), failures });
            }
            failures = self.take_step(&plan, &shown).await?;
            attempts = if failures.is_empty() { 0 } else { attempts + 1 };
            if attempts == FAILURES_BEFORE_REPORT {
                self.show(Progress::StillFailing(&failures))?;
            }
            self.pause().await?;
        }
    }

    /// Lets the node take the steps that are possible now, if their sources were `shown`. Returns why some have failed.
    async fn take_step(&mut self, plan: &RecoveryPlan, shown: &BTreeSet<(u32, u64)>) -> Outcome<Vec<String>, S> {
        let step = AdminRequest::recovery(&RecoveryRequest {
            execute: true,
            shown: Some(shown.clone()),
            ..self.request.clone()
        });
        self.show(Progress::Executing(plan))?;
        self.has_begun = true;
        let executed = self.ask_with_retries(&step).await?;
        if executed.sources().is_subset(shown) {
            self.show(Progress::Executed(&executed))?;
        }
        Ok(executed.failures)
    }
}
