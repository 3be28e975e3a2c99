//! Predicts the impact of a fault on clients at the regional address.

use zonemq_faults::Effect;

use super::cluster_view::ClusterView;
use super::predict::{Prediction, either};

/// Describes in a sentence where the router sends requests after a fault.
pub fn describe_regional(prediction: &Prediction, after: &ClusterView) -> String {
    let zones = prediction.zones.iter();
    let mut serving: Vec<u64> = zones.flat_map(|zone| zone.served_by.iter().chain(&zone.perhaps_by)).copied().collect();
    serving.sort_unstable();
    let leaders = prediction.leadership.leaders();
    let loses_responses = |id: u64| {
        let mut rules = after.effects.iter().filter_map(|effect| match effect {
            Effect::Clients { node, rule } if *node == id => Some(rule),
            _ => None,
        });
        !after.takes_clients(id) && rules.all(|it| it.requests.is_open())
    };
    if let [leader] = *leaders
        && loses_responses(leader)
    {
        return format!("The regional address goes on with n{leader}, so its clients get no responses.");
    }
    if !leaders.is_empty() && leaders.iter().all(|id| serving.contains(id)) {
        serving = leaders.to_vec();
    }
    let verb = match (&serving[..], after.leader) {
        ([], _) => return "The regional address has no node that could serve it.".to_owned(),
        ([only], Some(before)) if *only == before => "goes on with",
        _ if after.has_unreachable_leader() => "stays with the leader until that gives way, and then moves to",
        _ => "moves within a second to",
    };
    format!("The regional address {verb} {}.", either(&serving))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::prediction::cluster_view::ProcessState;
    use crate::prediction::predict::predict;

    #[test]
    fn the_regional_address_follows_the_leader_as_long_as_there_is_one() {
        for (killed, expected) in [
            (&[3][..], "goes on with n1."),
            (&[1], "moves within a second to n2 or n3."),
            (&[1, 2], "has no node that could serve it."),
        ] {
            let before = ClusterView::of_zones(["a", "b", "c"], Some(1));
            let after = before.with_state(killed, ProcessState::Down);
            let prediction = predict(&after, &[], Duration::from_secs(10), None);
            let sentence = describe_regional(&prediction, &after);
            assert_eq!(sentence, format!("The regional address {expected}"));
        }
    }
}
