//! The part of `zonemq status` about a queue time that differs from the wall clocks.

use zonemq_admin::prediction::names;

use super::{ClusterStatus, NodeStatus};

/// Nodes whose clocks differ from the queue time in the same direction.
struct Offset {
    nodes: Vec<u64>,
    /// The smallest difference, in words.
    span: String,
    /// Whether they are most of the nodes that respond, so that the queue time is probably wrong, and not their clocks.
    is_common: bool,
}

impl ClusterStatus {
    pub(crate) fn clock_advice(&self) -> Vec<String> {
        let lag = self.offset(|it| it.queue_time_lag_seconds).map(|Offset { nodes, span, is_common }| {
            if !is_common {
                return format!("The clock of {} is {span} ahead of the queue time: set that clock.", names(&nodes));
            }
            format!(
                "The queue time is {span} behind the clocks of the nodes, as after the sleep of a virtual machine, so new \
                 messages get old timestamps. If the clocks are right, stop all nodes and start them again. No message \
                 expires by that."
            )
        });
        let lead = self.offset(|it| it.queue_time_lead_seconds).map(|Offset { nodes, span, is_common }| {
            if !is_common {
                return format!("The clock of {} is {span} behind the queue time: set that clock.", names(&nodes));
            }
            format!(
                "The queue time is {span} ahead of the clocks of the nodes, as after a start with a wrong clock, so new \
                 messages get timestamps in the future. Timeouts are right. The queue time never goes back, and loses at \
                 most 86 s a day: if the clocks are right, only a new cluster has right timestamps sooner."
            )
        });
        lag.into_iter().chain(lead).collect()
    }

    fn offset(&self, seconds_of: fn(&NodeStatus) -> Option<u64>) -> Option<Offset> {
        let offsets = self.nodes.iter().filter_map(|it| Some((it.id, seconds_of(it)?)));
        let (nodes, offsets): (Vec<u64>, Vec<u64>) = offsets.unzip();
        let span = match offsets.into_iter().min()? {
            seconds @ ..7_200 => format!("{} min", (seconds + 30) / 60),
            seconds @ ..864_000 => format!("{} h", (seconds + 1_800) / 3_600),
            seconds => format!("{} days", seconds.saturating_add(43_200) / 86_400),
        };
        let responding = self.nodes.iter().filter(|it| it.rules.is_some()).count();
        Some(Offset { is_common: 2 * nodes.len() > responding, nodes, span })
    }
}

#[cfg(test)]
mod tests {
    use zonemq_admin::responses::ReplicaCopy;

    use super::super::tests::node;
    use super::*;

    #[test]
    fn restart_is_advised_only_if_most_clocks_are_ahead_of_the_queue_time() {
        let advice = |ahead: u64| {
            let nodes = (1..=3).map(|id| NodeStatus {
                queue_time_lag_seconds: (id <= ahead).then_some(431_999),
                rules: Some(16),
                ..node(id, ReplicaCopy::Whole, 1)
            });
            let status = ClusterStatus { nodes: nodes.collect(), ..ClusterStatus::default() };
            status.clock_advice().concat()
        };
        assert_eq!(advice(0), "");
        assert!(advice(1).contains("n1 is 120 h ahead"));
        assert!(advice(2).contains("are right, stop all nodes"));
    }

    #[test]
    fn queue_time_that_is_ahead_is_reported_without_advising_a_restart() {
        let advice = |count: u64| {
            let nodes = (1..=count).map(|id| NodeStatus {
                queue_time_lead_seconds: (id == 1).then_some(365 * 86_400 - 5),
                ..node(id, ReplicaCopy::Whole, 1)
            });
            ClusterStatus { nodes: nodes.collect(), ..ClusterStatus::default() }.clock_advice().concat()
        };
        assert!(advice(1).starts_with("The queue time is 365 days ahead") && !advice(1).contains("start them"));
        assert!(advice(3).starts_with("The clock of n1 is 365 days behind"));
    }
}
