//! Points in time and durations, in the units of SQS.

use std::ops::Add;

use serde::{Deserialize, Serialize};

/// A point in time: milliseconds since the Unix epoch, on the clock of the replicated state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Millis(pub u64);

impl Millis {
    /// Whole seconds since the epoch, as in queue attributes.
    pub fn as_seconds(self) -> u64 {
        self.0 / 1000
    }

    /// Milliseconds since `earlier`. Zero if `earlier` is later.
    pub fn millis_since(self, earlier: Millis) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl Add<Seconds> for Millis {
    type Output = Millis;

    fn add(self, span: Seconds) -> Millis {
        Millis(self.0.saturating_add(span.as_millis()))
    }
}

/// A duration in whole seconds, as used by SQS for delays, timeouts and retention periods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Seconds(pub u32);

impl Seconds {
    /// The duration in milliseconds.
    pub fn as_millis(self) -> u64 {
        u64::from(self.0) * 1000
    }
}
