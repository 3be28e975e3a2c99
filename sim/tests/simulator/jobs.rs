//! Scenarios with arrivals and workers. `tests/engines` compares them with queueing theory and with real processes.

use super::simulate;

/// Runs a bundled scenario with these expectations, and asserts its exit code.
fn expecting(code: i32, scenario: &str, limits: &str) -> String {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("mine.toml");
    let text = zonemq_scenario::source(scenario, |_| unreachable!("it is bundled"));
    let text = format!("{}\n[expect]\n{limits}", text.expect("a scenario"));
    std::fs::write(&file, text).expect("writable");
    simulate(code, &["run", "--brief", &file.display().to_string()])
}

#[test]
fn stopped_workers_leave_the_backlog_of_their_outage_and_recover() {
    let limits = "backlog_peak = { min = 100, max = 110 }
                  recovery_millis = { min = 4750, max = 5750 }
                  availability_percent.min = 100";
    expecting(0, "stopped-workers", limits);
}

#[test]
fn an_outage_of_the_database_kills_the_jobs_whose_receives_all_fall_into_it() {
    let limits = "dead_letters = { min = 28, max = 32 }\noldest_age_millis.max = 2000";
    let text = expecting(4, "database-outage", limits);
    assert!(text.contains("expectation met: dead_letters"), "{text}");
    // The first job that fails is stored at 2.9 s.
    assert!(text.contains("first exceeded 2000 at 4.9 s"), "{text}");
}

#[test]
fn a_slow_subscriber_has_a_growing_backlog_and_the_others_do_not_wait() {
    let limits = "queues.reports.backlog_end = { min = 190, max = 215 }
                  queues.reports.utilisation_percent.min = 99
                  queues.mail = { backlog_peak.max = 4, wait_mean_millis.max = 5 }";
    expecting(0, "slow-subscriber", limits);
}

#[test]
fn subscribers_with_tenants_failures_and_dead_letters_keep_all_guarantees_through_a_failover() {
    for fifo in [false, true] {
        let text = format!(
            "queue = {{ fifo = {fifo}, visibility_seconds = 1, max_receives = 2 }}
             arrivals.per_second = 2
             subscribers = {{ a.fail_percent = 60, b = {{}} }}
             tenants = {{ x = {{}}, y = {{}} }}
             run = {{ seconds = 20, surprises = false }}
             fault = [{{ kind = 'kill', target = 'leader', at = 2, lasts = 2 }}]
             expect.tenants.x.dead_letters.min = 1"
        );
        super::files::simulate_file(0, "run", &text, &[]);
    }
}

#[test]
fn the_drain_waits_for_a_job_with_a_long_visibility_timeout() {
    let text = "arrivals.poison_at = [1]\nqueue.visibility_seconds = 125\nrun = { seconds = 2, surprises = false }";
    super::files::simulate_file(0, "run", text, &[]);
}

#[test]
fn slow_disks_of_all_nodes_cause_no_election() {
    let text = "arrivals.per_second = 1\nexpect.elections.max = 0\nrun = { seconds = 40, surprises = false }
                fault = [{ kind = 'slow-disk', target = 'all', at = 1, lasts = 39, amount = 4000 }]";
    super::files::simulate_file(0, "run", text, &[]);
}

#[test]
fn a_missed_expectation_is_named_beside_the_verdict_and_has_its_own_exit_code() {
    let text = expecting(4, "zone-loss", "elections.max = 0\nlost_messages.max = 0");
    for line in ["pass: ", "expectation missed: elections is ", "expectation met: lost_messages is 0"] {
        assert!(text.contains(line), "{text}");
    }
    let text = expecting(3, "zone-loss", "election.max = 0");
    assert!(text.starts_with("expect.election is not a figure"), "{text}");
}
