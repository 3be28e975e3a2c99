//! Slows down or refuses sends and publishes while the memory is nearly full, before they reach the backlog.

use zonemq_queue::command::{CommandError, Request};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_raft::ProposeError;

use super::service::LeaderService;
use crate::space::memory::Verdict;
use crate::space::slowdown;

impl LeaderService {
    /// The error for a request whose messages the nodes have no memory for. `None` if it may be proposed.
    pub(super) async fn refusal_for_memory(&self, request: &Request) -> Result<Option<CommandError>, ProposeError> {
        if self.has_memory_for(request).await {
            return Ok(None);
        }
        // Only a confirmed leader may refuse: a deposed one would not know that a purge has freed the memory.
        self.confirm_leadership().await?;
        Ok(Some(CommandError::MemoryFull))
    }

    /// Whether a request may be proposed, after waiting if it must.
    async fn has_memory_for(&self, request: &Request) -> bool {
        match self.verdict(request) {
            Verdict::Accept => true,
            // Boxed, so that the future of other sends stays small. The request is checked again after the wait, since
            // memory may have filled up.
            Verdict::SlowDown => {
                Box::pin(self.space.slowdown.wait(&request.command)).await && self.verdict(request) != Verdict::Refuse
            }
            Verdict::Refuse => false,
        }
    }

    fn verdict(&self, request: &Request) -> Verdict {
        // A full disk has an error of its own.
        if !self.space.memory.is_any_refused() || self.refuses_sends() {
            return Verdict::Accept;
        }
        self.space.memory.verdict(request, &self.group, |state, queue| self.is_consumed(state, queue))
    }

    /// Whether this replica knows that a queue is being consumed. `state` is the replica's own state.
    pub(crate) fn is_consumed(&self, state: &State, queue: &QueueKey) -> bool {
        let last_receive = self.statistics.message_counters.last_receive(queue);
        slowdown::is_consumed(state, queue, last_receive, self.group.time().now())
    }
}
