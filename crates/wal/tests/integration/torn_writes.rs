//! Cuts the power while a log with all kinds of records is written, at every byte and with every subset of sectors.
//! Recovery must find exactly what was synced, or that and the complete batch that was being written, if all of it
//! happens to survive.

use zonemq_wal::{Marking, Wal};
use zonemq_world::Random;

use crate::fake_world::{FakeDisk, FakeWorld};
use crate::model::{held, without_empty};
use crate::random_source::RandomSource;
use crate::run;
use crate::sample_log::{Step, options, play, states, steps};

/// With fewer sectors than this, all subsets are tried.
const ALL_SUBSETS: usize = 6;
const RANDOM_SUBSETS: usize = 100;

/// The machine after this many operations, and the number of acknowledged appends.
async fn interrupted(steps: &[Step], operations: u64, marking: Marking) -> (FakeWorld, usize) {
    let world = FakeWorld::new(7);
    world.fake_disk().power_off_after(operations);
    let acknowledged = match Wal::open_with(&world, options(), marking).await {
        Ok((wal, _)) => play(&wal, steps).await,
        Err(_) => 0,
    };
    (world, acknowledged)
}

struct Expected<'s> {
    states: &'s [crate::model::Groups],
    acknowledged: usize,
}

impl Expected<'_> {
    /// Opens the surviving log and compares it. Returns whether the batch that was being written has survived.
    async fn check(&self, world: &FakeWorld, disk: FakeDisk, what: &str) -> bool {
        let world = world.with_disk(disk).restarted();
        let (wal, recovered) = match Wal::open(&world, options()).await {
            Ok(opened) => opened,
            Err(error) => panic!("{what}: {error}"),
        };
        assert!(recovered.damage.is_empty() && recovered.restored.is_empty(), "{what}: a crash damages nothing");
        assert!(recovered.groups.values().all(|log| log.lost.is_none()));
        let held = held(&wal, &recovered).await.expect("all can be read");
        wal.close().await;
        let synced = without_empty(&self.states[self.acknowledged]);
        let with_the_next = self.states.get(self.acknowledged + 1).map(without_empty);
        assert!(held == synced || Some(&held) == with_the_next.as_ref(), "{what}: it holds {held:#?}");
        held != synced
    }
}

#[test]
fn torn_writes_are_removed_and_nothing_else_is_lost() {
    tear_each_write(Marking::Background);
}

#[test]
fn torn_writes_are_removed_or_completed_from_their_copies() {
    tear_each_write(Marking::EachWrite);
}

fn tear_each_write(marking: Marking) {
    run(async {
        let steps = steps();
        let states = states(&steps);
        let (world, _) = interrupted(&steps, u64::MAX, marking).await;
        let all = world.fake_disk().operations();
        let random = RandomSource::new(11);
        let mut cuts = 0;
        let mut subsets = 0;
        let mut whole = 0;
        for operations in 0..all {
            let (world, acknowledged) = interrupted(&steps, operations, marking).await;
            let expected = Expected { states: &states, acknowledged };
            let disk = world.fake_disk();
            for bytes in 0..=disk.pending_bytes() {
                let copy = disk.copy();
                copy.lose_power_after_bytes(bytes);
                let what = format!("after {operations} operations and {bytes} bytes");
                cuts += 1;
                whole += usize::from(expected.check(&world, copy, &what).await);
            }
            let sectors = disk.pending_sectors();
            let all_subsets = sectors < ALL_SUBSETS;
            let count = if all_subsets { 1 << (sectors + 1) } else { RANDOM_SUBSETS };
            for subset in 0..count {
                let copy = disk.copy();
                let mut bit = 0;
                copy.lose_power(|| {
                    bit += 1;
                    if all_subsets { subset >> (bit - 1) & 1 == 1 } else { random.next_u64().is_multiple_of(2) }
                });
                let what = format!("after {operations} operations and subset {subset}");
                subsets += 1;
                whole += usize::from(expected.check(&world, copy, &what).await);
            }
        }
        println!("{cuts} cuts and {subsets} subsets of sectors; {whole} times a write was whole");
        assert!(cuts > 10_000 && subsets > 400 && whole > 500, "{cuts} {subsets} {whole}");
    });
}
