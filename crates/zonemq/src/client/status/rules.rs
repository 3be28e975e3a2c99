//! The part of `zonemq status` about the rules version, which decides the features that all nodes may use.

use zonemq_admin::prediction::names;

use super::{ClusterStatus, NodeStatus};

impl ClusterStatus {
    /// The active rules version, and what the next one waits for. Without a leader, a node that has restarted knows only
    /// the version in its snapshot.
    pub(crate) fn rules_advice(&self) -> Option<String> {
        if self.diagnosis.outages().any(|it| it.group == 0) {
            return None;
        }
        let rules = self.nodes.iter().filter_map(|node| node.rules).max()?;
        let newest = self.nodes.iter().filter_map(|node| node.knows_rules).max()?;
        let active = format!("Rules version {rules} is active.");
        let next = rules + 1;
        let unconfirmed = self.nodes.iter().filter(|node| node.knows_rules < Some(next));
        let (old, silent): (Vec<&NodeStatus>, Vec<&NodeStatus>) = unconfirmed.partition(|node| node.role.is_some());
        let [old, silent] = [old, silent].map(|nodes| nodes.iter().map(|node| node.id).collect::<Vec<_>>());
        Some(if newest <= rules {
            active
        } else if !old.is_empty() {
            format!("{active} Version {next} is activated after you upgrade {}.", names(&old))
        } else if !silent.is_empty() {
            format!("{active} Version {next} also needs a release that supports it on {}.", names(&silent))
        } else {
            format!("{active} All nodes support version {next}, which is activated as set by --raise-rules.")
        })
    }
}

#[cfg(test)]
mod tests {
    use zonemq_admin::responses::ReplicaCopy;

    use super::*;
    use crate::client::status::tests::node;

    #[test]
    fn advice_names_the_nodes_that_block_a_rules_version_upgrade() {
        let message = |knows: [u16; 3]| {
            let nodes = (1..)
                .zip(knows)
                .map(|(id, knows)| NodeStatus { knows_rules: Some(knows), ..node(id, ReplicaCopy::Whole, 1) });
            let status = ClusterStatus { nodes: nodes.collect(), ..ClusterStatus::default() };
            status.rules_advice().expect("they answer")
        };
        assert_eq!(message([1, 1, 1]), "Rules version 1 is active.");
        assert!(message([2, 1, 1]).contains("Version 2 is activated after you upgrade n2, n3."));
        assert!(message([2, 2, 2]).contains("All nodes support version 2"));
    }
}
