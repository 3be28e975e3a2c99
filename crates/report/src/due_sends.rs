//! Availability, and latency from the time when a send was due. Unlike the latency of a request, they include the time
//! in which a sender was still waiting for an earlier response.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The outcomes of the sends that were due at one sender.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DueSends {
    /// The zone of the sender.
    pub zone: String,
    /// For each acknowledged send, the microseconds from its due time to the acknowledgement.
    pub latencies: Vec<u64>,
    /// Sends that failed, or were never made.
    pub unacknowledged: u64,
}

/// The measurements of due sends.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DueMeasurements {
    pub(crate) total: Timeliness,
    pub(crate) zones: BTreeMap<String, Timeliness>,
}

/// How many sends were acknowledged in time, and how late. Times are microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Timeliness {
    pub(crate) due: u64,
    pub(crate) in_time: u64,
    pub(crate) p50: Option<u64>,
    pub(crate) p99: Option<u64>,
}

impl DueMeasurements {
    pub(crate) fn of(senders: &[DueSends], deadline: u64) -> DueMeasurements {
        let zones = senders.iter().map(|sender| {
            let zone_senders = senders.iter().filter(|it| it.zone == sender.zone);
            (&sender.zone, zone_senders)
        });
        let zones: BTreeMap<_, _> = zones.collect();
        let zones =
            zones.into_iter().map(|(zone, zone_senders)| (zone.clone(), Timeliness::of(zone_senders, deadline)));
        DueMeasurements { total: Timeliness::of(senders.iter(), deadline), zones: zones.collect() }
    }
}

impl Timeliness {
    fn of<'s>(senders: impl Iterator<Item = &'s DueSends>, deadline: u64) -> Timeliness {
        let mut latencies = Vec::new();
        let mut unacknowledged = 0;
        for sender in senders {
            latencies.extend(&sender.latencies);
            unacknowledged += sender.unacknowledged;
        }
        latencies.sort_unstable();
        Timeliness {
            due: latencies.len() as u64 + unacknowledged,
            in_time: latencies.partition_point(|latency| *latency <= deadline) as u64,
            p50: percentile(&latencies, 50),
            p99: percentile(&latencies, 99),
        }
    }
}

/// A percentile by the nearest-rank method, so that each percentile is a latency that a client saw.
pub(crate) fn percentile(sorted: &[u64], percent: usize) -> Option<u64> {
    let rank = (sorted.len() * percent).div_ceil(100);
    Some(sorted[rank.checked_sub(1)?])
}
