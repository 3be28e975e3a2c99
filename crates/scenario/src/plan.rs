//! The plan of a run: its faults and their times, which follow from the seed alone.

use std::time::Duration;

use crate::kind::Kind;
use crate::links::Links;
use crate::scenario::{RandomFaults, Scenario};
use crate::target::Target;

/// Why a fault that [needs a duration](Kind::needs_duration) has no effect without one.
pub const NO_DURATION: &str = "it lasts no time: set `lasts`";

/// A fault in the plan of a run.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Fault {
    pub kind: Kind,
    pub target: Links,
    pub amount: f64,
}

/// A fault with its time. Its number identifies it in a replay, even if other faults are left out.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Planned {
    /// Starts at 0.
    pub number: usize,
    pub at: Duration,
    pub lasts: Duration,
    pub fault: Fault,
    pub origin: Origin,
}

impl Planned {
    /// Describes a fault of workers, without its number and time.
    pub fn describe_for_workers(&self) -> String {
        let Fault { kind, target, amount } = &self.fault;
        match kind {
            Kind::SlowWorkers => format!("{kind} of {target}, {amount:.1} times as long"),
            Kind::FailWorkers => {
                let percent = (amount * 1e4).round() / 100.0;
                format!("{kind} of {target}, {percent}% of the work")
            }
            _ => format!("{kind} of {target}"),
        }
    }
}

/// The source of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The scenario lists it.
    Named,
    /// It was chosen randomly.
    Drawn,
}

/// A seeded random number generator.
pub trait RandomSource {
    /// A number in this range, including both ends.
    fn between(&mut self, min: f64, max: f64) -> f64;
    /// An integer from 0 up to, but not including, the limit.
    fn below(&mut self, limit: u32) -> u32;
    /// Returns `true` with this probability.
    fn happens(&mut self, share: f64) -> bool;
    /// A random index with these weights; `None` if all are 0.
    fn weighted(&mut self, weights: &[u32]) -> Option<usize>;
}

/// Plans all faults of a run, ordered by time.
pub fn plan(scenario: &Scenario, rng: &mut impl RandomSource) -> Vec<Planned> {
    let mut faults = Vec::new();
    for timed in &scenario.fault {
        let mut at = timed.at;
        loop {
            let drawn = draw_amount(timed.kind.amounts(), rng);
            let fault = Fault { kind: timed.kind, target: timed.target.clone(), amount: timed.amount.unwrap_or(drawn) };
            faults.push((at, timed.lasts, fault, Origin::Named));
            match timed.every {
                Some(every) if at + every < scenario.run.seconds => at += every,
                _ => break,
            }
        }
    }
    if let Some(random) = &scenario.random {
        draw_all(random, scenario.run.seconds, rng, &mut faults);
    }
    // Faults with the same time keep their order, because the sort is stable.
    faults.sort_by_key(|(at, ..)| *at);
    let numbered = faults.into_iter().enumerate();
    numbered.map(|(number, (at, lasts, fault, origin))| Planned { number, at, lasts, fault, origin }).collect()
}

fn draw_amount((min, max): (f64, f64), rng: &mut impl RandomSource) -> f64 {
    // Chosen on a logarithmic scale if both limits are positive.
    if min > 0.0 {
        rng.between(min.ln(), max.ln()).exp()
    } else if min < max {
        rng.between(min, max)
    } else {
        min
    }
}

fn draw_all(
    random: &RandomFaults,
    seconds: Duration,
    rng: &mut impl RandomSource,
    faults: &mut Vec<(Duration, Duration, Fault, Origin)>,
) {
    let kinds = drawn_kinds(random, rng);
    let weights: Vec<u32> = kinds.iter().map(|(_, weight)| *weight).collect();
    let mut at = Duration::from_secs(1);
    if kinds.is_empty() {
        return;
    }
    loop {
        at += draw_duration(random.pause_millis, rng);
        if at >= seconds {
            return;
        }
        // `None` would mean that all weights are 0, so that there is no fault to draw.
        let Some(index) = rng.weighted(&weights) else {
            return;
        };
        let (kind, _) = kinds[index];
        let lasts = draw_duration(random.lasts_millis, rng);
        let target = Links::Of(target(kind, rng));
        let amount = draw_amount(kind.amounts(), rng);
        let fault = Fault { kind, target, amount };
        faults.push((at, lasts, fault, Origin::Drawn));
    }
}

fn draw_duration([min, max]: [u64; 2], rng: &mut impl RandomSource) -> Duration {
    #[expect(clippy::cast_precision_loss, reason = "some seconds in milliseconds")]
    let drawn = draw_amount((min.max(1) as f64, max.max(1) as f64), rng);
    Duration::from_secs_f64(drawn / 1000.0)
}

/// The kinds to choose from, with their weights. Swarm testing leaves out some kinds in each run, so that the others
/// combine in ways that a mix of all kinds would hide.
fn drawn_kinds(random: &RandomFaults, rng: &mut impl RandomSource) -> Vec<(Kind, u32)> {
    let mut weights = random.weights();
    if random.swarm {
        weights.retain(|_| rng.happens(0.4));
        for (_, weight) in &mut weights {
            *weight *= 1 + rng.below(5);
        }
    }
    weights.retain(|(_, weight)| *weight > 0);
    weights
}

fn target(kind: Kind, rng: &mut impl RandomSource) -> Target {
    if kind.destroys_durable_data() {
        return Target::Node(1);
    }
    if kind.hits_workers() {
        return Target::All;
    }
    match rng.below(20) {
        0..=6 => Target::Leader,
        7..=10 => Target::Follower,
        11..=12 => Target::Any,
        13 => Target::Minority,
        14 => Target::LeaderMinority,
        15 => Target::Majority,
        16 => Target::All,
        17 => Target::LeaderZone,
        _ => Target::AnyZone,
    }
}
