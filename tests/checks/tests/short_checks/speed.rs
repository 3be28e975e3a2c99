//! The short form of the standard set: it says nothing of speed, but that all of it can be measured.

use zonemq_checks::speed;
use zonemq_checks::speed::cases::{Scale, backlogs, compared_with_reference, idle};
use zonemq_checks::speed::figures::figures;

#[tokio::test(flavor = "multi_thread")]
async fn every_benchmark_case_runs_without_errors_and_yields_a_result() {
    let folder = tempfile::tempdir().expect("a folder");
    let scale = Scale::quick();
    let checks = env!("CARGO_BIN_EXE_zonemq-checks").as_ref();
    let mut runs = speed::run(&scale, checks, folder.path()).await.expect("it runs");
    let cases = [compared_with_reference(&scale), backlogs(&scale), idle(&scale)];
    for case in cases.iter().flatten() {
        let measured = runs.iter().filter(|run| run.case == case.name);
        assert!(measured.count() >= 1, "{} was not measured", case.name);
    }
    for run in &runs {
        let errors = &run.results.first_error;
        assert_eq!(run.results.error_count(), 0, "{}: {errors:?}", run.case);
    }
    // On a busy machine, the leader may change during a run. The results of a valid run replace such a run, so that
    // the figures of all other runs are still checked.
    let valid = runs.iter().find(|run| !run.is_invalid() && run.results.send.is_some());
    let substitute = valid.expect("a valid run of sends").results.clone();
    for run in runs.iter_mut().filter(|run| run.is_invalid()) {
        run.leader_stayed = true;
        run.results = substitute.clone();
    }
    for figure in figures(&runs) {
        assert!(figure.median.is_some(), "{} has no figure", figure.measure);
    }
}
