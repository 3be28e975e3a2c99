//! Injects the faults of a scenario at their times, and records the results.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::sleep;
use zonemq_history::event::EventKind;
use zonemq_report::FaultHits;
use zonemq_scenario::{Kind, NO_DURATION, Scenario, plan};
use zonemq_workload::{Recorder, Seeded};

use super::steps;
use super::test_cluster::TestCluster;
use crate::failure::Failure;
use crate::lab::fault::{self, InjectedFault, Injection, Workarounds};
use crate::options::DurationArg;

/// A command with the fault that it belongs to.
#[derive(Debug)]
struct ScheduledStep {
    /// Number of the fault in the plan.
    number: usize,
    kind: Kind,
    at: Duration,
    lasts: Duration,
    action: Action,
}

#[derive(Debug)]
enum Action {
    Inject(Injection),
    /// A fault of workers, with its description. It is only printed, because the workers follow the plan by themselves.
    Announce(String),
}

/// A command that was executed.
#[derive(Debug)]
pub(crate) struct ExecutedStep {
    pub(crate) number: usize,
    pub(crate) kind: Kind,
    /// When the command should have begun.
    pub(crate) planned_at: Duration,
    /// When the command was executed.
    pub(crate) at: Duration,
    pub(crate) lasts: Duration,
    /// The injected fault, or the reason why there is none.
    pub(crate) done: Result<InjectedFault, String>,
}

impl ExecutedStep {
    /// Describes the step in one line.
    pub(crate) fn describe(&self) -> String {
        match &self.done {
            Ok(injected) => {
                let lasts = self.lasts.as_secs_f64();
                format!("[{}] {} for {lasts:.2} s", self.number, injected.description)
            }
            Err(why) => format!("[{}] {} was not possible: {why}", self.number, self.kind),
        }
    }
}

/// The faults of a scenario in a cluster.
pub(crate) struct FaultDriver<'d> {
    pub(crate) scenario: &'d Scenario,
    test_cluster: &'d TestCluster,
    schedule: Vec<ScheduledStep>,
    pub(crate) executed: Vec<ExecutedStep>,
    pub(crate) hits: FaultHits,
}

impl<'d> FaultDriver<'d> {
    /// Plans the faults, and puts the distances of the scenario between the zones.
    pub(crate) async fn prepare(
        scenario: &'d Scenario,
        seed: u64,
        test_cluster: &'d TestCluster,
    ) -> Result<FaultDriver<'d>, Failure> {
        let members = test_cluster.members();
        let mut rng = Seeded::new(seed, "targets");
        let mut schedule = Vec::new();
        let mut hits = FaultHits::default();
        for planned in plan(scenario, &mut Seeded::for_plan(seed)) {
            let number = planned.number;
            let kind = planned.fault.kind;
            let steps = steps::steps(&planned, &members, &mut rng).into_iter();
            let worker_step = kind.hits_workers().then(|| {
                let action = match scenario.workload.jobs {
                    Some(_) => Action::Announce(planned.describe_for_workers()),
                    // The workers are the processes of a Procfile then.
                    None => Action::Inject(Injection::StopWorkers { target: planned.fault.target.nodes() }),
                };
                (planned.at, planned.lasts, action)
            });
            let steps = steps.map(|it| (it.at, it.lasts, Action::Inject(it.command)));
            let steps: Vec<_> = steps.chain(worker_step).collect();
            let why = if planned.lasts.is_zero() && kind.needs_duration() {
                Some(NO_DURATION)
            } else {
                steps.is_empty().then_some("the cluster is too small for it")
            };
            if let Some(why) = why.filter(|_| planned.at < scenario.run.seconds) {
                hits.miss(number, &kind.to_string(), why);
                continue;
            }
            schedule.extend(steps.into_iter().map(|(at, lasts, action)| ScheduledStep {
                number,
                kind,
                at,
                lasts,
                action,
            }));
        }
        schedule.retain(|scheduled| scheduled.at < scenario.run.seconds);
        schedule.sort_by_key(|scheduled| scheduled.at);
        let driver = FaultDriver { scenario, test_cluster, schedule, executed: Vec::new(), hits };
        for command in steps::distances(&scenario.network, &test_cluster.places().zones) {
            driver.inject(&command, None).await?;
        }
        Ok(driver)
    }

    async fn inject(&self, command: &Injection, lasts: Option<DurationArg>) -> Result<InjectedFault, Failure> {
        let cut = self.scenario.network.cut.unwrap_or_default();
        let size = self.scenario.cluster;
        let workarounds = Workarounds { leave_slow_zones: size.leaves_slow_zones, take_detours: size.takes_detours };
        fault::inject(command, lasts, cut, workarounds, &self.test_cluster.data).await
    }

    /// Executes each command at its time on the recorder's clock, and calls `announce` for it. Returns at the end of the
    /// scenario.
    pub(crate) async fn run(&mut self, recorder: &Recorder, announce: impl Fn(&ExecutedStep)) {
        for step @ ScheduledStep { number, kind, .. } in &self.schedule {
            sleep(step.at.saturating_sub(recorder.elapsed())).await;
            // This is no error: without a leader, `kill leader` has no target.
            let done = match &step.action {
                Action::Inject(command) => self.inject(command, Some(DurationArg(step.lasts))).await,
                Action::Announce(description) => {
                    Ok(InjectedFault { number: None, description: description.clone(), nodes: Vec::new() })
                }
            };
            let done = done.map_err(|it| it.to_string());
            match &done {
                Ok(injected) => {
                    self.hits.hit(*number);
                    let text = injected.description.clone();
                    recorder.note(EventKind::Note { text });
                }
                Err(why) => self.hits.miss(*number, &kind.to_string(), why),
            }
            let step = ExecutedStep {
                number: *number,
                kind: *kind,
                planned_at: step.at,
                at: recorder.elapsed(),
                lasts: step.lasts,
                done,
            };
            announce(&step);
            self.executed.push(step);
        }
        sleep(self.scenario.run.seconds.saturating_sub(recorder.elapsed())).await;
    }

    /// The number of faults of which no command was executed, because [`FaultDriver::run`] was cancelled.
    pub(crate) fn not_reached(&self) -> usize {
        let later = self.schedule[self.executed.len()..].iter();
        let mut numbers: BTreeSet<usize> = later.map(|step| step.number).collect();
        for step in &self.executed {
            numbers.remove(&step.number);
        }
        numbers.len()
    }
}
