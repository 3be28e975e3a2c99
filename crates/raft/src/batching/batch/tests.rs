use std::future::pending;

use bytes::Bytes;
use futures_util::FutureExt;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::{Content, MessageAttributes, NewMessage};
use zonemq_queue::testing;

use super::*;

/// The size of sends with bodies of the given length.
fn batch(requests: usize, body_bytes: usize) -> Size {
    Size { requests, bytes: requests * body_bytes, copies: 0 }
}

fn queue(name: &str) -> QueueKey {
    QueueKey { account: String::new(), region: String::new(), name: name.to_owned() }
}

type Asked = (WaitingRequest, PendingReply);

fn send(sequence: usize, body_bytes: usize) -> Asked {
    send_to("q", sequence, body_bytes)
}

pub(crate) fn send_to(name: &str, sequence: usize, body_bytes: usize) -> Asked {
    let message = NewMessage {
        content: Content {
            body: Bytes::from(vec![b'x'; body_bytes]),
            attributes: MessageAttributes::new(),
            trace_header: None,
            sender_id: String::new(),
            deduplication_id: None,
        },
        delay: None,
        message_group: None,
    };
    let command = Command::SendMessages { queue: queue(name), messages: vec![message] };
    ask(sequence, command)
}

#[test]
fn entry_has_attached_requests_last_and_none_whose_caller_has_gone() {
    let mut next = PendingBatch::default();
    let first = send(1, 1);
    let second = send(2, 1);
    let attached = delete(3);
    next.push(first.0);
    next.attach(vec![Attached(attached.0), Attached(delete(4).0)]);
    next.push(send(5, 1).0);
    next.push(second.0);
    let (requests, _, size) = next.take_next(|_| 0).into_entry();
    let order: Vec<u64> = requests.iter().map(|it| it.id.sequence).collect();
    assert_eq!((order, size), (vec![1, 2, 3], batch(2, 1)));
}

pub(crate) fn delete(sequence: usize) -> Asked {
    let command = Command::DeleteMessages { queue: queue("q"), handles: Vec::new() };
    ask(sequence, command)
}

fn ask(sequence: usize, command: Command) -> Asked {
    let size = Size::of(&command, |_| 0);
    let request = testing::request(1, sequence as u64, 0, command);
    WaitingRequest::new(Box::new(request), size)
}

fn sequences(entry: &PendingBatch) -> Vec<u64> {
    let requests = entry.requests.iter();
    requests.map(|it| it.request.id.sequence).collect()
}

/// These entries in flight, on fast disks.
fn in_flight(entries: &[Size]) -> InFlight {
    let mut in_flight = InFlight::new(Duration::from_secs(10));
    in_flight.window.committed(Instant::now(), Duration::from_millis(1), 1 << 20, false);
    for entry in entries {
        in_flight.add(*entry, pending());
    }
    in_flight
}

#[test]
fn sends_to_a_backlogged_queue_wait_one_log_entry_so_that_deletes_go_first() {
    let long = |_: &QueueKey| LONG_QUEUE_MESSAGES;
    let mut next = PendingBatch::default();
    for request in [send(1, 9), delete(2), send(3, 9), delete(4)] {
        next.push(request.0);
    }
    assert_eq!(sequences(&next.take_next(long)), [2, 4]);
    assert_eq!(next.size(), batch(2, 9));
    for request in [send(5, 9), delete(6)] {
        next.push(request.0);
    }
    assert_eq!(sequences(&next.take_next(long)), [1, 3, 6]);
    assert_eq!(sequences(&next.take_next(long)), [5]);
    assert_eq!(next.size(), Size::default());
}

#[test]
fn sends_are_not_postponed_for_short_queues_or_few_consumers() {
    let mut next = PendingBatch::default();
    for request in [send(1, 9), delete(2)] {
        next.push(request.0);
    }
    let next_entry = next.take_next(|_| LONG_QUEUE_MESSAGES - 1);
    assert_eq!(sequences(&next_entry), [1, 2]);
    for request in [send(3, 9), delete(4), send(5, 9)] {
        next.push(request.0);
    }
    let next_entry = next.take_next(|_| LONG_QUEUE_MESSAGES);
    assert_eq!(sequences(&next_entry), [3, 4, 5]);
}

#[tokio::test]
async fn small_batch_is_proposed_once_it_has_1_5_times_the_uncommitted_requests() {
    let small = |requests| batch(requests, 1);
    assert!(in_flight(&[]).has_room_for(small(1), Duration::ZERO));
    assert!(!in_flight(&[]).has_room_for(small(0), Duration::ZERO));
    assert!(!in_flight(&[small(10)]).has_room_for(small(14), Duration::ZERO));
    assert!(in_flight(&[small(10)]).has_room_for(small(15), Duration::ZERO));
    assert!(!in_flight(&[small(10), small(10)]).has_room_for(small(29), Duration::ZERO));
    assert!(in_flight(&[small(2000)]).has_room_for(small(MAX_REQUESTS), Duration::ZERO));
}

#[tokio::test]
async fn aborted_proposals_are_not_reported_as_completed() {
    let mut in_flight = in_flight(&[batch(1, 1)]);
    in_flight.entries.abort_all();
    assert_eq!(in_flight.completed().await, None);
}

#[tokio::test]
async fn at_most_four_full_batches_are_replicated_at_a_time() {
    let full = || batch(1, *FULL_BYTES.start());
    for others in 0..4 {
        let others: Vec<Size> = (0..others).map(|_| batch(100, 100)).collect();
        assert!(in_flight(&others).has_room_for(full(), Duration::ZERO));
    }
    let four = [full(), full(), full(), full()];
    assert!(!in_flight(&four).has_room_for(batch(1, *FULL_BYTES.end()), Duration::ZERO));
}

#[tokio::test]
async fn batch_size_limit_grows_with_the_bytes_being_replicated() {
    let taken_beside = |others: &[usize]| {
        let others: Vec<Size> = others.iter().map(|kib| batch(1, kib << 10)).collect();
        let in_flight = in_flight(&others);
        (1..100).find(|sends| in_flight.is_full(batch(*sends, 64 << 10))).unwrap() * 64
    };
    assert_eq!(taken_beside(&[]), 320);
    assert_eq!(taken_beside(&[320]), 320);
    assert_eq!(taken_beside(&[320, 320]), 640);
    assert_eq!(taken_beside(&[1024, 1024]), 1024);
}

#[tokio::test]
async fn copies_of_published_messages_bound_an_entry_and_the_entries_in_flight() {
    let publish = |copies| Size { copies, ..batch(1, 100) };
    assert!(!in_flight(&[]).is_full(publish(4_999)));
    assert!(in_flight(&[]).is_full(publish(5_000)));
    assert!(in_flight(&[publish(5_000)]).has_room_for(publish(5_000), Duration::ZERO));
    assert!(!in_flight(&[publish(10_000)]).has_room_for(publish(5_000), Duration::ZERO));
}

const ROUND_TRIP: Duration = Duration::from_millis(20);

/// Like `in_flight`, after many commits that have each taken this long.
async fn after_commits_of(time: Duration, entries: &[Size]) -> InFlight {
    let mut in_flight = in_flight(entries);
    for _ in 0..50 {
        in_flight.add(batch(1, 4 << 20), tokio::time::sleep(time).map(|()| true));
        in_flight.completed().await.unwrap();
    }
    in_flight
}

#[tokio::test(start_paused = true)]
async fn request_waits_for_earlier_entries_only_if_commits_take_three_round_trips() {
    let earlier = [batch(100, 1)];
    let lone = batch(1, 1);
    let distant = after_commits_of(ROUND_TRIP * 5 / 2, &earlier).await;
    assert!(distant.has_room_for(lone, ROUND_TRIP));
    assert!(!distant.has_room_for(batch(0, 1), ROUND_TRIP));
    let busy = after_commits_of(ROUND_TRIP * 7 / 2, &earlier).await;
    assert!(!busy.has_room_for(lone, ROUND_TRIP));
}

#[tokio::test(start_paused = true)]
async fn pipeline_to_distant_followers_is_bounded_in_entries_and_bytes() {
    let entries = |count, requests, bytes| -> Vec<Size> { (0..count).map(|_| batch(requests, bytes)).collect() };
    let many = after_commits_of(ROUND_TRIP, &entries(16, 10, 1)).await;
    assert!(!many.has_room_for(batch(9, 1), ROUND_TRIP));
    assert!(many.has_room_for(batch(10, 1), ROUND_TRIP));
    let large = after_commits_of(ROUND_TRIP, &entries(4, 1, 1 << 20)).await;
    assert!(!large.has_room_for(batch(1, 1), ROUND_TRIP));
}
