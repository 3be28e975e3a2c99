//! The time for checking signatures and console links.
//!
//! A node has two clocks. The machine's clock may be set wrongly. Queue time, the replicated clock of the state machine, is
//! the same on all nodes, but it corrects itself by at most 86 seconds a day, and never goes back. Either may be wrong
//! while the other is right, so a timestamp is accepted if it is valid by one of them.

use zonemq_raft::Group;
use zonemq_signature::{Claim, UnixSeconds};
use zonemq_world::Clock;

/// The current time according to both the machine's clock and queue time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Now {
    machine: UnixSeconds,
    /// Queue time, once the node knows it.
    queue_time: Option<UnixSeconds>,
}

impl Now {
    /// Reads the machine's clock and queue time.
    pub(crate) fn of(clock: &impl Clock, group: &Group) -> Now {
        let time = group.time();
        Now {
            machine: UnixSeconds(clock.now_millis() / 1_000),
            queue_time: time.is_known().then(|| UnixSeconds(time.now().0 / 1_000)),
        }
    }

    /// The timestamp with which to sign a request to another node. Queue time is preferred, since both nodes share it.
    pub(crate) fn for_signature(self) -> UnixSeconds {
        self.queue_time.unwrap_or(self.machine)
    }

    /// The reading of the clock by which the claim's timestamp is valid, or of the machine's clock if there is none.
    pub(crate) fn for_claim(self, claim: &Claim) -> UnixSeconds {
        self.when(|now| claim.check_time(now).is_ok())
    }

    /// Returns queue time if the condition holds only for it, and the machine's time otherwise.
    pub(crate) fn when(self, condition: impl Fn(UnixSeconds) -> bool) -> UnixSeconds {
        let is_only_match = |time: &UnixSeconds| !condition(self.machine) && condition(*time);
        self.queue_time.filter(is_only_match).unwrap_or(self.machine)
    }
}

/// A reading of the machine's clock alone, without queue time.
impl From<UnixSeconds> for Now {
    fn from(machine: UnixSeconds) -> Now {
        Now { machine, queue_time: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_timestamp_is_accepted_by_the_local_or_the_cluster_clock() {
        let now = Now { machine: UnixSeconds(90_000), queue_time: Some(UnixSeconds(3_600)) };
        for (right, judged_at) in [(90_000, 90_000), (3_600, 3_600), (40_000, 90_000)] {
            let at = now.when(|now| now.0.abs_diff(right) < 900);
            assert_eq!(at, UnixSeconds(judged_at), "{right}");
        }
        let new = Now::from(UnixSeconds(90_000));
        assert_eq!(new.when(|_| false), UnixSeconds(90_000));
    }
}
