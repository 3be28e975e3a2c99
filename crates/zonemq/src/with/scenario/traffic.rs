//! The figures of an application, from its requests and their responses. This module does no I/O.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use ::http::Request;
use bytes::Bytes;
use zonemq_recording::micros;
use zonemq_regional::Exchange;
use zonemq_report::{Call, CallEnd, Deletion, DueSends, Measurements, MessageLog};
use zonemq_sqs::shared::INVOCATION_ID;

use super::leftovers::QueueCount;
use crate::application::fields::{self, hash, is_send};

/// The maximum number of requests that are measured. Each takes about a kilobyte.
pub(super) const MAX_MEASURED: usize = 500_000;
/// The shortest assumed time between two sends, in microseconds. It limits how many sends a command is taken to have
/// missed while it waited for a late one.
const MIN_PACE: u64 = 1_000;
/// The name that stands for the zone of the command and the application, whose sends are measured together.
const ZONE: &str = "app";
/// The default visibility timeout of SQS, in microseconds.
const DEFAULT_VISIBILITY_TIMEOUT: u64 = 30_000_000;

/// The requests of an application.
#[derive(Debug, Default)]
pub(super) struct Requests {
    /// The requests, in the order in which they ended.
    pub(super) calls: Vec<Call>,
    pub(super) is_incomplete: bool,
    /// The sends, by the id of the SDK's call, which all its attempts share.
    sends: BTreeMap<u64, SendCall>,
    /// For each body, the calls that have not returned the ids of their messages: publishes, and sends without a
    /// response.
    bodies: BTreeMap<u64, Vec<u64>>,
    /// The names of queues, by their hashes.
    names: BTreeMap<u64, String>,
    /// Each step with its time and its queue, ordered by time. They are evaluated at the end, because only then is it
    /// known which queues are dead-letter queues.
    steps: Vec<(u64, u64, Step)>,
}

/// A send or publish, with all its attempts.
#[derive(Clone, Copy, Debug)]
struct SendCall {
    began: u64,
    /// The end of the attempt that was acknowledged, or else of the last one.
    ended: u64,
    is_acknowledged: bool,
}

/// An event of a message or its queue, derived from a request and its response. Ids, handles and bodies are hashes.
#[derive(Clone, Copy, Debug)]
enum Step {
    Stored {
        id: u64,
        sent: u64,
    },
    Delivered {
        id: u64,
        handle: u64,
        body: u64,
    },
    /// A request has set the visibility timeout of a delivery, in microseconds.
    Hidden {
        handle: u64,
        timeout: u64,
    },
    /// A request has set the visibility timeout of the queue, in microseconds.
    Configured {
        timeout: u64,
    },
    /// A move task has begun.
    Redriven,
    Deleted {
        handle: u64,
        deletion: Deletion,
    },
}

impl Requests {
    /// Notes a request of a client that began at this time of the scenario.
    pub(super) fn note(&mut self, exchange: &Exchange, client: &str, began: Duration) {
        if self.calls.len() == MAX_MEASURED {
            self.is_incomplete = true;
            return;
        }
        let request = &exchange.request;
        let from = micros(began);
        let to = micros(began + exchange.took);
        let (end, told, response) = match &exchange.response {
            Some((status, body)) if status.is_success() => (CallEnd::Ok, status.to_string(), &body[..]),
            Some((status, _)) if status.is_client_error() => (CallEnd::Failed, status.to_string(), &[][..]),
            Some((status, _)) => (CallEnd::Unknown, status.to_string(), &[][..]),
            None => (CallEnd::Unknown, "the client hung up".to_owned(), &[][..]),
        };
        let operation = fields::operation(request);
        let name = fields::queue(request);
        let created = fields::of_request(request, "QueueName").pop();
        let queue = hash(created.as_ref().unwrap_or(&name));
        let number = self.calls.len() as u64 + 1;
        let mut steps = Vec::new();
        if is_send(&operation) {
            let call = request.headers().get(INVOCATION_ID).map_or(number, hash);
            let mut send_call = SendCall {
                began: self.sends.get(&call).map_or(from, |it| it.began),
                ended: to,
                is_acknowledged: end == CallEnd::Ok,
            };
            // A batch has status 200 even if it rejects its entries.
            send_call.is_acknowledged &= !fields::has_failed_entries(response);
            let sent = send_call.began;
            self.sends.insert(call, send_call);
            // The id of a publish is not that of a message in a queue.
            let is_publish = operation.starts_with("Publish");
            if end == CallEnd::Unknown || (is_publish && end == CallEnd::Ok) {
                for body in fields::bodies(request) {
                    self.bodies.entry(hash(body)).or_default().push(call);
                }
            }
            let ids = fields::of_entries(response, "Successful", "MessageId").into_iter();
            steps.extend(ids.filter(|_| !is_publish).map(|id| Step::Stored { id: hash(id), sent }));
        } else {
            steps = steps_of(&operation, request, end, response);
        }
        if !steps.is_empty() && created.is_none() {
            self.names.insert(queue, name.clone());
        }
        self.steps.extend(steps.into_iter().map(|step| (to, queue, step)));
        self.calls.push(Call {
            number,
            client: client.to_owned(),
            zone: ZONE.to_owned(),
            operation,
            words: name,
            from,
            to: Some(to),
            end,
            told,
        });
    }

    /// Adds the availability and the figures of the queues, until `end`. `left` has the messages that are still queued
    /// then. Returns the queues for whose messages the requests do not account, so that their backlog is unknown.
    pub(super) fn measure(
        &self,
        figures: &mut Measurements,
        [deadline, end]: [u64; 2],
        left: Option<&[QueueCount]>,
    ) -> Vec<String> {
        figures.add_due_sends(&[self.due_sends(deadline)], deadline);
        let queues = left.unwrap_or_default().iter();
        let (dead, live): (Vec<_>, Vec<_>) = queues.partition(|it| !it.dead_letter_sources.is_empty());
        let mut logs = self.message_logs(&dead, &live);
        for message in dead.iter().flat_map(|it| &it.found) {
            if let Some(source) = &message.dead_letter_source
                && let Some(log) = logs.get_mut(source)
            {
                log.found_dead(hash(&message.id), end);
            }
        }
        for queue in live.iter().filter(|it| it.messages() > 0) {
            let log = logs.entry(queue.name.clone()).or_default();
            for message in &queue.found {
                log.found_queued(hash(&message.id), message.sent.min(end));
            }
        }
        for (name, log) in &mut logs {
            let count: usize = live.iter().filter(|it| it.name == *name).map(|it| it.messages()).sum();
            log.is_incomplete |= left.is_none() || log.queued() != count;
        }
        figures.add_queues(&logs, end);
        logs.into_iter().filter(|(_, log)| log.is_incomplete).map(|(name, _)| name).collect()
    }

    /// All sends, and those that the command would have begun at its usual pace while it waited for a late one.
    fn due_sends(&self, deadline: u64) -> DueSends {
        let mut sends: Vec<SendCall> = self.sends.values().copied().collect();
        sends.sort_by_key(|it| it.began);
        let next = sends.iter().skip(1).map(|it| it.began).chain([u64::MAX]);
        let waits = sends.iter().zip(next).map(|(it, next)| it.ended.min(next).saturating_sub(it.began));
        let stalls: Vec<u64> = waits.map(|it| if it > deadline { it } else { 0 }).collect();
        let length = sends.last().zip(sends.first()).map_or(0, |(last, first)| last.ended - first.began);
        let busy = length.saturating_sub(stalls.iter().sum());
        let pace = (busy / sends.len().max(1) as u64).max(MIN_PACE);
        let mut due = DueSends { zone: ZONE.to_owned(), ..DueSends::default() };
        for (send, stall) in sends.iter().zip(stalls) {
            // Add only the missed sends that would have been late, so that no guess counts as a success.
            let count = (stall.saturating_sub(deadline) / pace).clamp(1, MAX_MEASURED as u64);
            if send.is_acknowledged {
                let took = send.ended - send.began;
                due.latencies.extend((0..count).map(|number| took - number * pace));
            } else {
                due.unacknowledged += count;
            }
        }
        due
    }

    /// The queues that have got fewer copies of a body than were published, as with a filter. Nothing tells which ones.
    fn queues_with_unclear_copies(&self, live: &[&QueueCount]) -> BTreeSet<u64> {
        let mut copies = BTreeMap::<_, BTreeSet<u64>>::new();
        for &(_, queue, step) in &self.steps {
            if let Step::Delivered { id, body, .. } = step {
                copies.entry((queue, body)).or_default().insert(id);
            }
        }
        let mut missing = BTreeMap::<u64, usize>::new();
        for ((queue, body), ids) in copies {
            let calls = self.bodies.get(&body).into_iter().flatten();
            *missing.entry(queue).or_default() += calls.collect::<BTreeSet<_>>().len().saturating_sub(ids.len());
        }
        let left = |queue| live.iter().filter(|it| hash(&it.name) == queue).map(|it| it.messages()).sum::<usize>();
        missing.into_iter().filter(|(queue, count)| *count > left(*queue)).map(|(queue, _)| queue).collect()
    }

    /// The queues that have delivered a message of another queue. A dead letter keeps its id, so these are dead-letter
    /// queues, even if the command has deleted them or the redrive policy.
    fn queues_with_moved_messages(&self) -> BTreeSet<u64> {
        let mut first_queues = BTreeMap::new();
        let moved = self.steps.iter().filter(|(_, queue, step)| match step {
            Step::Stored { id, .. } | Step::Delivered { id, .. } => first_queues.entry(*id).or_insert(*queue) != queue,
            _ => false,
        });
        moved.map(|(_, queue, _)| *queue).collect()
    }

    /// The log of each queue that is not for dead letters, by its name.
    fn message_logs(&self, dead_letter_queues: &[&QueueCount], live: &[&QueueCount]) -> BTreeMap<String, MessageLog> {
        let mut for_dead_letters = self.queues_with_moved_messages();
        for_dead_letters.extend(dead_letter_queues.iter().map(|it| hash(&it.name)));
        let is_for_dead_letters = |queue| for_dead_letters.contains(&queue);
        let timeouts = live.iter().filter_map(|it| Some((hash(&it.name), it.visibility_timeout?)));
        let mut timeouts: BTreeMap<u64, u64> = timeouts.collect();
        let mut logs = BTreeMap::<u64, MessageLog>::new();
        let mut first_queues = BTreeMap::new();
        let mut copies = BTreeMap::<_, usize>::new();
        let unclear = self.queues_with_unclear_copies(live);
        // A redriven message has a new id, so it is matched by its body to an earlier one of its queue.
        let mut redriven_at = None;
        let mut originals = BTreeMap::<_, VecDeque<u64>>::new();
        // A message can be delivered before its send has returned.
        for &(at, queue, step) in self.steps.iter().filter(|it| !is_for_dead_letters(it.1)) {
            if let Step::Stored { id, sent } = step {
                let log = logs.entry(queue).or_default();
                log.sent(id, id, sent);
                log.stored(id, at);
            }
        }
        for &(at, queue, step) in &self.steps {
            match step {
                // A dead letter keeps its id.
                Step::Delivered { id, .. } if is_for_dead_letters(queue) => {
                    if let Some(first_queue) = first_queues.get(&id)
                        && let Some(log) = logs.get_mut(first_queue)
                    {
                        log.found_dead(id, at);
                    }
                }
                Step::Delivered { id, handle, body } => {
                    let is_first = first_queues.insert(id, queue).is_none();
                    let log = logs.entry(queue).or_default();
                    let originals = originals.entry((queue, body)).or_default();
                    while let Some(at) = redriven_at.filter(|_| !log.knows(id))
                        && let Some(original) = originals.pop_front()
                        && !log.redriven(id, original, at)
                    {}
                    originals.extend(is_first.then_some(id));
                    if !log.knows(id) {
                        // Equal bodies are taken to arrive in the order of their calls.
                        let calls = self.bodies.get(&body).filter(|it| it.len() == 1 || !unclear.contains(&queue));
                        let earlier = copies.entry((queue, body)).or_default();
                        let call = calls.and_then(|it| it.get(*earlier).or(it.last()));
                        *earlier += 1;
                        if let Some(send) = call.and_then(|it| self.sends.get(it)) {
                            log.sent(id, id, send.began);
                            log.stored(id, send.ended);
                        }
                        log.is_incomplete |= call.is_none();
                    }
                    log.delivered(id, handle, at);
                    let timeout = timeouts.get(&queue).unwrap_or(&DEFAULT_VISIBILITY_TIMEOUT);
                    log.hidden(handle, at + timeout);
                }
                Step::Hidden { handle, timeout } => {
                    logs.entry(queue).and_modify(|log| log.hidden(handle, at + timeout));
                }
                Step::Configured { timeout } => {
                    timeouts.insert(queue, timeout);
                }
                Step::Deleted { handle, deletion } => {
                    logs.entry(queue).and_modify(|log| log.deleted(handle, deletion, at));
                }
                Step::Redriven => redriven_at = Some(at),
                Step::Stored { .. } => {}
            }
        }
        let named = |(queue, log)| Some((self.names.get(&queue)?.clone(), log));
        logs.into_iter().filter_map(named).collect()
    }
}

/// The events of messages that follow from a request other than a send, and from its response.
fn steps_of(operation: &str, request: &Request<Bytes>, end: CallEnd, response: &[u8]) -> Vec<Step> {
    let from_seconds = |text: String| Some(u64::from(text.parse::<u32>().ok()?) * 1_000_000);
    let handles = || fields::of_request(request, "ReceiptHandle").into_iter().map(hash);
    let timeouts = || fields::of_request(request, "VisibilityTimeout").into_iter().filter_map(from_seconds);
    match operation {
        "ReceiveMessage" => {
            let [ids, handles, bodies] =
                ["MessageId", "ReceiptHandle", "Body"].map(|it| fields::of_messages(response, it));
            let timeout = timeouts().next();
            let messages = ids.into_iter().zip(handles).zip(bodies);
            let steps = messages.flat_map(|((id, handle), body)| {
                let id = hash(id);
                let handle = hash(handle);
                let body = hash(fields::without_envelope(body));
                let hidden = timeout.map(|timeout| Step::Hidden { handle, timeout });
                [Step::Delivered { id, handle, body }].into_iter().chain(hidden)
            });
            steps.collect()
        }
        "DeleteMessage" | "DeleteMessageBatch" => {
            let deletion = match end {
                CallEnd::Ok if !fields::has_failed_entries(response) => Deletion::Accepted,
                // The messages of a batch that were not deleted turn up again.
                CallEnd::Ok | CallEnd::Unknown => Deletion::Unknown,
                CallEnd::Failed => Deletion::Refused,
            };
            handles().map(|handle| Step::Deleted { handle, deletion }).collect()
        }
        "ChangeMessageVisibility" | "ChangeMessageVisibilityBatch" if end == CallEnd::Ok => {
            let changes = handles().zip(timeouts());
            changes.map(|(handle, timeout)| Step::Hidden { handle, timeout }).collect()
        }
        "StartMessageMoveTask" if end == CallEnd::Ok => vec![Step::Redriven],
        "CreateQueue" | "SetQueueAttributes" if end == CallEnd::Ok => {
            let timeout = fields::attribute(request, "VisibilityTimeout").and_then(from_seconds);
            Vec::from_iter(timeout.map(|timeout| Step::Configured { timeout }))
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests;
