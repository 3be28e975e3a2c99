//! Computes the delay of a packet on a faulty link. Some of it is random.

use std::time::Duration;

use zonemq_faults::LinkRule;

use crate::Random;

/// TCP's first retransmission timeout. Each further one is twice as long.
const RETRANSMISSION: Duration = Duration::from_millis(200);
/// The timeout stops growing after this many, so that a fault is visible and does not last for minutes.
const RETRANSMISSIONS: u32 = 6;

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
        let late = Duration::from_millis(self.latency_millis);
        if self.jitter_millis == 0 {
            return late;
        }
        let most = Duration::from_millis(self.jitter_millis);
        late.saturating_add(most.mul_f64(share(random)))
    }

    fn retransmission(&self, random: &impl Random) -> Duration {
        let mut late = Duration::ZERO;
        if self.loss > 0.0 {
            let mut pause = RETRANSMISSION;
            for _ in 0..RETRANSMISSIONS {
                if share(random) >= self.loss {
                    break;
                }
                late += pause;
                pause *= 2;
            }
        }
        late
    }

    fn transmission(&self, bytes: usize) -> Duration {
        let Some(rate) = self.bytes_per_second else {
            return Duration::ZERO;
        };
        let length = u32::try_from(bytes).unwrap_or(u32::MAX);
        #[expect(clippy::cast_precision_loss, reason = "a rate need not be exact")]
        let takes = f64::from(length) / rate.max(1) as f64;
        Duration::from_secs_f64(takes)
    }
}

/// A random number from 0 to 1, without 1.
fn share(random: &impl Random) -> f64 {
    // The number of bits in the fraction of an f64.
    const BITS: u32 = 53;
    #[expect(clippy::cast_precision_loss, reason = "53 bits fit")]
    let share = (random.next_u64() >> (u64::BITS - BITS)) as f64 / (1_u64 << BITS) as f64;
    share
}
