//! Requests that concern all Raft groups: listings, and waiting until queue groups know a change in the cluster's own
//! group.

use futures_util::future::{join_all, try_join_all};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, Reply};
use zonemq_queue::ids::GroupId;

use super::dispatcher::{Dispatcher, Unavailable};
use crate::leader::service::LeaderService;

impl Dispatcher {
    /// Executes a listing in each group that holds queues, and merges their pages. It fails if one group does not
    /// answer: a tool would take an incomplete list for the truth, and create the missing queues again.
    pub(super) async fn list(
        &self,
        command: &Command,
        limit: u16,
        requester: Option<&Requester>,
    ) -> Result<Reply, Unavailable> {
        let ask = |route| self.execute_group_part(route, command, requester);
        let pages = try_join_all(self.groups.routes_to_queues().map(ask)).await?;
        let merged = pages.into_iter().reduce(|all, page| {
            let mut all = all?;
            all.merge_page(page?, limit);
            Ok(all)
        });
        // The directory has at least one group with queues.
        Ok(merged.expect("each group returns a page"))
    }

    /// Waits until the leaders of all queue groups use the access keys and the clock offset that the cluster's own
    /// group has committed so far. If a leader cannot be reached, this fails, and the leader catches up once its node
    /// learns of the change.
    pub(crate) async fn spread_cluster_changes(&self) -> Result<(), Unavailable> {
        if !self.groups.is_sharded() {
            return Ok(());
        }
        let index = self.catch_up(self.groups.route(GroupId::CLUSTER), 0).await?;
        let catch_ups = self.groups.routes_to_queues().map(|it| self.catch_up(it, index));
        join_all(catch_ups).await.into_iter().try_for_each(|it| it.map(drop))
    }

    /// Waits until this node's replica of a group has applied all that was committed before this call. Fails if the
    /// leader does not answer, or the replica does not catch up, within the request timeout.
    pub(crate) async fn until_current(&self, service: &LeaderService) -> Result<(), Unavailable> {
        let route = self.groups.route(GroupId(service.group.id().0));
        let index = self.catch_up(route, 0).await?;
        let applied = tokio::time::timeout(self.request_timeout, service.group.until_applied(index));
        let is_behind = || Unavailable::because("This node is behind the leader: try again.");
        applied.await.map_err(|_| is_behind())
    }

    /// Like [`until_current`](Self::until_current), for the cluster's own group.
    pub(crate) async fn until_cluster_is_current(&self) -> Result<(), Unavailable> {
        self.until_current(self.groups.of_cluster()).await
    }
}
