//! The AWS services whose calls fail because of an injected fault, and how routers learn of them. These services belong
//! to another emulator, to which zonemq forwards their calls.
//!
//! A router forwards calls to the emulator directly, not through a node, so that they still work after the loss of a
//! zone. It reads the failing services from the responses to its probes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use zonemq_faults::Effect;
use zonemq_world::Random;

const MILLION: u32 = 1_000_000;

/// For each service, how many of a million calls fail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailingServices(BTreeMap<String, u32>);

impl FailingServices {
    /// Collects the failing services from the effects of faults. If several faults hit one service, the highest failure
    /// rate applies.
    pub fn of<'e>(effects: impl Iterator<Item = &'e Effect>) -> FailingServices {
        let mut failing = BTreeMap::new();
        for effect in effects {
            if let Effect::Service { service, share } = effect {
                #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a share is from 0 to 1")]
                let failures_per_million = (share * f64::from(MILLION)).round() as u32;
                let highest_rate: &mut u32 = failing.entry(service.clone()).or_default();
                *highest_rate = failures_per_million.max(*highest_rate);
            }
        }
        FailingServices(failing)
    }

    /// Whether no service fails.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Decides whether the next call of a service fails.
    pub(crate) fn fails(&self, service: &str, random: &impl Random) -> bool {
        let is_drawn =
            |failures_per_million: &u32| random.next_u64() % u64::from(MILLION) < u64::from(*failures_per_million);
        self.0.get(service).is_some_and(is_drawn)
    }
}
