//! When leaders are elected, and when they stay.

use super::simulate;

/// The times of the elections in a run. Later ones are left out, because all nodes are upgraded and restarted at the
/// end.
fn elections(scenario: &str, seconds: u32) -> Vec<f64> {
    elections_with(scenario, seconds, &[], " leads in term ")
}

/// The same with more options, for the elections that are announced with these words.
fn elections_with(scenario: &str, seconds: u32, options: &[&str], words: &str) -> Vec<f64> {
    let arguments = ["run", scenario, "--seconds", &seconds.to_string()];
    let text = simulate(0, &[&arguments[..], options, &["--verbose"]].concat());
    let elections = text.lines().filter(|line| line.contains(words));
    elections
        .filter_map(|line| line.split_whitespace().next()?.parse().ok())
        .filter(|at| *at < f64::from(seconds))
        .collect()
}

#[test]
fn leader_without_a_quorum_does_not_prevent_a_new_election() {
    let elected_at = elections("partial-partition", 12);
    let during_the_cut = 3.0..6.0;
    assert!(elected_at.iter().any(|at| during_the_cut.contains(at)), "{elected_at:?}");
}

#[test]
fn killed_leader_is_replaced_before_the_election_timeout() {
    let elected_at = elections("leader-kill", 12);
    for killed_at in [2.0, 6.0] {
        // The election timeout is at least 0.32 s.
        let soon = killed_at..killed_at + 0.3;
        assert!(elected_at.iter().any(|at| soon.contains(at)), "{elected_at:?}");
    }
}

#[test]
fn leader_is_elected_although_votes_take_longer_than_the_election_timeout() {
    let elected_at = elections("slow-election", 14);
    let soon = 3.0..8.0;
    assert!(elected_at.iter().any(|at| soon.contains(at)), "{elected_at:?}");
}

#[test]
fn leader_elected_on_slow_disks_stays_leader() {
    // Each vote takes 0.8 s until it is durable.
    let elected_at = elections("joined-and-restarted", 25);
    let after_the_restart = elected_at.iter().filter(|at| **at > 9.0);
    assert_eq!(after_the_restart.count(), 1, "{elected_at:?}");
    let while_disks_are_slow = |at: &f64| *at < 16.0;
    assert!(elected_at.iter().all(while_disks_are_slow), "{elected_at:?}");
}

#[test]
fn leader_behind_high_latency_links_is_replaced_only_when_it_dies() {
    let elected_at = elections("far-apart", 30);
    let soon = 14.0..24.0;
    let is_right = |at: &f64| *at < 1.0 || soon.contains(at);
    assert!(elected_at.iter().all(is_right), "{elected_at:?}");
    assert!(elected_at.len() > 1, "{elected_at:?}");
}

#[test]
fn distant_leader_is_not_replaced_by_followers_that_are_close_to_each_other() {
    // Only the two links of the leader are slow.
    let elected_at = elections_with("far-apart", 12, &["--only", "0,1"], " leads in term ");
    assert_eq!(elected_at.len(), 1, "{elected_at:?}");
}

/// The times of the elections in the first of three queue groups, in a passing run of twelve seconds.
fn elections_of_a_queue_group(scenario: &str) -> Vec<f64> {
    elections_with(scenario, 12, &["--queue-groups", "3"], " leads group 1 ")
}

#[test]
fn scenarios_pass_with_several_raft_groups_per_node() {
    for scenario in ["between-queues", "leader-restart", "disk-rolled-back"] {
        let elections = elections_of_a_queue_group(scenario);
        assert!(elections.len() > 1, "{scenario}: {elections:?}");
    }
}

#[test]
fn one_heartbeat_per_node_prevents_elections_in_all_its_raft_groups() {
    let elections = elections_of_a_queue_group("smoke");
    assert_eq!(elections.len(), 1, "{elections:?}");
}

#[test]
fn followers_wait_for_an_idle_leader_unless_its_process_has_ended() {
    let scenario = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios/idle-leader.toml");
    let elected_at = elections_with(scenario, 26, &["--queue-groups", "3"], " leads in term ");
    let [_, after_the_kill, after_the_cut] = elected_at[..] else {
        panic!("{elected_at:?}");
    };
    assert!((14.0..14.3).contains(&after_the_kill), "{elected_at:?}");
    // The leader is cut off just after a heartbeat, at 23.1 s.
    assert!((23.6..24.2).contains(&after_the_cut), "{elected_at:?}");
}

#[test]
fn lone_survivor_is_elected_soon_after_a_second_node_returns() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios/two-zones-down.toml");
    let gaps = (1..=8).map(|seed| {
        let text = simulate(0, &["run", file, "--seed", &seed.to_string()]);
        let (_, rest) = text.split_once("longest gap ").expect("a figure");
        let (millis, _) = rest.split_once(" ms").expect("its unit");
        millis.parse::<u64>().expect("a number")
    });
    let mean = gaps.sum::<u64>() / 8;
    assert!((3_000..3_600).contains(&mean), "{mean} ms");
}
