//! Runs the recovery of `zonemq-operator` over HTTP and at the terminal, and deletes the folders of the nodes that it
//! has removed.

use std::time::Duration;

use ::http::StatusCode;
use anyhow::anyhow;
use tokio::time::{Instant, sleep};
use zonemq_admin::diagnosis::{
    Continued, Diagnosis, GroupState, NextStep, RecoveryPlan, RecoveryRequest, capitalized, group_name,
};
use zonemq_admin::prediction::names;
use zonemq_operator::{
    AdminRequest, Answer, CallError, Progress, RecoveryError, Session, Transport, answer, finish_recovery,
};

use crate::client::status::best_node;
use crate::client::view::View;
use crate::failure::Failure;
use crate::http::{forbidden, no_response};
use crate::operate::member::delete_node;
use crate::options::ClusterArgs;
use crate::terminal::confirmation::confirm;
use crate::terminal::diagnosis::print;
use crate::terminal::output::print_line;

/// How long to wait for a plan. The node asks all others, and may wait for a leader.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// A recovery at the terminal.
struct TerminalSession<'v> {
    view: &'v View,
    /// The URL of the node that plans and coordinates.
    node: String,
    is_confirmed: bool,
    began: Instant,
}

pub(super) async fn recover(
    operator: &ClusterArgs,
    view: &View,
    request: RecoveryRequest,
    is_confirmed: bool,
) -> Result<(), Failure> {
    let mut session = TerminalSession::of(view, is_confirmed).await?;
    let recovered = zonemq_operator::recover(&mut session, &request).await;
    let recovered = recovered.map_err(|error| failure(error, view))?;
    if recovered.was_needless {
        print_line!("There is nothing that a recovery could change.");
    } else if let Some(folder) = operator.local_folder()? {
        for node in &recovered.removed {
            delete_node(&folder, *node).await?;
        }
    }
    outcome(&recovered.diagnosis, view)
}

/// Recovers the groups that `zonemq recover NODE` has left without a majority. The operator has accepted the loss.
pub(super) async fn finish(view: &View) -> Result<(), Failure> {
    let recovered = finish_recovery(&mut TerminalSession::of(view, true).await?).await;
    let recovered = recovered.map_err(|error| failure(error, view))?;
    outcome(&recovered.diagnosis, view)
}

impl TerminalSession<'_> {
    async fn of(view: &View, is_confirmed: bool) -> Result<TerminalSession<'_>, Failure> {
        Ok(TerminalSession { view, node: best_node(view).await?.url(""), is_confirmed, began: Instant::now() })
    }
}

impl Transport for TerminalSession<'_> {
    type Error = Failure;

    async fn send(&mut self, request: &AdminRequest) -> Result<Answer, Failure> {
        let url = format!("{}{}", self.node, request.path);
        let client = self.view.client.with_timeout(RESPONSE_TIMEOUT);
        let response = client.send(request.method.clone(), &url, request.body()).await;
        let response = response.map_err(|error| no_response(&url, error))?;
        Ok(answer(response.status, &response.headers, response.text))
    }
}

impl Session for TerminalSession<'_> {
    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    async fn pause(&mut self, time: Duration) -> Result<(), Failure> {
        sleep(time).await;
        Ok(())
    }

    fn show(&mut self, progress: Progress<'_>) -> Result<(), Failure> {
        let lines = match progress {
            Progress::Planned(plan) => describe(plan),
            Progress::PlanChanged(plan) => [vec!["The plan has changed.".to_owned()], describe(plan)].concat(),
            Progress::StillFailing(why) => vec![format!("Still trying: {}.", why.join("; "))],
            Progress::Executing(_) | Progress::Executed(_) | Progress::Repeating(_) => Vec::new(),
        };
        for line in lines {
            print_line!("{line}");
        }
        Ok(())
    }

    fn confirm(&mut self) -> Result<bool, Failure> {
        Ok(self.is_confirmed || confirm()?)
    }
}

/// The sentence and the exit code of an error. After a timeout, it also shows the state of the cluster.
fn failure(error: RecoveryError<Failure>, view: &View) -> Failure {
    match error {
        RecoveryError::Call(CallError::Unanswered(failure)) | RecoveryError::Session(failure) => failure,
        RecoveryError::Call(CallError::Refused(refused)) => match refused.status {
            StatusCode::CONFLICT => Failure::Usage(refused.sentence),
            StatusCode::FORBIDDEN => forbidden(&refused.sentence),
            status => anyhow!("the node responds with {status}").into(),
        },
        RecoveryError::Call(CallError::Unreadable(error)) => error.into(),
        RecoveryError::NotLost(_) | RecoveryError::Declined | RecoveryError::ChangeDeclined => Failure::usage(error),
        RecoveryError::TimedOut { ref diagnosis, .. } => {
            print(diagnosis, view.endpoint());
            anyhow!("{error}").into()
        }
        // Exit code 2 would say that nothing was changed.
        RecoveryError::Interrupted(cause) => {
            let cause = RecoveryError::Session(failure(*cause, view));
            anyhow!("{}", RecoveryError::Interrupted(Box::new(cause))).into()
        }
    }
}

/// Describes which data the plan keeps, and which may be lost.
fn describe(plan: &RecoveryPlan) -> Vec<String> {
    let mut lines: Vec<String> = plan.continued.iter().map(|it| describe_group(it, &plan.diagnosis)).collect();
    if plan.continued.iter().any(|it| !it.how.is_empty) {
        lines.push(
            "What only other nodes had is lost, even if it was acknowledged: the latest messages may be missing, and \
             deleted ones may return."
                .to_owned(),
        );
    }
    if plan.continued.iter().any(|it| it.group == 0) {
        lines.push(
            "Access keys that were deleted last may return as well: check them with `zonemq keys list`.".to_owned(),
        );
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
    let Continued { group, node, missing_entries, given_up, how } = continued;
    let name = capitalized(&group_name(*group));
    let given_up = given_up.as_ref().map_or_else(String::new, |it| format!(" {it}"));
    if how.is_empty {
        return format!("{name} begins anew on n{node}. All its queues, topics and messages are lost.{given_up}");
    }
    let contents = diagnosis.groups.get(*group as usize).and_then(|it| it.affected.as_ref());
    let kept = contents.map_or_else(String::new, |it| format!(" (queues: {}, messages: {})", it.queues, it.messages));
    let missing = match missing_entries {
        0 => String::new(),
        count => format!(" At least {count} committed entries of its log are missing there."),
    };
    format!("{name} continues with the data of n{node}{kept}.{missing}{given_up}")
}

fn outcome(diagnosis: &Diagnosis, view: &View) -> Result<(), Failure> {
    let has_step = |matches_step: fn(&NextStep) -> bool| diagnosis.next_steps.iter().any(matches_step);
    if diagnosis.outages().next().is_some() || has_step(|it| matches!(it, NextStep::UseKey { .. })) {
        print(diagnosis, view.endpoint());
        return Err(anyhow!("not all groups serve requests").into());
    }
    print_line!("All groups serve requests.");
    let groups = &diagnosis.groups;
    if has_step(|it| matches!(it, NextStep::AddNodes { .. })) {
        print_line!("The cluster tolerates no further failure.");
        print(diagnosis, view.endpoint());
    } else if groups.iter().any(|it| it.state == GroupState::Degraded) {
        print_line!("Some of them have too few copies yet: `zonemq status` shows their progress, and what to do.");
    } else if groups.first().is_some_and(|own| own.members.all_voters().len() < 3) {
        print_line!("The cluster tolerates no further failure: add nodes until it has three zones.");
    }
    Ok(())
}
