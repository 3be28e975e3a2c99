//! Tests that run the simulator for each of many seeds, faults or positions in a file. They take minutes, so they are a
//! suite of their own: `scripts/test long-runs`.

use crate::simulate;

#[test]
fn each_pair_of_features_meets_on_one_queue_of_a_drawn_application() {
    let text = simulate(0, &["explore", "applications", "--seeds", "1..81"]);
    assert!(text.contains("136 of 136 pairs"), "{text}");
}

#[test]
fn every_kind_of_fault_takes_effect() {
    let text = simulate(0, &["faults"]);
    assert!(text.contains("48 of 48 kinds took effect"), "{text}");
}

#[test]
fn repeated_damage_to_one_disk_loses_nothing() {
    let scenario = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios/repeated-damage.toml");
    simulate(0, &["explore", scenario, "--seeds", "0..6"]);
}

#[test]
fn one_damaged_file_loses_nothing_while_another_node_is_behind() {
    for scenario in ["disk-damaged", "disk-damaged-unmarked"] {
        simulate(0, &["explore", scenario, "--seeds", "2..10"]);
        simulate(0, &["explore", scenario, "--seeds", "10..14", "--queue-groups", "3"]);
    }
}

#[test]
fn failure_of_any_fsync_loses_no_acknowledged_message() {
    let short = ["syncs", "--stride", "45", "--jobs", "1"];
    simulate(0, &short);
    let text = simulate(1, &[&short[..2], &["150", "--plant", "sync-error-ignored"]].concat());
    assert!(text.contains("--failing-sync n"), "{text}");
}

#[test]
fn flipped_bits_on_disk_are_reported_and_repaired() {
    let text = simulate(0, &["flips", "--stride", "2003", "--jobs", "1"]);
    assert!(!text.contains("(0 at the start"), "{text}");
    assert!(!text.contains(", 0 by the scrub"), "{text}");
}

#[test]
fn operator_who_follows_the_diagnosis_always_gets_a_whole_cluster() {
    let text = simulate(0, &["groups", "outage", "--seeds", "0..12"]);
    assert!(text.contains(": 12 passed"), "{text}");
}

#[test]
fn backup_during_faults_is_complete_and_its_copy_never_harms_the_original() {
    let text = simulate(0, &["groups", "backup", "--seeds", "0..8"]);
    assert!(text.contains(": 8 passed"), "{text}");
}
