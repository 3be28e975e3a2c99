//! The rules that are in force on a node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use tokio::sync::watch;
use zonemq_faults::FaultRules;

use crate::Address;

/// The rules in force. Clones share them.
#[derive(Clone, Debug)]
pub struct SharedFaultRules(Arc<RulesInForce>);

#[derive(Debug)]
struct RulesInForce {
    /// Whether there are no rules. Checked before each read and write, so it must cost nothing.
    is_calm: AtomicBool,
    rules: watch::Sender<FaultRules>,
    /// The addresses of the nodes. Connections to other addresses have no rules.
    nodes: RwLock<BTreeMap<Address, u64>>,
}

/// The fault rules and the node's id, which a node needs so that faults can be injected.
#[derive(Clone, Debug)]
pub struct FaultHooks {
    /// The rules, which may change at any time.
    pub faults: SharedFaultRules,
    /// The id of this node.
    pub me: u64,
}

impl Default for SharedFaultRules {
    fn default() -> Self {
        SharedFaultRules(Arc::new(RulesInForce {
            is_calm: AtomicBool::new(true),
            rules: watch::Sender::new(FaultRules::default()),
            nodes: RwLock::default(),
        }))
    }
}

impl SharedFaultRules {
    /// Creates an empty set of rules.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the address at which a node accepts its peers.
    pub fn locate(&self, node: u64, address: Address) {
        let mut nodes = self.0.nodes.write();
        nodes.insert(address, node);
    }

    /// Returns the node with this address.
    pub(super) fn node_at(&self, address: &Address) -> Option<u64> {
        let nodes = self.0.nodes.read();
        nodes.get(address).copied()
    }

    /// Replaces the rules. They apply at once.
    pub fn set(&self, rules: FaultRules) {
        let is_calm = rules == FaultRules::default();
        self.0.rules.send_replace(rules);
        // A task that still sees the old flag sees the new rules at its next check, which is as if the change had come
        // slightly later.
        self.0.is_calm.store(is_calm, Ordering::Release);
    }

    /// Whether there are no rules.
    pub fn is_calm(&self) -> bool {
        self.0.is_calm.load(Ordering::Acquire)
    }

    /// Reads the current rules.
    pub fn read<T>(&self, reader: impl FnOnce(&FaultRules) -> T) -> T {
        reader(&self.0.rules.borrow())
    }

    /// Waits until a condition is true for the rules.
    pub async fn wait_until(&self, condition: impl FnMut(&FaultRules) -> bool) {
        // The sender lives as long as `self`.
        let _ = self.0.rules.subscribe().wait_for(condition).await;
    }

    /// Resolves at the next change after this call, not after the first poll of the future.
    pub fn next_change(&self) -> impl Future<Output = ()> + Send + 'static {
        let mut rules = self.0.rules.subscribe();
        let faults = self.clone();
        async move {
            // Keeps the sender alive during the wait.
            let _faults = faults;
            let _ = rules.changed().await;
        }
    }

    /// Sleeps for the duration that `pause` returns, or until the rules allow a shorter one.
    pub async fn pause(&self, pause: impl Fn(&FaultRules) -> Duration) {
        let duration = self.read(&pause);
        if duration.is_zero() {
            return;
        }
        tokio::select! {
            () = tokio::time::sleep(duration) => {}
            () = self.wait_until(|rules| pause(rules) < duration) => {}
        }
    }
}
