//! Delays the first queue of a new cluster until its rules version, the version of the state machine's behaviour, is
//! settled.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;
use zonemq_queue::state::State;
use zonemq_raft::Group;

/// Initial nodes that have not registered within this time are not waited for.
const MAX_WAIT: Duration = Duration::from_secs(1);
/// The additional wait if all initial nodes have registered. Each step of the rules version is a log entry, which takes
/// long on a slow machine. Both waits together are shorter than the default request timeout.
const MAX_UPGRADE_WAIT: Duration = Duration::from_secs(7);

/// Whether the newest rules that all nodes support are in force, as far as this node knows.
#[derive(Clone, Debug)]
pub(crate) struct BootstrapBarrier(watch::Receiver<bool>);

impl BootstrapBarrier {
    /// Creates a closed barrier, and the sender that opens it with `true`.
    pub(crate) fn channel() -> (watch::Sender<bool>, BootstrapBarrier) {
        let (sender, barrier) = watch::channel(false);
        (sender, BootstrapBarrier(barrier))
    }

    /// In a new cluster, waits until the rules version is settled, for at most [`MAX_WAIT`] plus [`MAX_UPGRADE_WAIT`].
    /// Once a queue exists, new rules are held back to allow a downgrade.
    pub(crate) async fn wait(&self, group: &Group) {
        if group.read(State::is_new) {
            let mut barrier = self.0.clone();
            let is_late = timeout(MAX_WAIT, barrier.wait_for(|is_open| *is_open)).await.is_err();
            if is_late && are_all_registered(group) {
                // On a timeout, the rules are upgraded later.
                let _ = timeout(MAX_UPGRADE_WAIT, barrier.wait_for(|is_open| *is_open)).await;
            }
        }
    }
}

fn are_all_registered(group: &Group) -> bool {
    let voters = group.members().all_voters();
    group.read(|state| {
        let registered = &state.cluster().nodes;
        !voters.is_empty() && voters.iter().all(|node| registered.contains_key(node))
    })
}
