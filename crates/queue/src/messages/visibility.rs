//! Whether a stored message is visible, delayed or in flight.
//!
//! The [glossary](crate#glossary) explains *rules*.

use serde::{Deserialize, Serialize};

use super::fair_order::Position;
use crate::time::Millis;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Visibility {
    /// The message is visible, at the position of its key.
    Visible,
    /// Visible at a later position than its key: in a standard queue after three deliveries, in a FIFO queue after any
    /// delivery (since rules 3).
    VisibleAtTheBack(Position),
    Delayed {
        until: Millis,
    },
    InFlight {
        until: Millis,
    },
    /// The message is hidden by the current delay of its FIFO queue. Since rules 8.
    DelayedByQueue,
}

/// A [`Visibility`] in 9 bytes instead of 16, because arrays of bytes need no alignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "Visibility", into = "Visibility")]
pub(super) enum PackedVisibility {
    Visible,
    VisibleAtTheBack([u8; 8]),
    Delayed([u8; 8]),
    InFlight([u8; 8]),
    DelayedByQueue,
}

impl From<Visibility> for PackedVisibility {
    fn from(visibility: Visibility) -> Self {
        match visibility {
            Visibility::Visible => Self::Visible,
            Visibility::VisibleAtTheBack(at) => Self::VisibleAtTheBack(at.0.to_le_bytes()),
            Visibility::Delayed { until } => Self::Delayed(until.0.to_le_bytes()),
            Visibility::InFlight { until } => Self::InFlight(until.0.to_le_bytes()),
            Visibility::DelayedByQueue => Self::DelayedByQueue,
        }
    }
}

impl From<PackedVisibility> for Visibility {
    fn from(packed: PackedVisibility) -> Self {
        let time = |bytes| Millis(u64::from_le_bytes(bytes));
        match packed {
            PackedVisibility::Visible => Self::Visible,
            PackedVisibility::VisibleAtTheBack(at) => Self::VisibleAtTheBack(Position(u64::from_le_bytes(at))),
            PackedVisibility::Delayed(end) => Self::Delayed { until: time(end) },
            PackedVisibility::InFlight(end) => Self::InFlight { until: time(end) },
            PackedVisibility::DelayedByQueue => Self::DelayedByQueue,
        }
    }
}
