//! Estimates the offset between the clocks of two nodes.

use serde::{Deserialize, Serialize};

/// The difference between the clock of another node and that of this one, in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockOffset {
    ahead: i64,
    error: u64,
}

impl ClockOffset {
    /// Measures the offset of a node that read its clock between two moments of this node's clock. If the reading lies
    /// between those moments, the offset is taken to be exactly zero, as it is for nodes on the same machine.
    pub fn measured(asked: u64, answered: u64, remote_time: u64) -> ClockOffset {
        if (asked..=answered).contains(&remote_time) {
            return ClockOffset::default();
        }
        let round_trip = answered.saturating_sub(asked);
        ClockOffset {
            ahead: remote_time.wrapping_sub(asked + round_trip / 2).cast_signed(),
            error: round_trip.div_ceil(2),
        }
    }

    /// The maximum error of a converted time.
    pub fn error(self) -> u64 {
        self.error
    }

    /// Converts a time of the other node's clock to this node's.
    pub fn to_own(self, remote_time: u64) -> u64 {
        remote_time.saturating_sub_signed(self.ahead)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_of_the_same_machine_has_no_offset() {
        let offset = ClockOffset::measured(1000, 1400, 1399);
        assert_eq!((offset.to_own(1399), offset.error()), (1399, 0));
    }

    #[test]
    fn clock_offset_of_another_machine_is_accurate_to_half_a_round_trip() {
        for remote_time in [5_000_000, 3] {
            let offset = ClockOffset::measured(1000, 1400, remote_time);
            assert_eq!((offset.to_own(remote_time), offset.error()), (1200, 200));
            assert_eq!(offset.to_own(remote_time + 7), 1207);
        }
    }
}
