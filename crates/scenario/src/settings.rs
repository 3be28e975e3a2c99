//! Settings of the network, the disks and Raft, which hold for a whole run.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Deserializer, de};

/// Latencies and disk times beyond this would keep any cluster from working.
const MAX_MILLIS: u64 = 10_000;

/// Reads a number, and rejects it if it is outside of a range.
pub(crate) fn within<'de, D: Deserializer<'de>>(from: D, range: RangeInclusive<u64>) -> Result<u64, D::Error> {
    let number = u64::deserialize(from)?;
    if !range.contains(&number) {
        return Err(de::Error::custom(format!("expected {} to {}, and not {number}", range.start(), range.end())));
    }
    Ok(number)
}

fn millis<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    within(from, 0..=MAX_MILLIS)
}

/// The links between zones, which nodes and clients use alike.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Network {
    latency_millis: Latency,
    /// The maximum random delay that is added to the latency of a packet.
    #[serde(deserialize_with = "millis")]
    pub jitter_millis: u64,
    /// Whether a link that is cut holds or drops its packets. `None` if the file does not specify it.
    pub cut: Option<Cut>,
}

/// What happens to the packets on a link that is cut.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cut {
    /// The packets arrive when the link works again, as TCP retransmits them.
    #[default]
    Hold,
    /// The packets are lost, and their connection stays dead.
    Drop,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged, expecting = "expected 0 to 10000 milliseconds, or a table of them such as { a-b = 1, a-c = 35 }")]
enum Latency {
    All(Millis),
    Between(BTreeMap<String, Millis>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
struct Millis(#[serde(deserialize_with = "millis")] u64);

impl Default for Latency {
    fn default() -> Self {
        Latency::All(Millis(0))
    }
}

impl Network {
    /// A network in which only the links between one pair of zones, such as `a-b`, have a latency.
    pub(crate) fn with_one_slow_pair(pair: &str, millis: u64) -> Network {
        Network { latency_millis: Latency::Between([(pair.to_owned(), Millis(millis))].into()), ..Network::default() }
    }

    /// The latency from one zone to another, in milliseconds. It is the same in both directions.
    pub fn latency_millis(&self, from: &str, to: &str) -> u64 {
        match &self.latency_millis {
            Latency::All(Millis(millis)) => *millis,
            Latency::Between(pairs) => {
                let pair = pairs.get(&format!("{from}-{to}")).or(pairs.get(&format!("{to}-{from}")));
                pair.map_or(0, |Millis(millis)| *millis)
            }
        }
    }

    /// Whether any link has a latency or jitter.
    pub fn has_distances(&self) -> bool {
        let is_nonzero = |Millis(millis): &Millis| *millis > 0;
        self.jitter_millis > 0
            || match &self.latency_millis {
                Latency::All(millis) => is_nonzero(millis),
                Latency::Between(pairs) => pairs.values().any(is_nonzero),
            }
    }

    /// The pairs of zones that the file names.
    pub(crate) fn pairs(&self) -> Vec<&String> {
        match &self.latency_millis {
            Latency::All(_) => Vec::new(),
            Latency::Between(pairs) => pairs.keys().collect(),
        }
    }
}

/// How simulated disks make data durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskSettings {
    /// Whether nodes wait for their disks. Otherwise, data becomes durable with the next writeback.
    pub sync: bool,
    /// The duration of a sync.
    #[serde(deserialize_with = "millis")]
    pub sync_millis: u64,
    /// Without syncs, the time between two writebacks of the operating system.
    #[serde(deserialize_with = "writeback")]
    pub writeback_millis: u64,
}

fn writeback<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    within(from, 1..=60_000)
}

impl Default for DiskSettings {
    fn default() -> Self {
        DiskSettings { sync: true, sync_millis: 1, writeback_millis: 1_000 }
    }
}

/// The times of Raft in simulated nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RaftSettings {
    /// The election timeout, if it is not that of the released server. Heartbeats and leases are proportional to it.
    #[serde(deserialize_with = "election_timeout")]
    pub election_timeout_millis: Option<u64>,
}

fn election_timeout<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    // The simulator's clock ticks once a millisecond, and a cluster has 30 seconds to settle.
    within(from, 20..=2_000).map(Some)
}

#[cfg(test)]
mod tests {
    use crate::parse;

    #[test]
    fn latency_is_one_number_or_a_table_of_pairs_in_either_order() {
        let latencies = |text: &str| {
            let network = parse("file", &format!("network.latency_millis = {text}")).unwrap().network;
            [("a", "b"), ("c", "a"), ("b", "c")].map(|(from, to)| network.latency_millis(from, to))
        };
        assert_eq!(latencies("7"), [7, 7, 7]);
        assert_eq!(latencies("{ a-b = 1, a-c = 35 }"), [1, 35, 0]);
    }

    #[test]
    fn settings_outside_of_their_range_are_rejected() {
        for (line, expected) in [
            ("raft.election_timeout_millis = 0", "expected 20 to 2000"),
            ("disk.writeback_millis = 0", "expected 1 to 60000"),
            ("network.latency_millis = { a-b = -1 }", "or a table of them"),
            ("workload.sends_per_second = 0", "expected 1 to"),
            ("workload.message_bytes = 300000", "expected 0 to 262144"),
            ("cluster.queue_groups = 65", "at most 64 queue groups"),
        ] {
            let error = parse("file", line).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        let scenario = parse("file", "network.latency_millis = { a-d = 1 }").unwrap();
        let error = scenario.check_targets(&scenario.cluster.places()).unwrap_err();
        assert!(error.to_string().starts_with("a-d is not a pair of zones"), "{error}");
    }
}
