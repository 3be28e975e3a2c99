//! Reads a scenario for a command, which takes the place of its clients.

use std::ffi::OsString;
use std::path::PathBuf;

use zonemq_faults::FaultError;
use zonemq_scenario::{Kind, Links, Load, Scenario, Target};
use zonemq_workload::check_expectations;

use crate::application::procfile::Procfile;
use crate::failure::Failure;
use crate::lab::run::test_cluster::TestCluster;
use crate::lab::run::{self, Engine};
use crate::terminal::output::print_error;

/// The files of the results.
pub(in crate::with) struct Outputs {
    pub(in crate::with) report: Option<PathBuf>,
    pub(in crate::with) json: Option<PathBuf>,
}

/// A scenario that can run with a command.
pub(in crate::with) struct Experiment {
    pub(super) name: String,
    pub(super) scenario: Scenario,
    pub(super) seed: u64,
    pub(super) outputs: Outputs,
}

impl Experiment {
    pub(in crate::with) fn read(
        name: &str,
        seed: u64,
        outputs: Outputs,
        procfile: Option<&Procfile>,
        has_other_services: bool,
    ) -> Result<Experiment, Failure> {
        let processes = procfile.map_or_default(Procfile::names);
        let (_, mut scenario) = run::load_with_processes(name, &Vec::from_iter(processes.iter().map(String::as_str)))?;
        for setting in scenario.ignored_settings() {
            print_error!("warning: {name}: {setting}");
        }
        let load = Load { deadline_millis: scenario.workload.deadline_millis, ..Load::default() };
        if !run::is_bundled(name) && scenario.workload != load {
            print_error!(
                "warning: the workload of {name} is ignored, because the command takes the place of its clients"
            );
        }
        scenario.workload = load;
        check_expectations(&scenario).map_err(Failure::usage)?;
        scenario.check_times().map_err(Failure::usage)?;
        let of_cluster = without_faults_of_others(scenario.clone(), &processes, has_other_services)?;
        run::check_possible(&of_cluster, Engine::Real).map_err(|failure| {
            Failure::Usage(format!(
                "{failure}. A command needs real processes: `zonemq run` lists the scenarios for them"
            ))
        })?;
        Ok(Experiment { name: name.to_owned(), scenario, seed, outputs })
    }

    pub(in crate::with) fn options_of_up(&self) -> impl Iterator<Item = OsString> {
        TestCluster::options(self.scenario.cluster, self.scenario.cluster.queue_groups)
    }

    pub(in crate::with) fn has_faults(&self) -> bool {
        self.scenario.has_faults()
    }

    /// Whether the figures of the requests are needed.
    pub(super) fn is_measured(&self) -> bool {
        self.outputs.report.is_some() || self.outputs.json.is_some() || !self.scenario.expect.is_empty()
    }
}

/// Checks the faults of other services and of these processes, and returns the scenario with only the targets in the cluster.
fn without_faults_of_others(
    mut scenario: Scenario,
    processes: &[String],
    has_other_services: bool,
) -> Result<Scenario, Failure> {
    for fault in scenario.fault.extract_if(.., |it| it.kind == Kind::FailService) {
        check_service(&fault.target, has_other_services).map_err(Failure::Usage)?;
    }
    for fault in &mut scenario.fault {
        let target = fault.target.nodes();
        if fault.kind == Kind::StopWorkers && !processes.is_empty() {
            if target.has_workers_of("").is_none() {
                return Err(Failure::Usage(format!(
                    "stop-workers cannot happen to {target}: use all, or zones such as zone:a"
                )));
            }
            // Its zones must exist, as those of a kill must.
            fault.kind = Kind::Kill;
        }
        let is_process = |it: &&Target| matches!(it, Target::Process(name) if processes.contains(name));
        if target.parts().iter().any(is_process) {
            fault.target =
                Links::Of(Target::List(target.parts().into_iter().filter(|it| !is_process(it)).cloned().collect()));
        }
    }
    match scenario.kinds().into_iter().find(|it| it.hits_workers()) {
        Some(Kind::StopWorkers) if processes.is_empty() => {
            Err(Failure::usage("stop-workers kills the processes of your application: name them with --procfile"))
        }
        Some(kind) => Err(Failure::Usage(format!(
            "{kind} happens only to the workers of `zonemq run`, and not to a command: try the scenario zone-loss"
        ))),
        None => Ok(scenario),
    }
}

fn check_service(target: &Links, has_other_services: bool) -> Result<(), String> {
    let Links::Of(Target::Service(service)) = target else {
        return Err(format!("the target of fail-service is a service, such as dynamodb, and not {target}"));
    };
    zonemq_faults::check_service(service, 1.0).map_err(|why| why.to_string())?;
    has_other_services.then_some(()).ok_or_else(|| FaultError::NoOtherServices.to_string())
}
