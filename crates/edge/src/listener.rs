//! Binds the ports of a server, while a previous process may still hold them.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use zonemq_world::{Address, AnyListener, AnyNetwork, AnyStream, AnyWorld, Listener, Network, World};

/// How long to wait for a port that is in use. When a process is killed, the system frees its file locks some milliseconds
/// before its ports, or much earlier on a busy machine. So a restarted node can get the lock of its data folder while the
/// ports are still taken.
const MAX_WAIT: Duration = Duration::from_secs(2);
/// The pause between attempts to bind. The system has no notification for a port that becomes free.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// The first and the longest pause between two checks whether a name has an IPv6 address.
const LOOKUP_PAUSES: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(5)];

/// An address is in use, or does not belong to this machine.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address}: {error}")]
pub struct ListenError {
    /// The address.
    pub address: SocketAddr,
    /// The error of the operating system.
    pub error: io::Error,
}

/// Binds an address, and waits for a short time while it is in use.
pub async fn listen(world: &AnyWorld, address: SocketAddr) -> Result<AnyListener, ListenError> {
    let deadline = Instant::now() + MAX_WAIT;
    loop {
        match world.network().bind(address).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && Instant::now() < deadline => {
                sleep(RETRY_PAUSE).await;
            }
            bound => return bound.map_err(|error| ListenError { address, error }),
        }
    }
}

/// Listens on an address, and on its IPv6 counterpart for `localhost`.
pub struct LocalhostListener {
    listener: AnyListener,
    ipv6: Option<AnyListener>,
}

impl LocalhostListener {
    /// Wraps a listener. If it is bound to 127.0.0.1, also tries to bind `::1`, since some clients resolve `localhost` to
    /// that address and try no other.
    pub async fn of(listener: AnyListener, network: &AnyNetwork) -> LocalhostListener {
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

/// Listens on all IPv4 addresses, and also on all IPv6 addresses once a given host name resolves to an IPv6 address.
/// Listening on IPv6 from the start could expose a node that only a firewall for IPv4 protects. The name may not
/// resolve until the node runs, as in Kubernetes.
pub struct NamedListener {
    ipv4: AnyListener,
    ipv6: watch::Receiver<Option<Arc<AnyListener>>>,
    _lookup: JoinSet<()>,
}

impl NamedListener {
    /// Wraps a listener on all IPv4 addresses, and begins to look up `name`.
    pub fn of(ipv4: AnyListener, name: Address, network: &AnyNetwork) -> NamedListener {
        let (bound, ipv6) = watch::channel(None);
        let network = network.clone();
        let mut lookup = JoinSet::new();
        lookup.spawn(async move {
            bound.send_replace(Some(Arc::new(bind_ipv6_for(&name, &network).await)));
        });
        NamedListener { ipv4, ipv6, _lookup: lookup }
    }

    async fn accept_ipv6(&self) -> io::Result<(AnyStream, SocketAddr)> {
        let mut ipv6 = self.ipv6.clone();
        let bound = ipv6.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        match bound {
            Some(listener) => listener.accept().await,
            None => std::future::pending().await,
        }
    }
}

impl Listener for NamedListener {
    type Stream = AnyStream;

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.ipv4.local_addr()
    }

    async fn accept(&self) -> io::Result<(AnyStream, SocketAddr)> {
        tokio::select! {
            accepted = self.ipv4.accept() => accepted,
            accepted = self.accept_ipv6() => accepted,
        }
    }
}

/// Waits until the name has an IPv6 address, and its port can be bound.
async fn bind_ipv6_for(name: &Address, network: &AnyNetwork) -> AnyListener {
    let mut pause = LOOKUP_PAUSES[0];
    let mut has_warned = false;
    loop {
        let found = network.look_up(name).await.unwrap_or_default();
        if found.iter().any(SocketAddr::is_ipv6) {
            match network.bind_ipv6_only(name.port) {
                Ok(listener) => return listener,
                Err(error) if !std::mem::replace(&mut has_warned, true) => {
                    tracing::warn!(%name, %error, "this node has an IPv6 address, but cannot listen on it");
                }
                Err(_) => {}
            }
        }
        sleep(pause).await;
        pause = LOOKUP_PAUSES[1].min(pause * 2);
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
        let refused = listen(&AnyWorld::new(RealWorld::new()), address).await.err();
        let why = refused.expect("it is taken").to_string();
        assert!(why.starts_with(&format!("cannot listen on {address}")), "{why}");
    }
}
