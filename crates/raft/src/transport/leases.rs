//! The [leases](zonemq_requests::Lease) of forwarded calls, at the node that serves them.
//!
//! This node sends readings of its clock on the connection, and the caller uses them to timestamp its calls. So a call
//! that arrives promptly needs no extra round trip. For calls that are late or run long, this node asks whether the
//! caller is still waiting. This node asks on the connection for heartbeats, because on a narrow link the answer would
//! go stale behind large requests.
//!
//! A *grant* says that the caller was still waiting at a certain time. That time is on this node's clock, and derived
//! from a reading that has already travelled to the caller, so a delay can only make a grant look older, never newer.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use zonemq_requests::{Grant, Lease};
use zonemq_world::{AnyClock, Clock, millis};

/// The least pause between two requests for renewals, and the age from which a grant is renewed.
const RENEWAL_PAUSE: Duration = Duration::from_millis(150);
/// The pause grows by this much for each call that was renewed, so that thousands of waiting receivers cost little.
const PAUSE_PER_CALL: Duration = Duration::from_micros(50);
const MAX_EXTRA_PAUSE: Duration = Duration::from_secs(1);
const CLOCK_READING_INTERVAL: Duration = Duration::from_secs(1);
/// The first reading of a connection's clock, in milliseconds. It is above 0, so that grants from before the connection
/// can be dated.
pub(crate) const FIRST_READING: u64 = 60_000;

/// The number of a connection, and the ids of calls on it.
pub(crate) type RenewalRequest = (u64, Vec<u64>);
/// For each requested call: the age of its grant and how long that is valid, in milliseconds, or `None` if the call has
/// ended.
pub(crate) type RenewalReply = Vec<Option<(u64, u64)>>;

/// The leases of one connection.
#[derive(Debug)]
pub(crate) struct Leases {
    /// The number of this connection. Renewals name it, because call ids begin again when the caller restarts.
    connection: u64,
    clock: AnyClock,
    /// When the clock of the connection read [`FIRST_READING`]. That is before the answer to the greeting.
    origin: Duration,
    state: Mutex<State>,
    has_calls: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// The grant that the next calls begin with. `None` before the first.
    grant: Option<Grant>,
    /// The duration of the last request for renewals, plus half of the extra pause for many calls.
    round_trip: Duration,
    clock_sent_at: Duration,
    calls: Vec<(u64, Lease)>,
}

impl Leases {
    pub(crate) fn new(connection: u64, clock: AnyClock) -> Leases {
        Leases { connection, origin: clock.elapsed(), clock, state: Mutex::default(), has_calls: Notify::new() }
    }

    /// Stores the grant for the next calls. Returns a reading of the connection's clock if it is time to send the
    /// caller a new reading.
    pub(crate) fn take_grant(&self, at_millis: u64, valid_millis: u32) -> Option<u64> {
        let now = self.clock.elapsed();
        let mut state = self.state.lock();
        let uptime = now.saturating_sub(self.origin);
        let reading = FIRST_READING + millis(uptime);
        let age = Duration::from_millis(reading.saturating_sub(at_millis)).min(Lease::LIMIT);
        state.grant = Some(match now.checked_sub(age) {
            Some(at) => Grant { at, valid_for: Duration::from_millis(valid_millis.into()) }.across(state.round_trip),
            None => Grant { at: self.origin, valid_for: Duration::ZERO },
        });
        (uptime >= state.clock_sent_at + CLOCK_READING_INTERVAL).then(|| {
            state.clock_sent_at = uptime;
            reading
        })
    }

    /// The lease of a call that has just arrived.
    pub(crate) fn begin(&self, rpc_id: u64) -> Option<Lease> {
        let mut state = self.state.lock();
        let grant = state.grant?;
        let lease = Lease::new(self.clock.clone());
        lease.renew(grant);
        if state.calls.is_empty() {
            self.has_calls.notify_one();
        }
        state.calls.push((rpc_id, lease.clone()));
        Some(lease)
    }

    /// Renews the leases of running calls with the answers of `ask`.
    pub(crate) async fn keep_renewing<F: Future<Output = Option<RenewalReply>>>(
        &self,
        ask: impl Fn(RenewalRequest) -> F,
    ) -> ! {
        let mut extra_pause = Duration::ZERO;
        loop {
            while self.state.lock().calls.is_empty() {
                self.has_calls.notified().await;
            }
            sleep(RENEWAL_PAUSE + extra_pause).await;
            let (ids, leases) = self.due_for_renewal();
            extra_pause = PAUSE_PER_CALL.saturating_mul(ids.len().try_into().unwrap_or(u32::MAX)).min(MAX_EXTRA_PAUSE);
            let requested_at = self.clock.elapsed();
            let began = Instant::now();
            if !ids.is_empty()
                && let Ok(Some(grants)) = timeout(Lease::LIMIT, ask((self.connection, ids))).await
            {
                let round_trip = began.elapsed() + extra_pause / 2;
                self.state.lock().round_trip = round_trip;
                for (lease, grant) in leases.iter().zip(grants) {
                    if let Some((age, valid_millis)) = grant
                        && let Some(at) = requested_at.checked_sub(Duration::from_millis(age))
                    {
                        lease.renew(Grant { at, valid_for: Duration::from_millis(valid_millis) }.across(round_trip));
                    }
                }
            }
        }
    }

    /// Forgets the calls that have ended. Returns the ids and the leases of the calls whose grants need a renewal.
    fn due_for_renewal(&self) -> (Vec<u64>, Vec<Lease>) {
        let calls = &mut self.state.lock().calls;
        // A call that has ended has dropped its clone of the lease.
        calls.retain(|(_, lease)| lease.is_shared());
        calls.iter().filter(|(_, lease)| lease.is_older_than(RENEWAL_PAUSE)).cloned().unzip()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_clock::clock;

    #[tokio::test(start_paused = true)]
    async fn a_late_call_becomes_valid_only_if_its_caller_still_waits_even_on_a_slow_link() {
        let leases = Leases::new(1, clock());
        assert!(leases.begin(6).is_none());
        sleep(Duration::from_secs(45)).await;
        leases.take_grant(FIRST_READING, 500);
        let [wanted, given_up] = [7, 8].map(|id| leases.begin(id).unwrap());
        assert!(!wanted.is_valid());
        let ask = |(_, ids): RenewalRequest| async move {
            sleep(Duration::from_millis(1_200)).await;
            Some(ids.iter().map(|id| (*id == 7).then_some((0, 500))).collect())
        };
        let watch = async {
            Lease::scope(Some(wanted.clone()), Lease::until_valid()).await.unwrap();
            for _ in 0..100 {
                sleep(Duration::from_millis(100)).await;
                assert!(wanted.is_valid() && given_up.has_expired());
            }
        };
        tokio::select! {
            never = leases.keep_renewing(ask) => match never {},
            () = watch => {}
        }
    }
}
