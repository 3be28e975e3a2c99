//! The calls of a history, each with its start, end and result.

use std::collections::{BTreeMap, BTreeSet};

use crate::event::{Event, EventKind, Health, Operation, Outcome, Settings};

/// The end of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The call succeeded.
    Ok(Outcome),
    /// The call failed, and had no effect.
    Failed(String),
    /// The result is unknown, or the call had not ended at the end of the history.
    Unknown,
}

/// A call of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Call {
    /// The call's number in the history.
    pub number: u64,
    pub client: String,
    pub operation: Operation,
    /// Start time in microseconds.
    pub invoked_at: u64,
    /// End time; `u64::MAX` if the result is unknown, because the call can take effect at any time.
    pub ended_at: u64,
    /// The latest time at which the call can have entered a log. A change that begins later takes effect after this
    /// call.
    pub logged_by: u64,
    /// When the client stopped waiting; `u64::MAX` if it never did.
    pub returned_at: u64,
    pub end: End,
}

impl Call {
    /// Whether the call had an effect, or may have one.
    pub fn may_have_effect(&self) -> bool {
        !matches!(self.end, End::Failed(_))
    }
}

/// An event that cannot happen after the previous ones.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EventOrderError {
    /// Two calls have the same number.
    #[error("call {0} begins twice")]
    BegunTwice(u64),
    /// A call ends that has not begun, or has already ended.
    #[error("call {0} ends, but has not begun")]
    NotPending(u64),
    /// The time goes back.
    #[error("it happens at {at} µs, before the event on the line above")]
    TimeGoesBack {
        /// The time of the event.
        at: u64,
    },
}

/// The calls of a history.
#[derive(Clone, Debug, Default)]
pub struct History {
    calls: Vec<Call>,
    begun: BTreeSet<u64>,
    /// Indexes of calls that have not ended.
    open: BTreeMap<u64, usize>,
    settings: BTreeMap<String, Settings>,
    drained: BTreeMap<String, u64>,
    clocks_err: bool,
    has_queue_groups: bool,
    duplicates_allowed: bool,
    /// Rules versions with the times when they came into force, in order.
    rules: Vec<(u64, u16)>,
    /// The states of the cluster with the times when they began, in order.
    health: Vec<(u64, Health)>,
    /// How long after its end a call with a server error can still enter a log, in microseconds. `None` if there is no
    /// limit.
    pub(crate) expiry: Option<u64>,
    last_event_at: u64,
}

impl History {
    /// Adds the next event.
    pub fn push(&mut self, event: Event) -> Result<(), EventOrderError> {
        let Event { at, kind } = event;
        if at < self.last_event_at {
            return Err(EventOrderError::TimeGoesBack { at });
        }
        self.last_event_at = at;
        match kind {
            EventKind::Invoke { client, call, operation } => {
                if let Operation::CreateQueue { queue, settings } = &operation {
                    self.settings.insert(queue.clone(), settings.clone());
                }
                if !self.begun.insert(call) {
                    return Err(EventOrderError::BegunTwice(call));
                }
                self.open.insert(call, self.calls.len());
                self.calls.push(Call {
                    number: call,
                    client,
                    operation,
                    invoked_at: at,
                    ended_at: u64::MAX,
                    logged_by: u64::MAX,
                    returned_at: u64::MAX,
                    end: End::Unknown,
                });
            }
            EventKind::Ok { call, outcome } => self.end(call, at, End::Ok(outcome))?,
            EventKind::Failed { call, code } => self.end(call, at, End::Failed(code))?,
            EventKind::Unknown { call, why } => {
                if let (Some(expiry), Some(index)) = (self.expiry, self.open.get(&call))
                    && why.contains("ServiceUnavailable")
                {
                    self.calls[*index].logged_by = at.saturating_add(expiry);
                }
                self.end(call, at, End::Unknown)?;
            }
            EventKind::RequestsExpire { millis } => self.expiry = Some(millis.saturating_mul(1000)),
            EventKind::Health { state } => self.health.push((at, state)),
            EventKind::ClocksErr => self.clocks_err = true,
            EventKind::QueueGroups => self.has_queue_groups = true,
            EventKind::DuplicatesAllowed => self.duplicates_allowed = true,
            EventKind::Drained { queue } => {
                self.drained.insert(queue, at);
            }
            EventKind::Rules { number } => self.rules.push((at, number)),
            EventKind::Healed | EventKind::Note { .. } => {}
        }
        Ok(())
    }

    fn end(&mut self, call: u64, at: u64, end: End) -> Result<(), EventOrderError> {
        let index = self.open.remove(&call).ok_or(EventOrderError::NotPending(call))?;
        let ended = &mut self.calls[index];
        ended.returned_at = at;
        if end != End::Unknown {
            ended.ended_at = at;
            ended.logged_by = at;
        }
        ended.end = end;
        Ok(())
    }

    /// All calls, ordered by start time.
    pub fn calls(&self) -> &[Call] {
        &self.calls
    }

    /// The settings of a queue, or the defaults if the history does not contain its creation.
    pub fn settings(&self, queue: &str) -> Settings {
        self.settings.get(queue).cloned().unwrap_or_default()
    }

    /// Whether a queue is the dead-letter queue of another.
    pub(crate) fn gets_dead_letters(&self, queue: &str) -> bool {
        let mut all = self.settings.values().flat_map(|it| &it.dead_letters);
        all.any(|it| it.queue == queue)
    }

    /// The time when a queue was drained last.
    pub fn drained_at(&self, queue: &str) -> Option<u64> {
        self.drained.get(queue).copied()
    }

    /// Whether the cluster had at least this rules version when a call began.
    pub fn had_rules(&self, number: u16, call: &Call) -> bool {
        let mut rules = self.rules.iter();
        rules.any(|&(since, rules)| rules >= number && since <= call.invoked_at)
    }

    /// Whether a message is in this queue by the time its send is acknowledged.
    pub fn arrives_at_once(&self, queue: &str) -> bool {
        !(self.has_queue_groups && self.settings(queue).subscribed)
    }

    /// Whether this FIFO queue may be spread, so that its message groups take turns only within each partition.
    pub fn may_have_partitions(&self, queue: &str) -> bool {
        self.has_queue_groups && self.settings(queue).deduplicates_by_group
    }

    /// Whether this queue may deliver a message that is hidden or deleted.
    pub fn may_duplicate(&self, queue: &str) -> bool {
        self.duplicates_allowed && !self.settings(queue).fifo
    }

    /// Whether the history has events about the health of the cluster.
    pub(crate) fn has_health_events(&self) -> bool {
        !self.health.is_empty()
    }

    /// If the cluster's health was at least `min_health` and did not change from `since` to `until`, returns the time
    /// at which that state began. Returns `None` otherwise, and for any time after the last event.
    pub(crate) fn state_since(&self, min_health: Health, since: u64, until: u64) -> Option<u64> {
        let next = self.health.partition_point(|(at, _)| *at <= since);
        let (began, state) = self.health[next.checked_sub(1)?];
        let end = self.health.get(next).map_or(self.last_event_at + 1, |(at, _)| *at);
        (state >= min_health && until < end).then_some(began)
    }

    /// Whether all Raft groups could reach each other during this call, so that it could wait for all channels.
    pub(crate) fn reaches_all_groups(&self, call: &Call) -> bool {
        let connected = self.state_since(Health::Connected, call.invoked_at, call.returned_at);
        !self.has_queue_groups || connected.is_some()
    }

    pub(crate) fn has_queue_groups(&self) -> bool {
        self.has_queue_groups
    }

    /// Whether guarantees about time can be judged.
    pub fn clocks_are_right(&self) -> bool {
        !self.clocks_err
    }
}
