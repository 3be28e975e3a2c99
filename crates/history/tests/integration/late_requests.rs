//! Tests that a call which was answered with a server error cannot explain any effect once it has expired.

use zonemq_history::Invariant;
use zonemq_history::event::{EventKind, NewMessage, Operation, Outcome, Settings};

use crate::builder::{HistoryBuilder, fifo, message, passes, standard, violated};

/// Checks a late effect of the call `given_up`, which the calls in `rest` reveal. It violates `broken` only if the
/// history has the event `RequestsExpire`, the call got a server error, and the call has expired.
fn check(settings: &Settings, given_up: &Operation, rest: impl Fn(&mut HistoryBuilder), broken: Invariant) {
    let history = |expires, why, pause| {
        let mut history = HistoryBuilder::with("q", settings.clone());
        if expires {
            history.event(EventKind::RequestsExpire { millis: 4_000 });
        }
        history.call(given_up.clone(), None);
        history.got(why);
        history.wait(pause);
        rest(&mut history);
        history.drained("q");
        history
    };
    assert_eq!(violated(&history(true, "ServiceUnavailable", 4_100)), [broken]);
    passes(&history(true, "ServiceUnavailable", 3_900));
    passes(&history(true, "time out", 4_100));
    passes(&history(false, "ServiceUnavailable", 4_100));
}

#[test]
fn an_expired_receive_takes_no_message() {
    let receive = Operation::Receive { queue: "q".into(), visibility_millis: None, attempt: None, wait_millis: None };
    let rest = |history: &mut HistoryBuilder| {
        history.send("q", "a", "1");
        history.wait(60_000);
        history.consume("q", "a", "1", 2);
    };
    check(&standard(), &receive, rest, Invariant::LateRequests);
}

#[test]
fn a_receive_that_is_open_until_its_message_is_deleted_may_omit_it() {
    const SLOW_CALL: u64 = 1_000;
    let history = |open_millis, is_open_at_delete: bool| {
        let mut history = HistoryBuilder::with("q", standard());
        history.event(EventKind::RequestsExpire { millis: 4_000 });
        history.send("q", "a", "1");
        let operation =
            Operation::Receive { queue: "q".into(), visibility_millis: Some(3_000), attempt: None, wait_millis: None };
        history.event(EventKind::Invoke { client: "slow".into(), call: SLOW_CALL, operation });
        let end = || EventKind::Ok { call: SLOW_CALL, outcome: Outcome::Received { messages: Vec::new() } };
        history.wait(open_millis);
        let handle = history.receive("q", "a", "1", 2);
        if !is_open_at_delete {
            history.event(end());
            history.wait(1);
        }
        history.delete("q", &handle);
        if is_open_at_delete {
            history.wait(5_000);
            history.event(end());
        }
        history.drained("q");
        history
    };
    passes(&history(3_100, true));
    assert!(violated(&history(3_100, false)).contains(&Invariant::LateRequests));
    assert!(violated(&history(2_900, true)).contains(&Invariant::LateRequests));
}

#[test]
fn an_expired_purge_removes_no_message() {
    check(&standard(), &Operation::Purge { queue: "q".into() }, |it| it.send("q", "a", "1"), Invariant::NoLoss);
}

#[test]
fn an_expired_change_undoes_no_later_one() {
    let change = |on| Operation::Change { queue: "q".into(), setting: "s".into(), on };
    let rest = |history: &mut HistoryBuilder| {
        history.call(change(false), Some(Outcome::Done));
        history.call(Operation::Probe { queue: "q".into(), setting: "s".into() }, Some(Outcome::Probed { on: true }));
        history.send("q", "a", "1");
        history.consume("q", "a", "1", 1);
    };
    check(&standard(), &change(true), rest, Invariant::Settings);
}

#[test]
fn an_expired_fifo_send_does_not_follow_a_later_one() {
    let messages = vec![NewMessage { group: Some("g".into()), ..message("late") }];
    let rest = |history: &mut HistoryBuilder| {
        history.send_to_group("q", "g", "a", 1);
        for delivered in [("a", 1), ("late", 2)] {
            let handles = history.receive_from_group("q", "g", &[delivered]);
            history.delete("q", &handles[0]);
        }
    };
    check(&fifo(), &Operation::Send { queue: "q".into(), messages }, rest, Invariant::LateRequests);
}
