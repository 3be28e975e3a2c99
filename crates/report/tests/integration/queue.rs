//! Tests the figures of a queue, the expectations on them, and the sentences with which a report opens.

use serde_json::{Value, json};
use zonemq_report::{
    Deletion, Expectation, Fault, Measurements, MessageLog, Node, Plot, Sweep, SweepRun, Timeline, Verdict, Violation,
    read, render,
};

const SECOND: u64 = 1_000_000;
const END: u64 = 20 * SECOND;

/// Ten messages arrive in each second. One worker needs 50 ms for each, and is stopped during the fault.
fn stopped_from(from: u64, to: u64) -> Timeline {
    let mut log = MessageLog::default();
    let mut free = 0;
    for number in 0..200 {
        let sent = number * SECOND / 10;
        log.sent(number, number, sent);
        log.stored(number, sent);
        let begins = sent.max(free);
        let begins = if (from..to).contains(&begins) { to } else { begins };
        free = begins + 50_000;
        log.delivered(number, number, begins);
        log.deleted(number, Deletion::Accepted, free);
    }
    let faults = vec![Fault { number: Some(0), kind: "stop-workers".to_owned(), from, to, ..Fault::default() }];
    let mut measurements = Measurements::of(&[], &[], &faults);
    measurements.add_queues(&[("jobs".to_owned(), log)].into(), END);
    Timeline { faults, measurements, ..Timeline::default() }
}

fn figures(log: &MessageLog, has_all: bool) -> Value {
    let mut measurements = Measurements::default();
    let mut log = log.clone();
    log.is_incomplete = !has_all;
    measurements.add_queues(&[("jobs".to_owned(), log)].into(), END);
    measurements.figures()
}

#[test]
fn an_outage_of_the_workers_has_the_backlog_and_the_recovery_of_the_textbook() {
    let run = stopped_from(2 * SECOND, 7 * SECOND);
    let figures = run.measurements.figures();
    assert_eq!(figures["backlog_peak"], json!(51));
    assert_eq!(figures["backlog_end"], json!(0));
    assert_eq!(figures["oldest_age_millis"], json!(5050.0));
    // λT / (μ − λ) is five seconds until the queue is empty, and one message is normal.
    assert_eq!(figures["recovery_millis"], json!(4950.0));
    assert_eq!(figures["done_per_second"], json!(10.0));
    let [cause, effect, outcome] = run.opening();
    assert_eq!(cause, "From 2.0 s to 7.0 s, the run had one fault (stop-workers).");
    assert!(effect.contains("reached 51 messages after 7.0 s"), "{effect}");
    assert!(outcome.contains("normal again 5.0 s"), "{outcome}");
    let page = render(&run);
    assert!(page.contains(&cause) && page.contains("Messages in the queue"));
    assert_eq!(read(&page), Some(run));
}

#[test]
fn a_backlog_that_stays_has_no_recovery_and_its_messages_count_with_their_age() {
    let run = stopped_from(2 * SECOND, END);
    let figures = run.measurements.figures();
    assert_eq!(figures["recovery_millis"], Value::Null);
    assert_eq!(figures["done_p99_millis"], json!(17800.0));
    assert!(run.opening()[2].contains("did not return to normal"));
}

#[test]
fn an_outage_of_the_cluster_until_the_end_has_no_recovery_and_its_jobs_are_not_done() {
    let mut log = MessageLog::default();
    log.sent(1, 1, 0);
    log.delivered(1, 1, 0);
    log.deleted(1, Deletion::Accepted, 0);
    log.sent(2, 2, 5 * SECOND);
    let outage = Fault { number: Some(0), from: 2 * SECOND, to: END, ..Fault::default() };
    let mut measurements = Measurements::of(&[], &[], &[outage]);
    measurements.add_queues(&[("jobs".to_owned(), log)].into(), END);
    assert_eq!(measurements.figures()["recovery_millis"], Value::Null);
    assert_eq!(measurements.figures()["done_p99_millis"], json!(15000.0));
}

#[test]
fn work_is_repeated_after_a_redelivery_and_after_a_second_send_of_a_job() {
    let mut log = MessageLog::default();
    for message in ["first", "again"] {
        log.sent(message, "job", 0);
        log.stored(message, 0);
    }
    log.delivered("first", "expired", SECOND);
    log.delivered("first", "latest", 2 * SECOND);
    log.deleted("expired", Deletion::Accepted, 3 * SECOND);
    log.delivered("again", "other", 4 * SECOND);
    log.dead("again", 5 * SECOND);
    let figures = figures(&log, true);
    assert_eq!(figures["repeated_percent"], json!(66.667));
    assert_eq!(figures["done_p50_millis"], json!(3000.0));
    assert_eq!(figures["dead_letters"], json!(1));
    assert_eq!(figures["dead_letters_percent"], json!(50.0));
}

#[test]
fn share_of_dead_letters_leaves_out_the_messages_whose_failures_are_still_queued() {
    let mut log = MessageLog::default();
    for number in 0..20 {
        let at = number * SECOND;
        log.sent(number, number, at);
        log.delivered(number, number, at);
        log.hidden(number, at + 15 * SECOND);
        match number % 2 {
            0 => log.found_dead(number, u64::MAX),
            _ => log.deleted(number, Deletion::Accepted, at),
        }
    }
    assert_eq!(figures(&log, true)["dead_letters"], 3);
    assert_eq!(figures(&log, true)["dead_letters_percent"], 50.0);
}

#[test]
fn a_message_leaves_with_any_accepted_delete_and_an_unknown_one_until_it_turns_up_again() {
    for (deletion, oldest) in
        [(Deletion::Accepted, 3_000.0), (Deletion::Unknown, 20_000.0), (Deletion::Refused, 20_000.0)]
    {
        let mut log = MessageLog::default();
        log.sent(1, 1, 0);
        log.stored(1, 0);
        log.delivered(1, "earlier", SECOND);
        log.delivered(1, "latest", 2 * SECOND);
        log.deleted("earlier", deletion, 3 * SECOND);
        log.delivered(1, "late response", 4 * SECOND);
        assert_eq!(figures(&log, true)["oldest_age_millis"], oldest, "{deletion:?}");
    }
}

#[test]
fn each_queue_and_each_tenant_has_its_own_figures_and_expectations() {
    let logs = [("quick", SECOND), ("slow.fifo", 5 * SECOND)].map(|(name, wait)| {
        let mut log = MessageLog::default();
        for (tenant, wait) in [("a", wait), ("<b>", 2 * wait)] {
            log.sent(tenant, tenant, 0);
            log.of_tenant(tenant, tenant);
            log.stored(tenant, 0);
            log.delivered(tenant, tenant, wait);
            log.deleted(tenant, Deletion::Accepted, wait);
        }
        (name.to_owned(), log)
    });
    let mut run = Timeline::default();
    run.measurements.add_queues(&logs.into(), END);
    for (path, value) in [
        ("repeated_percent", Some(0.0)),
        ("backlog_mean", Some(0.9)),
        ("wait_mean_millis", Some(4_500.0)),
        ("queues.slow.fifo.wait_mean_millis", Some(7_500.0)),
        ("tenants.a.wait_mean_millis", Some(3_000.0)),
        ("queues.other.wait_mean_millis", None),
        ("queues.quick.backlog_peak", Some(2.0)),
    ] {
        run.expectations = vec![Expectation::check(path, None, Some(7.0), &run.measurements)];
        assert_eq!(run.expectations[0].value, value, "{path}");
    }
    let page = render(&run);
    assert!(page.contains("quick: expected at most 7") && !page.contains("<b>"));
    assert!(run.opening()[1].contains("the queue slow.fifo waited 7.5 s on average, and those of quick 1.5 s"));
}

#[test]
fn a_run_that_never_recovers_counts_as_that_in_a_sweep() {
    let runs = [7 * SECOND, END, 4 * SECOND].into_iter().zip(1..);
    let runs = runs.map(|(until, seed)| SweepRun {
        values: vec!["1".to_owned()],
        seed,
        verdict: Verdict::Pass,
        measurements: stopped_from(2 * SECOND, until).measurements,
        expectations: Vec::new(),
        warnings: vec!["a <warning>".to_owned()],
        report: String::new(),
    });
    let sweep = Sweep {
        title: String::new(),
        x_title: None,
        teaches: String::new(),
        keys: vec!["key".to_owned()],
        figures: vec!["recovery_millis".to_owned()],
        plot: Plot::Medians,
        runs: runs.collect(),
    };
    assert_eq!(sweep.table().rows[0][1], "4950 (1950–never)");
    assert!(sweep.svg().contains(">never</text>"));
    assert!(sweep.page().contains("In 3 of 3 runs: a &lt;warning&gt;"));
    let csv = sweep.csv();
    let column = |name| {
        let at = csv.split([',', '\n']).position(|it| it == name).expect("a column");
        csv.lines().skip(1).filter_map(|line| line.split(',').nth(at)).collect::<Vec<_>>()
    };
    assert_eq!(column("recovery_millis"), ["4950", "", "1950"]);
    assert_eq!(column("recovered"), ["true", "false", "true"]);
}

#[test]
fn a_fault_of_a_zone_without_senders_is_a_warning_unless_it_hits_all_zones() {
    for (nodes, count) in [(vec![1], 1), (vec![0, 1], 0), (vec![], 0)] {
        let mut run = Timeline {
            nodes: ["a", "b"].map(|zone| Node { name: String::new(), zone: zone.to_owned() }).into(),
            faults: vec![Fault { number: Some(0), nodes, ..Fault::default() }],
            ..Timeline::default()
        };
        run.warn_of_zones_without_senders();
        assert_eq!(run.warnings.iter().filter(|it| it.contains("zone b,")).count(), count);
    }
}

#[test]
fn figures_that_the_clients_cannot_see_are_null() {
    let mut log = MessageLog::default();
    log.sent(1, 1, 0);
    log.stored(1, 0);
    assert_eq!(figures(&log, true)["backlog_peak"], json!(1));
    assert_eq!(figures(&log, false)["backlog_peak"], Value::Null);
    assert_eq!(figures(&log, true)["done_p99_millis"], Value::Null, "nobody receives");
    log.delivered("of another sender", "handle", SECOND);
    for key in ["backlog_peak", "wait_mean_millis", "done_p99_millis"] {
        assert_eq!(figures(&log, true)[key], Value::Null, "{key}");
    }
}

#[test]
fn a_missed_or_unmeasured_expectation_has_its_own_exit_code_unless_a_guarantee_is_broken() {
    let mut run = stopped_from(2 * SECOND, END);
    for (figure, max, code) in [("backlog_peak", 180.0, 0), ("backlog_peak", 179.0, 4), ("recovery_millis", 1e9, 4)] {
        run.expectations = vec![Expectation::check(figure, None, Some(max), &run.measurements)];
        assert_eq!(run.exit_code(), code, "{:?}", run.expectations);
    }
    assert!(run.expectations[0].line().starts_with("expectation missed: recovery_millis is never reached"));
    run.verdict = Verdict::Violation { violations: vec![Violation::default()] };
    assert_eq!(run.exit_code(), 1);
}

#[test]
fn a_limit_on_the_backlog_or_the_oldest_age_says_when_it_was_first_exceeded() {
    let mut run = stopped_from(2 * SECOND, 7 * SECOND);
    for (figure, max, millis) in [
        // The message of second 2 is the first that waits, and the eleventh arrives a second later.
        ("backlog_peak", 10.0, Some(3_000.0)),
        ("queues.jobs.backlog_peak", 50.0, Some(7_000.0)),
        ("backlog_peak", 51.0, None),
        ("oldest_age_millis", 10.0, Some(10.0)),
        ("oldest_age_millis", 5_050.0, None),
        ("wait_mean_millis", 1.0, None),
        ("oldest_age_millis", 1_500.0, Some(3_500.0)),
    ] {
        let result = Expectation::check(figure, None, Some(max), &run.measurements);
        assert_eq!(result.first_exceeded_millis, millis, "{}", result.words);
        run.expectations = vec![result];
    }
    let words = "oldest_age_millis is 5050, and should be at most 1500; it first exceeded 1500 at 3.5 s";
    assert_eq!(run.expectations[0].words, words);
    assert!(render(&run).contains(words));
}

#[test]
fn a_run_of_a_sweep_that_misses_an_expectation_is_not_called_a_pass() {
    let runs = [3, 7].map(|until| {
        let measurements = stopped_from(2 * SECOND, until * SECOND).measurements;
        SweepRun {
            values: vec![until.to_string()],
            seed: 1,
            verdict: Verdict::Pass,
            expectations: vec![Expectation::check("backlog_peak", None, Some(20.0), &measurements)],
            measurements,
            warnings: Vec::new(),
            report: String::new(),
        }
    });
    let sweep = Sweep {
        title: String::new(),
        x_title: None,
        teaches: String::new(),
        keys: vec!["key".to_owned()],
        figures: vec!["backlog_peak".to_owned()],
        plot: Plot::Medians,
        runs: runs.into(),
    };
    assert_eq!(sweep.verdicts(), "1 of 2 runs passed. Missed an expectation: 1.");
    assert_eq!(sweep.describe(&sweep.runs[0]), "3, seed 1: pass; backlog_peak 11");
    assert_eq!(sweep.describe(&sweep.runs[1]), "7, seed 1: missed backlog_peak; backlog_peak 51");
    assert!(sweep.csv().contains("\n7,1,pass,"), "the column has the verdict on guarantees");
}
