//! The part of `zonemq status` about a queue time that is behind the wall clocks.

use zonemq_admin::prediction::names;

use super::ClusterStatus;

impl ClusterStatus {
    pub(crate) fn clock_advice(&self) -> Option<String> {
        let lags = self.nodes.iter().filter_map(|it| Some((it.id, it.queue_time_lag_seconds?)));
        let (ahead, lags): (Vec<u64>, Vec<u64>) = lags.unzip();
        let lag = match lags.into_iter().min()? {
            seconds @ ..7_200 => format!("{} min", (seconds + 30) / 60),
            seconds => format!("{} h", (seconds + 1_800) / 3_600),
        };
        let responding = self.nodes.iter().filter(|it| it.rules.is_some()).count();
        if 2 * ahead.len() <= responding {
            return Some(format!("The clock of {} is {lag} ahead of the queue time: set that clock.", names(&ahead)));
        }
        Some(format!(
            "The queue time is {lag} behind the clocks of the nodes, as after the sleep of a virtual machine, so new messages \
             get old timestamps. If the clocks are right, stop all nodes and start them again. No message expires by that."
        ))
    }
}

#[cfg(test)]
mod tests {
    use zonemq_admin::responses::ReplicaCopy;

    use super::super::NodeStatus;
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
            status.clock_advice().unwrap_or_default()
        };
        assert_eq!(advice(0), "");
        assert!(advice(1).contains("n1 is 120 h ahead"));
        assert!(advice(2).contains("are right, stop all nodes"));
    }
}
