//! The round trips to one peer. A ping carries its own time as its id, and the peer returns the id with the pong.
//! Neither the ping nor the pong waits for Raft or for a disk.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::transport::recent_times::RecentTimes;

/// However many callers want the round trip measured, it is measured at most this often.
const MIN_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct RoundTrips {
    origin: Instant,
    /// When the next measurement may begin.
    next: Mutex<Instant>,
    times: Mutex<RecentTimes>,
}

impl RoundTrips {
    pub(crate) fn new() -> RoundTrips {
        let origin = Instant::now();
        RoundTrips { origin, next: Mutex::new(origin), times: Mutex::new(RecentTimes::new(origin)) }
    }

    /// Whether the caller should send a ping now.
    pub(crate) fn take_turn(&self) -> bool {
        let now = Instant::now();
        let mut next = self.next.lock();
        let is_due = now >= *next;
        if is_due {
            *next = now + MIN_PAUSE;
        }
        is_due
    }

    /// The id of a ping that is written now. It is never 0, which is the id of pings that are not measured.
    pub(crate) fn ping_id(&self) -> u64 {
        u64::try_from(self.origin.elapsed().as_micros()).map_or(0, |it| it.saturating_add(1))
    }

    pub(crate) fn note_pong(&self, id: u64) {
        let now = Instant::now();
        let sent = id.checked_sub(1).map(Duration::from_micros);
        if let Some(time) = sent.and_then(|sent| (now - self.origin).checked_sub(sent)) {
            self.times().note(now, time);
        }
    }

    pub(crate) fn times(&self) -> MutexGuard<'_, RecentTimes> {
        self.times.lock()
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn pong_measures_the_time_since_its_own_ping() {
        let round_trips = RoundTrips::new();
        let first = round_trips.ping_id();
        advance(Duration::from_millis(30)).await;
        for id in [0, u64::MAX, first] {
            round_trips.note_pong(id);
        }
        let mean = round_trips.times().mean(Instant::now());
        assert_eq!(mean, Some(Duration::from_millis(30)));
    }
}
