//! Tells which features the cluster's [`RulesVersion`] allows: the version of the state machine that all nodes follow.

use zonemq_queue::cluster::rules::RulesVersion;

use super::router::Router;

impl Router {
    /// Whether the current rules support topics. May wait, like [`rules_support`](Self::rules_support).
    pub(crate) async fn supports_topics(&self) -> bool {
        self.rules_support(RulesVersion::supports_topics).await
    }

    /// Whether the current rules support access keys. May wait, like [`rules_support`](Self::rules_support).
    pub(crate) async fn supports_access_keys(&self) -> bool {
        self.rules_support(RulesVersion::supports_access_keys).await
    }

    /// Whether the current rules support encryption and shared secrets. May wait, like
    /// [`rules_support`](Self::rules_support).
    pub(crate) async fn supports_encryption(&self) -> bool {
        self.rules_support(RulesVersion::supports_encryption).await
    }

    /// Whether the current rules version satisfies `enough`. If it does not and the cluster is new, first waits up to
    /// some seconds for the rules to be raised.
    pub(crate) async fn rules_support(&self, enough: fn(RulesVersion) -> bool) -> bool {
        let group = self.groups.cluster();
        let is_supported = || group.read(|state| enough(state.cluster().rules));
        if !is_supported() {
            self.bootstrap_barrier.wait(group).await;
        }
        is_supported()
    }

    /// The rules version that this node has applied. Every node of the cluster supports it.
    pub(crate) fn rules(&self) -> RulesVersion {
        self.groups.cluster().read(|state| state.cluster().rules)
    }
}
