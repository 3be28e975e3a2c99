//! Decides which cluster a regional router belongs to. This is pure logic, without I/O.
//!
//! The cluster key is not enough: a cluster that was restored from a backup has the key of its original, and may run at an
//! address that the original has left. So the configured addresses vote with the cluster id that they report. The router
//! first chooses the cluster of a majority of them or, once all have been probed, the one with the most votes. It changes
//! to another cluster only if all configured addresses report that one. Nodes of other clusters get no requests.

use std::collections::BTreeMap;

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::Address;

use crate::ranking::Observation;

/// The cluster that a node reports as its own.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ClusterIdentity {
    Named(String),
    /// The node has no data yet.
    Unnamed,
}

#[derive(Debug)]
pub(crate) struct ClusterChoice {
    configured: Vec<Address>,
    /// The cluster that each configured address has reported in its latest probe; `None` if that probe has failed.
    latest: BTreeMap<Address, Option<ClusterIdentity>>,
    chosen: Option<ClusterIdentity>,
}

fn identity(observation: &Observation) -> Option<ClusterIdentity> {
    let Observation::Reported(report) = observation else {
        return None;
    };
    Some(report.cluster.clone().map_or(ClusterIdentity::Unnamed, ClusterIdentity::Named))
}

impl ClusterChoice {
    pub(crate) fn new(mut configured: Vec<Address>) -> ClusterChoice {
        configured.sort();
        configured.dedup();
        ClusterChoice { configured, latest: BTreeMap::new(), chosen: None }
    }

    /// Records the result of a probe. `is_member` says whether the chosen cluster lists this node. Returns whether the
    /// router has changed from one cluster to another.
    pub(crate) fn note(&mut self, node: &Address, observation: &Observation, is_member: bool) -> bool {
        let reported = identity(observation);
        if is_member && reported.is_some() && self.chosen == Some(ClusterIdentity::Unnamed) {
            self.chosen.clone_from(&reported);
        }
        if self.configured.contains(node) {
            self.latest.insert(node.clone(), reported);
        }
        let answers = || self.latest.values().flatten();
        let votes = |candidate: &ClusterIdentity| answers().filter(|it| *it == candidate).count();
        let Some(best) = answers().max_by_key(|it| (votes(it), **it != ClusterIdentity::Unnamed)) else {
            return false;
        };
        let best_votes = votes(best);
        let address_count = self.configured.len();
        debug_assert!(self.latest.len() <= address_count, "only configured addresses vote");
        let is_ahead = answers().all(|it| it == best || *it == ClusterIdentity::Unnamed || votes(it) < best_votes);
        let wins = match &self.chosen {
            None => 2 * best_votes > address_count || (self.latest.len() == address_count && is_ahead),
            Some(chosen) => best_votes == address_count && best != chosen && *best != ClusterIdentity::Unnamed,
        };
        wins && self.chosen.replace(best.clone()).is_some()
    }

    /// Turns the report of a node that is not in the chosen cluster into a refusal. A node that names no cluster is
    /// accepted if the chosen cluster lists it as a member, or has no name itself.
    pub(crate) fn admit(&self, observation: Observation, is_member: bool) -> Observation {
        let why = match (identity(&observation), &self.chosen) {
            _ if is_injected(Bug::RouterMixesClusters) => return observation,
            (Some(_), None) => "the configured addresses do not agree on a cluster yet".to_owned(),
            (Some(ClusterIdentity::Named(name)), Some(chosen)) if !matches!(chosen, ClusterIdentity::Named(it) if *it == name) =>
            {
                format!(
                    "it belongs to another cluster, {name}; to use that, as after a restore, restart the router with its addresses"
                )
            }
            (Some(ClusterIdentity::Unnamed), Some(ClusterIdentity::Named(_))) if !is_member => {
                "it is no member of the cluster".to_owned()
            }
            _ => return observation,
        };
        Observation::Refused(why)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::Report;

    fn node(port: u16) -> Address {
        format!("n:{port}").parse().unwrap()
    }

    /// A letter is a cluster, `?` a node that names none, and `-` silence.
    fn answer(cluster: char) -> Observation {
        match cluster {
            '-' => Observation::Silent(String::new()),
            _ => {
                Observation::Reported(Report { cluster: (cluster != '?').then(|| cluster.into()), ..Report::default() })
            }
        }
    }

    /// Which answers count, after three configured addresses have answered in turn.
    fn admitted(answers: &str, is_member: bool) -> String {
        let mut choice = ClusterChoice::new((1..=3).map(node).collect());
        for (port, cluster) in (1..=3).cycle().zip(answers.replace(' ', "").chars()) {
            choice.note(&node(port), &answer(cluster), is_member);
        }
        "ab?".chars().filter(|it| choice.admit(answer(*it), is_member) == answer(*it)).collect()
    }

    #[test]
    fn a_new_router_takes_the_cluster_of_most_addresses_and_none_in_a_tie() {
        assert_eq!(["b", "baa", "aa", "a--", "ab-", "?a-"].map(|it| admitted(it, false)), ["", "a", "a", "a", "", "a"]);
    }

    #[test]
    fn a_router_changes_its_cluster_only_when_all_addresses_answer_as_one_other() {
        assert_eq!(["aaa aab", "aaa -bb", "aaa bbc", "aaa bbb"].map(|it| admitted(it, false)), ["a", "a", "a", "b"]);
    }

    #[test]
    fn members_of_an_earlier_release_are_used_through_their_upgrade() {
        assert_eq!(admitted("??? ??b", false), "?");
        assert_eq!(admitted("??? a??", true), "a?");
    }
}
