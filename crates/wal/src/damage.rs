//! The damaged places that are found when a log is read.

use std::fmt;

use crate::segment::SegmentId;

/// The start of a damaged part of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DamagedWrite {
    /// The damaged segment.
    pub segment: SegmentId,
    /// The offset in the segment, in bytes.
    pub offset: u64,
    /// The kind of damage.
    pub kind: DamageKind,
    /// Whether the damage was already reported when the log was opened before. A repair appends the lost data and leaves
    /// the damaged place as it is, so it is found at each start.
    pub is_known: bool,
}

/// The kind of damage in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DamageKind {
    /// Durable data was changed, or has become zeros.
    Unreadable,
    /// The file ends here, but was longer.
    Truncated,
    /// The file is gone.
    Missing,
}

/// A sentence that begins with the name of the file.
impl fmt::Display for DamagedWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.segment.file_name();
        let offset = self.offset;
        match self.kind {
            DamageKind::Unreadable => write!(f, "{file} is damaged at byte {offset}"),
            DamageKind::Truncated => write!(f, "{file} is truncated: it ends at byte {offset}"),
            DamageKind::Missing => write!(f, "{file} is missing"),
        }
    }
}
