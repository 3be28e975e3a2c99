//! Logs whose end marks are missing or old, as after a time under a release that writes none.

use std::assert_matches;

use super::*;

/// Appends like a release that neither reads nor writes end marks.
async fn written_without_marks(world: &FakeWorld, steps: &[Step]) {
    let disk = world.fake_disk();
    let old = marks().map(|path| disk.edit(&path, std::mem::take));
    written(world, steps).await;
    for (path, old) in marks().into_iter().zip(old) {
        disk.edit(&path, |bytes| *bytes = old);
    }
}

#[test]
fn old_damage_costs_nothing_when_the_marks_are_lost_or_the_file_is_put_back() {
    run(async {
        let world = FakeWorld::new(1);
        written(&world, &entries(1, 0..3)).await;
        let disk = world.fake_disk();
        let path = newest(&world);
        let from = end_of_data(&world, &path);
        written(&world, &[Step::Append(vec![vote(GROUP, "lost")])]).await;
        let original = disk.edit(&path, |bytes| bytes.clone());
        disk.edit(&path, |bytes| bytes[from..].fill(0));
        written(&world, &entries(2, 3..5)).await;

        for path in marks() {
            disk.forget(&path);
        }
        let (recovered, held) = opened(&world).await.unwrap();
        assert!(!recovered.has_unknown_loss);
        assert_eq!(held[&GROUP].entries.len(), 5);

        disk.edit(&path, |bytes| *bytes = original);
        assert_eq!(opened(&world).await.unwrap().1, held);
    });
}

#[test]
fn an_old_mark_raises_no_alarm_after_truncations_and_compaction() {
    run(async {
        let all = steps();
        for (marked, count) in (0..=all.len()).flat_map(|count| (0..count).map(move |it| (it, count))) {
            let world = FakeWorld::new(1);
            written(&world, &all[..marked]).await;
            written_without_marks(&world, &all[marked..count]).await;
            let (recovered, held) = opened(&world).await.unwrap();
            assert!(recovered.damage.is_empty() && !recovered.has_unknown_loss);
            assert!(recovered.groups.values().all(|it| it.lost.is_none() && !it.is_vote_restored));
            assert_eq!(held, without_empty(&states(&all[..count]).pop().unwrap()), "{marked} of {count}");
        }
    });
}

#[test]
fn a_mark_is_ignored_if_a_release_without_marks_has_overwritten_its_writes() {
    run(async {
        for until in 3..8 {
            let world = FakeWorld::new(1);
            written(&world, &entries(1, 0..2)).await;
            let end = end_of_data(&world, &newest(&world));
            written(&world, &entries(1, 2..5)).await;
            world.fake_disk().edit(&newest(&world), |bytes| bytes[end..].fill(0));
            written_without_marks(&world, &entries(2, 2..until)).await;
            let (_, held) = opened(&world).await.unwrap();
            assert_eq!(held[&GROUP].entries.len() as u64, until);
        }
    });
}

#[test]
fn a_log_without_marks_can_be_written_on_a_full_disk() {
    run(async {
        let world = FakeWorld::new(1);
        written(&world, &entries(1, 0..2)).await;
        for path in marks() {
            world.fake_disk().forget(&path);
        }
        world.fake_disk().refuse_new_files_after(Duration::ZERO);
        written(&world, &entries(1, 2..4)).await;
        assert_eq!(opened(&world).await.unwrap().1[&GROUP].entries.len(), 4);
    });
}

#[test]
fn the_writes_of_a_busy_group_do_not_hide_the_loss_of_a_quiet_one() {
    run(async {
        let world = FakeWorld::new(1);
        with_a_quiet_group_damaged(&world).await;
        for path in marks() {
            world.fake_disk().forget(&path);
        }
        assert!(opened(&world).await.unwrap().0.has_unknown_loss);
    });
}

/// A log of 30 entries whose mark names the first of its two segments, as after a crash just before the next mark.
async fn with_unmarked_segment() -> FakeWorld {
    let world = FakeWorld::new(1);
    written(&world, &entries(1, 0..3)).await;
    written_without_marks(&world, &entries(1, 3..30)).await;
    assert_eq!(world.fake_disk().segments().len(), 2);
    world
}

#[test]
fn a_new_segment_that_loses_its_header_before_it_is_marked_is_an_unknown_loss() {
    run(async {
        let intact = with_unmarked_segment().await;
        for (operations, keeps_unsynced) in (0..80).flat_map(|it| [(it, false), (it, true)]) {
            let world = intact.with_disk(intact.fake_disk().copy());
            let disk = world.fake_disk();
            let path = newest(&world);
            let records = || disk.edit(&path, |bytes| bytes[4096..].to_vec());
            let before = records();
            disk.edit(&path, |bytes| bytes[..4096].fill(0));
            let offline = OfflineLog::read_with(&world, options()).await.unwrap();
            assert!(offline.recovered.has_unknown_loss);

            disk.power_off_after(operations);
            drop(Wal::open(&world, options()).await);
            disk.lose_power(|| keeps_unsynced);
            let (recovered, held) = opened(&world.restarted()).await.unwrap();
            let what = format!("{operations}, {keeps_unsynced}");
            assert!(recovered.has_unknown_loss, "{what}");
            assert!((3..30).contains(&held[&GROUP].entries.len()), "{what}");
            assert!(records() == before, "{what}: the records are kept");
        }
    });
}

#[test]
fn a_segment_that_lost_its_header_can_be_put_back_after_any_part_of_a_start() {
    run(async {
        let intact = with_unmarked_segment().await;
        for operations in 0..80 {
            let world = intact.with_disk(intact.fake_disk().copy());
            let disk = world.fake_disk();
            let path = newest(&world);
            let original = disk.edit(&path, |bytes| bytes.clone());
            disk.edit(&path, |bytes| bytes[..4096].fill(0));
            disk.power_off_after(operations);
            drop(Wal::open(&world, options()).await);
            disk.lose_power(|| true);

            let short = world.with_disk(disk.copy());
            let part = original[..5_000].to_vec();
            short.fake_disk().edit(&path, |bytes| *bytes = part);
            let (recovered, _) = opened(&short.restarted()).await.unwrap();
            assert!(recovered.has_unknown_loss, "{operations}");

            disk.edit(&path, |bytes| *bytes = original);
            let (recovered, held) = opened(&world.restarted()).await.unwrap();
            assert!(!recovered.has_unknown_loss, "{operations}");
            assert_eq!(held[&GROUP].entries.len(), 30, "{operations}");
        }
    });
}

#[test]
fn a_new_segment_without_its_header_does_not_excuse_a_missing_older_one() {
    run(async {
        let world = with_unmarked_segment().await;
        let disk = world.fake_disk();
        disk.edit(&newest(&world), |bytes| bytes[..4096].fill(0));
        disk.forget(&disk.segments()[0]);
        let refusal = opened(&world).await;
        assert_matches!(refusal, Err(OpenError::NotASegment { .. }));
    });
}
