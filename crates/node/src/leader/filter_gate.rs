//! Lets a publish succeed while clients keep changing the filter policies of its topic.

use std::sync::Arc;

use tokio::sync::{RwLock, RwLockReadGuard};

/// A lock between changes of filter policies and retried publishes. A change passes the gate before it is proposed, and
/// a retried publish holds the gate closed. Each group has its own gate, so that a group without a majority blocks no
/// other group.
#[derive(Clone, Debug, Default)]
pub(crate) struct FilterGate(Arc<RwLock<()>>);

impl FilterGate {
    /// Keeps further changes of policies out of the log while the guard lives. Otherwise, clients that keep changing
    /// policies could invalidate each attempt of a publish.
    pub(super) async fn hold_changes(&self) -> RwLockReadGuard<'_, ()> {
        self.0.read().await
    }

    /// Waits until no publish [holds the changes](Self::hold_changes) of policies.
    pub(super) async fn admit_change(&self) {
        drop(self.0.write().await);
    }
}
