//! Who leads each group, for the checks in which leadership must move once, or not at all.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::ensure;
use serde_json::json;
use zonemq_raft::GroupId;

use super::operator::Operator;
use crate::cluster::HostIndex;
use crate::script::Scripted;

const SEND_PAUSE: Duration = Duration::from_millis(500);

/// The leader and the term of each group that has a leader.
pub(super) type Leaders = BTreeMap<GroupId, (HostIndex, u64)>;

impl Operator {
    pub(super) fn leaders(&self) -> Leaders {
        let of_group = |group| {
            let host = self.cluster.leader_of(group)?;
            Some((group, (host, self.cluster.replica(host, group)?.term())))
        };
        let groups = self.groups().into_iter().chain([GroupId::CLUSTER]);
        groups.filter_map(of_group).collect()
    }

    /// Keeps sending for this time, after which the leaders and their terms must be those of `before`.
    pub(super) fn expect_same_leaders(&mut self, time: Duration, before: &Leaders) -> anyhow::Result<()> {
        self.send_for(time)?;
        let after = self.leaders();
        ensure!(after == *before, "leaders have moved from {before:?} to {after:?}");
        Ok(())
    }

    /// Sends a message to the queue `q` twice a second, for this time. Each send must succeed.
    pub(super) fn send_for(&mut self, time: Duration) -> anyhow::Result<()> {
        let end = self.now() + time;
        while self.now() < end {
            self.sqs("SendMessage", "q", json!({"MessageBody": "m"}))?;
            self.pass(SEND_PAUSE.min(end.saturating_sub(self.now())))?;
        }
        Ok(())
    }
}
