//! Keeps the state of each function and the ends of its calls, and posts them to the nodes, for the console and `trace`.
//! Deliveries never wait for a post, and go on if nodes refuse it.

use std::collections::VecDeque;
use std::time::Duration;

use ::http::Method;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use zonemq_admin::functions::{CallEnd, FUNCTIONS_PATH, FunctionReport, FunctionState, ReportedCall, title};
use zonemq_trigger::{Notice, one_line};

use crate::http::Client;

/// The interval at which unchanged states are posted. Nodes forget a state after three intervals.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// The pause between two posts. Changes within it are posted together.
const PAUSE: Duration = Duration::from_millis(100);
/// A node that wants the operator's signature is asked again after this time.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_mins(1);
/// For this long, the state of a function has the error of a failed call, even if later calls succeed.
const RECENT_ERROR_FOR: Duration = Duration::from_mins(1);
/// The limit for the JSON of the calls that wait for a post. A node accepts twice as much.
const MAX_WAITING_BYTES: usize = 1 << 20;

/// The states of this process's functions, and the outcomes of their calls that have not been posted yet.
#[derive(Debug, Default)]
pub(crate) struct Reports {
    functions: Vec<Function>,
    /// Calls that no node knows yet, each with its time and its size.
    waiting: VecDeque<(ReportedCall, Instant, usize)>,
    waiting_bytes: usize,
    /// The number of calls that have left `waiting` so far, because they were posted or dropped.
    removed_calls: usize,
    /// The warnings that quiet triggers have not printed, one line each.
    pub(crate) unprinted_warnings: Vec<String>,
}

#[derive(Debug, Default)]
struct Function {
    state: FunctionState,
    last_failure: Option<Instant>,
    /// Messages of a topic that have failed in their last attempt.
    dropped: u64,
    /// The error of the last failed call, which is kept after a success.
    last_error: String,
}

impl Reports {
    /// Empty reports for these functions, each given as its name and the ARN of its queue.
    pub(super) fn of(functions: impl Iterator<Item = (String, String)>) -> Reports {
        let functions = functions.map(|(name, queue_arn)| Function {
            state: FunctionState { name, queue_arn, ..FunctionState::default() },
            ..Function::default()
        });
        Reports { functions: functions.collect(), ..Reports::default() }
    }

    /// Records a notice of the function with the index `at`.
    pub(super) fn note(&mut self, at: usize, notice: &Notice) {
        let function = &mut self.functions[at];
        let (ids, ended, end, reason) = match notice {
            Notice::BatchFailed { failed, at, reason, .. } => (failed.clone(), at, CallEnd::Failed, Some(reason)),
            Notice::AttemptFailed { id, copy, at, kept_in, reason, .. } => {
                let end = kept_in.clone().map_or(CallEnd::Failed, CallEnd::KeptIn);
                (vec![copy.clone(), id.clone()], at, end, Some(reason))
            }
            Notice::Handled { id, at } => (vec![id.clone()], at, CallEnd::Handled, None),
            Notice::PassedOn { ids, target, at } => (ids.clone(), at, CallEnd::PassedOn(target.clone()), None),
            Notice::Filtered { ids, at } => (ids.clone(), at, CallEnd::Filtered, None),
            Notice::Paused(reason) | Notice::StoppedInPause(reason) => {
                return function.state.paused = Some(one_line(reason));
            }
            Notice::Resumed => return function.state.paused = None,
            Notice::Recovered => return function.state.failing = None,
            _ => return,
        };
        let error = reason.map(|it| one_line(it));
        let is_dropped = matches!(notice, Notice::AttemptFailed { retry_in: None, kept_in: None, .. });
        if let Some(error) = &error {
            function.state.failed_calls += 1;
            function.last_failure = Some(Instant::from_std(*ended));
            function.dropped += u64::from(is_dropped);
            function.last_error.clone_from(error);
            function.state.failing = Some(error.clone());
        }
        let call = ReportedCall {
            function: function.state.name.clone(),
            queue_arn: function.state.queue_arn.clone(),
            message_ids: ids,
            end,
            error: error.unwrap_or_default(),
            is_dropped,
            millis_ago: 0,
        };
        let bytes = serde_json::to_vec(&call).map_or(0, |json| json.len());
        self.waiting.push_back((call, Instant::from_std(*ended), bytes));
        self.waiting_bytes += bytes;
        while self.waiting_bytes > MAX_WAITING_BYTES {
            self.forget_until(self.removed_calls + 1);
        }
    }

    /// Drops the oldest waiting calls until `removed_calls` has reached `count`.
    fn forget_until(&mut self, count: usize) {
        while self.removed_calls < count
            && let Some((.., bytes)) = self.waiting.pop_front()
        {
            self.waiting_bytes -= bytes;
            self.removed_calls += 1;
        }
    }

    fn report(&self) -> FunctionReport {
        let calls = self.waiting.iter().map(|(call, at, _)| ReportedCall {
            millis_ago: u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX),
            ..call.clone()
        });
        FunctionReport { functions: self.states(), calls: calls.collect() }
    }

    /// One sentence for each function that has failed, and for each that has dropped messages.
    pub(crate) fn summary(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for function in &self.functions {
            let name = title(&function.state.name);
            let error = &function.last_error;
            match function.state.failed_calls {
                0 => {}
                1 => lines.push(format!("1 call of the {name} failed: {error}")),
                count => lines.push(format!("{count} calls of the {name} failed, the last with: {error}")),
            }
            if function.dropped > 0 {
                let count = function.dropped;
                lines.push(format!("the {name} dropped {count} of its messages after the last attempt"));
            }
        }
        lines
    }

    /// The current state of each function.
    pub(crate) fn states(&self) -> Vec<FunctionState> {
        let state = |it: &Function| FunctionState {
            recent_error: it.last_failure.filter(|at| at.elapsed() < RECENT_ERROR_FOR).map(|_| it.last_error.clone()),
            ..it.state.clone()
        };
        self.functions.iter().map(state).collect()
    }
}

/// Posts the states to all nodes, so that each console has them, and each call to only one node, so that a trace has it
/// once.
pub(super) struct Poster {
    client: Client,
    nodes: Vec<Target>,
    reports: watch::Sender<Reports>,
}

struct Target {
    url: String,
    has_taken_last_post: bool,
    not_before: Instant,
}

impl Poster {
    /// A poster for the nodes at these URLs.
    pub(super) fn new(client: Client, nodes: &[String], reports: watch::Sender<Reports>) -> Poster {
        let nodes = nodes.iter().map(|node| Target {
            url: format!("{node}{FUNCTIONS_PATH}"),
            has_taken_last_post: false,
            not_before: Instant::now(),
        });
        Poster { client, nodes: nodes.collect(), reports }
    }

    /// Posts changes until `stop` is true or its sender is gone, and then the calls that still wait.
    pub(super) async fn run(mut self, mut stop: watch::Receiver<bool>) {
        let mut changes = self.reports.subscribe();
        loop {
            changes.mark_unchanged();
            self.post().await;
            let has_work = self.has_work();
            let next = async {
                sleep(PAUSE).await;
                if !has_work {
                    let _ = timeout(HEARTBEAT, changes.changed()).await;
                }
            };
            tokio::select! {
                () = next => {}
                _ = stop.wait_for(|it| *it) => break,
            }
        }
        if self.has_work() {
            self.post().await;
        }
    }

    /// Whether calls wait, and a node would take them.
    fn has_work(&self) -> bool {
        !self.reports.borrow().waiting.is_empty() && self.nodes.iter().any(|it| it.has_taken_last_post)
    }

    async fn post(&mut self) {
        let (mut report, removed_calls) = {
            let reports = self.reports.borrow();
            (reports.report(), reports.removed_calls + reports.waiting.len())
        };
        // Serialization cannot fail, because a report has only texts and numbers.
        let json = |report: &FunctionReport| serde_json::to_string(report).unwrap_or_default();
        let mut full_report = json(&report);
        report.calls.clear();
        let call_recipient = self.nodes.iter().position(|it| it.has_taken_last_post);
        let mut posts = JoinSet::new();
        for (at, node) in self.nodes.iter().enumerate() {
            if node.not_before <= Instant::now() {
                let body = if call_recipient == Some(at) { std::mem::take(&mut full_report) } else { json(&report) };
                let client = self.client.clone();
                let url = node.url.clone();
                posts.spawn(async move { (at, client.send(Method::POST, &url, body).await) });
            }
        }
        for (at, response) in posts.join_all().await {
            let node = &mut self.nodes[at];
            let status = response.ok().map(|it| it.status);
            node.has_taken_last_post = status.is_some_and(|it| it.is_success());
            if status.is_some_and(|it| it.is_client_error()) {
                node.not_before = Instant::now() + PAUSE_AFTER_REFUSAL;
            }
            if node.has_taken_last_post && call_recipient == Some(at) {
                self.reports.send_if_modified(|reports| {
                    reports.forget_until(removed_calls);
                    false
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reports() -> Reports {
        Reports::of([("charge".to_owned(), "arn".to_owned())].into_iter())
    }

    fn failure(reason: &str) -> Notice {
        Notice::BatchFailed {
            failed: vec!["id".to_owned()],
            of: 1,
            at: std::time::Instant::now(),
            reason: reason.to_owned(),
        }
    }

    #[test]
    fn calls_that_no_node_takes_are_bounded_and_still_counted() {
        let mut reports = reports();
        let failure = failure(&"\u{1b}".repeat(400));
        for _ in 0..1_000 {
            reports.note(0, &failure);
        }
        let json = serde_json::to_string(&reports.report()).unwrap();
        assert!(json.len() < MAX_WAITING_BYTES * 11 / 10, "{}", json.len());
        assert!(reports.summary()[0].starts_with("1000 calls of the function charge failed"));
    }

    #[test]
    fn success_ends_the_failing_state_and_keeps_the_error_for_the_summary() {
        let mut reports = reports();
        reports.note(0, &failure("no\ncard"));
        let failing = |reports: &Reports| reports.report().functions.remove(0).failing;
        assert_eq!(failing(&reports).as_deref(), Some("no card"));
        reports.note(0, &Notice::Recovered);
        assert_eq!(failing(&reports), None);
        assert_eq!(reports.states()[0].recent_error.as_deref(), Some("no card"));
        let summary = ["1 call of the function charge failed: no card"];
        assert_eq!(reports.summary(), summary);
    }
}
