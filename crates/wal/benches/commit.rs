//! Measures how long appends take until they are durable, on the disk of the build directory: one after the other, and
//! many that share a write and an fdatasync.
//!
//! The disk dominates these figures, and least so for the largest group. The log is purged as on a node, outside the
//! measured time, so its size stays bounded.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;
use zonemq_wal::{GroupId, LiveData, Options, Record, Wal};
use zonemq_world::real::RealWorld;

const GROUP: GroupId = GroupId(1);
const BODY_BYTES: usize = 1024;
/// The number of concurrent appends.
const APPENDS: [u64; 4] = [1, 16, 64, 256];
const SEGMENT_BYTES: u64 = 16 << 20;
/// How much of the log is kept.
const KEPT_ENTRIES: u64 = 64 << 10;

/// A log, and what its user must know about it.
struct Log {
    wal: Wal,
    payload: Bytes,
    next_index: u64,
    purged_before: u64,
    // The last field: the log is closed before its directory is removed.
    _folder: TempDir,
}

impl Log {
    async fn open() -> Log {
        // On the disk of the build directory, because a temporary directory may be in memory.
        let beside = Path::new(env!("CARGO_TARGET_TMPDIR"));
        let folder = tempfile::tempdir_in(beside).expect("a folder can be made");
        let options = Options {
            directory: folder.path().join("log"),
            segment_bytes: SEGMENT_BYTES,
            open_segments: 32,
            progress: zonemq_wal::Progress::default(),
        };
        let (wal, _) = Wal::open(&RealWorld::new(), options).await.expect("a new log opens");
        Log { wal, payload: Bytes::from(vec![b'x'; BODY_BYTES]), next_index: 0, purged_before: 0, _folder: folder }
    }

    /// Appends one entry. Resolves when it is durable.
    fn append(&mut self) -> oneshot::Receiver<()> {
        let entry = Record::Entry { group: GROUP, term: 1, index: self.next_index, payload: self.payload.clone() };
        self.next_index += 1;
        self.hand_over(entry)
    }

    fn hand_over(&self, record: Record) -> oneshot::Receiver<()> {
        let (sender, durable) = oneshot::channel();
        let done = move |result: Result<(), _>| {
            result.expect("the disk takes it");
            // The receiver is gone when the benchmark is over.
            let _ = sender.send(());
        };
        self.wal.append(vec![record], Box::new(done));
        durable
    }

    /// Appends this many entries at once, and waits for the last of them.
    async fn time_appends(&mut self, count: u64) -> Duration {
        let begun = Instant::now();
        let appends: Vec<_> = (0..count).map(|_| self.append()).collect();
        for durable in appends {
            durable.await.expect("it is told");
        }
        let took = begun.elapsed();
        self.free_space().await;
        took
    }

    async fn free_space(&mut self) {
        if self.next_index - self.purged_before < KEPT_ENTRIES {
            return;
        }
        self.purged_before = self.next_index;
        let last = self.next_index - 1;
        let purge = Record::PurgeThrough { group: GROUP, index: last, payload: Bytes::new() };
        self.hand_over(purge).await.expect("it is told");
        let nothing = LiveData { through: last, before: self.wal.current_segment(), bytes: BTreeMap::new() };
        self.wal.retire(GROUP, nothing);
    }
}

fn commits(criterion: &mut Criterion) {
    let runtime = Runtime::new().expect("a runtime");
    let mut group = criterion.benchmark_group("commit");
    for appends in APPENDS {
        group.throughput(Throughput::Elements(appends));
        group.bench_function(format!("{appends} at once"), |bencher| {
            let mut log = runtime.block_on(Log::open());
            bencher.iter_custom(|iterations| {
                runtime.block_on(async {
                    let mut took = Duration::ZERO;
                    for _ in 0..iterations {
                        took += log.time_appends(appends).await;
                    }
                    took
                })
            });
            runtime.block_on(log.wal.close());
        });
    }
    group.finish();
}

criterion_group!(benches, commits);
criterion_main!(benches);
