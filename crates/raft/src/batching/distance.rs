//! Measures the network round trip from the leader to a majority, by which batching decides how many entries to
//! pipeline.

use std::time::Duration;

use tokio::time::Instant;

use crate::members::Membership;
use crate::transport::peers::Peers;

/// The round trip is measured again after this time, if there is something to propose.
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct Distance {
    peers: Peers,
    membership: Membership,
    valid_until: Instant,
    round_trip: Duration,
}

impl Distance {
    pub(crate) fn new(peers: Peers, membership: Membership) -> Distance {
        Distance { peers, membership, valid_until: Instant::now(), round_trip: Duration::ZERO }
    }

    /// The shortest recent round trip to a majority: the latency of the network alone, without processing delays. It is
    /// zero at first, and keeps its value while nothing is measured.
    pub(crate) fn round_trip(&mut self) -> Duration {
        let now = Instant::now();
        if now >= self.valid_until {
            self.valid_until = now + REFRESH_INTERVAL;
            for voter in self.membership.other_voters() {
                self.peers.measure_round_trip(voter);
            }
            let members = self.membership.now();
            let shortest = self.peers.round_trip_to_majority(&members, |it| it.shortest(now));
            self.round_trip = shortest.unwrap_or(self.round_trip);
        }
        self.round_trip
    }
}
