//! A TCP load balancer, which lets clients continue while a node is down.

use std::io;
use std::net::SocketAddr;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Passes each connection to the next node that accepts it, until it is dropped.
#[derive(Debug)]
pub struct Balancer {
    pub address: SocketAddr,
    _serving: JoinSet<()>,
}

impl Balancer {
    /// Listens on a free port of this machine.
    pub async fn start(nodes: Vec<SocketAddr>) -> io::Result<Balancer> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let address = listener.local_addr()?;
        let mut serving = JoinSet::new();
        serving.spawn(async move {
            let mut turn = 0;
            let mut connections = JoinSet::new();
            while let Ok((mut client, _)) = listener.accept().await {
                let mut nodes = nodes.clone();
                nodes.rotate_left(turn);
                turn = (turn + 1) % nodes.len();
                connections.spawn(async move {
                    for node in nodes {
                        if let Ok(mut taken) = TcpStream::connect(node).await {
                            // If either side closes the connection, the other side is closed too.
                            let _ = copy_bidirectional(&mut client, &mut taken).await;
                            return;
                        }
                    }
                });
                while connections.try_join_next().is_some() {}
            }
        });
        Ok(Balancer { address, _serving: serving })
    }
}
