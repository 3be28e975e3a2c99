//! Stores what triggers report: the state of each function, and what its calls did with messages. A trigger is a separate process that
//! calls a function with the messages of a queue, as AWS Lambda does.
//!
//! The reports are kept in memory only. An error text may quote a message, so only callers who may see bodies may read
//! them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use zonemq_admin::functions::{CallEnd, FunctionReport, FunctionState, ReportedCall, title};
use zonemq_admin::messages::{CopyOutcome, Subscriber, TimelineEvent};
use zonemq_edge::url_query::message_id;
use zonemq_queue::ids::MessageId;
use zonemq_queue::time::Millis;

/// How long a function's state is kept without a new report. That is three missed reports.
const STATE_LIFETIME: Duration = Duration::from_secs(16);
const MAX_FUNCTIONS: usize = 1_000;
/// The memory limit for calls. The oldest calls are dropped to make room for new ones.
const MAX_CALLS_BYTES: usize = 2 << 20;
/// The maximum length of each reported text. A trigger cuts errors to 300 characters and an ellipsis; names are shorter.
const MAX_CHARACTERS: usize = 301;

/// The reports that this node has received from triggers.
#[derive(Debug, Default)]
pub(crate) struct FunctionReports(Mutex<Reported>);

#[derive(Debug, Default)]
struct Reported {
    /// The state of each function and the time of its report, by the ARN of its queue and its name.
    states: BTreeMap<(String, String), (FunctionState, Instant)>,
    calls: VecDeque<KeptCall>,
    calls_bytes: usize,
}

#[derive(Debug)]
struct KeptCall {
    at: Millis,
    queue: String,
    function: String,
    event: &'static str,
    outcome: CopyOutcome,
    says: String,
    messages: Vec<MessageId>,
}

fn truncated(text: &str) -> String {
    text.chars().take(MAX_CHARACTERS).collect()
}

impl KeptCall {
    fn of(call: &ReportedCall, now: Millis) -> KeptCall {
        let function = title(&truncated(&call.function));
        let error = truncated(&call.error);
        let ids = call.message_ids.iter();
        let failed = |end: &str| {
            let says = format!("failed in the {function}{end}: {error}");
            (TimelineEvent::FAILED, says)
        };
        let (event, says) = match &call.end {
            CallEnd::Failed if call.is_dropped => failed(" for the last time, and dropped"),
            CallEnd::Failed => failed(""),
            CallEnd::KeptIn(place) => failed(&format!(" for the last time, and sent to {}", truncated(place))),
            CallEnd::Handled => ("handled", format!("handled by the {function}")),
            CallEnd::PassedOn(target) => ("handled", format!("passed on to {} by the {function}", truncated(target))),
            CallEnd::Filtered => ("filtered", format!("dropped, because it matches no filter of the {function}")),
        };
        let outcome = match &call.end {
            CallEnd::Failed if call.is_dropped => CopyOutcome::Dropped,
            CallEnd::Failed => CopyOutcome::Accepted,
            CallEnd::KeptIn(_) => CopyOutcome::DeadLetter,
            CallEnd::Handled | CallEnd::PassedOn(_) => CopyOutcome::Delivered,
            CallEnd::Filtered => CopyOutcome::NotCopied,
        };
        KeptCall {
            at: Millis(now.0.saturating_sub(call.millis_ago)),
            queue: truncated(call.queue_arn.rsplit(':').next().unwrap_or_default()),
            function,
            event,
            outcome,
            says,
            messages: ids.filter_map(|id| message_id(id).ok()).collect(),
        }
    }

    fn bytes(&self) -> usize {
        let ids = self.messages.capacity() * size_of::<MessageId>();
        let texts = self.queue.capacity() + self.function.capacity() + self.says.capacity();
        size_of::<KeptCall>() + texts + ids
    }
}

impl FunctionReports {
    pub(super) fn add(&self, report: &FunctionReport, now: Millis) {
        let mut reported = self.0.lock();
        reported.states.retain(|_, (_, at)| at.elapsed() < STATE_LIFETIME);
        for function in &report.functions {
            let state = FunctionState {
                name: truncated(&function.name),
                queue_arn: truncated(&function.queue_arn),
                paused: function.paused.as_deref().map(truncated),
                failing: function.failing.as_deref().map(truncated),
                failed_calls: function.failed_calls,
                recent_error: function.recent_error.as_deref().map(truncated),
            };
            let key = (state.queue_arn.clone(), state.name.clone());
            if reported.states.len() < MAX_FUNCTIONS || reported.states.contains_key(&key) {
                reported.states.insert(key, (state, Instant::now()));
            }
        }
        for call in &report.calls {
            let call = KeptCall::of(call, now);
            reported.calls_bytes += call.bytes();
            reported.calls.push_back(call);
            while reported.calls_bytes > MAX_CALLS_BYTES
                && let Some(oldest) = reported.calls.pop_front()
            {
                reported.calls_bytes -= oldest.bytes();
            }
        }
    }

    pub(super) fn states(&self) -> Vec<FunctionState> {
        let reported = self.0.lock();
        let states = reported.states.values();
        let current = states.filter(|(_, at)| at.elapsed() < STATE_LIFETIME);
        current.map(|(state, _)| state.clone()).collect()
    }

    /// The calls that included this message, as events of its timeline.
    pub(super) fn timeline_of(&self, id: MessageId) -> Vec<TimelineEvent> {
        let reported = self.0.lock();
        let calls = reported.calls.iter().filter(|it| it.messages.contains(&id));
        let event = |call: &KeptCall| TimelineEvent {
            at_millis: call.at.0,
            event: call.event.to_owned(),
            queue: call.queue.clone(),
            says: call.says.clone(),
            subscriber: Some(Subscriber::function(&call.function, String::new())),
            outcome: Some(call.outcome),
            ..TimelineEvent::default()
        };
        calls.map(event).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(id: u128, error: &str) -> FunctionReport {
        let call = ReportedCall {
            function: "charge".to_owned(),
            queue_arn: "arn:aws:sqs:r:1:orders".to_owned(),
            message_ids: vec![MessageId(id).to_string()],
            error: error.to_owned(),
            end: CallEnd::Failed,
            is_dropped: false,
            millis_ago: 100,
        };
        FunctionReport { functions: Vec::new(), calls: vec![call] }
    }

    #[test]
    fn failed_calls_take_bounded_memory_and_the_latest_stay() {
        let reports = FunctionReports::default();
        let error = "é".repeat(1_000);
        for id in 0..10_000 {
            reports.add(&failure(id, &error), Millis(500));
        }
        assert!(reports.0.lock().calls_bytes <= MAX_CALLS_BYTES);
        assert_eq!(reports.timeline_of(MessageId(0)), []);
        let [last] = &reports.timeline_of(MessageId(9_999))[..] else {
            panic!("one call has failed with this message")
        };
        let says = format!("failed in the function charge: {}", "é".repeat(301));
        assert_eq!((last.at_millis, &*last.queue), (400, "orders"));
        assert_eq!(last.says, says);
    }

    #[tokio::test(start_paused = true)]
    async fn function_is_forgotten_when_its_reports_end() {
        let reports = FunctionReports::default();
        let report = FunctionReport { functions: vec![FunctionState::default()], calls: Vec::new() };
        reports.add(&report, Millis(0));
        assert_eq!(reports.states(), report.functions);
        tokio::time::advance(STATE_LIFETIME).await;
        assert_eq!(reports.states(), []);
    }
}
