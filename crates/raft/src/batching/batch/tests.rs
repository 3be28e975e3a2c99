use std::future::pending;

use bytes::Bytes;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::{Content, MessageAttributes, NewMessage};
use zonemq_queue::testing;

use super::*;

/// A batch of sends with bodies of the given length.
fn batch(requests: usize, body_bytes: usize) -> PendingBatch {
    let mut batch = PendingBatch::default();
    for sequence in 0..requests {
        batch.add(send(sequence, body_bytes));
    }
    batch
}

fn queue() -> QueueKey {
    QueueKey {
        account: String::new(),
        region: String::new(),
        name: String::new(),
    }
}

fn send(sequence: usize, body_bytes: usize) -> WaitingRequest {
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
    let command = Command::SendMessages {
        queue: queue(),
        messages: vec![message],
    };
    ask(sequence, command)
}

#[test]
fn attached_requests_come_last_in_the_entry_of_their_send_even_if_that_is_full() {
    let mut next = PendingBatch::default();
    let (attached, _reply) = Attached::new(delete(3).0);
    next.add(Proposal {
        request: send(1, 1),
        attached: vec![attached],
    });
    next.add(send(2, 1 << 20));
    assert!(next.is_full(&InFlight::default()));
    let (requests, _) = next.take_next(|_| 0).into_entry();
    let order: Vec<u64> = requests.iter().map(|it| it.id.sequence).collect();
    assert_eq!(order, [1, 2, 3]);
}

fn delete(sequence: usize) -> WaitingRequest {
    let command = Command::DeleteMessages {
        queue: queue(),
        handles: Vec::new(),
    };
    ask(sequence, command)
}

fn ask(sequence: usize, command: Command) -> WaitingRequest {
    let request = testing::request(1, sequence as u64, 0, command);
    (Box::new(request), oneshot::channel().0)
}

fn sequences(entry: &PendingBatch) -> Vec<u64> {
    let requests = entry.requests.iter();
    requests.map(|request| request.id.sequence).collect()
}

fn in_flight(entries: &[PendingBatch]) -> InFlight {
    let mut in_flight = InFlight::default();
    for entry in entries {
        in_flight.add(entry.size(), pending());
    }
    in_flight
}

#[test]
fn sends_to_a_backlogged_queue_wait_one_log_entry_so_that_deletes_go_first() {
    let long = |_: &QueueKey| LONG_QUEUE_MESSAGES;
    let mut next = PendingBatch::default();
    for request in [send(1, 9), delete(2), send(3, 9), delete(4)] {
        next.add(request);
    }
    assert_eq!(sequences(&next.take_next(long)), [2, 4]);
    assert_eq!(next.size(), batch(2, 9).size());
    for request in [send(5, 9), delete(6)] {
        next.add(request);
    }
    assert_eq!(sequences(&next.take_next(long)), [1, 3, 6]);
    assert_eq!(sequences(&next.take_next(long)), [5]);
    assert_eq!(next.size(), Size::default());
}

#[test]
fn sends_are_not_postponed_for_short_queues_or_few_consumers() {
    let mut next = PendingBatch::default();
    for request in [send(1, 9), delete(2)] {
        next.add(request);
    }
    let next_entry = next.take_next(|_| LONG_QUEUE_MESSAGES - 1);
    assert_eq!(sequences(&next_entry), [1, 2]);
    for request in [send(3, 9), delete(4), send(5, 9)] {
        next.add(request);
    }
    let next_entry = next.take_next(|_| LONG_QUEUE_MESSAGES);
    assert_eq!(sequences(&next_entry), [3, 4, 5]);
}

#[tokio::test]
async fn small_batch_is_proposed_once_it_has_1_5_times_the_uncommitted_requests() {
    let small = |requests| batch(requests, 1);
    assert!(in_flight(&[]).has_room_for(&small(1), Duration::ZERO));
    assert!(!in_flight(&[]).has_room_for(&small(0), Duration::ZERO));
    assert!(!in_flight(&[small(10)]).has_room_for(&small(14), Duration::ZERO));
    assert!(in_flight(&[small(10)]).has_room_for(&small(15), Duration::ZERO));
    assert!(!in_flight(&[small(10), small(10)]).has_room_for(&small(29), Duration::ZERO));
    assert!(in_flight(&[small(2000)]).has_room_for(&small(MAX_REQUESTS), Duration::ZERO));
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
        let others: Vec<PendingBatch> = (0..others).map(|_| batch(100, 100)).collect();
        assert!(in_flight(&others).has_room_for(&full(), Duration::ZERO));
    }
    let four = [full(), full(), full(), full()];
    assert!(!in_flight(&four).has_room_for(&batch(1, *FULL_BYTES.end()), Duration::ZERO));
}

#[tokio::test]
async fn batch_size_limit_grows_with_the_bytes_being_replicated() {
    let (ask, mut asked) = mpsc::channel(100);
    let mut taken_beside = |others: &[usize]| {
        while ask.try_send(send(0, 64 << 10)).is_ok() {}
        let others: Vec<PendingBatch> = others.iter().map(|kib| batch(1, kib << 10)).collect();
        let mut next = PendingBatch::default();
        let found = next.add_waiting(&mut asked, &in_flight(&others));
        assert_eq!(found, Added::Full);
        next.size().bytes >> 10
    };
    assert_eq!(taken_beside(&[]), 320);
    assert_eq!(taken_beside(&[320]), 320);
    assert_eq!(taken_beside(&[320, 320]), 640);
    assert_eq!(taken_beside(&[1024, 1024]), 1024);
}

const ROUND_TRIP: Duration = Duration::from_millis(20);

/// The same as `in_flight`, after many commits that have each taken this long.
async fn after_commits_of(time: Duration, entries: &[PendingBatch]) -> InFlight {
    let mut in_flight = in_flight(entries);
    for _ in 0..50 {
        in_flight.add(Size::default(), tokio::time::sleep(time));
        in_flight.completed().await.unwrap();
    }
    in_flight
}

#[tokio::test(start_paused = true)]
async fn request_waits_for_earlier_entries_only_if_commits_take_three_round_trips() {
    let (earlier, lone) = ([batch(100, 1)], batch(1, 1));
    let distant = after_commits_of(ROUND_TRIP * 5 / 2, &earlier).await;
    assert!(distant.has_room_for(&lone, ROUND_TRIP));
    assert!(!distant.has_room_for(&batch(0, 1), ROUND_TRIP));
    let busy = after_commits_of(ROUND_TRIP * 7 / 2, &earlier).await;
    assert!(!busy.has_room_for(&lone, ROUND_TRIP));
}

#[tokio::test(start_paused = true)]
async fn pipeline_to_distant_followers_is_bounded_in_entries_and_bytes() {
    let entries = |count, requests, bytes| -> Vec<PendingBatch> {
        (0..count).map(|_| batch(requests, bytes)).collect()
    };
    let many = after_commits_of(ROUND_TRIP, &entries(16, 10, 1)).await;
    assert!(!many.has_room_for(&batch(9, 1), ROUND_TRIP));
    assert!(many.has_room_for(&batch(10, 1), ROUND_TRIP));
    let large = after_commits_of(ROUND_TRIP, &entries(4, 1, 1 << 20)).await;
    assert!(!large.has_room_for(&batch(1, 1), ROUND_TRIP));
}
