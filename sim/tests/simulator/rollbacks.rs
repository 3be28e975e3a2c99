//! Which rollbacks of a disk the peers can detect.

use super::simulate;

/// The seconds by which a passing run has rolled back the disk of n2. The simulator goes back until all peers can
/// detect it.
fn rolled_back_by(scenario: &str) -> f64 {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios");
    let text = simulate(0, &["run", &format!("{folder}/{scenario}"), "--verbose"]);
    let seconds = text
        .split_once("the disk of n2 is as it was ")
        .and_then(|(_, rest)| rest.split_whitespace().next()?.parse().ok());
    seconds.expect(&text)
}

#[test]
fn old_disk_is_detected_right_after_its_replacement() {
    let seconds = rolled_back_by("old-disk-returns.toml");
    assert!(seconds >= 4.0, "{seconds}");
}

#[test]
fn late_peer_does_not_delay_the_disk_times_for_the_others() {
    let seconds = rolled_back_by("late-peer.toml");
    assert!(seconds <= 10.0, "{seconds}");
}
