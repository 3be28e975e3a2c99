//! Tests the measurements of runs, and how sweeps and comparisons show them.

use serde_json::json;
use zonemq_report::{
    Call, CallEnd, Comparison, DueSends, Fault, FaultHits, Measurements, Plot, Role, RoleChange, Sweep, SweepRun,
    Timeline, Verdict, read, render,
};

fn send(zone: &str, from_millis: u64, to_millis: u64, end: CallEnd) -> Call {
    Call {
        number: 0,
        client: String::new(),
        zone: zone.to_owned(),
        operation: "SendMessage".to_owned(),
        words: String::new(),
        from: from_millis * 1000,
        to: Some(to_millis * 1000),
        end,
        told: String::new(),
    }
}

/// A sweep in which each run has these values, and one send with this latency.
fn sweep(keys: &[&str], runs: &[(&[&str], u64)]) -> Sweep {
    let owned = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    let runs = runs.iter().zip(1..).map(|((values, latency), seed)| SweepRun {
        expectations: Vec::new(),
        warnings: Vec::new(),
        values: owned(values),
        seed,
        verdict: Verdict::Pass,
        measurements: Measurements::of(&[send("a", 0, *latency, CallEnd::Ok)], &[], &[]),
        report: "try #1/run.html".to_owned(),
    });
    Sweep {
        title: "slow.toml".to_owned(),
        x_title: None,
        figures: Vec::new(),
        plot: Plot::Medians,
        teaches: String::new(),
        keys: owned(keys),
        runs: runs.collect(),
    }
}

#[test]
fn measurements_count_acknowledged_sends_and_include_a_gap_at_the_end() {
    // Zone a has an acknowledgement every 100 ms, with latencies from 100 ms down to 1 ms.
    let mut calls: Vec<Call> = (0..100).map(|it| send("a", it * 101, it * 100 + 100, CallEnd::Ok)).collect();
    calls.push(send("b", 1000, 2000, CallEnd::Failed));
    calls.push(send("b", 2000, 7000, CallEnd::Unknown));
    calls.push(Call { operation: "ReceiveMessage".to_owned(), ..send("c", 0, 20_000, CallEnd::Ok) });
    let roles = [(Role::Leader, 1), (Role::Candidate, 2), (Role::Leader, 3), (Role::Leader, 3)];
    let roles = roles.map(|(role, term)| RoleChange { at: 0, node: 0, role, term });
    let expected = json!({
        "sends_per_second": 10.0,
        "p50_millis": 50.0,
        "p99_millis": 99.0,
        "longest_gap_millis": 6000.0,
        "unacknowledged_sends": 2,
        "elections": 1,
        "failover_millis": null,
        "lost_messages": 0,
        "zones": [
            { "zone": "a", "longest_gap_millis": 100.0 },
            { "zone": "b", "longest_gap_millis": 6000.0 },
        ],
    });
    assert_eq!(Measurements::of(&calls, &roles, &[]).figures(), expected);
}

#[test]
fn failover_lasts_from_the_fault_of_a_leader_to_the_first_acknowledgement_under_the_next() {
    // The second send was committed before the fault, and its response arrives afterwards.
    let calls = [(0, 900), (990, 1001), (1002, 1450)].map(|(from, to)| send("a", from, to, CallEnd::Ok));
    let roles =
        [(0, 0, 1), (1_400_000, 1, 2)].map(|(at, node, term)| RoleChange { at, node, role: Role::Leader, term });
    let failover = |node, to| {
        let fault = Fault { nodes: vec![node], from: 1_000_000, to, ..Fault::default() };
        Measurements::of(&calls, &roles, &[fault]).figures()["failover_millis"].clone()
    };
    assert_eq!(failover(0, 2_000_000), 450.0);
    assert_eq!(failover(2, 2_000_000), json!(null), "a follower");
    assert_eq!(failover(0, 1_010_000), json!(null), "the leader outlasted it");
}

#[test]
fn distribution_rises_by_one_step_for_each_run() {
    let mut sweep = sweep(&["key"], &[(&["x"], 30), (&["x"], 0), (&["x"], 10), (&["x"], 10)]);
    sweep.plot = Plot::Distributions;
    sweep.figures = vec!["longest_gap_millis".to_owned()];
    let svg = sweep.svg();
    let (_, rest) = svg.split_once("\"key: x\" points=\"").expect("a curve");
    // The area is 800 wide from x = 56, and 180 high down to y = 240.
    let steps = "56.0,240.0 56.0,195.0 322.7,195.0 322.7,150.0 322.7,150.0 322.7,105.0 856.0,105.0 856.0,60.0\"";
    assert!(rest.starts_with(steps), "{rest}");
    assert_eq!(svg.matches("<polyline").count(), 1);
}

#[test]
fn run_without_acknowledgements_reports_no_latency_instead_of_zero() {
    let figures = Measurements::of(&[send("a", 0, 5, CallEnd::Failed)], &[], &[]).figures();
    assert_eq!(figures["p50_millis"], json!(null));
    assert_eq!(figures["sends_per_second"], 0.0);
}

#[test]
fn a_sweep_shows_the_median_and_the_range_for_each_value() {
    let runs: [(&[&str], u64); 5] = [(&["5"], 90), (&["1"], 2), (&["5"], 10), (&["1"], 4), (&["5"], 20)];
    let table = sweep(&["fault.0.amount"], &runs).table();
    assert_eq!(table.header[2], "Median latency, ms");
    let rows: Vec<[&str; 2]> = table.rows.iter().map(|row| [&*row[0], &*row[2]]).collect();
    assert_eq!(rows, [["5", "20 (10–90)"], ["1", "3 (2–4)"]]);
}

#[test]
fn second_sweep_parameter_gives_one_curve_for_each_value() {
    let runs: [(&[&str], u64); 3] = [(&["1", "all"], 2), (&["1", "n1"], 1), (&["5", "all"], 6)];
    let svg = sweep(&["amount", "target"], &runs).svg();
    let points = |name: &str| {
        let (_, rest) = svg.split_once(&format!("\"target: {name}\" points=\"")).expect("a curve");
        rest.split_once('"').expect("its end").0.matches(',').count()
    };
    assert_eq!([points("all"), points("n1")], [2, 1]);
}

#[test]
fn sweep_values_are_escaped_in_csv_and_html() {
    let sweep = sweep(&["key"], &[(&["=1,\"<b>"], 4), (&["-5"], 2)]);
    assert_eq!(
        sweep.csv(),
        "key,seed,verdict,sends_per_second,p50_millis,p99_millis,longest_gap_millis,unacknowledged_sends,elections,\
         longest_gap_millis_a,fault_delay_millis,failover_millis,lost_messages\n\
         \"'=1,\"\"<b>\",1,pass,250,4,4,4,0,0,4,0,,0\n\
         -5,2,pass,500,2,2,2,0,0,2,0,,0\n"
    );
    assert!(!sweep.page().contains("<b>"));
    assert!(sweep.page().contains("href=\"./try %231/run.html\""));
}

#[test]
fn a_report_without_measurements_can_be_compared_with_one_that_has_them() {
    let run = |latency| {
        let calls = vec![send("a", 0, latency, CallEnd::Ok)];
        render(&Timeline { measurements: Measurements::of(&calls, &[], &[]), calls, ..Timeline::default() })
    };
    let earlier = run(7).replace("\"measurements\":", "\"unknown\":");
    let runs = [earlier, run(9)].map(|page| (String::new(), read(&page).expect("a report")));
    assert_eq!(Comparison(runs.into()).table().rows[2], ["Median latency, ms", "7", "9"]);
    assert_eq!(read("<html></html>"), None);
}

#[test]
fn availability_counts_late_and_unacknowledged_sends_against_their_zone() {
    let calls = ["a", "b"].map(|zone| send(zone, 0, 1, CallEnd::Ok));
    let mut measurements = Measurements::of(&calls, &[], &[]);
    let senders = [("a", vec![1_000, 5_001], 2), ("b", vec![5_000; 4], 0)];
    let senders =
        senders.map(|(zone, latencies, unacknowledged)| DueSends { zone: zone.to_owned(), latencies, unacknowledged });
    measurements.add_due_sends(&senders, 5_000);
    let figures = measurements.figures();
    assert_eq!(figures["availability_percent"], 62.5);
    assert_eq!(figures["due_p99_millis"], 5.001);
    let of_zones = [0, 1].map(|zone| &figures["zones"][zone]["availability_percent"]);
    assert_eq!(of_zones, [25.0, 100.0]);
}

#[test]
fn a_sweep_leaves_out_the_figures_of_a_run_whose_faults_hit_nothing() {
    let mut sweep = sweep(&["zones"], &[(&["2"], 4), (&["3"], 9)]);
    let reason = FaultHits::default().why_untested().expect("no hit");
    sweep.runs[0].verdict = Verdict::untested(reason);
    let medians: Vec<String> = sweep.table().rows.iter().map(|row| row[2].clone()).collect();
    assert_eq!(medians, ["-", "9"]);
    assert!(sweep.svg().contains("Left out for lack of faults: 1."));
}
