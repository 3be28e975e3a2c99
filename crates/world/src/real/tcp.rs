//! The real network.

use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket};

use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream, lookup_host};

use crate::{Address, Host, Listener, Network};

/// The number of connections that may wait to be accepted, as with `TcpListener::bind`.
const BACKLOG: u32 = 128;

/// TCP connections without Nagle's algorithm.
#[derive(Clone, Debug, Default)]
pub struct Tcp;

impl Network for Tcp {
    type Stream = TcpStream;
    type Listener = TcpListener;

    async fn bind(&self, address: SocketAddr) -> io::Result<TcpListener> {
        TcpListener::bind(address).await
    }

    fn bind_ipv6_only(&self, port: u16) -> io::Result<TcpListener> {
        let socket = TcpSocket::new_v6()?;
        SockRef::from(&socket).set_only_v6(true)?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
        socket.listen(BACKLOG)
    }

    async fn look_up(&self, address: &Address) -> io::Result<Vec<SocketAddr>> {
        Ok(match &address.host {
            Host::Ip(ip) => vec![SocketAddr::new(*ip, address.port)],
            Host::Name(name) => lookup_host((name.as_str(), address.port)).await?.collect(),
        })
    }

    fn source_address(&self, to: SocketAddr) -> Option<IpAddr> {
        let any: IpAddr = if to.is_ipv4() { [0_u8; 4].into() } else { [0_u8; 16].into() };
        // Connecting a UDP socket only chooses the route.
        let socket = UdpSocket::bind((any, 0)).ok()?;
        socket.connect(to).ok()?;
        Some(socket.local_addr().ok()?.ip())
    }

    async fn connect(&self, address: &Address) -> io::Result<TcpStream> {
        let stream = match &address.host {
            Host::Ip(ip) => TcpStream::connect((*ip, address.port)).await?,
            Host::Name(name) => TcpStream::connect((name.as_str(), address.port)).await?,
        };
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    async fn connect_abortive(&self, address: &Address) -> io::Result<TcpStream> {
        let stream = self.connect(address).await?;
        stream.set_zero_linger()?;
        Ok(stream)
    }
}

impl Listener for TcpListener {
    type Stream = TcpStream;

    fn local_addr(&self) -> io::Result<SocketAddr> {
        TcpListener::local_addr(self)
    }

    async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, peer) = TcpListener::accept(self).await?;
        // macOS refuses this if the peer has already reset the connection. That is no failure of the listener, and the
        // first read reports it.
        let _ = stream.set_nodelay(true);
        Ok((stream, peer))
    }
}
