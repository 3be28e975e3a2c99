//! Cuts, zeroes, overwrites and removes the files of a log. A loss must never look like a torn write, and an end mark
//! must never cause a false alarm.

mod copies;
mod without_marks;

use std::assert_matches;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::sleep;
use zonemq_wal::{DamageKind, END_MARK_FILES, EntryId, Marking, OfflineLog, OpenError, Record, Recovered, Wal};
use zonemq_world::Random;

use crate::fake_world::FakeWorld;
use crate::model::{Groups, held, without_empty};
use crate::random_source::RandomSource;
use crate::run;
use crate::sample_log::{GROUP, OTHER, Step, entry, options, play, states, steps, vote};

/// Writes that are older than this at a crash are covered by the end mark.
const WINDOW: Duration = Duration::from_millis(100);

/// Writes a log, and cuts the power after this time.
async fn crashed(world: &FakeWorld, steps: &[Step], marking: Marking, after: Duration) -> FakeWorld {
    let (wal, _) = Wal::open_with(world, options(), marking).await.unwrap();
    play(&wal, steps).await;
    if !after.is_zero() {
        sleep(after).await;
    }
    // Summaries are never synced, and should be there to be damaged.
    world.fake_disk().lose_power(|| true);
    world.restarted()
}

/// Appends to a log, and closes it.
async fn written(world: &FakeWorld, steps: &[Step]) {
    let (wal, _) = Wal::open(world, options()).await.unwrap();
    play(&wal, steps).await;
    wal.close().await;
}

async fn opened(world: &FakeWorld) -> Result<(Recovered, Groups), OpenError> {
    let (wal, recovered) = Wal::open(world, options()).await?;
    let held = held(&wal, &recovered).await.expect("all can be read");
    wal.close().await;
    Ok((recovered, held))
}

/// One write for each entry.
fn entries(term: u64, indexes: std::ops::Range<u64>) -> Vec<Step> {
    indexes.map(|index| Step::Append(vec![entry(GROUP, term, index, &[7; 100])])).collect()
}

fn newest(world: &FakeWorld) -> PathBuf {
    world.fake_disk().segments().pop().unwrap()
}

fn end_of_data(world: &FakeWorld, path: &Path) -> usize {
    let last = world.fake_disk().edit(path, |bytes| bytes.iter().rposition(|it| *it != 0));
    last.map_or(0, |last| last + 1)
}

fn marks() -> [PathBuf; 2] {
    END_MARK_FILES.map(|name| options().directory.join(name))
}

/// Damages one place of any file, and says how.
fn damage(world: &FakeWorld, random: &RandomSource) -> (PathBuf, String) {
    let below = |limit: usize| usize::try_from(random.next_u64() % limit.max(1) as u64).unwrap();
    let disk = world.fake_disk();
    let mut paths = world.fake_disk().paths();
    paths.extend(vec![newest(world); 4]);
    let path = paths.swap_remove(below(paths.len()));
    let at = below(end_of_data(world, &path));
    let size = [512, 4096][below(2)];
    let kind = below(7);
    disk.edit(&path, |bytes| {
        let block = at / size * size..bytes.len().min((at / size + 1) * size);
        match kind {
            0 => bytes.truncate(at),
            1 => bytes[at..].fill(0),
            2 => bytes[block].fill(0),
            3 => bytes[block].fill_with(|| random.next_u64().to_le_bytes()[0]),
            4 => bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= 1 << below(8)),
            5 => {
                let to = below(bytes.len() - block.len()) / size * size;
                bytes.copy_within(block, to);
            }
            _ => {}
        }
    });
    if kind == 6 {
        disk.forget(&path);
    }
    (path, format!("kind {kind} at {at}, blocks of {size}"))
}

/// Checks that the small records are the expected ones, and that the entries are, or are reported as lost.
fn assert_accounted_for((recovered, held): &(Recovered, Groups), expected: &Groups, what: &str) {
    for (group, expected) in expected {
        let found = held.get(group).cloned().unwrap_or_default();
        let mut readable = expected.clone();
        readable.entries = readable.entries.into_iter().take(found.entries.len()).collect();
        assert_eq!(found, readable, "{what}");
        let last = expected.entries.last_key_value().filter(|_| found != *expected);
        let last = last.map(|(&index, &(term, _))| EntryId { term, index });
        assert_eq!(recovered.groups[group].lost, last, "{what}");
    }
}

#[test]
fn any_damage_to_one_file_keeps_the_votes_and_reports_the_lost_entries() {
    run(async {
        let all = steps();
        let mut losses = 0;
        for (count, (marking, after)) in (1..=all.len()).flat_map(|count| {
            [(Marking::Background, WINDOW), (Marking::EachWrite, Duration::ZERO)].map(|it| (count, it))
        }) {
            let intact = crashed(&FakeWorld::new(1), &all[..count], marking, after).await;
            let expected = without_empty(&states(&all[..count]).pop().unwrap());
            let random = RandomSource::new(count as u64 + marking as u64 * 1_000);
            for _ in 0..100 {
                let world = intact.with_disk(intact.fake_disk().copy());
                let (path, how) = damage(&world, &random);
                let what = format!("{count} steps, {marking:?}, {}: {how}", path.display());
                let offline = OfflineLog::read_with(&world, options()).await;
                let first = match opened(&world).await {
                    Ok(first) => first,
                    Err(OpenError::NotASegment { path: named } | OpenError::SegmentMissing { path: named }) => {
                        assert!(named == path && path != newest(&intact) && offline.is_err(), "{what}");
                        continue;
                    }
                    Err(error) => panic!("{what}: {error}"),
                };
                // A log that is longer than its mark says does not trust the mark.
                let ends_with_truncation =
                    matches!(&all[count - 1], Step::Append(it) if matches!(it[..], [Record::TruncateAfter { .. }]));
                if ends_with_truncation && first.0.has_unknown_loss {
                    continue;
                }
                assert_accounted_for(&first, &expected, &what);
                assert_eq!(offline.unwrap().recovered.groups, first.0.groups, "{what}");
                if first.1 != expected {
                    assert!(!first.0.damage.is_empty(), "{what}");
                    losses += 1;
                }
                let second = opened(&world).await.unwrap_or_else(|error| panic!("{what}: {error}"));
                assert_accounted_for(&second, &expected, &what);
                assert_eq!(first.0.has_unknown_loss, second.0.has_unknown_loss, "{what}");
                assert!(second.0.damage.iter().all(|it| it.is_known), "{what}: {:?}", second.0.damage);
            }
        }
        assert!(losses > 1_000, "{losses}");
    });
}

#[test]
fn a_log_with_several_damaged_places_is_refused_or_can_be_continued() {
    run(async {
        let intact = FakeWorld::new(1);
        written(&intact, &steps()).await;
        for seed in 0..1_000 {
            let world = intact.with_disk(intact.fake_disk().copy());
            let random = RandomSource::new(seed);
            if seed % 2 == 0 {
                for path in marks() {
                    world.fake_disk().forget(&path);
                }
            }
            for _ in 0..3 {
                damage(&world, &random);
            }
            if opened(&world).await.is_ok() {
                written(&world, &[Step::Append(vec![vote(GROUP, "later")])]).await;
                let (_, held) = opened(&world).await.unwrap_or_else(|error| panic!("{seed}: {error}"));
                assert_eq!(held[&GROUP].vote, Some("later".into()), "{seed}");
            }
        }
    });
}

#[test]
fn a_short_or_missing_segment_is_noticed_even_if_no_mark_covers_its_writes() {
    run(async {
        for (has_mark, kind) in
            [true, false].into_iter().flat_map(|it| [(it, DamageKind::Truncated), (it, DamageKind::Missing)])
        {
            let world = FakeWorld::new(1);
            written(&world, &entries(1, 0..25)).await;
            let path = newest(&world);
            let end = end_of_data(&world, &newest(&world));
            let world = crashed(&world, &entries(1, 25..26), Marking::Background, Duration::ZERO).await;
            let disk = world.fake_disk();
            for path in marks().iter().filter(|_| !has_mark) {
                disk.forget(path);
            }
            match kind {
                DamageKind::Truncated => disk.edit(&path, |bytes| bytes.truncate(end)),
                _ => disk.forget(&path),
            }
            assert_eq!(opened(&world).await.unwrap().0.damage[0].kind, kind);

            let (wal, again) = Wal::open(&world, options()).await.unwrap();
            assert!(again.has_unknown_loss, "{has_mark} {kind:?}");
            wal.clear_unknown_loss().await.unwrap();
            assert!(!opened(&world.restarted()).await.unwrap().0.has_unknown_loss);
        }
    });
}

#[test]
fn a_new_segment_is_marked_before_its_first_write_is_acknowledged() {
    run(async {
        let world = crashed(&FakeWorld::new(1), &entries(1, 0..25), Marking::Background, Duration::ZERO).await;
        world.fake_disk().forget(&newest(&world));
        assert!(opened(&world).await.unwrap().0.has_unknown_loss);
    });
}

#[test]
fn a_segment_that_is_put_back_makes_the_log_whole() {
    run(async {
        let world = crashed(&FakeWorld::new(1), &entries(1, 0..9), Marking::Background, Duration::ZERO).await;
        let disk = world.fake_disk();
        let path = newest(&world);
        let original = disk.edit(&path, std::mem::take);
        disk.forget(&path);
        assert!(opened(&world).await.unwrap().0.has_unknown_loss);
        disk.edit(&path, |bytes| *bytes = original);
        let (recovered, held) = opened(&world).await.unwrap();
        assert!(!recovered.has_unknown_loss);
        assert_eq!(held[&GROUP].entries.len(), 9);
    });
}

#[test]
fn damage_to_the_newest_segment_does_not_excuse_a_missing_older_one() {
    run(async {
        let world = FakeWorld::new(1);
        written(&world, &entries(1, 0..70)).await;
        let disk = world.fake_disk();
        let older = world.fake_disk().segments().remove(1);
        disk.forget(&older);
        disk.forget(&newest(&world));
        assert_matches!(opened(&world).await, Err(OpenError::SegmentMissing { path }) if path == older
        );
    });
}

#[test]
fn a_power_cut_while_a_damaged_log_is_opened_does_not_hide_the_loss() {
    run(async {
        let intact = FakeWorld::new(1);
        written(&intact, &entries(1, 0..9)).await;
        for (operations, variant) in (0..80).flat_map(|it| (0..4).map(move |variant| (it, variant))) {
            let is_cut = variant < 2;
            let keeps_unsynced = variant % 2 == 0;
            let world = intact.with_disk(intact.fake_disk().copy());
            let disk = world.fake_disk();
            disk.edit(&newest(&world), |bytes| {
                if is_cut {
                    bytes.truncate(5_000);
                } else {
                    bytes[5_000..].fill(0);
                }
            });
            disk.power_off_after(operations);
            drop(Wal::open(&world, options()).await);
            disk.lose_power(|| keeps_unsynced);
            let (recovered, _) = opened(&world.restarted()).await.unwrap();
            let found = (recovered.groups[&GROUP].lost, recovered.has_unknown_loss);
            assert_eq!(found, (Some(EntryId { term: 1, index: 8 }), is_cut), "{operations}, {variant}");
        }
    });
}

#[test]
fn a_segment_of_another_log_is_refused() {
    run(async {
        let own = FakeWorld::new(1);
        let other = FakeWorld::new(2);
        written(&own, &entries(1, 0..3)).await;
        written(&other, &entries(1, 0..3)).await;
        let foreign = other.fake_disk().edit(&newest(&other), std::mem::take);
        own.fake_disk().edit(&newest(&own), |bytes| *bytes = foreign);
        assert_matches!(opened(&own).await, Err(OpenError::ForeignSegment { .. }));
    });
}

#[test]
fn entries_whose_truncation_is_lost_do_not_return() {
    run(async {
        for has_mark in [true, false] {
            let world = FakeWorld::new(1);
            written(&world, &entries(1, 0..3)).await;
            let disk = world.fake_disk();
            let path = newest(&world);
            let from = end_of_data(&world, &path);
            let group = GROUP;
            let index = Some(1);
            let replaced = vec![Record::TruncateAfter { group, index }, entry(GROUP, 2, 2, b"new")];
            written(&world, &[Step::Append(replaced)]).await;
            let until = end_of_data(&world, &path);
            written(&world, &entries(2, 3..5)).await;
            disk.edit(&path, |bytes| bytes[from..until].fill(0));
            for path in marks().iter().filter(|_| !has_mark) {
                disk.forget(path);
            }

            let (wal, recovered) = Wal::open(&world, options()).await.unwrap();
            let log = &recovered.groups[&GROUP];
            assert_eq!((log.entries.len(), log.after_gap.len()), (2, 2));
            assert_eq!(recovered.has_unknown_loss, !has_mark);
            assert_eq!(wal.segment_of(GROUP, 2), None);
        }
    });
}

/// A log of two segments in which the last entry of a quiet group is zeroed. Returns the damaged segment.
async fn with_a_quiet_group_damaged(world: &FakeWorld) -> PathBuf {
    let group = OTHER;
    let index = 4;
    let payload = "purged".into();
    written(world, &[Step::Append(vec![vote(GROUP, "n1"), Record::PurgeThrough { group, index, payload }])]).await;
    let path = newest(world);
    let from = end_of_data(world, &newest(world));
    written(world, &[Step::Append(vec![entry(OTHER, 1, 5, b"quiet")])]).await;
    let until = end_of_data(world, &path);
    written(world, &entries(1, 0..30)).await;
    world.fake_disk().edit(&path, |bytes| bytes[from..until].fill(0));
    path
}

#[test]
fn a_damaged_segment_is_not_removed_before_its_group_is_repaired() {
    run(async {
        let world = FakeWorld::new(1);
        let path = with_a_quiet_group_damaged(&world).await;
        let group = GROUP;
        let index = 29;
        let payload = "purged".into();
        // Otherwise, retiring would keep the segment of entry 2.
        let moved = Record::Retained { group, index: 2, parts: Vec::new() };
        let purge = Step::Append(vec![moved, Record::PurgeThrough { group, index, payload }]);
        let retire = Step::Retire { through: 29 };
        written(&world, &[purge, retire.clone()]).await;
        assert!(world.fake_disk().segments().contains(&path));
        written(&world, &[Step::Append(vec![entry(OTHER, 1, 5, b"quiet")]), retire]).await;
        assert!(!world.fake_disk().segments().contains(&path));
    });
}
