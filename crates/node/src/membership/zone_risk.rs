//! Checks the distribution of nodes over zones. Raft commits on a majority of the nodes, but zonemq promises that
//! acknowledged data is in a majority of the zones. For example, with five nodes in the zones a, a, a, b and c, zone a
//! alone is a majority of the nodes, and its loss could lose data.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

/// A risk in the distribution of nodes over zones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ZoneRisk {
    /// These zones contain a majority of the nodes, but are no majority of the zones: acknowledged data may exist in
    /// them only.
    Crowded {
        /// The fewest zones that together contain a majority of the nodes.
        zones: Vec<String>,
        /// Number of all zones.
        of: usize,
    },
    /// If any of these zones fails, there is no majority, and nothing is acknowledged.
    Needed {
        /// The zones whose failure would leave no majority.
        zones: Vec<String>,
    },
}

/// Checks a cluster, given as the zone of each node. Without [`ZoneRisk::Crowded`], every majority of nodes includes
/// a majority of the zones.
pub fn zone_risk<'a>(nodes: impl IntoIterator<Item = &'a str>) -> Option<ZoneRisk> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for zone in nodes {
        *counts.entry(zone).or_default() += 1;
    }
    let nodes: usize = counts.values().sum();
    let majority = nodes / 2 + 1;
    let mut fullest: Vec<(&str, usize)> = counts.into_iter().collect();
    fullest.sort_by_key(|(_, count)| Reverse(*count));
    let names = |zones: &[(&str, usize)]| zones.iter().map(|(zone, _)| (*zone).to_owned()).collect();

    // The smallest number of zones that can contain a majority of the nodes.
    let mut nodes_so_far = 0;
    let reaches_majority = |(_, count): &(&str, usize)| {
        nodes_so_far += count;
        nodes_so_far >= majority
    };
    let fewest = fullest.iter().position(reaches_majority)? + 1;
    if fewest <= fullest.len() / 2 {
        return Some(ZoneRisk::Crowded { zones: names(&fullest[..fewest]), of: fullest.len() });
    }
    let needed = fullest.partition_point(|(_, count)| nodes - count < majority);
    let zones = names(&fullest[..needed]);
    (needed > 0).then_some(ZoneRisk::Needed { zones })
}

impl fmt::Display for ZoneRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ZoneRisk::Crowded { zones, of } => {
                let count = zones.len();
                let (subject, verb, pronoun) = match &zones[..] {
                    [zone] => (format!("zone {zone}"), "has", "it"),
                    zones => (format!("zones {}", zones.join(", ")), "have", "them"),
                };
                write!(
                    f,
                    "{subject} {verb} too many nodes: a majority of all, in {count} of {of} zones, so that \
                     what is acknowledged could be lost with {pronoun}; give each zone as many nodes as \
                     the others"
                )
            }
            ZoneRisk::Needed { zones } => write!(
                f,
                "nothing can be acknowledged without zone {}; a cluster with three zones, and equally many nodes in \
                 each, tolerates the loss of any zone",
                zones.join(" or "),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For a cluster with this many nodes in each zone.
    fn risk(counts: &[usize]) -> Option<ZoneRisk> {
        let zones = ["a", "b", "c", "d", "e"].into_iter().zip(counts);
        zone_risk(zones.flat_map(|(zone, count)| vec![zone; *count]))
    }

    fn crowded(zones: &[&str], of: usize) -> ZoneRisk {
        let zones = zones.iter().map(ToString::to_string).collect();
        ZoneRisk::Crowded { zones, of }
    }

    fn needed(zones: &[&str]) -> ZoneRisk {
        let zones = zones.iter().map(ToString::to_string).collect();
        ZoneRisk::Needed { zones }
    }

    #[test]
    fn three_equally_sized_zones_cause_no_warning() {
        for counts in [&[1, 1, 1][..], &[3, 3, 3], &[1; 4], &[1; 5], &[2, 2, 1]] {
            assert_eq!(risk(counts), None, "{counts:?}");
        }
    }

    #[test]
    fn a_majority_of_nodes_in_a_minority_of_zones_is_reported_with_their_names() {
        assert_eq!(risk(&[3, 1, 1]), Some(crowded(&["a"], 3)));
        assert_eq!(risk(&[1, 2]), Some(crowded(&["b"], 2)));
        assert_eq!(risk(&[1, 2, 1, 2, 1]), Some(crowded(&["b", "d"], 5)));
        let reported = risk(&[3, 1, 1]).expect("a risk").to_string();
        assert!(reported.starts_with("zone a has too many nodes"), "{reported}");
    }

    #[test]
    fn zones_whose_loss_would_stop_the_cluster_are_reported() {
        assert_eq!(risk(&[1]), Some(needed(&["a"])));
        assert_eq!(risk(&[3]), Some(needed(&["a"])));
        assert_eq!(risk(&[2, 2]), Some(needed(&["a", "b"])));
        assert_eq!(risk(&[1, 2, 1]), Some(needed(&["b"])));
        assert_eq!(zone_risk([]), None);
    }

    #[test]
    fn every_majority_of_nodes_in_a_minority_of_zones_is_reported() {
        for layout in 0..4_usize.pow(5) {
            let counts: Vec<usize> = (0..5).map(|zone| layout / 4_usize.pow(zone) % 4).collect();
            let (zones, nodes): (usize, usize) =
                (counts.iter().filter(|count| **count > 0).count(), counts.iter().sum());
            let is_crowded = (0..1_u32 << 5).any(|chosen| {
                let chosen = counts.iter().enumerate().filter(|(zone, _)| chosen >> zone & 1 == 1);
                let chosen: Vec<usize> = chosen.map(|(_, count)| *count).filter(|count| *count > 0).collect();
                2 * chosen.len() <= zones && 2 * chosen.iter().sum::<usize>() > nodes
            });
            let reported = matches!(risk(&counts), Some(ZoneRisk::Crowded { .. }));
            assert_eq!(reported, is_crowded, "{counts:?}");
        }
    }
}
