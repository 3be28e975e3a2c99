//! Distance-vector routing between nodes, as in RIP, for a node whose link to a leader is cut.
//!
//! Each node reports a [`Way`] (a route entry) for each group that it reaches: the number of links to the leader, and
//! the age of that information. A node without a direct link uses the responding neighbour with the fewest links. Ages
//! add up along the path, so a lost group is forgotten after `REPORT_TTL`, even if nodes keep repeating each other's
//! entries. The entries also distinguish a cut link from a group without a majority, and they say which groups are late
//! in delivering messages to other groups.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::route::{Detour, REPORT_TTL};

/// The maximum number of nodes that relay one request.
pub(super) const MAX_RELAYS: u8 = 3;
/// A node that has not answered for this long counts as unreachable. Nodes exchange reports once a second.
const ANSWER_TTL: Duration = Duration::from_secs(2);

/// A node's statement that it reaches a group with a majority. It is part of the format on the link, since rules
/// version 13.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Way {
    pub(super) group: u32,
    /// The time since the group's leader last reported a majority.
    pub(super) age_millis: u64,
    /// The number of links to the leader.
    pub(super) links: u8,
    /// Whether the group may still hold messages for other groups whose senders have already got their responses.
    pub(super) lags: bool,
}

#[derive(Debug, Default)]
struct Neighbour {
    answered_at: Option<Instant>,
    /// The neighbour's way to each group, with the time at which that group's leader last had a majority.
    ways: BTreeMap<u32, (Way, Instant)>,
}

/// The latest ways that each other node has reported, by node id.
#[derive(Debug, Default)]
pub(super) struct Ways(BTreeMap<u64, Neighbour>);

impl Ways {
    /// Replaces the ways of `node`. If its report `is_answer` to one of this node, the link works in both directions.
    pub(super) fn store(&mut self, node: u64, ways: &[Way], is_answer: bool, now: Instant) {
        let neighbour = self.0.entry(node).or_default();
        neighbour.answered_at = is_answer.then_some(now).or(neighbour.answered_at);
        let dated = ways.iter().filter_map(|way| {
            let since = now.checked_sub(Duration::from_millis(way.age_millis))?;
            Some((way.group, (*way, since)))
        });
        neighbour.ways = dated.collect();
    }

    /// Whether `node` has answered a report of this node within [`ANSWER_TTL`].
    pub(super) fn answers(&self, node: u64, now: Instant) -> bool {
        let answered_at = self.0.get(&node).and_then(|it| it.answered_at);
        answered_at.is_some_and(|at| now < at + ANSWER_TTL)
    }

    /// The way to `group` that `node` has last reported.
    pub(super) fn of(&self, node: u64, group: u32) -> Option<Way> {
        Some(self.0.get(&node)?.ways.get(&group)?.0)
    }

    /// The shortest way to a group through a node that answers.
    pub(super) fn detour(&self, group: u32, now: Instant) -> Option<Detour> {
        let detours = self.0.iter().filter_map(|(node, neighbour)| {
            let (way, since) = *neighbour.ways.get(&group)?;
            let is_usable = way.links <= MAX_RELAYS && now < since + REPORT_TTL;
            (is_usable && self.answers(*node, now)).then_some(Detour { via: *node, links: way.links + 1, since })
        });
        detours.min_by_key(|it| it.links)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detour_is_the_shortest_recent_way_through_a_node_that_answers() {
        let mut ways = Ways::default();
        let start = Instant::now() + REPORT_TTL;
        for (node, links, age_millis, is_answer) in [(1, 0, 0, false), (2, 1, 2_500, true), (3, 2, 0, true)] {
            let way = Way { group: 7, age_millis, links, lags: false };
            ways.store(node, &[way], is_answer, start);
        }
        let via = |millis| Some(ways.detour(7, start + Duration::from_millis(millis))?.via);
        assert_eq!([0, 1_000, 2_000].map(via), [Some(2), Some(3), None]);
    }
}
