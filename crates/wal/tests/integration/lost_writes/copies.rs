//! The copy of the last write behind the end mark.

use super::*;

/// A log with the entries up to 9, and a vote in the last write. Returns it with the start of each write, and the end.
async fn ten_writes() -> (FakeWorld, Vec<usize>) {
    let world = FakeWorld::new(1);
    let (wal, _) = Wal::open_with(&world, options(), Marking::EachWrite).await.unwrap();
    let mut starts = vec![end_of_data(&world, &newest(&world))];
    for index in 0..10 {
        let vote = (index == 9).then(|| vote(GROUP, "last"));
        play(&wal, &[Step::Append([entry(GROUP, 1, index, &[7; 100])].into_iter().chain(vote).collect())]).await;
        starts.push(end_of_data(&world, &newest(&world)));
    }
    world.fake_disk().lose_power(|| false);
    (world.restarted(), starts)
}

fn zero(world: &FakeWorld, bytes: std::ops::Range<usize>) {
    world.fake_disk().edit(&newest(world), |file| file[bytes].fill(0));
}

fn has_payload(world: &FakeWorld) -> bool {
    let has = |path: &PathBuf| world.fake_disk().edit(path, |file| file.windows(100).any(|it| it == [7; 100]));
    marks().iter().any(has)
}

#[test]
fn a_small_write_waits_for_one_sync_and_a_large_one_for_two() {
    run(async {
        let (world, sync) = (FakeWorld::new(1), Duration::from_millis(40));
        let options = zonemq_wal::Options { segment_bytes: 1 << 20, ..options() };
        let (wal, _) = Wal::open_with(&world, options, Marking::EachWrite).await.unwrap();
        world.fake_disk().slow_syncs(sync);
        for (index, (bytes, syncs)) in (0..).zip([(100, 1), (200_000, 2), (100_000, 1), (100, 1)]) {
            let began = tokio::time::Instant::now();
            wal.append_durably(vec![entry(GROUP, 1, index, &vec![7; bytes])]).await.unwrap();
            assert_eq!(began.elapsed(), syncs * sync, "{bytes} bytes");
        }
    });
}

#[test]
fn the_last_two_writes_are_restored_and_only_a_marked_one_is_reported() {
    run(async {
        for (dropped, reported) in [(1, 0), (2, 1)] {
            let (world, starts) = ten_writes().await;
            zero(&world, starts[10 - dropped]..starts[10]);
            let offline = OfflineLog::read_with(&world, options()).await.unwrap();
            assert_eq!(offline.read_entries(GROUP, 0, 10, usize::MAX).await.unwrap().len(), 10);
            assert_eq!(end_of_data(&world, &newest(&world)), starts[10 - dropped], "a check changes nothing");
            for restored in [reported, 0] {
                let (recovered, held) = opened(&world).await.unwrap();
                assert_eq!((recovered.restored.len(), recovered.damage.len()), (restored, 0));
                assert_eq!((held[&GROUP].entries.len(), held[&GROUP].vote.clone()), (10, Some("last".into())));
            }
        }
    });
}

#[test]
fn a_log_that_lacks_its_last_ten_writes_knows_the_last_entry_and_keeps_its_vote() {
    run(async {
        for cuts_the_file in [false, true] {
            let (world, starts) = ten_writes().await;
            zero(&world, starts[0]..starts[10]);
            if cuts_the_file {
                world.fake_disk().edit(&newest(&world), |file| file.truncate(starts[0]));
            }
            let (recovered, _) = opened(&world).await.unwrap();
            let log = &recovered.groups[&GROUP];
            assert_eq!((log.lost, log.vote.clone()), (Some(EntryId { term: 1, index: 9 }), Some("last".into())));
            assert_eq!(recovered.has_unknown_loss, cuts_the_file);
        }
    });
}

#[test]
fn a_lost_write_is_restored_although_the_next_one_was_torn_in_any_way() {
    run(async {
        for (operations, seed) in (1..5).flat_map(|it| (0..100).map(move |seed| (it, seed))) {
            let world = FakeWorld::new(1);
            let (wal, _) = Wal::open_with(&world, options(), Marking::EachWrite).await.unwrap();
            let start = end_of_data(&world, &newest(&world));
            play(&wal, &entries(1, 0..1)).await;
            let end = end_of_data(&world, &newest(&world));
            world.fake_disk().power_off_after(operations);
            play(&wal, &[Step::Append(vec![entry(GROUP, 1, 1, &[8; 1_500])])]).await;
            let random = RandomSource::new(seed);
            world.fake_disk().lose_power(|| random.next_u64().is_multiple_of(2));
            let world = world.restarted();
            zero(&world, start..end.next_multiple_of(512));
            let (recovered, held) = opened(&world).await.unwrap();
            assert!(held[&GROUP].entries.contains_key(&0) && !recovered.has_unknown_loss, "{operations}, {seed}");
        }
    });
}

#[test]
fn a_copy_never_replaces_what_a_release_without_copies_has_written_in_its_place() {
    run(async {
        let (world, starts) = ten_writes().await;
        let disk = world.fake_disk();
        zero(&world, starts[9]..starts[10]);
        let with_copies = marks().map(|path| disk.edit(&path, std::mem::take));
        written(&world, &entries(2, 9..11)).await;
        for (path, old) in marks().into_iter().zip(with_copies) {
            disk.edit(&path, |bytes| *bytes = old);
        }
        let (recovered, held) = opened(&world).await.unwrap();
        assert_eq!((recovered.damage.len(), held[&GROUP].entries[&9].0, held[&GROUP].entries.len()), (0, 2, 11));
    });
}

#[test]
fn copies_are_erased_when_the_log_is_idle_or_closed_and_after_a_crash() {
    run(async {
        let (crashed, _) = ten_writes().await;
        assert!(has_payload(&crashed));
        let (wal, _) = Wal::open(&crashed, options()).await.unwrap();
        sleep(Duration::from_secs(8)).await;
        assert!(!has_payload(&crashed));
        wal.close().await;
        let (wal, _) = Wal::open_with(&crashed, options(), Marking::EachWrite).await.unwrap();
        play(&wal, &entries(1, 10..13)).await;
        sleep(Duration::from_secs(8)).await;
        assert!(!has_payload(&crashed));
        play(&wal, &entries(1, 13..16)).await;
        wal.close().await;
        assert!(!has_payload(&crashed));
    });
}
