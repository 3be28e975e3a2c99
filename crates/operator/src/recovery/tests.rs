//! A recovery against a node whose answers are given. The simulator runs it against whole clusters.

use std::collections::VecDeque;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use http::HeaderMap;
use serde_json::json;
use zonemq_admin::diagnosis::RecoveryRefused;
use zonemq_admin::refusals::CODE_HEADER;

use super::*;
use crate::transport::{Answer, answer};

#[derive(Default)]
struct Script {
    answers: VecDeque<Answer>,
    confirmations: VecDeque<bool>,
    requests: Vec<RecoveryRequest>,
    now: Duration,
}

impl Transport for Script {
    type Error = &'static str;

    async fn send(&mut self, request: &AdminRequest) -> Result<Answer, &'static str> {
        self.requests.push(serde_json::from_str(&request.body()).unwrap());
        self.answers.pop_front().ok_or("no answer is left")
    }
}

impl Session for Script {
    fn now(&self) -> Duration {
        self.now
    }

    async fn pause(&mut self, time: Duration) -> Result<(), &'static str> {
        self.now += time;
        Ok(())
    }

    fn show(&mut self, _: Progress<'_>) -> Result<(), &'static str> {
        Ok(())
    }

    fn confirm(&mut self) -> Result<bool, &'static str> {
        Ok(self.confirmations.pop_front().unwrap_or(true))
    }
}

impl Script {
    fn answering(answers: impl IntoIterator<Item = Answer>) -> Script {
        Script { answers: answers.into_iter().collect(), ..Script::default() }
    }

    /// Recovers from the destruction of n3.
    fn run(&mut self) -> Result<Recovered, RecoveryError<&'static str>> {
        let request = RecoveryRequest { destroyed: [3].into(), ..RecoveryRequest::default() };
        match pin!(recover(self, &request)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result,
            Poll::Pending => panic!("nothing waits"),
        }
    }
}

/// A plan in which group 1 continues from this node, or in which nothing is left to do.
fn plan(source: Option<u64>) -> String {
    let how = json!({"term": 1, "index": 1, "learners": [], "is_empty": false});
    let continued = source.map(|node| json!({"group": 1, "node": node, "missing_entries": 0, "how": how}));
    let plan = json!({
        "continued": Vec::from_iter(continued),
        "removed": Vec::from_iter(source.map(|_| 3)),
        "without_data": [],
        "diagnosis": Diagnosis::default(),
        "failures": [],
    });
    plan.to_string()
}

fn refusal(code: Option<RefusalCode>, sentence: &str) -> Answer {
    let mut headers = HeaderMap::new();
    if let Some(code) = code {
        headers.insert(CODE_HEADER, code.as_str().parse().unwrap());
    }
    answer(StatusCode::CONFLICT, &headers, format!("{sentence}\n"))
}

#[test]
fn changed_plan_is_not_executed_unless_it_is_accepted() {
    let mut script = Script::answering([1, 1, 1, 2].map(|node| Ok(plan(Some(node)))));
    script.confirmations = [true, false].into();
    assert_eq!(
        script.run().unwrap_err().to_string(),
        "the recovery has begun, and has not ended: the changed plan was not accepted"
    );
    let steps = script.requests.into_iter().filter(|it| it.execute);
    let shown: Vec<_> = steps.map(|it| it.shown).collect();
    assert_eq!(shown, [Some([(1, 1)].into())]);
}

#[test]
fn destroyed_node_that_responds_ends_the_recovery_at_once() {
    let responds = RecoveryRefused::Responds(3).to_string();
    for (code, sentence, is_final) in [
        (Some(RefusalCode::NodeResponds), "in any words", true),
        (Some(RefusalCode::NotDeclared), &responds, false),
        (None, "in any words", false),
    ] {
        let answers = [Ok(plan(Some(1))), refusal(code, sentence), Ok(plan(None))];
        let result = Script::answering(answers).run();
        assert_eq!(result.is_err(), is_final, "{code:?} {sentence}: {result:?}");
    }
}

#[test]
fn recovery_waits_for_a_leader_to_notice_that_its_voters_have_empty_disks() {
    let mut still_led: RecoveryPlan = serde_json::from_str(&plan(None)).unwrap();
    let group = json!({
        "group": 1,
        "state": "degraded",
        "leader": 1,
        "members": {"voters": [[1, 2, 4]], "learners": []},
        "current": [1],
    });
    still_led.diagnosis.groups = vec![serde_json::from_value(group).unwrap()];
    let answers = [json!(still_led).to_string(), plan(Some(1)), plan(None)];
    let recovered = Script::answering(answers.map(Ok)).run().unwrap();
    assert!(!recovered.was_needless);
}

#[test]
fn lasting_refusal_ends_the_recovery_with_its_sentence() {
    let refusals = std::iter::repeat_n(refusal(Some(RefusalCode::NotDeclared), "silent"), 100);
    let mut script = Script::answering([Ok(plan(Some(1)))].into_iter().chain(refusals));
    assert_eq!(script.run().unwrap_err().to_string(), "silent");
    assert!((SILENT_NODE_TIMEOUT..SILENT_NODE_TIMEOUT + PAUSE).contains(&script.now));
}
