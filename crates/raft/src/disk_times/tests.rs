//! Tests of disk times.

use zonemq_wal::{Options, Progress};
use zonemq_world::real::RealWorld;

use super::*;
use crate::codec;

const PEER: NodeId = 2;
/// A disk time that is later than the clock.
const AHEAD: DiskTime = 1 << 50;

fn notes() -> Notes {
    let sent = ReportedTime { confirmed: 5, latest: 9 };
    Notes { recovered_at: 3, sent: BTreeMap::from([(PEER, sent)]), heard: BTreeMap::from([(4, 7)]), unstored: 0 }
}

fn is_older_when_shown(heard: Option<DiskTime>) -> bool {
    let times = DiskTimes::default();
    *times.notes() = notes();
    times.compare(PEER, heard);
    times.is_rolled_back()
}

#[test]
fn rollback_record_encoding_is_stable_and_unknown_fields_are_skipped() {
    let bytes = [3, 1, 2, 5, 9, 1, 4, 7];
    assert_eq!(codec::encode(&notes()), bytes);
    let longer = [&bytes[..], &[1, 2, 3]].concat();
    assert_eq!(codec::decode_start::<Notes>(&longer).unwrap(), notes());
}

#[test]
fn disk_rollback_is_detected_if_a_peer_knows_a_timestamp_that_the_disk_lacks() {
    for known in [None, Some(4), Some(5), Some(9)] {
        assert!(!is_older_when_shown(known), "{known:?}");
    }
    for forgotten in [6, 8, 10] {
        assert!(is_older_when_shown(Some(forgotten)), "{forgotten}");
    }
}

#[tokio::test]
async fn disk_rollback_is_reported_after_restarts_until_every_group_has_recorded_it() {
    let world = RealWorld::new();
    let folder = tempfile::tempdir().unwrap();
    let groups = [GroupId(0), GroupId(1)];
    let start = async |heard| {
        let options = Options {
            segment_bytes: 1 << 20,
            open_segments: 4,
            progress: Progress::default(),
            directory: folder.path().to_owned(),
        };
        let (wal, _) = Wal::open(&world, options).await.unwrap();
        let times = DiskTimes::default();
        times.load(&world, &wal, &groups).await.unwrap();
        times.compare(PEER, heard);
        (wal, times)
    };
    let affected = |times: &DiskTimes| groups.map(|group| times.is_rolled_back_for(group));

    let (wal, times) = start(Some(AHEAD)).await;
    // Nothing was acknowledged yet, so the previous disk may return.
    assert_eq!(times.next_unstored().await, None);
    times.recover(groups[0], Vec::new()).await.unwrap();
    times.compare(PEER, Some(AHEAD));
    let heard = times.next_unstored().await;
    assert!(heard > Some(AHEAD));
    times.compare(PEER, heard);
    times.hear(PEER, 1).await.unwrap();
    assert_eq!(affected(&times), [false, true]);
    wal.close().await;

    let (wal, times) = start(heard).await;
    assert_eq!(affected(&times), [true, true]);
    times.recover(groups[0], Vec::new()).await.unwrap();
    times.next_unstored().await.unwrap();
    let heard = times.next_unstored().await;
    times.recover(groups[1], Vec::new()).await.unwrap();
    assert!(!times.is_rolled_back());
    wal.close().await;

    let (wal, times) = start(heard).await;
    assert_eq!(affected(&times), [false, false]);
    wal.close().await;
}

#[test]
fn unconfirmed_disk_timestamp_does_not_indicate_a_rollback() {
    let times = DiskTimes::default();
    *times.notes() = notes();
    times.compare(PEER, Some(9));
    assert_eq!(times.notes().sent(PEER), ReportedTime::at(9));
    assert!(!times.is_rolled_back());
}

#[test]
fn disk_timestamps_increase_even_if_the_clock_jumps_back() {
    assert_eq!(notes().next(100), 100);
    assert_eq!(notes().next(1), 10);
}
