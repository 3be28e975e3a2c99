//! A network with rules for its links, which are applied by the node that connects.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use zonemq_faults::{FaultRules, Passage};

use super::latency::Latency;
use super::rules::FaultHooks;
use super::stream::{Ends, FaultyStream};
use crate::{Address, Listener, Network, Random};

/// A network with injected faults.
#[derive(Clone, Debug)]
pub struct FaultyNetwork<N, C> {
    inner: N,
    random: C,
    fault_hooks: Option<Arc<FaultHooks>>,
}

impl<N, C> FaultyNetwork<N, C> {
    pub(super) fn new(inner: N, random: C, fault_hooks: Option<Arc<FaultHooks>>) -> Self {
        FaultyNetwork { inner, random, fault_hooks }
    }
}

impl<N: Network, C: Random> Network for FaultyNetwork<N, C> {
    type Stream = FaultyStream<N::Stream, C>;
    type Listener = FaultyListener<N::Listener, C>;

    async fn bind(&self, address: SocketAddr) -> io::Result<Self::Listener> {
        let inner = self.inner.bind(address).await?;
        Ok(FaultyListener { inner, _random: std::marker::PhantomData })
    }

    fn bind_ipv6_only(&self, port: u16) -> io::Result<Self::Listener> {
        Ok(FaultyListener { inner: self.inner.bind_ipv6_only(port)?, _random: std::marker::PhantomData })
    }

    async fn look_up(&self, address: &Address) -> io::Result<Vec<SocketAddr>> {
        self.inner.look_up(address).await
    }

    fn source_address(&self, to: SocketAddr) -> Option<IpAddr> {
        self.inner.source_address(to)
    }

    async fn connect(&self, address: &Address) -> io::Result<Self::Stream> {
        self.through_link(address, self.inner.connect(address)).await
    }

    async fn connect_abortive(&self, address: &Address) -> io::Result<Self::Stream> {
        self.through_link(address, self.inner.connect_abortive(address)).await
    }
}

impl<N: Network, C: Random> FaultyNetwork<N, C> {
    async fn through_link(
        &self,
        address: &Address,
        connect: impl Future<Output = io::Result<N::Stream>>,
    ) -> io::Result<FaultyStream<N::Stream, C>> {
        let link = self.fault_hooks.as_ref().and_then(|fault_hooks| {
            let peer = fault_hooks.faults.node_at(address)?;
            Some((fault_hooks.faults.clone(), fault_hooks.me, peer))
        });
        let Some((faults, me, peer)) = link else {
            return Ok(FaultyStream::plain(connect.await?));
        };
        if !faults.is_calm() {
            let is_decided =
                |rules: &FaultRules| rules.can_connect(me, peer) || rules.link(me, peer).passage == Passage::Refused;
            // The caller's deadline ends a wait that is too long.
            faults.wait_until(is_decided).await;
            let (outbound, inbound) = faults.read(|rules| rules.connection(me, peer));
            if outbound.passage == Passage::Refused {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
            let delay = outbound.lateness(&self.random) + inbound.lateness(&self.random);
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
        }
        let inner = connect.await?;
        let ends = Ends { faults, me, peer, random: self.random.clone() };
        Ok(FaultyStream::between(inner, ends))
    }
}

/// A listener. Its connections have no rules here, because the other side applies them.
#[derive(Debug)]
pub struct FaultyListener<L, C> {
    inner: L,
    _random: std::marker::PhantomData<C>,
}

impl<L, C> Listener for FaultyListener<L, C>
where
    L: Listener,
    L::Stream: Send + 'static,
    C: Random,
{
    type Stream = FaultyStream<L::Stream, C>;

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }

    async fn accept(&self) -> io::Result<(Self::Stream, SocketAddr)> {
        let (inner, peer) = self.inner.accept().await?;
        Ok((FaultyStream::plain(inner), peer))
    }
}
