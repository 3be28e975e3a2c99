//! Records the requests of clients and their results in the format of the judge.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use zonemq_history::event::{Event, EventKind, Operation, Outcome};
use zonemq_history::{EventOrderError, History};

use crate::client::CallError;

/// The time since the start of a run. It is monotonic.
#[derive(Clone)]
pub struct Stopwatch(Arc<dyn Fn() -> Duration + Send + Sync>);

impl Stopwatch {
    /// Uses the given clock.
    pub fn new(elapsed: impl Fn() -> Duration + Send + Sync + 'static) -> Stopwatch {
        Stopwatch(Arc::new(elapsed))
    }

    /// The time since the run began.
    pub fn elapsed(&self) -> Duration {
        (self.0)()
    }
}

/// The growing history of a run. Clones share it.
#[derive(Clone)]
pub struct Recorder {
    stopwatch: Stopwatch,
    recorded: Arc<Mutex<Recorded>>,
}

struct Recorded {
    /// The time of the stopwatch at which the scenario began. Everything before that is recorded at time zero.
    origin: Option<Duration>,
    events: Vec<Event>,
    calls: u64,
}

impl Recorder {
    /// Creates an empty history.
    pub fn new(stopwatch: Stopwatch) -> Recorder {
        let recorded = Recorded { origin: Some(Duration::ZERO), events: Vec::new(), calls: 0 };
        Recorder { stopwatch, recorded: Arc::new(Mutex::new(recorded)) }
    }

    pub(crate) fn set_origin(&self, origin: Option<Duration>) {
        self.recorded.lock().origin = origin;
    }

    /// The time since the scenario began.
    pub fn elapsed(&self) -> Duration {
        self.scenario_time(self.stopwatch.elapsed())
    }

    /// Converts a time of the stopwatch.
    pub fn scenario_time(&self, now: Duration) -> Duration {
        now.saturating_sub(self.recorded.lock().origin.unwrap_or(now))
    }

    /// Records an event that is not part of a call.
    pub fn note(&self, kind: EventKind) {
        self.note_at(self.stopwatch.elapsed(), kind);
    }

    /// Like [`note`](Self::note), for a caller that knows the time better than the stopwatch.
    pub fn note_at(&self, now: Duration, kind: EventKind) {
        let now = u64::try_from(self.scenario_time(now).as_micros()).unwrap_or(u64::MAX);
        let mut recorded = self.recorded.lock();
        // Never go back in time: between two steps of a simulation, no host has a clock for the stopwatch to read.
        let last = recorded.events.last().map_or(0, |event| event.at);
        let at = now.max(last);
        recorded.events.push(Event { at, kind });
    }

    /// Tells the judge that a request enters no log later than `limit` after a server error.
    pub fn note_expiry(&self, limit: Duration) {
        let millis = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        self.note(EventKind::RequestsExpire { millis });
    }

    /// Records the start of a call, and returns its number.
    pub fn invoke(&self, client: &str, operation: Operation) -> u64 {
        let call = {
            let mut recorded = self.recorded.lock();
            recorded.calls += 1;
            recorded.calls
        };
        let client = client.to_owned();
        self.note(EventKind::Invoke { client, call, operation });
        call
    }

    /// Records a successful call.
    pub fn ok(&self, call: u64, outcome: Outcome) {
        self.note(EventKind::Ok { call, outcome });
    }

    /// Records the end of a call. `read` extracts the outcome from its response.
    pub(crate) fn end<T>(&self, call: u64, result: &Result<T, CallError>, read: impl FnOnce(&T) -> Outcome) {
        match result {
            Ok(response) => self.ok(call, read(response)),
            Err(CallError::Failed(why)) => self.failed(call, why.clone()),
            Err(CallError::Unknown(why)) => self.unknown(call, why.clone()),
        }
    }

    /// Records a rejected call.
    pub fn failed(&self, call: u64, code: String) {
        self.note(EventKind::Failed { call, code });
    }

    /// Records a call with an unknown result.
    pub fn unknown(&self, call: u64, why: String) {
        self.note(EventKind::Unknown { call, why });
    }

    /// The number of calls that have begun.
    pub fn calls(&self) -> u64 {
        self.recorded.lock().calls
    }

    /// All events until now.
    pub fn events(&self) -> Vec<Event> {
        self.recorded.lock().events.clone()
    }

    /// All events until now, for the judge.
    pub fn history(&self) -> Result<History, EventOrderError> {
        let mut history = History::default();
        for event in self.events() {
            history.push(event)?;
        }
        Ok(history)
    }
}
