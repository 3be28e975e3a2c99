//! Fails each disk operation once, in turn. Nothing may be acknowledged after the failure, and nothing that was
//! acknowledged before may be lost, whether the process or the machine is restarted. Only lack of space is waited for,
//! after which the log continues.

use std::io::ErrorKind;
use std::time::Duration;

use tokio::time::timeout;
use zonemq_wal::{Marking, Record, Wal};

use crate::fake_world::{FakeDisk, FakeWorld};
use crate::model::{Groups, held, without_empty};
use crate::run;
use crate::sample_log::{GROUP, Step, options, play, states, steps};

async fn found(world: &FakeWorld, disk: FakeDisk) -> Groups {
    let world = world.with_disk(disk).restarted();
    let (wal, recovered) = Wal::open(&world, options()).await.expect("it opens");
    assert_eq!(recovered.damage, []);
    let held = held(&wal, &recovered).await.expect("all can be read");
    wal.close().await;
    held
}

/// The number of operations if nothing fails.
async fn operations(steps: &[Step], marking: Marking) -> u64 {
    let world = FakeWorld::new(9);
    let (wal, _) = Wal::open_with(&world, options(), marking).await.expect("a new log");
    play(&wal, steps).await;
    wal.close().await;
    world.fake_disk().operations()
}

#[test]
fn any_disk_error_stops_the_log_without_losing_acknowledged_writes() {
    fail_each_operation(Marking::Background);
    fail_each_operation(Marking::EachWrite);
}

fn fail_each_operation(marking: Marking) {
    run(async {
        let steps = steps();
        let states = states(&steps);
        let all = operations(&steps, marking).await;
        let mut stopped = 0;
        for operation in 0..all {
            let world = FakeWorld::new(9);
            world.fake_disk().fail_operation_after(operation, ErrorKind::Other);
            let acknowledged = match Wal::open_with(&world, options(), marking).await {
                Ok((wal, _)) => {
                    let acknowledged = play(&wal, &steps).await;
                    let failed = wal.failure().borrow().is_some();
                    // Operations beside the log, such as removing an old file, stop nothing.
                    assert_eq!(failed, acknowledged < states.len() - 1);
                    stopped += usize::from(failed);
                    wal.close().await;
                    acknowledged
                }
                Err(_) => 0,
            };
            assert!(world.fake_disk().has_failed() || operation + 40 > all);
            let possible: Vec<Groups> = states[acknowledged..].iter().map(without_empty).collect();
            let restarted = found(&world, world.fake_disk().copy()).await;
            assert!(possible.contains(&restarted), "operation {operation}");
            let disk = world.fake_disk().copy();
            disk.lose_power(|| false);
            let after_power_loss = found(&world, disk).await;
            assert!(possible.contains(&after_power_loss), "operation {operation}");
        }
        println!("{all} operations; {stopped} of them stopped the log");
        assert!(stopped > 60, "{stopped}");
    });
}

/// On some file systems, even overwriting the blocks of a file can fail for lack of space.
#[test]
fn writes_wait_for_disk_space_and_survive_power_loss() {
    refuse_each_operation(Marking::Background);
    refuse_each_operation(Marking::EachWrite);
}

fn refuse_each_operation(marking: Marking) {
    run(async {
        let steps = steps();
        let states = states(&steps);
        let mut went_on = 0;
        let mut copied = 0;
        for operation in 0..operations(&steps, marking).await {
            // The power either stays on, or fails during one of the following operations.
            for power in [None, Some(1 + operation % 14)] {
                let world = FakeWorld::new(9);
                let disk = world.fake_disk();
                disk.fail_operation_after(operation, ErrorKind::QuotaExceeded);
                if let Some(later) = power {
                    disk.power_off_after(operation + later);
                }
                let acknowledged = match Wal::open_with(&world, options(), marking).await {
                    Ok((wal, _)) => {
                        let acknowledged = play(&wal, &steps).await;
                        if power.is_none() && wal.failure().borrow().is_none() {
                            assert_eq!(acknowledged, states.len() - 1);
                            went_on += 1;
                            copied += usize::from(disk.has_replaced_a_segment());
                        }
                        wal.close().await;
                        acknowledged
                    }
                    Err(_) => 0,
                };
                let possible: Vec<Groups> = states[acknowledged..].iter().map(without_empty).collect();
                for keeps_unsynced in [true, false] {
                    let disk = disk.copy();
                    disk.lose_power(|| keeps_unsynced);
                    let found = found(&world, disk).await;
                    assert!(possible.contains(&found), "operation {operation}, {power:?}");
                }
            }
        }
        println!("went on {went_on} times, {copied} of them in a copy");
        assert!(copied > 60, "{copied}");
    });
}

#[test]
fn free_space_check_keeps_the_last_segment_in_reserve() {
    run(async {
        let world = FakeWorld::new(9);
        let (wal, _) = Wal::open(&world, options()).await.expect("a new log");
        assert!(wal.has_room().await);
        let slowly = Duration::from_secs(1);
        world.fake_disk().refuse_new_files_after(slowly);
        let mut index = 0;
        while wal.has_room().await {
            index += 1;
            let entry = Record::Entry { group: GROUP, term: 1, index, payload: vec![1; 1024].into() };
            let written = timeout(Duration::from_hours(1), wal.append_durably(vec![entry])).await;
            written.expect("the last segment is not full").unwrap();
        }
        assert_eq!(wal.current_segment().0, 2);
    });
}
