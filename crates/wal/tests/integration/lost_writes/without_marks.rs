//! Logs whose end marks are missing or old, as after a time under a release that writes none.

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
        let (disk, path) = (world.fake_disk(), newest(&world));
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
        for (marked, count) in
            (0..=all.len()).flat_map(|count| (0..count).map(move |it| (it, count)))
        {
            let world = FakeWorld::new(1);
            written(&world, &all[..marked]).await;
            written_without_marks(&world, &all[marked..count]).await;
            let (recovered, held) = opened(&world).await.unwrap();
            assert!(recovered.damage.is_empty() && !recovered.has_unknown_loss);
            assert!(
                recovered
                    .groups
                    .values()
                    .all(|it| it.lost.is_none() && !it.is_vote_restored)
            );
            assert_eq!(
                held,
                without_empty(&states(&all[..count]).pop().unwrap()),
                "{marked} of {count}"
            );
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
            world
                .fake_disk()
                .edit(&newest(&world), |bytes| bytes[end..].fill(0));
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
