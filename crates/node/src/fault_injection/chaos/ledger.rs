//! What chaos has done to each queue and message. Each decision depends only on that, and never on time or chance.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

use zonemq_faults::chaos::{Behaviour, Counts, Example, Finding, FindingKind, Report};
use zonemq_queue::ids::{MessageId, MessageKey, QueueId};
use zonemq_queue::message::ReceivedMessage;
use zonemq_queue::messages::receipt_handle::ReceiptHandle;

/// Chaos leaves further queues and topics alone.
const MAX_TARGETS: usize = 10_000;
/// No further entry of a queue or topic fails while so many have not been sent again.
const MAX_FAILED_ENTRIES: usize = 1_000;
/// A client may repeat a failed entry with another body, and must then succeed. So this many batches pass after it.
const SPARED_BATCHES: u8 = 5;
/// The same if an earlier entry is missing too: other senders may have used up the batches before the retry.
const MORE_SPARED_BATCHES: u8 = 20;
/// Older deliveries are forgotten, so their deletes take effect.
const MAX_DELIVERIES: usize = 100_000;
/// A rejected batch is compared with the latest duplicates.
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
    /// The same for a single operation and its batch.
    pub(crate) command: &'static str,
    pub(crate) operation: &'static str,
    /// The [`fingerprint`] of each message that it sends.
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
    pub(crate) fn failing_entries(&self) -> Behaviour {
        if self.target.is_topic {
            Behaviour::FailedPublish
        } else {
            Behaviour::FailedEntry
        }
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
    /// Its first message, if it sends any.
    body: Option<u64>,
    is_repeated: bool,
}

/// What chaos has done to a queue or topic.
#[derive(Debug, Default)]
struct Traffic {
    failed_requests: BTreeMap<&'static str, FailedRequest>,
    /// The bodies of failed entries that have not been sent again.
    failed_entries: BTreeSet<u64>,
    /// These do not fail a second time: nothing tells a retry from the equal body of another sender.
    repeated_entries: BTreeSet<u64>,
    first_failed_entry: Option<Example>,
    /// The batches that still pass, unless all failed entries are sent again before.
    spared_batches: u8,
    has_made_room: bool,
    was_poll_emptied: bool,
}

impl Traffic {
    /// What has not been repeated until now.
    fn findings(&self) -> impl Iterator<Item = Finding> {
        let requests = self
            .failed_requests
            .values()
            .filter(|failed| !failed.is_repeated)
            .map(|failed| Finding {
                kind: FindingKind::RequestNotRepeated,
                // A client may have told its caller, used another queue, or been stopped.
                is_proven: false,
                count: 1,
                first: failed.example.clone(),
            });
        let entries = self
            .first_failed_entry
            .iter()
            .filter(|_| !self.failed_entries.is_empty())
            .map(|first| Finding {
                kind: FindingKind::EntryNotRepeated,
                // A library may have told its caller instead.
                is_proven: false,
                count: self.failed_entries.len() as u64,
                first: first.clone(),
            });
        requests.chain(entries)
    }
}

/// A first delivery that has not been delivered again.
#[derive(Debug)]
struct Delivery {
    id: MessageId,
    was_returned: bool,
}

/// The memory of chaos on one node.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// Without the findings about queues and topics that still exist.
    report: Report,
    targets: BTreeMap<Target, Traffic>,
    deliveries: BTreeMap<(QueueId, MessageKey), Delivery>,
    /// The receipt handles of both copies.
    duplicates: VecDeque<([ReceiptHandle; 2], Example)>,
    /// Duplicates whose batch was rejected, until the client repeats it in another way. The flag says that no later
    /// delivery has been handled either.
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
        let (mut entries, mut has_failed) = (0, false);
        for body in &request.bodies {
            if traffic.failed_entries.remove(body) {
                entries += 1;
                if traffic.repeated_entries.len() == MAX_FAILED_ENTRIES {
                    traffic.repeated_entries.pop_first();
                }
                traffic.repeated_entries.insert(*body);
            }
            has_failed |= traffic.repeated_entries.contains(body);
        }
        let mut is_repeat = false;
        if let Some(failed) = traffic
            .failed_requests
            .get_mut(request.command)
            .filter(|failed| !failed.is_repeated)
        {
            is_repeat = failed
                .body
                .is_none_or(|body| request.bodies.contains(&body));
            failed.is_repeated = is_repeat;
        }
        self.counts(Behaviour::ServerError).repeated += u64::from(is_repeat);
        if entries > 0 {
            self.counts(request.failing_entries()).repeated += entries;
        }
        has_failed
    }

    /// Fails the first request of its kind, because SDKs pause before each retry. Returns whether it has.
    pub(crate) fn fail_request(&mut self, request: &Request) -> bool {
        let traffic = self.traffic(&request.target);
        let Some(traffic) = traffic.filter(|it| !it.failed_requests.contains_key(request.command))
        else {
            return false;
        };
        let failed = FailedRequest {
            example: request.example(None),
            body: request.bodies.first().copied(),
            is_repeated: false,
        };
        traffic.failed_requests.insert(request.command, failed);
        self.acted(Behaviour::ServerError, request.example(None));
        true
    }

    /// Chooses the last entry of a batch to fail, unless the batch is spared. Returns whether it has.
    pub(crate) fn fail_last_entry(&mut self, request: &Request) -> bool {
        let Some((traffic, last)) = self.traffic(&request.target).zip(request.bodies.last()) else {
            return false;
        };
        let waiting = traffic.failed_entries.len();
        if (waiting > 0 && traffic.spared_batches > 0) || waiting >= MAX_FAILED_ENTRIES {
            traffic.spared_batches = traffic.spared_batches.saturating_sub(1);
            return false;
        }
        traffic.spared_batches = match waiting {
            0 => SPARED_BATCHES,
            _ => MORE_SPARED_BATCHES,
        };
        traffic.failed_entries.insert(*last);
        traffic
            .first_failed_entry
            .get_or_insert_with(|| request.example(None));
        true
    }

    /// Notes whether the client was told of that entry. It is not if the whole batch has failed.
    pub(crate) fn settle_failed_entry(&mut self, request: &Request, was_told: bool) {
        if was_told {
            self.acted(request.failing_entries(), request.example(None));
        } else if let Some((traffic, last)) =
            self.traffic(&request.target).zip(request.bodies.last())
        {
            traffic.failed_entries.remove(last);
        }
    }

    /// Whether a full response gives up a message for a copy. Only the first one of a queue does.
    pub(crate) fn makes_room(&mut self, request: &Request) -> bool {
        let traffic = self.traffic(&request.target);
        traffic.is_some_and(|traffic| !std::mem::replace(&mut traffic.has_made_room, true))
    }

    /// Notes a receive that no client has seen.
    pub(crate) fn hold(&mut self, handle: &ReceiptHandle) {
        self.held.insert((handle.queue, handle.message));
        if self.held.len() > MAX_DELIVERIES {
            self.held.pop_first();
        }
    }

    /// Leaves such a receive out of the count that the client sees.
    pub(crate) fn hide_own_receive(&self, message: &mut ReceivedMessage) {
        let key = (message.receipt_handle.queue, message.receipt_handle.message);
        if self.held.contains(&key) && message.receive_count > 1 {
            message.receive_count -= 1;
        }
    }

    pub(crate) fn count_request(&mut self) {
        self.report.requests += 1;
    }

    /// Empties every second short poll that would get messages, beginning with the first. Returns whether it has.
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
            self.deliveries.insert(
                key,
                Delivery {
                    id: message.id,
                    was_returned: false,
                },
            );
            if self.deliveries.len() > MAX_DELIVERIES {
                self.deliveries.pop_first();
            }
        } else if self
            .deliveries
            .remove(&key)
            .is_some_and(|first| first.was_returned)
        {
            self.counts(Behaviour::Redelivery).repeated += 1;
        }
    }

    /// Decides about a delete. Returns the message if it is to return instead, which each one does at most once.
    pub(crate) fn deleted(
        &mut self,
        handle: &ReceiptHandle,
        may_return: bool,
    ) -> Option<MessageId> {
        let key = (handle.queue, handle.message);
        let first = self
            .deliveries
            .remove(&key)
            .filter(|first| !first.was_returned)?;
        self.counts(Behaviour::Redelivery).chances += 1;
        may_return.then(|| {
            self.deliveries.insert(
                key,
                Delivery {
                    was_returned: true,
                    ..first
                },
            );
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

    /// Notes a batch whose ids are not distinct. Only one with both copies of a duplicate proves anything: a test may
    /// send such a batch on purpose.
    pub(crate) fn rejected_batch(&mut self, operation: &str, request: &str) {
        let mut duplicates = self.duplicates.iter();
        let is_named = |handle: &ReceiptHandle| request.contains(&handle.to_string());
        if let Some(([handle, _], example)) =
            duplicates.rfind(|(handles, _)| handles.iter().all(is_named))
            && self.rejected.len() < MAX_DUPLICATES
        {
            let example = Example {
                operation: operation.to_owned(),
                ..example.clone()
            };
            self.rejected
                .insert((handle.queue, handle.message), (example, true));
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

    /// Closes the books of deleted queues and topics: one with the same name begins anew.
    pub(crate) fn forget(&mut self, is_deleted: impl Fn(&Target) -> bool) {
        for (_, traffic) in self.targets.extract_if(.., |target, _| is_deleted(target)) {
            traffic
                .findings()
                .for_each(|finding| self.report.add(finding));
        }
    }

    pub(crate) fn report(&self) -> Report {
        let mut report = self.report.clone();
        self.targets
            .values()
            .flat_map(Traffic::findings)
            .for_each(|finding| report.add(finding));
        for (first, is_proven) in self.rejected.values().cloned() {
            report.add(Finding {
                kind: FindingKind::BatchIdsNotDistinct,
                is_proven,
                count: 1,
                first,
            });
        }
        report
    }
}

#[cfg(test)]
mod tests;
