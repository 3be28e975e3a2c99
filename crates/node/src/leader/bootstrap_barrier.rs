//! Delays the first queue of a new cluster until its rules version is settled.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;
use zonemq_queue::state::State;
use zonemq_raft::Group;

/// Initial nodes that have not registered within this time are not waited for.
const MAX_WAIT: Duration = Duration::from_secs(1);
/// Further time if all of them have registered. Each rules version is a log entry, which takes long on a slow machine.
/// Both times together are shorter than the default timeout of a request.
const MAX_UPGRADE_WAIT: Duration = Duration::from_secs(7);

/// Whether the newest rules that all nodes support are in force, as far as this node knows.
#[derive(Clone, Debug)]
pub(crate) struct BootstrapBarrier(watch::Receiver<bool>);

impl BootstrapBarrier {
    /// False at first.
    pub(crate) fn channel() -> (watch::Sender<bool>, BootstrapBarrier) {
        let (sender, barrier) = watch::channel(false);
        (sender, BootstrapBarrier(barrier))
    }

    /// Waits in a new cluster before its first queue is created. Once there is one, new rules have to wait in case of
    /// a downgrade.
    pub(crate) async fn wait(&self, group: &Group) {
        if group.read(State::is_new) {
            let mut barrier = self.0.clone();
            let is_late = timeout(MAX_WAIT, barrier.wait_for(|is_so| *is_so))
                .await
                .is_err();
            if is_late && are_all_registered(group) {
                // On a timeout, the rules are upgraded later.
                let _ = timeout(MAX_UPGRADE_WAIT, barrier.wait_for(|is_so| *is_so)).await;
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
