//! Rejects scenarios that cannot run, before anything starts.

use zonemq_scenario::{ClusterNames, DiskSettings, Kind, RaftSettings, Scenario, Store};
use zonemq_workload::check_expectations;

use super::args::Engine;
use crate::failure::Failure;
use crate::local::cluster::MAX_NODES;

/// The maximum number of clients on real processes. For more load, there is `zonemq bench`.
const MAX_CLIENTS: usize = 200;

/// Fails if the engine cannot run the scenario on a cluster of the size that the scenario specifies.
pub(crate) fn check_possible(scenario: &Scenario, engine: Engine) -> Result<(), Failure> {
    if engine == Engine::Real {
        check(scenario)?;
    }
    check_targets(scenario, &scenario.cluster.places())?;
    check_times(scenario)
}

/// Fails if the run takes no time, a fault begins after its end, or an expectation is invalid.
pub(super) fn check_times(scenario: &Scenario) -> Result<(), Failure> {
    if scenario.run.seconds.is_zero() {
        return Err(Failure::usage("a run of 0 seconds has nothing to judge: use a longer run"));
    }
    check_expectations(scenario).map_err(Failure::usage)?;
    scenario.check_times().map_err(Failure::usage)
}

/// Fails if the scenario needs the simulator.
pub(super) fn check(scenario: &Scenario) -> Result<(), Failure> {
    let kinds: Vec<Kind> = scenario.kinds();
    let kinds = kinds.into_iter().filter(|kind| !kind.runs_on_processes());
    let names: Vec<String> = kinds.map(|kind| kind.to_string()).collect();
    if !names.is_empty() {
        return Err(Failure::Usage(format!(
            "real processes cannot have the faults {}, because they share the power, disk and clock of this \
             machine: use --engine sim",
            names.join(", ")
        )));
    }
    if scenario.workload.drawn {
        return Err(Failure::usage("only the simulator draws applications: use --engine sim"));
    }
    if scenario.run.upgrade_from.is_some() {
        return Err(Failure::usage("only the simulator upgrades nodes: use --engine sim"));
    }
    let tables = [
        ("store", scenario.store != Store::default()),
        ("disk", scenario.disk != DiskSettings::default()),
        ("raft", scenario.raft != RaftSettings::default()),
    ];
    if let Some((table, _)) = tables.iter().find(|(_, is_set)| *is_set) {
        return Err(Failure::Usage(format!(
            "[{table}] applies to simulated nodes only: remove it, or use --engine sim"
        )));
    }
    let nodes = usize::from(scenario.cluster.zones) * usize::from(scenario.cluster.nodes_per_zone);
    if nodes > MAX_NODES {
        return Err(Failure::Usage(format!(
            "a local cluster has at most {MAX_NODES} nodes, and this scenario needs {nodes}: use --engine sim"
        )));
    }
    let load = &scenario.workload;
    let per_workload = load.senders.saturating_add(load.receivers());
    let max_clients = u64::try_from(MAX_CLIENTS).unwrap_or(u64::MAX);
    let workloads = u64::try_from(load.workloads.len()).unwrap_or(u64::MAX);
    if per_workload.saturating_mul(workloads) > max_clients {
        return Err(Failure::Usage(format!(
            "a scenario has at most {MAX_CLIENTS} clients: to measure performance, use `zonemq bench`"
        )));
    }
    Ok(())
}

/// Fails if a fault has no target in this cluster.
pub(super) fn check_targets(scenario: &Scenario, places: &ClusterNames) -> Result<(), Failure> {
    scenario.check_targets(places).map_err(Failure::usage)
}

#[cfg(test)]
mod tests {
    use zonemq_scenario::parse;

    use super::*;

    fn checked(text: &str) -> Result<(), String> {
        let text = format!("teaches = \"\"\n{text}");
        let scenario = parse("mine.toml", &text).expect("a scenario");
        check(&scenario).map_err(|failure| failure.to_string())
    }

    #[test]
    fn error_names_the_faults_that_need_the_simulator() {
        let fault = |kind| format!("[[fault]]\nkind = \"{kind}\"\ntarget = \"n1\"\nat = 1.0");
        assert_eq!(checked(&fault("kill")), Ok(()));
        let message = checked(&fault("bit-flip")).unwrap_err();
        assert!(message.contains("cannot have the faults bit-flip"), "{message}");
        assert!(message.contains("--engine sim"), "{message}");
        let random = "[random]\npause_millis = [1, 2]\nlasts_millis = [1, 2]\n";
        let message = checked(random).unwrap_err();
        assert!(message.contains("power-loss") && message.contains("clock-drift"), "{message}");
        let some = format!("{random}[random.weights]\nkill = 1\nclock-jump = 0\n");
        assert_eq!(checked(&some), Ok(()));
    }

    #[test]
    fn store_settings_and_large_clusters_need_the_simulator() {
        assert!(checked("[store]\nsegment_bytes = 8192").is_err());
        assert!(checked("[cluster]\nzones = 3\nnodes_per_zone = 4").is_err());
        assert!(checked("[workload]\nsenders = 1000").is_err());
        assert_eq!(checked("[cluster]\nzones = 3\nnodes_per_zone = 3"), Ok(()));
    }
}
