//! Publishes the leader of a group, as far as this node knows it.

use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use zonemq_recording::{EventKind, Recorder};
use zonemq_wal::GroupId;

use crate::raft::Raft;
use crate::role::Role;
use crate::types::{NO_NODE, NodeId};

/// The leader of a group and its term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The term of this node.
    pub term: u64,
    /// The leader of that term, if this node has heard of one.
    pub leader: Option<NodeId>,
}

/// Reduces openraft's metrics to changes of leadership, and records the roles of this node.
pub(crate) async fn publish_leadership(
    raft: Raft,
    group: GroupId,
    sender: watch::Sender<Leadership>,
    recorder: Recorder,
) {
    let mut metrics = raft.server_metrics();
    let mut recorded_role = None;
    loop {
        let (now, role) = {
            let metrics = metrics.borrow_and_update();
            let now = Leadership {
                term: openraft::vote::RaftVote::leader_id(&metrics.vote).term,
                leader: metrics.current_leader.filter(|leader| *leader != NO_NODE),
            };
            (now, Role::from(metrics.state))
        };
        if recorded_role != Some((role, now.term)) {
            recorded_role = Some((role, now.term));
            recorder.record(EventKind::Role(role.into(), now.term));
        }
        sender.send_if_modified(|published| {
            let changed = *published != now;
            if changed && let Some(leader) = now.leader {
                let group = (group != GroupId::CLUSTER).then_some(group.0);
                tracing::info!(node = leader, term = now.term, group, "leads");
            }
            *published = now;
            changed
        });
        if metrics.changed().await.is_err() {
            return;
        }
    }
}
