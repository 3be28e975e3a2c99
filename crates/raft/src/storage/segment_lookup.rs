//! Finds the log segment of each message body.

use zonemq_queue::message::ContentLocation;
use zonemq_wal::{GroupId, SegmentId, Wal};

/// Adds the segment to each location, or `None` if the log has nothing of that entry.
///
/// Bodies of one entry follow each other, so the log is asked once per entry instead of once for each of millions of
/// messages.
pub(crate) fn with_segments(
    wal: &Wal,
    group: GroupId,
    locations: impl Iterator<Item = ContentLocation>,
) -> impl Iterator<Item = (ContentLocation, Option<SegmentId>)> {
    let segment_of = move |index| wal.segment_of(group, index);
    once_for_each_entry(segment_of, locations)
}

fn once_for_each_entry<S: Copy>(
    mut segment_of: impl FnMut(u64) -> S,
    locations: impl Iterator<Item = ContentLocation>,
) -> impl Iterator<Item = (ContentLocation, S)> {
    let mut last: Option<(u64, S)> = None;
    locations.map(move |location| {
        let segment = match last {
            Some((index, segment)) if index == location.index => segment,
            _ => segment_of(location.index),
        };
        last = Some((location.index, segment));
        (location, segment)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjacent_message_bodies_in_one_log_entry_share_a_segment_lookup() {
        let location = |index, offset| ContentLocation { index, offset, length: 10 };
        let locations = [location(7, 0), location(7, 10), location(8, 0), location(7, 20)];
        let mut asked = Vec::new();
        let segment_of = |index| {
            asked.push(index);
            index / 8
        };
        let found: Vec<_> = once_for_each_entry(segment_of, locations.into_iter()).collect();
        assert_eq!(found, locations.map(|location| (location, location.index / 8)));
        assert_eq!(asked, [7, 8, 7]);
    }
}
