//! Random numbers that follow from a seed.

use std::sync::{Arc, Mutex};

use zonemq_world::Random;

/// A small pseudo-random number generator (SplitMix64).
#[derive(Clone, Debug)]
pub(crate) struct RandomSource(Arc<Mutex<u64>>);

impl RandomSource {
    pub(crate) fn new(seed: u64) -> Self {
        RandomSource(Arc::new(Mutex::new(seed)))
    }
}

impl Random for RandomSource {
    fn next_u64(&self) -> u64 {
        let mut state = self.0.lock().unwrap();
        *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = *state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}
