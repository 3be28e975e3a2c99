//! Flips each bit of a log with all kinds of records, one at a time. The damage must be noticed, missing entries must
//! be reported exactly, and everything that is read must be what was written.

use std::collections::BTreeMap;
use std::path::Path;

use zonemq_wal::{EntryId, Wal};

use crate::fake_world::FakeWorld;
use crate::model::{self, Groups, Model, held, without_empty};
use crate::run;
use crate::sample_log::{GROUP, kept_parts, options, play, states, steps};

async fn written() -> (FakeWorld, Groups) {
    let steps = steps();
    let world = FakeWorld::new(3);
    let (wal, _) = Wal::open(&world, options()).await.expect("a new log");
    let appends = states(&steps).len() - 1;
    assert_eq!(play(&wal, &steps).await, appends);
    wal.close().await;
    let state = states(&steps).pop().expect("there is a last one");
    (world.restarted(), without_empty(&state))
}

/// The effect of a flipped bit.
#[derive(Debug, Default, PartialEq, Eq)]
struct FlipEffect {
    harmless: usize,
    noticed: usize,
    entries_lost: usize,
    parts_refused: usize,
}

async fn flip(world: &FakeWorld, path: &Path, at: usize, mask: u8, expected: &Groups, seen: &mut FlipEffect) {
    let disk = world.fake_disk().copy();
    disk.edit(path, |bytes| bytes[at] ^= mask);
    let world = world.with_disk(disk);
    let what = format!("{} at {at}, {mask:#x}", path.display());
    let (wal, recovered) = match Wal::open(&world, options()).await {
        Ok(opened) => opened,
        Err(error) => panic!("{what}: {error}"),
    };
    let held = held(&wal, &recovered).await;
    let held = held.unwrap_or_else(|error| panic!("{what}: {error}"));
    for (group, log) in expected {
        let found = &held[group];
        let reported = recovered.groups[group].lost;
        let is_prefix = found.entries.iter().eq(log.entries.iter().take(found.entries.len()));
        assert!(is_prefix, "{what}: entries differ");
        let without_entries = |log: &Model| Model { entries: BTreeMap::default(), ..log.clone() };
        assert_eq!(without_entries(found), without_entries(log), "{what}");
        let last = log.entries.last_key_value();
        let last = last.map(|(index, (term, _))| EntryId { term: *term, index: *index });
        if found.entries.len() == log.entries.len() {
            assert_eq!(reported, None, "{what}");
        } else {
            assert_eq!(reported, last, "{what}");
            assert!(!recovered.damage.is_empty(), "{what}");
            seen.entries_lost += 1;
        }
    }
    let parts = kept_parts();
    for (read, part) in model::kept(&wal, GROUP, 2, &parts).await.into_iter().zip(parts) {
        match read {
            Ok(bytes) if bytes == part.bytes => {}
            Ok(bytes) => panic!("{what}: a part reads as {bytes:?}"),
            Err(_) => {
                assert!(!recovered.damage.is_empty(), "{what}");
                seen.parts_refused += 1;
            }
        }
    }
    if recovered.damage.is_empty() {
        seen.harmless += 1;
    } else {
        seen.noticed += 1;
    }
    wal.close().await;
}

#[test]
fn every_flipped_bit_is_detected_or_harmless() {
    run(async {
        let (world, expected) = written().await;
        let segments = world.fake_disk().segments();
        assert!(segments.len() >= 3, "{segments:?}");
        let mut seen = FlipEffect::default();
        for path in &segments {
            for at in 0..world.fake_disk().durable_len(path) {
                // All bits in an optimized build, a part of them otherwise.
                let bits = if cfg!(debug_assertions) { at % 8..at % 8 + 1 } else { 0..8 };
                for bit in bits {
                    flip(&world, path, at, 1 << bit, &expected, &mut seen).await;
                }
            }
        }
        println!("{seen:?}");
        assert!(seen.noticed > 5_000, "{seen:?}");
        assert!(seen.entries_lost > 1_000, "{seen:?}");
        assert!(seen.parts_refused > 100, "{seen:?}");
    });
}
