//! Makes limits small in some runs, because simulated load never reaches the real ones.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use rand::Rng;
use zonemq_bug_injection::Limit;
use zonemq_scenario::Store;

use crate::world::SimRandom;

/// The ranges of small limits, with which a run can still finish.
const SMALL: [(Limit, &str, RangeInclusive<usize>); 5] = [
    (Limit::RequestsInAnEntry, "requests in an entry", 1..=4),
    (Limit::MaintenanceSteps, "steps of upkeep", 5..=50),
    (Limit::MessagesInFlight, "messages in flight", 10..=40),
    (
        Limit::DeadLettersInAReceive,
        "dead letters in a receive",
        1..=4,
    ),
    (
        Limit::SecondsBetweenDiskTimes,
        "seconds between disk times",
        1..=3,
    ),
];
/// From one item to a few.
const SMALL_DELIVERY_BYTES: RangeInclusive<usize> = 1..=4_000;
/// The smallest segment size in the scenarios.
const SMALL_SEGMENT_BYTES: u64 = 16 << 10;

/// Chooses the limits of all nodes in a run. Half of the runs have the usual ones. Returns descriptions of the
/// changed limits.
pub(crate) fn draw(seed: u64, store: &mut Store, has_channels: bool) -> Vec<String> {
    let random = SimRandom::new(seed, "limits");
    let mut small = BTreeMap::new();
    let mut words = Vec::new();
    if random.draw(|rng| rng.random_bool(0.5)) {
        return words;
    }
    for (limit, name, range) in SMALL {
        if let Some(most) = random.draw(|rng| rng.random_bool(0.5).then(|| rng.random_range(range)))
        {
            small.insert(limit, most);
            words.push(format!("{most} {name}"));
        }
    }
    if store.segment_bytes > SMALL_SEGMENT_BYTES && random.draw(|rng| rng.random_bool(0.5)) {
        store.segment_bytes = SMALL_SEGMENT_BYTES;
        words.push(format!("{SMALL_SEGMENT_BYTES} bytes in a segment"));
    }
    if has_channels && random.draw(|rng| rng.random_bool(0.5)) {
        let most = random.draw(|rng| rng.random_range(SMALL_DELIVERY_BYTES));
        small.insert(Limit::BytesInADelivery, most);
        words.push(format!("{most} bytes in a delivery"));
    }
    let is_first = zonemq_bug_injection::make_small(small);
    assert!(is_first, "a process runs one simulation");
    words
}
