//! Tests of the translation of scenario faults into `zonemq fault` commands.

use std::assert_matches;

use zonemq_scenario::{Fault, Origin};
use zonemq_workload::Seeded;

use super::*;

fn three() -> Vec<Member> {
    let zones = (1..).zip(["a", "b", "c"]);
    let member = |(id, zone): (u64, &str)| Member { id, zone: zone.to_owned(), runs: true };
    zones.map(member).collect()
}

fn planned(kind: Kind, target: &str, amount: f64) -> Planned {
    Planned {
        number: 0,
        at: Duration::from_secs(2),
        lasts: Duration::from_secs(3),
        fault: Fault { kind, target: target.parse().expect("a target"), amount },
        origin: Origin::Named,
    }
}

fn done(kind: Kind, target: &str, amount: f64) -> Vec<Step> {
    let planned = planned(kind, target, amount);
    steps(&planned, &three(), &mut Seeded::new(1, "steps"))
}

#[test]
fn every_fault_kind_for_real_processes_maps_to_a_command() {
    for kind in Kind::ALL {
        let (least, most) = kind.amounts();
        let target = if kind == Kind::FailService { "s3" } else { "leader" };
        let steps = done(kind, target, least.midpoint(most));
        let is_for_nodes = kind.runs_on_processes() && !kind.hits_workers();
        assert_eq!(steps.is_empty(), !is_for_nodes, "{kind}");
    }
}

#[test]
fn scenario_fault_has_its_planned_time_and_duration() {
    let [step] = done(Kind::Kill, "leader", 0.0).try_into().expect("one step");
    let Step { at, lasts, command } = step;
    assert_eq!((at.as_secs(), lasts.as_secs()), (2, 3));
    let Injection::Kill { target } = command else {
        panic!("{command:?}");
    };
    assert_eq!(target, Target::Leader);
}

#[test]
fn isolate_fault_keeps_its_node_or_link() {
    for text in ["n2", "n1->n3"] {
        let Injection::Isolate { target } = done(Kind::Isolate, text, 0.0).remove(0).command else {
            panic!("{text} is not isolated");
        };
        assert_eq!(target.to_string(), text);
    }
}

#[test]
fn rolling_restart_cycles_through_the_nodes_until_the_fault_ends() {
    let steps = done(Kind::RollingRestart, "all", 1000.0);
    let actual: Vec<(u64, String)> = steps
        .iter()
        .map(|step| match &step.command {
            Injection::Kill { target } => (step.at.as_secs(), target.to_string()),
            other => panic!("{other:?}"),
        })
        .collect();
    let expected = [(2, "n1"), (3, "n2"), (4, "n3")];
    assert_eq!(actual, expected.map(|(at, name)| (at, name.to_owned())));
}

#[test]
fn random_partition_into_halves_is_determined_by_the_seed() {
    let sides = || match done(Kind::Halves, "all", 0.0).remove(0).command {
        Injection::Partition { sides } => sides,
        other => panic!("{other:?}"),
    };
    assert_eq!(sides(), sides());
    let names: Vec<String> = sides().join(",").split(',').map(str::to_owned).collect();
    assert_eq!(names.len(), 3);
}

#[test]
fn ring_partition_keeps_neighbors_connected() {
    assert_eq!(Kind::Ring.partitions(&[3, 1, 2]), [[[3], [1]]]);
    assert_eq!(Kind::Ring.partitions(&[1, 2, 3, 4]), [[[1], [3]], [[2], [4]]]);
    assert_matches!(Kind::Ring.partitions(&[1, 2])[..], []);
}
