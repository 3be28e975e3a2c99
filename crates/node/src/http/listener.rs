//! Binds the ports of a node, while a previous process may still hold them.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use zonemq_world::{AnyListener, AnyNetwork, AnyStream, AnyWorld, Listener, Network, World};

use crate::errors::StartError;

/// How long to wait for a port that is in use. When a process is killed, the system frees its file locks some milliseconds
/// before its ports, or much earlier on a busy machine. So a restarted node can get the lock of its data folder while the
/// ports are still taken.
const MAX_WAIT: Duration = Duration::from_secs(2);
/// The pause between attempts to bind. The system has no notification for a port that becomes free.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Binds an address, and waits for a short time while it is in use.
pub(crate) async fn listen(
    world: &AnyWorld,
    address: SocketAddr,
) -> Result<AnyListener, StartError> {
    let deadline = Instant::now() + MAX_WAIT;
    loop {
        match world.network().bind(address).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && Instant::now() < deadline => {
                sleep(RETRY_PAUSE).await;
            }
            bound => return bound.map_err(|source| StartError::Listen { address, source }),
        }
    }
}

/// Listens on an address, and on its IPv6 counterpart for `localhost`.
pub(crate) struct LocalhostListener {
    listener: AnyListener,
    ipv6: Option<AnyListener>,
}

impl LocalhostListener {
    /// Wraps a listener. If it is bound to 127.0.0.1, also tries to bind `::1`, since some clients resolve `localhost` to
    /// that address and try no other.
    pub(crate) async fn of(listener: AnyListener, network: &AnyNetwork) -> LocalhostListener {
        let address = listener.local_addr();
        let ipv6 = match address {
            Ok(address) if address.ip() == Ipv4Addr::LOCALHOST => {
                let ipv6 = SocketAddr::from((Ipv6Addr::LOCALHOST, address.port()));
                network.bind(ipv6).await.ok()
            }
            _ => None,
        };
        LocalhostListener { listener, ipv6 }
    }
}

impl Listener for LocalhostListener {
    type Stream = AnyStream;

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    async fn accept(&self) -> io::Result<(AnyStream, SocketAddr)> {
        match &self.ipv6 {
            Some(ipv6) => tokio::select! {
                accepted = self.listener.accept() => accepted,
                accepted = ipv6.accept() => accepted,
            },
            None => self.listener.accept().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use zonemq_world::real::RealWorld;

    use super::*;

    async fn taken() -> (impl Listener, SocketAddr) {
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        let bound = RealWorld::new().network().bind(any).await;
        let holder = bound.expect("a free port");
        let address = holder.local_addr().expect("an address");
        (holder, address)
    }

    #[tokio::test(start_paused = true)]
    async fn binding_waits_for_a_port_of_a_terminating_process() {
        let (holder, address) = taken().await;
        let world = AnyWorld::new(RealWorld::new());
        let (listener, ()) = tokio::join!(listen(&world, address), async {
            sleep(MAX_WAIT / 2).await;
            drop(holder);
        });
        let listener = listener.expect("the port is free");
        assert_eq!(listener.local_addr().expect("an address"), address);
    }

    #[tokio::test(start_paused = true)]
    async fn a_port_in_use_is_reported_with_its_address() {
        let (_holder, address) = taken().await;
        let refused = listen(&AnyWorld::new(RealWorld::new()), address)
            .await
            .err();
        let why = refused.expect("it is taken").to_string();
        assert!(
            why.starts_with(&format!("cannot listen on {address}")),
            "{why}"
        );
    }
}
