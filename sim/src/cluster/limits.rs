//! Makes limits small in some runs, because simulated load never reaches the real ones.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use rand::RngExt;
use zonemq_bug_injection::Limit;
use zonemq_scenario::{Scenario, Store};

use crate::world::SimRandom;

/// The ranges of small limits, with which a run can still finish.
const SMALL_LIMITS: [(Limit, &str, RangeInclusive<usize>); 5] = [
    (Limit::RequestsInAnEntry, "requests in an entry", 1..=4),
    (Limit::MaintenanceSteps, "steps of upkeep", 5..=50),
    (Limit::MessagesInFlight, "messages in flight", 10..=40),
    (Limit::DeadLettersInAReceive, "dead letters in a receive", 1..=4),
    (Limit::SecondsBetweenDiskTimes, "seconds between disk times", 1..=3),
];
/// A delivery in a channel then holds between one item and a few.
const SMALL_DELIVERY_BYTES: RangeInclusive<usize> = 1..=4_000;
/// A receive then returns between one message and a few.
const SMALL_RECEIVE_BYTES: RangeInclusive<usize> = 100..=2_000;
/// A step of applying the log then covers between one entry and a few.
const SMALL_STEP_BYTES: RangeInclusive<usize> = 1..=2_000;
/// The size of a frame on the router's link, from less than a request's headers to more than most responses.
const SMALL_FRAME_BYTES: RangeInclusive<usize> = 1..=1_200;
/// The number of a queue's messages that stay unpacked. With so few, almost all messages are packed.
const OPEN_MESSAGES: RangeInclusive<usize> = 0..=3;
/// The smallest segment size in the scenarios.
const SMALL_SEGMENT_BYTES: u64 = 16 << 10;

/// Sets the limits of all nodes in a run. Returns descriptions of those that the seed has made small.
pub(crate) fn set(scenario: &Scenario, seed: u64, store: &mut Store, has_channels: bool) -> Vec<String> {
    let mut limits = BTreeMap::new();
    let mut descriptions = Vec::new();
    let random = SimRandom::new(seed, "limits");
    // Half of the runs keep the usual limits.
    if scenario.run.surprises && !random.draw(|rng| rng.random_bool(0.5)) {
        (limits, descriptions) = draw(&random, store, has_channels);
    }
    let timeout = scenario.raft.election_timeout_millis.and_then(|millis| usize::try_from(millis).ok());
    limits.extend(timeout.map(|millis| (Limit::ElectionTimeoutMillis, millis)));
    // Simulated queues are short, and would never pack a message. Clients cannot notice this limit.
    let open = SimRandom::new(seed, "open messages").draw(|rng| rng.random_range(OPEN_MESSAGES));
    limits.insert(Limit::OpenMessages, open);
    // The regional router uses its link for all requests, for the shorter ones, or for none.
    let frame_bytes = SimRandom::new(seed, "frames").draw(|rng| {
        let is_small = rng.random_bool(0.6);
        is_small.then(|| rng.random_range(SMALL_FRAME_BYTES))
    });
    limits.extend(frame_bytes.map(|value| (Limit::BytesInAFrame, value)));
    let is_first = zonemq_bug_injection::make_small(limits);
    assert!(is_first, "a process runs one simulation");
    descriptions
}

fn draw(random: &SimRandom, store: &mut Store, has_channels: bool) -> (BTreeMap<Limit, usize>, Vec<String>) {
    let mut small = BTreeMap::new();
    let mut descriptions = Vec::new();
    for (limit, name, range) in SMALL_LIMITS {
        if let Some(value) = random.draw(|rng| rng.random_bool(0.5).then(|| rng.random_range(range))) {
            small.insert(limit, value);
            descriptions.push(format!("{value} {name}"));
        }
    }
    if store.segment_bytes > SMALL_SEGMENT_BYTES && random.draw(|rng| rng.random_bool(0.5)) {
        store.segment_bytes = SMALL_SEGMENT_BYTES;
        descriptions.push(format!("{SMALL_SEGMENT_BYTES} bytes in a segment"));
    }
    if has_channels && random.draw(|rng| rng.random_bool(0.5)) {
        let value = random.draw(|rng| rng.random_range(SMALL_DELIVERY_BYTES));
        small.insert(Limit::BytesInADelivery, value);
        descriptions.push(format!("{value} bytes in a delivery"));
    }
    if random.draw(|rng| rng.random_bool(0.5)) {
        let value = random.draw(|rng| rng.random_range(SMALL_RECEIVE_BYTES));
        small.insert(Limit::BytesInAReceive, value);
        descriptions.push(format!("{value} bytes in a receive"));
    }
    if random.draw(|rng| rng.random_bool(0.5)) {
        let value = random.draw(|rng| rng.random_range(SMALL_STEP_BYTES));
        small.insert(Limit::BytesInAnApplyStep, value);
        descriptions.push(format!("{value} bytes in a step of applying"));
    }
    (small, descriptions)
}
