//! Random numbers that follow from the seed of a run.

use std::sync::Arc;

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt, SeedableRng};
use zonemq_scenario::RandomSource;
use zonemq_world::Random;

/// A generator that returns the same numbers for the same seed. Clones share it.
#[derive(Clone, Debug)]
pub struct Seeded(Arc<Mutex<StdRng>>);

impl Seeded {
    /// `name` distinguishes the generators of a run.
    pub fn new(seed: u64, name: &str) -> Seeded {
        // FNV-1a. Any hash is sufficient, but it must never change.
        let mixed = name
            .bytes()
            .fold(0xcbf2_9ce4_8422_2325 ^ seed, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3));
        Seeded(Arc::new(Mutex::new(StdRng::seed_from_u64(mixed))))
    }

    /// The generator for faults. The simulator and the engine for real processes derive the same plan from the same
    /// seed.
    pub fn for_plan(seed: u64) -> Seeded {
        Seeded::new(seed, "plan")
    }

    /// Draws a value with a method of `rand`.
    pub fn draw<T>(&self, draw: impl FnOnce(&mut StdRng) -> T) -> T {
        draw(&mut self.0.lock())
    }
}

impl Random for Seeded {
    fn next_u64(&self) -> u64 {
        self.draw(Rng::next_u64)
    }
}

impl RandomSource for Seeded {
    fn between(&mut self, least: f64, most: f64) -> f64 {
        self.draw(|rng| rng.random_range(least..=most))
    }

    fn below(&mut self, limit: u32) -> u32 {
        self.draw(|rng| rng.random_range(0..limit))
    }

    fn happens(&mut self, share: f64) -> bool {
        self.draw(|rng| rng.random_bool(share))
    }

    fn weighted(&mut self, weights: &[u32]) -> Option<usize> {
        let indexes: Vec<usize> = (0..weights.len()).collect();
        let drawn = self.draw(|rng| indexes.choose_weighted(rng, |index| weights[*index]).copied());
        drawn.ok()
    }
}
