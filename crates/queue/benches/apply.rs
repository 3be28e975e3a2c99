//! Measures how long the state machine takes for a send, a receive and a delete, with backlogs and batches of several
//! sizes. The leader and each follower spend this time on one thread.
//!
//! Each operation is undone outside the measured time, so that the backlog stays as long as the benchmark's name says.

use std::hint::black_box;
use std::time::{Duration, Instant};

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use zonemq_queue::command::{Batch, Command, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::message::{ContentLocation, LoggedMessage, NewMessage};
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::state::State;
use zonemq_queue::testing;
use zonemq_queue::time::Millis;

const BACKLOGS: [u64; 3] = [1_000, 100_000, 1_000_000];
/// The backlog sizes of the quick form, which only shows that the benchmarks run.
const QUICK_BACKLOGS: [u64; 1] = [1_000];
const BATCHES: [u64; 4] = [1, 16, 64, 256];
const BATCHES_BACKLOG: u64 = 100_000;
const BODY_BYTES: usize = 1024;
/// The number of operations that are measured before they are undone. It is small compared with the shortest backlog.
const CHUNK: u64 = 50;
/// The most messages that SQS returns from one receive.
const RECEIVED_AT_ONCE: u64 = 10;

/// A state with one queue, and a stand-in for the leader that stamps each batch.
struct Backlog {
    state: State,
    queue: QueueKey,
    message: NewMessage,
    sequence: u64,
    entries: u64,
}

/// A batch as a node applies it.
struct Entry {
    batch: Batch,
    logged: Vec<LoggedMessage>,
}

impl Backlog {
    fn of(messages: u64) -> Backlog {
        let mut backlog = Backlog {
            state: State::default(),
            queue: testing::queue_key("orders"),
            message: testing::message(vec![b'x'; BODY_BYTES]),
            sequence: 0,
            entries: 0,
        };
        let create = testing::create_queue(backlog.queue.clone());
        let create = backlog.entry(vec![create]);
        backlog.apply(&create);
        backlog.fill(messages);
        backlog
    }

    fn send(&self) -> Command {
        Command::SendMessages { queue: self.queue.clone(), messages: vec![self.message.clone()] }
    }

    fn receive(&self, max_messages: u64) -> Command {
        testing::receive(self.queue.clone(), u8::try_from(max_messages).expect("at most ten"))
    }

    fn delete(&self, handles: &[ReceiptHandle]) -> Command {
        Command::DeleteMessages { queue: self.queue.clone(), handles: handles.to_vec() }
    }

    fn entry(&mut self, commands: Vec<Command>) -> Entry {
        self.entries += 1;
        let requests = commands.into_iter().map(|command| {
            self.sequence += 1;
            testing::request(1, self.sequence, self.sequence, command)
        });
        let batch = Batch {
            requests: requests.collect(),
            // Thousands of entries in a second, and no visibility timeout ends meanwhile.
            stamp: Millis(1_700_000_000_000 + self.entries / 1_000),
            nonce: u128::from(self.entries) << 64,
        };
        let locations = (0..).step_by(BODY_BYTES).map(|offset| ContentLocation {
            index: self.entries,
            offset,
            length: u32::try_from(BODY_BYTES).expect("a short body"),
        });
        let logged = batch.logged_at(locations);
        Entry { batch, logged }
    }

    fn apply(&mut self, entry: &Entry) -> Vec<Reply<ContentLocation>> {
        let applied = self.state.apply(&entry.batch, &entry.logged);
        let refused = applied.replies.iter().find(|reply| reply.is_err());
        assert!(refused.is_none(), "refused: {refused:?}");
        applied.replies
    }

    fn fill(&mut self, messages: u64) {
        for _ in 0..messages {
            let send = self.send();
            let send = self.entry(vec![send]);
            self.apply(&send);
        }
    }

    fn take(&mut self, messages: u64) -> Vec<ReceiptHandle> {
        let mut handles = Vec::new();
        while (handles.len() as u64) < messages {
            let left = messages - handles.len() as u64;
            let receive = self.receive(left.min(RECEIVED_AT_ONCE));
            let receive = self.entry(vec![receive]);
            let received = handles_in(&self.apply(&receive));
            assert!(!received.is_empty(), "the backlog is longer than this");
            handles.extend(received);
        }
        handles
    }

    fn drop_messages(&mut self, handles: &[ReceiptHandle]) {
        for handles in handles.chunks(10) {
            let delete = self.delete(handles);
            let delete = self.entry(vec![delete]);
            self.apply(&delete);
        }
    }

    /// Applies these entries. Returns the time that this took, and the replies.
    fn time(&mut self, entries: &[Entry]) -> (Duration, Vec<Reply<ContentLocation>>) {
        let mut replies = Vec::with_capacity(entries.len());
        let begun = Instant::now();
        for entry in entries {
            replies.extend(self.state.apply(black_box(&entry.batch), &entry.logged).replies);
        }
        let took = begun.elapsed();
        assert!(replies.iter().all(Result::is_ok), "something was refused");
        (took, replies)
    }

    fn entries_of(&mut self, count: u64, command: impl Fn(&Backlog) -> Command) -> Vec<Entry> {
        let entries = (0..count).map(|_| {
            let command = command(self);
            self.entry(vec![command])
        });
        entries.collect()
    }

    fn time_sends(&mut self, count: u64) -> Duration {
        let sends = self.entries_of(count, Backlog::send);
        let (took, _) = self.time(&sends);
        let handles = self.take(count);
        self.drop_messages(&handles);
        took
    }

    fn time_receives(&mut self, count: u64) -> Duration {
        let receives = self.entries_of(count, |backlog| backlog.receive(1));
        let (took, replies) = self.time(&receives);
        self.drop_messages(&handles_in(&replies));
        self.fill(count);
        took
    }

    fn time_deletes(&mut self, count: u64) -> Duration {
        let handles = self.take(count);
        let deletes = handles.iter().map(|handle| {
            let delete = self.delete(&[*handle]);
            self.entry(vec![delete])
        });
        let deletes: Vec<_> = deletes.collect();
        let (took, _) = self.time(&deletes);
        self.fill(count);
        took
    }

    /// One batch of this many sends, as they come from many connections.
    fn time_batch(&mut self, sends: u64) -> Duration {
        let commands = (0..sends).map(|_| self.send()).collect();
        let batch = [self.entry(commands)];
        let (took, _) = self.time(&batch);
        let handles = self.take(sends);
        self.drop_messages(&handles);
        took
    }
}

fn handles_in(replies: &[Reply<ContentLocation>]) -> Vec<ReceiptHandle> {
    let received = replies.iter().flat_map(|reply| match reply {
        Ok(Outcome::Received(messages)) => messages.as_slice(),
        _ => &[],
    });
    received.map(|message| message.receipt_handle).collect()
}

/// Runs the iterations in chunks that hardly change the size of the backlog.
fn in_chunks(iterations: u64, mut time: impl FnMut(u64) -> Duration) -> Duration {
    let chunks = (0..iterations).step_by(usize::try_from(CHUNK).expect("a small number"));
    chunks.map(|done| time(CHUNK.min(iterations - done))).sum()
}

fn is_quick() -> bool {
    std::env::args().any(|argument| argument == "--test")
}

fn single_commands(criterion: &mut Criterion) {
    type Time = fn(&mut Backlog, u64) -> Duration;
    let measures: [(&str, Time); 3] =
        [("send", Backlog::time_sends), ("receive", Backlog::time_receives), ("delete", Backlog::time_deletes)];
    let backlogs = if is_quick() { &QUICK_BACKLOGS[..] } else { &BACKLOGS[..] };
    for messages in backlogs {
        // The backlog is built on first use, because a filter may skip most benchmarks.
        let mut backlog = None;
        let mut group = criterion.benchmark_group("apply");
        for (name, time) in measures {
            group.throughput(Throughput::Elements(1));
            group.bench_function(BenchmarkId::new(name, messages), |bencher| {
                let backlog = backlog.get_or_insert_with(|| Backlog::of(*messages));
                bencher.iter_custom(|iterations| in_chunks(iterations, |count| time(backlog, count)));
            });
        }
        group.finish();
    }
}

fn batches(criterion: &mut Criterion) {
    let messages = if is_quick() { QUICK_BACKLOGS[0] } else { BATCHES_BACKLOG };
    let mut backlog = None;
    let mut group = criterion.benchmark_group("apply");
    for sends in BATCHES {
        group.throughput(Throughput::Elements(sends));
        group.bench_function(BenchmarkId::new("batch of sends", sends), |bencher| {
            let backlog = backlog.get_or_insert_with(|| Backlog::of(messages));
            bencher.iter_custom(|iterations| (0..iterations).map(|_| backlog.time_batch(sends)).sum());
        });
    }
    group.finish();
}

criterion_group!(benches, single_commands, batches);
criterion_main!(benches);
