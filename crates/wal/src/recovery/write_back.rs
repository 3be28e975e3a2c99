//! Decides what recovery does with the [copies](crate::end_mark::copy) of the last batches.
//!
//! A copy that the newest segment lacks is written back. If its batch was torn, that is like a crash just after the sync. If the
//! disk has lost it, nothing is lost. Recovery need not know which of the two has happened.
//!
//! The [glossary](crate#glossary) explains *batch*, *copy* and *end mark*.

use bytes::Bytes;

use crate::end_mark::EndMark;
use crate::end_mark::copy::BatchCopy;
use crate::segment::{self, SegmentHeader};
use crate::write_batch::{self, Condition, Tail};

/// A copy that replaces what a segment has in its place.
pub(super) struct WriteBack {
    pub(super) copy: BatchCopy,
    /// Whether the batch is known to have been durable, so that it was damaged, and not torn.
    pub(super) is_damage: bool,
}

/// The copies that the newest segment lacks, and that fit into its file. `marked` is the position of the end mark.
pub(super) fn needed(copies: &[BatchCopy], header: SegmentHeader, bytes: &Bytes, marked: usize) -> Vec<WriteBack> {
    let is_lacking =
        |it: &&BatchCopy| it.segment == header && bytes.get(it.start..it.end()).is_some_and(|found| found != it.bytes);
    let mut lacking = copies.iter().filter(is_lacking).peekable();
    if lacking.peek().is_none() {
        return Vec::new();
    }
    let writes = segment::read(&header, bytes, Tail::MayBeTorn { marked }).writes;
    let starts = [segment::records_start()].into_iter().chain(writes.iter().map(|it| it.end));
    let durable: Vec<_> = starts.zip(&writes).collect();
    let needed = lacking.filter_map(|copy| {
        let mut in_its_place =
            durable.iter().filter(|(start, write)| *start < copy.end() && copy.start < write.end).peekable();
        let is_damage = in_its_place.peek().is_some();
        // A release that ignores copies may have cut a torn batch off, and written others there.
        in_its_place
            .all(|(_, write)| write.condition != Condition::Intact)
            .then(|| WriteBack { copy: copy.clone(), is_damage })
    });
    needed.collect()
}

/// Moves a mark past the copy that follows it, for a segment whose file is too short to take that copy. The groups then keep the
/// batch's votes, and know its entries as lost. If the batch was never durable, they wait for entries that they never had, as they
/// do for any truncated file.
pub(super) fn advance_mark(mark: &mut EndMark, copy: &BatchCopy) {
    debug_assert_eq!((mark.segment.header, mark.end), (copy.segment, copy.start as u64), "the copy follows the mark");
    let mut segment = vec![0; copy.end()];
    copy.overlay(0, &mut segment);
    if let Some(batch) = write_batch::read(&segment.into(), copy.start, copy.segment.seed(), Tail::UNMARKED) {
        mark.advance(&copy.bytes, batch.records.iter().map(|(_, record)| record));
    }
}
