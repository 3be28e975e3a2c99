//! Wraps a world so that faults can be injected: connections between nodes that lose or delay data, and slow or full
//! disks. Raft and the log know nothing of it.
//!
//! Faults are data ([`FaultRules`](zonemq_faults::FaultRules)), which are changed through the [`SharedFaultRules`]. The
//! node that opens a connection can tell its peer from the address, so it applies the rules for both directions.
//! Therefore both nodes of a link need its rules, and the accepting side lets everything pass. Without any rules in
//! force, a read or a write costs one check of a flag; in a world without [`FaultHooks`], it costs nothing.

mod disk;
mod latency;
mod network;
mod rules;
mod stream;
#[cfg(test)]
mod tests;
mod transit;

use std::sync::Arc;

pub use self::disk::{FaultyDisk, FaultyFile};
pub use self::latency::Latency;
pub use self::network::{FaultyListener, FaultyNetwork};
pub use self::rules::{FaultHooks, SharedFaultRules};
pub use self::stream::FaultyStream;
use crate::{Usage, World};

/// A world with fault rules for its network and its disk.
#[derive(Clone, Debug)]
pub struct FaultyWorld<W: World> {
    inner: W,
    disk: FaultyDisk<W::Disk>,
    network: FaultyNetwork<W::Network, W::Random>,
}

impl<W: World> FaultyWorld<W> {
    /// Wraps `inner`. With `None` no fault can ever be injected.
    pub fn new(inner: W, fault_hooks: Option<FaultHooks>) -> Self {
        let fault_hooks = fault_hooks.map(Arc::new);
        let faults = fault_hooks.as_ref().map(|fault_hooks| fault_hooks.faults.clone());
        FaultyWorld {
            disk: FaultyDisk::new(inner.disk().clone(), faults),
            network: FaultyNetwork::new(inner.network().clone(), inner.random().clone(), fault_hooks),
            inner,
        }
    }
}

impl<W: World> World for FaultyWorld<W> {
    type Clock = W::Clock;
    type Disk = FaultyDisk<W::Disk>;
    type Network = FaultyNetwork<W::Network, W::Random>;
    type Random = W::Random;

    fn clock(&self) -> &W::Clock {
        self.inner.clock()
    }
    fn disk(&self) -> &Self::Disk {
        &self.disk
    }
    fn network(&self) -> &Self::Network {
        &self.network
    }
    fn random(&self) -> &W::Random {
        self.inner.random()
    }
    fn trusted_certificates(&self) -> Vec<Vec<u8>> {
        self.inner.trusted_certificates()
    }
    fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = Option<T>> + Send {
        self.inner.compute(work)
    }
    fn usage(&self) -> Option<Usage> {
        self.inner.usage()
    }
}
