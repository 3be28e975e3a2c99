//! Tests of what chaos decides, and of what it concludes from the traffic.

use std::assert_matches;

use super::*;

fn request(command: &'static str, bodies: &[u64]) -> Request {
    let target = Target { is_topic: false, account: String::new(), name: "orders".to_owned() };
    Request { target, command, operation: command, bodies: bodies.to_vec() }
}

fn proofs(ledger: &Ledger) -> Vec<bool> {
    ledger.report().findings.iter().map(|finding| finding.is_proven).collect()
}

#[test]
fn request_that_is_not_repeated_is_no_proven_mistake() {
    let mut ledger = Ledger::default();
    assert!(ledger.fail_request(&request("SendMessages", &[1])));
    ledger.observe(&request("SendMessages", &[2]));
    assert_eq!(proofs(&ledger), [false]);
    ledger.observe(&request("SendMessages", &[3, 1]));
    assert_matches!(proofs(&ledger)[..], []);
}

/// The positions of those batches whose last entry fails.
fn failing<B: AsRef<[u64]>>(batches: impl IntoIterator<Item = B>) -> Vec<usize> {
    let mut ledger = Ledger::default();
    let fails = |(at, bodies): (usize, B)| {
        let batch = request("SendMessages", bodies.as_ref());
        (!ledger.observe(&batch) && ledger.fail_last_entry(&batch)).then_some(at)
    };
    batches.into_iter().enumerate().filter_map(fails).collect()
}

#[test]
fn retries_with_other_bodies_pass_and_later_entries_fail_again() {
    assert_eq!(failing((0..60).map(|body| [body])), [0, 6, 27, 48]);
}

#[test]
fn batch_with_a_body_that_has_failed_passes_in_any_order_and_from_any_sender() {
    assert_eq!(failing([[1, 2], [2, 1], [2, 2], [3, 4]]), [0, 3]);
}

#[test]
fn deleted_queue_keeps_its_findings_and_its_successor_fails_again() {
    let mut ledger = Ledger::default();
    let send = request("SendMessages", &[1]);
    assert_eq!([ledger.fail_request(&send), ledger.fail_request(&send)], [true, false]);
    ledger.forget(|target| target.name == "orders");
    assert!(ledger.fail_request(&send));
    ledger.observe(&send);
    assert_eq!(proofs(&ledger), [false]);
}

#[test]
fn batch_with_repeated_ids_is_a_mistake_only_if_it_has_both_copies_and_is_not_made_up_for() {
    let handles = [1, 2].map(|receive_count| ReceiptHandle {
        queue: QueueId(1),
        message: MessageKey(1),
        receive_count,
        token: 0,
    });
    let mut ledger = Ledger::default();
    ledger.duplicated(handles, request("ReceiveMessages", &[]).example(None));
    ledger.rejected_batch("DeleteMessageBatch", &format!("{0} {0}", handles[0]));
    assert_matches!(proofs(&ledger)[..], []);
    ledger.rejected_batch("DeleteMessageBatch", &format!("{} {}", handles[1], handles[0]));
    assert_eq!(proofs(&ledger), [true]);
    ledger.used(&handles[1]);
    assert_eq!(proofs(&ledger), [false]);
    ledger.used(&handles[0]);
    assert_matches!(proofs(&ledger)[..], []);
}

#[test]
fn only_the_attempts_of_the_first_call_fail_and_not_for_ever() {
    let (mut ledger, send) = (Ledger::default(), request("SendMessages", &[1]));
    let mut fail = |id| ledger.fail_call(&send, (Behaviour::FailedSend, Calls::Sends), id);
    assert_eq!([fail(Some(1)), fail(Some(2)), fail(None)], [Some(Attempt::First), None, None]);
    let retries = std::iter::repeat_with(|| fail(Some(1))).take(100).flatten().count();
    assert_eq!(retries + 1, usize::from(MAX_FAILED_ATTEMPTS));
    assert_eq!(ledger.report().counts(Behaviour::FailedSend).acted, 1);
}

#[test]
fn client_without_ids_of_calls_meets_one_failed_attempt() {
    let (mut ledger, delete) = (Ledger::default(), request("DeleteMessages", &[]));
    let mut fail = || ledger.fail_call(&delete, (Behaviour::LostResponse, Calls::Deletes), None);
    assert_eq!([fail(), fail()], [Some(Attempt::First), None]);
}
