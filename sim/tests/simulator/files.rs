//! Tests with scenario files of users.

use crate::simulate;

/// Writes a file, and runs the simulator with it as the second argument.
pub(crate) fn simulate_file(code: i32, command: &str, text: &str, options: &[&str]) -> String {
    let file = tempfile::Builder::new().suffix(".toml").tempfile().unwrap();
    std::fs::write(&file, text).unwrap();
    simulate(code, &[&[command, file.path().to_str().unwrap()], options].concat())
}

#[test]
fn duration_with_a_unit_gives_the_same_run_as_seconds() {
    let run = |time| simulate(0, &["run", "smoke", "--brief", "--trace-hash", time]);
    assert_eq!(run("--duration=1500ms"), run("--seconds=1.5"));
}

#[test]
fn settings_of_a_scenario_change_what_is_measured() {
    let report = tempfile::NamedTempFile::new().unwrap();
    let figures = |code, settings: &str, fault: &str| {
        let scenario = format!(
            "{settings}\nrun = {{ seconds = 4, surprises = false }}\nworkload.lanes = ['delays']\nworkload.senders = 8\n\
             workload.sends_per_second = 50\nfault = [{fault}]"
        );
        simulate_file(code, "run", &scenario, &["--report", report.path().to_str().unwrap()]);
        let figures = zonemq_report::read(&std::fs::read_to_string(&report).unwrap()).unwrap().measurements.figures();
        move |key: &str| figures[key].as_f64().unwrap()
    };
    let far = figures(0, "network.latency_millis = 20\nworkload.message_bytes = 20000", "");
    // Most clients use a follower, so a send crosses a link four times: to the leader, to a follower, and back.
    assert!((80.0..100.0).contains(&far("p50_millis")), "{}", far("p50_millis"));
    assert!((48.0..53.0).contains(&far("sends_per_second")), "{}", far("sends_per_second"));
    let throttled = "{ kind = 'throttled-disk', target = 'all', at = 0, lasts = 4, amount = 300000 }";
    let rate = figures(0, "workload.message_bytes = 10000", throttled)("sends_per_second");
    // A fifth of the requests are batches of three, so a request has 14,000 bytes on average.
    assert!((17.0..25.0).contains(&rate), "{rate}");
    let isolation = "{ kind = 'isolate', target = 'leader', at = 2, lasts = 2 }";
    for timeout in [100.0, 1000.0] {
        let failover = figures(0, &format!("raft.election_timeout_millis = {timeout}"), isolation)("failover_millis");
        assert!((0.75 * timeout..1.5 * timeout).contains(&failover), "{failover}");
    }
    let blackout = "{ kind = 'power-loss', target = 'all', at = 2.5, lasts = 0.5 }";
    let synced = figures(0, "disk.sync_millis = 10", blackout);
    let unsynced = figures(1, "disk = { sync_millis = 10, sync = false }", blackout);
    assert!(synced("p50_millis") > 10.0 && unsynced("p50_millis") < 5.0);
    assert!(synced("lost_messages") < 1.0 && unsynced("lost_messages") > 10.0);
}
