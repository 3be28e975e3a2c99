//! Faults in a cluster with queue groups. Each group has its own voters and leader, so a fault means something else to
//! each.

use std::time::Duration;

use serde::Deserialize;
use zonemq_node::prediction::{Leadership, Picture, names, predict};

use super::plan::Action;
use super::target_cluster::{ClusterState, TargetCluster};
use crate::client::query::{best_node, get_text};
use crate::failure::Failure;

/// The field of `/admin/queues/NAME` that is needed.
#[derive(Debug, Deserialize)]
struct Queue {
    /// Missing in releases without queue groups.
    #[serde(default)]
    group: u32,
}

/// The number of the group that holds a queue.
pub(super) async fn group_of(target: &TargetCluster, queue: &str) -> Result<u32, Failure> {
    let (client, view) = (&target.client, target.view()?);
    let node = best_node(client, &view).await?;
    let text = get_text(client, &view, node, &format!("/admin/queues/{queue}")).await?;
    let queue: Queue = serde_json::from_str(&text).map_err(anyhow::Error::from)?;
    Ok(queue.group)
}

/// Sentences for the end of a prediction: which group it is about, and what happens to the others.
pub(super) fn describe(before: &ClusterState, action: &Action) -> Vec<String> {
    if before.queue_groups.is_empty() {
        return Vec::new();
    }
    let mut says = vec![match before.group {
        0 => "This is about the cluster's own group. `--queue NAME` selects the group of a queue."
            .to_owned(),
        group => format!(
            "This is about queue group {group}, whose voters are {}.",
            names(&before.picture.voters().collect::<Vec<_>>())
        ),
    }];
    let (mut electing, mut unavailable) = (Vec::new(), Vec::new());
    for group in before
        .queue_groups
        .iter()
        .filter(|it| it.group != before.group)
    {
        match leadership(&group.seen_in(&before.picture), action) {
            Leadership::Changes { .. } => electing.push(group.group.to_string()),
            Leadership::Nobody => unavailable.push(group.group.to_string()),
            Leadership::Stays { .. } | Leadership::MayChange { .. } => {}
        }
    }
    for (what, groups) in [
        ("that get a new leader", electing),
        (
            "without a majority, whose queues are unavailable",
            unavailable,
        ),
    ] {
        if !groups.is_empty() {
            says.push(format!("Queue groups {what}: {}.", groups.join(", ")));
        }
    }
    says
}

fn leadership(before: &Picture, action: &Action) -> Leadership {
    // The times change only the words of a prediction.
    predict(
        &action.after(before),
        action.restarted(),
        Duration::ZERO,
        None,
    )
    .leadership
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::status::queue_groups::QueueGroup;

    fn six_nodes() -> ClusterState {
        let groups = (1..).zip([[1, 2, 3], [4, 5, 6], [2, 4, 6]]);
        let groups = groups.map(|(group, voters)| QueueGroup {
            group,
            leader: Some(voters[0]),
            voters: voters.into(),
            ..QueueGroup::default()
        });
        ClusterState {
            picture: Picture::of_zones(["a", "b", "c", "a", "b", "c"], Some(1)),
            group: 0,
            term: Some(1),
            queue_groups: groups.collect(),
            active: [].into(),
            refusal: None,
        }
    }

    #[test]
    fn a_prediction_names_the_groups_that_lose_their_leader_or_their_majority() {
        let says = describe(&six_nodes(), &Action::Kill(vec![2, 3]));
        assert_eq!(
            says[1..],
            [
                "Queue groups that get a new leader: 3.",
                "Queue groups without a majority, whose queues are unavailable: 1."
            ]
        );
    }

    #[test]
    fn a_prediction_for_one_group_has_its_voters_and_its_leader() {
        let second = six_nodes().about(2);
        assert_eq!(second.picture.leader, Some(4));
        assert_eq!(
            describe(&second, &Action::Kill(vec![4])),
            ["This is about queue group 2, whose voters are n4, n5, n6."]
        );
    }
}
