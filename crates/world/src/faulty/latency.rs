//! Computes the delay of a packet on a faulty link. Some of it is random.

use std::time::Duration;

use zonemq_faults::LinkRule;

use crate::Random;

/// TCP's first retransmission timeout. Each further one is twice as long.
const FIRST_RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);
/// A packet is retransmitted at most this often, so that a fault is visible and does not last for minutes.
const MAX_RETRANSMISSIONS: u32 = 6;

/// The delays that a rule causes.
pub trait Latency {
    /// The total delay of a packet.
    fn lateness(&self, random: &impl Random) -> Duration;
    /// The delay of a packet that is not lost.
    fn delay(&self, random: &impl Random) -> Duration;
    /// The delay by TCP retransmissions; zero if the packet is not lost.
    fn retransmission(&self, random: &impl Random) -> Duration;
    /// How long it takes to send this many bytes after everything before them.
    fn transmission(&self, bytes: usize) -> Duration;
}

impl Latency for LinkRule {
    fn lateness(&self, random: &impl Random) -> Duration {
        let delay = self.delay(random);
        delay.saturating_add(self.retransmission(random))
    }

    fn delay(&self, random: &impl Random) -> Duration {
        let latency = Duration::from_millis(self.latency_millis);
        if self.jitter_millis == 0 {
            return latency;
        }
        let max_jitter = Duration::from_millis(self.jitter_millis);
        latency.saturating_add(max_jitter.mul_f64(random_fraction(random)))
    }

    fn retransmission(&self, random: &impl Random) -> Duration {
        let mut total = Duration::ZERO;
        if self.loss > 0.0 {
            let mut timeout = FIRST_RETRANSMISSION_TIMEOUT;
            for _ in 0..MAX_RETRANSMISSIONS {
                if random_fraction(random) >= self.loss {
                    break;
                }
                total += timeout;
                timeout *= 2;
            }
        }
        total
    }

    fn transmission(&self, bytes: usize) -> Duration {
        let Some(rate) = self.bytes_per_second else {
            return Duration::ZERO;
        };
        let length = u32::try_from(bytes).unwrap_or(u32::MAX);
        #[expect(clippy::cast_precision_loss, reason = "a rate need not be exact")]
        let seconds = f64::from(length) / rate.max(1) as f64;
        Duration::from_secs_f64(seconds)
    }
}

/// A random number from 0 to 1, without 1.
fn random_fraction(random: &impl Random) -> f64 {
    // The number of bits in the fraction of an f64.
    const BITS: u32 = 53;
    #[expect(clippy::cast_precision_loss, reason = "53 bits fit")]
    let fraction = (random.next_u64() >> (u64::BITS - BITS)) as f64 / (1_u64 << BITS) as f64;
    fraction
}
