//! The part of `zonemq status` about memory.

use zonemq_admin::memory::MemoryUse;
use zonemq_admin::responses::Status;

use super::{ClusterStatus, NodeStatus, SURVEY_TIMEOUT};
use crate::client::view::View;

impl ClusterStatus {
    /// Adds the names of the largest queues. Only the operator may read them, so without the root access key none are
    /// shown.
    pub(crate) async fn add_largest_queues(&mut self, view: &View) {
        let client = view.client.with_timeout(SURVEY_TIMEOUT);
        let add = async |node: &mut NodeStatus| {
            let memory = node.memory.as_mut().filter(|it| it.needs_attention())?;
            let direct = view.nodes.iter().find(|it| it.id == node.id && !self.unreachable.contains(&it.id));
            let url = direct.or(view.named())?.url("/admin/overview");
            let status: Status = client.get(&url).await.ok()?.json().ok()?;
            memory.largest_queues = status.memory?.largest_queues;
            Some(())
        };
        for node in &mut self.nodes {
            add(node).await;
        }
    }

    pub(crate) fn memory_advice(&self) -> Vec<String> {
        MemoryUse::warnings(self.nodes.iter().filter_map(|it| Some((it.id, it.memory.as_ref()?))))
    }
}
