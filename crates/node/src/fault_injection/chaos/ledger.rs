//! The ledger of chaos. Chaos makes the rare but legal behaviours of SQS and SNS happen on purpose. The ledger records
//! what chaos has done to each queue and message, and how the clients have reacted.
//!
//! Every decision depends only on this record, never on time or random numbers, so a test meets the same faults in each
//! run. The number of failures is limited, so that a correct client always succeeds in the end. A failed request or
//! entry that the client never retries becomes a [`Finding`] in the report.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

use zonemq_faults::chaos::{Behaviour, Calls, Counts, Example, Finding, FindingKind, Report};
use zonemq_queue::ids::{MessageId, MessageKey, QueueId};
use zonemq_queue::message::ReceivedMessage;
use zonemq_queue::messages::receipt_handle::ReceiptHandle;

use super::overlap::Overlap;

/// The maximum number of queues and topics in the ledger. Chaos fails no requests or entries of further queues and
/// topics.
const MAX_TARGETS: usize = 10_000;
/// No further batch entry of a queue or topic is failed while this many have not been sent again.
const MAX_FAILED_ENTRIES: usize = 1_000;
/// After a failed entry, up to this many batches pass unharmed. A client may repeat the entry with another body, which the
/// ledger cannot recognize, and that retry must succeed.
const SPARED_BATCHES: u8 = 5;
/// Replaces [`SPARED_BATCHES`] if an earlier failed entry has not been repeated either: other senders may have used up the
/// spared batches before the retry.
const MORE_SPARED_BATCHES: u8 = 20;
/// A call fails in at most this many attempts. That is more than any SDK makes by default, and lets a client that never
/// gives up succeed in the end.
const MAX_FAILED_ATTEMPTS: u8 = 10;
/// The maximum number of deliveries that are remembered. The delete of a forgotten one takes effect normally.
const MAX_DELIVERIES: usize = 100_000;
/// The number of recent duplicates that are remembered, to be searched for in a rejected batch.
const MAX_DUPLICATES: usize = 1_000;

/// A queue or a topic. It has no region, because a request may leave that open.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Target {
    pub(crate) is_topic: bool,
    pub(crate) account: String,
    pub(crate) name: String,
}

/// A request that chaos can change.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) target: Target,
    /// The name of the command, which a single operation shares with its batch variant.
    pub(crate) command: &'static str,
    pub(crate) operation: &'static str,
    /// The [`fingerprint`] of each message body that the request sends.
    pub(crate) bodies: Vec<u64>,
}

impl Request {
    pub(crate) fn example(&self, message: Option<MessageId>) -> Example {
        Example {
            queue: self.target.name.clone(),
            operation: self.operation.to_owned(),
            message_id: message.map(|id| id.to_string()),
        }
    }

    /// The behaviour that fails an entry of this batch.
    pub(crate) fn entry_failure_behaviour(&self) -> Behaviour {
        if self.target.is_topic { Behaviour::FailedPublish } else { Behaviour::FailedEntry }
    }
}

pub(crate) fn fingerprint(body: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    body.hash(&mut hasher);
    hasher.finish()
}

/// A request that got a server error.
#[derive(Debug)]
struct FailedRequest {
    example: Example,
    /// The fingerprint of the request's first message, if it sends any.
    body: Option<u64>,
    is_repeated: bool,
}

/// A call whose attempts get server errors.
#[derive(Debug)]
struct FailedCall {
    /// `None` if the client gives its calls no ids. Only one attempt fails then.
    id: Option<u64>,
    attempts: u8,
}

/// An attempt of a call that chaos fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    First,
    Retry,
}

/// The failures that chaos has caused at one queue or topic.
#[derive(Debug, Default)]
struct Traffic {
    failed_requests: BTreeMap<&'static str, FailedRequest>,
    failed_calls: BTreeMap<(Behaviour, Calls), FailedCall>,
    overlap: Overlap,
    /// The fingerprints of the failed entries that have not been sent again.
    failed_entries: BTreeSet<u64>,
    /// The fingerprints of failed entries that were sent again. While they are remembered (at most [`MAX_FAILED_ENTRIES`]),
    /// these do not fail a second time, because a retry cannot be told from another sender's equal body.
    repeated_entries: BTreeSet<u64>,
    first_failed_entry: Option<Example>,
    /// How many more batches pass unharmed, unless all failed entries are sent again before.
    spared_batches: u8,
    has_made_room: bool,
    was_poll_emptied: bool,
}

impl Traffic {
    /// The findings about failed requests and entries that no client has repeated so far.
    fn findings(&self) -> impl Iterator<Item = Finding> {
        let requests = self.failed_requests.values().filter(|failed| !failed.is_repeated).map(|failed| Finding {
            kind: FindingKind::RequestNotRepeated,
            // Not a proven mistake: the client may have told its caller, used another queue, or been stopped.
            is_proven: false,
            count: 1,
            first: failed.example.clone(),
        });
        let entries = self.first_failed_entry.iter().filter(|_| !self.failed_entries.is_empty()).map(|first| Finding {
            kind: FindingKind::EntryNotRepeated,
            // Not a proven mistake: a library may have told its caller instead.
            is_proven: false,
            count: self.failed_entries.len() as u64,
            first: first.clone(),
        });
        requests.chain(entries)
    }
}

/// A message that has been delivered exactly once so far.
#[derive(Debug)]
struct Delivery {
    id: MessageId,
    was_delete_ignored: bool,
}

/// The record of everything that chaos has done on one node.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// The counts and findings so far. The findings about existing queues and topics are added when it is read.
    report: Report,
    targets: BTreeMap<Target, Traffic>,
    deliveries: BTreeMap<(QueueId, MessageKey), Delivery>,
    /// The recent duplicates, each with the receipt handles of the original and of the copy.
    duplicates: VecDeque<([ReceiptHandle; 2], Example)>,
    /// Duplicates whose batch was rejected, until the client uses their handle in a valid request. The flag says that the
    /// mistake is proven, because no later delivery of the message has been handled either.
    rejected: BTreeMap<(QueueId, MessageKey), (Example, bool)>,
    /// Messages that chaos itself has received once, and released.
    held: BTreeSet<(QueueId, MessageKey)>,
}

impl Ledger {
    pub(crate) fn counts(&mut self, behaviour: Behaviour) -> &mut Counts {
        self.report.behaviours.entry(behaviour).or_default()
    }

    pub(crate) fn acted(&mut self, behaviour: Behaviour, example: Example) {
        let counts = self.counts(behaviour);
        counts.acted += 1;
        counts.first.get_or_insert(example);
    }

    fn traffic(&mut self, target: &Target) -> Option<&mut Traffic> {
        let has_room = self.targets.len() < MAX_TARGETS || self.targets.contains_key(target);
        has_room.then(|| self.targets.entry(target.clone()).or_default())
    }

    /// Notes which failures a request repeats. Returns whether one of its messages has failed before.
    pub(crate) fn observe(&mut self, request: &Request) -> bool {
        let Some(traffic) = self.targets.get_mut(&request.target) else {
            return false;
        };
        let mut repeated_count = 0;
        let mut has_failed = false;
        for body in &request.bodies {
            if traffic.failed_entries.remove(body) {
                repeated_count += 1;
                if traffic.repeated_entries.len() == MAX_FAILED_ENTRIES {
                    traffic.repeated_entries.pop_first();
                }
                traffic.repeated_entries.insert(*body);
            }
            has_failed |= traffic.repeated_entries.contains(body);
        }
        let mut is_repeat = false;
        if let Some(failed) = traffic.failed_requests.get_mut(request.command).filter(|failed| !failed.is_repeated) {
            is_repeat = failed.body.is_none_or(|body| request.bodies.contains(&body));
            failed.is_repeated = is_repeat;
        }
        self.counts(Behaviour::ServerError).repeated += u64::from(is_repeat);
        if repeated_count > 0 {
            self.counts(request.entry_failure_behaviour()).repeated += repeated_count;
        }
        has_failed
    }

    /// Decides whether a request gets a server error, and records that. Only the first request of each command for a queue
    /// or topic fails, because SDKs pause before each retry.
    pub(crate) fn fail_request(&mut self, request: &Request) -> bool {
        let traffic = self.traffic(&request.target);
        let Some(traffic) = traffic.filter(|it| !it.failed_requests.contains_key(request.command)) else {
            return false;
        };
        let failed =
            FailedRequest { example: request.example(None), body: request.bodies.first().copied(), is_repeated: false };
        traffic.failed_requests.insert(request.command, failed);
        self.acted(Behaviour::ServerError, request.example(None));
        true
    }

    /// Says whether a request belongs to the first call of its kind on its queue or topic, and records nothing.
    pub(crate) fn attempt(&mut self, request: &Request, kind: (Behaviour, Calls), id: Option<u64>) -> Option<Attempt> {
        match self.traffic(&request.target)?.failed_calls.get(&kind) {
            None => Some(Attempt::First),
            Some(call) => {
                (id.is_some() && call.id == id && call.attempts < MAX_FAILED_ATTEMPTS).then_some(Attempt::Retry)
            }
        }
    }

    /// Decides whether a request fails as an [`Self::attempt`] of the first call, and records that.
    pub(crate) fn fail_call(
        &mut self,
        request: &Request,
        kind: (Behaviour, Calls),
        id: Option<u64>,
    ) -> Option<Attempt> {
        let attempt = self.attempt(request, kind, id)?;
        let calls = &mut self.traffic(&request.target)?.failed_calls;
        calls.entry(kind).or_insert(FailedCall { id, attempts: 0 }).attempts += 1;
        if attempt == Attempt::First {
            self.acted(kind.0, request.example(None));
        }
        Some(attempt)
    }

    pub(crate) fn overlap(&mut self, request: &Request) -> Option<&mut Overlap> {
        Some(&mut self.traffic(&request.target)?.overlap)
    }

    /// Decides whether the last entry of a batch fails, and records that. It does unless the batch is spared (see
    /// [`SPARED_BATCHES`]), or a limit of the ledger is reached.
    pub(crate) fn fail_last_entry(&mut self, request: &Request) -> bool {
        let Some((traffic, last)) = self.traffic(&request.target).zip(request.bodies.last()) else {
            return false;
        };
        let unrepeated = traffic.failed_entries.len();
        if (unrepeated > 0 && traffic.spared_batches > 0) || unrepeated >= MAX_FAILED_ENTRIES {
            traffic.spared_batches = traffic.spared_batches.saturating_sub(1);
            return false;
        }
        traffic.spared_batches = match unrepeated {
            0 => SPARED_BATCHES,
            _ => MORE_SPARED_BATCHES,
        };
        traffic.failed_entries.insert(*last);
        traffic.first_failed_entry.get_or_insert_with(|| request.example(None));
        true
    }

    /// Records whether the client saw the failure of the entry that [`Self::fail_last_entry`] chose. The client does
    /// not see that failure if the whole batch fails.
    pub(crate) fn settle_failed_entry(&mut self, request: &Request, was_reported: bool) {
        if was_reported {
            self.acted(request.entry_failure_behaviour(), request.example(None));
        } else if let Some((traffic, last)) = self.traffic(&request.target).zip(request.bodies.last()) {
            traffic.failed_entries.remove(last);
        }
    }

    /// Decides whether a full response gives up a message to make room for a duplicate. That happens once for each queue.
    pub(crate) fn makes_room(&mut self, request: &Request) -> bool {
        let traffic = self.traffic(&request.target);
        traffic.is_some_and(|traffic| !std::mem::replace(&mut traffic.has_made_room, true))
    }

    /// Records that chaos has received a message and released it, without any client seeing it.
    pub(crate) fn hold(&mut self, handle: &ReceiptHandle) {
        self.held.insert((handle.queue, handle.message));
        if self.held.len() > MAX_DELIVERIES {
            self.held.pop_first();
        }
    }

    /// Subtracts a receive that [`Self::hold`] has recorded from the receive count that the client sees.
    pub(crate) fn hide_own_receive(&self, message: &mut ReceivedMessage) {
        let key = (message.receipt_handle.queue, message.receipt_handle.message);
        if self.held.contains(&key) && message.receive_count > 1 {
            message.receive_count -= 1;
        }
    }

    pub(crate) fn count_request(&mut self) {
        self.report.requests += 1;
    }

    /// Decides whether a short poll that would get messages returns none. Every second one does, beginning with the first.
    pub(crate) fn empty_poll(&mut self, request: &Request) -> bool {
        let is_emptied = self.traffic(&request.target).is_some_and(|traffic| {
            traffic.was_poll_emptied = !traffic.was_poll_emptied;
            traffic.was_poll_emptied
        });
        if is_emptied {
            self.acted(Behaviour::EmptyPoll, request.example(None));
        }
        is_emptied
    }

    pub(crate) fn delivered(&mut self, message: &ReceivedMessage) {
        let key = (message.receipt_handle.queue, message.receipt_handle.message);
        if message.receive_count == 1 {
            self.deliveries.insert(key, Delivery { id: message.id, was_delete_ignored: false });
            if self.deliveries.len() > MAX_DELIVERIES {
                self.deliveries.pop_first();
            }
        } else if self.deliveries.remove(&key).is_some_and(|first| first.was_delete_ignored) {
            self.counts(Behaviour::Redelivery).repeated += 1;
        }
    }

    /// Decides about a client's delete. Returns the message's id if it is to be redelivered instead, which happens at most
    /// once for each message, and only if `may_redeliver` is set.
    pub(crate) fn deleted(&mut self, handle: &ReceiptHandle, may_redeliver: bool) -> Option<MessageId> {
        let key = (handle.queue, handle.message);
        let first = self.deliveries.remove(&key).filter(|first| !first.was_delete_ignored)?;
        self.counts(Behaviour::Redelivery).chances += 1;
        may_redeliver.then(|| {
            self.deliveries.insert(key, Delivery { was_delete_ignored: true, ..first });
            first.id
        })
    }

    pub(crate) fn duplicated(&mut self, handles: [ReceiptHandle; 2], example: Example) {
        if self.duplicates.len() == MAX_DUPLICATES {
            self.duplicates.pop_front();
        }
        self.duplicates.push_back((handles, example.clone()));
        self.acted(Behaviour::Duplicate, example);
    }

    /// Records a batch that was rejected because its entry ids are not distinct. It counts as a mistake only if `request`
    /// contains both handles of a duplicate, since a test may send such a batch on purpose.
    pub(crate) fn rejected_batch(&mut self, operation: &str, request: &str) {
        let mut duplicates = self.duplicates.iter();
        let is_named = |handle: &ReceiptHandle| request.contains(&handle.to_string());
        if let Some(([handle, _], example)) = duplicates.rfind(|(handles, _)| handles.iter().all(is_named))
            && self.rejected.len() < MAX_DUPLICATES
        {
            let example = Example { operation: operation.to_owned(), ..example.clone() };
            self.rejected.insert((handle.queue, handle.message), (example, true));
        }
    }

    /// Notes a valid request with this handle. A client that repeats a rejected batch in another way makes no mistake.
    pub(crate) fn used(&mut self, handle: &ReceiptHandle) {
        let key = (handle.queue, handle.message);
        if handle.receive_count == 1 {
            self.rejected.remove(&key);
        } else if let Some((_, is_proven)) = self.rejected.get_mut(&key) {
            *is_proven = false;
        }
    }

    /// Forgets deleted queues and topics, and keeps their findings in the report. A new one of the same name starts afresh.
    pub(crate) fn forget(&mut self, is_deleted: impl Fn(&Target) -> bool) {
        for (_, traffic) in self.targets.extract_if(.., |target, _| is_deleted(target)) {
            traffic.findings().for_each(|finding| self.report.add(finding));
        }
    }

    pub(crate) fn report(&self) -> Report {
        let mut report = self.report.clone();
        self.targets.values().flat_map(Traffic::findings).for_each(|finding| report.add(finding));
        for (first, is_proven) in self.rejected.values().cloned() {
            report.add(Finding { kind: FindingKind::BatchIdsNotDistinct, is_proven, count: 1, first });
        }
        report
    }
}

#[cfg(test)]
mod tests;
