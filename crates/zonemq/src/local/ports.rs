//! Checks that the ports of a cluster are free, and names the process that uses them otherwise.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use tokio::time::sleep;
use zonemq_admin::responses::Status;

use crate::failure::Failure;
use crate::files::lock::RELEASE_TIMEOUT;
use crate::http;
use crate::local::cluster::Cluster;

/// A node stops within a second or two after its folder was removed.
const NODE_STOP_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// On this machine, a connection is accepted or refused at once.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(100);

/// Fails if a server cannot have this address for itself.
pub(crate) fn check_free(address: SocketAddr) -> io::Result<()> {
    drop(TcpListener::bind(address)?);
    // With `SO_REUSEADDR`, macOS and BSD bind one address even if another server listens on all, and the reverse.
    if cfg!(not(target_os = "linux")) && accepts_connections(address) {
        return Err(io::ErrorKind::AddrInUse.into());
    }
    Ok(())
}

fn accepts_connections(mut address: SocketAddr) -> bool {
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok()
}

/// Waits for a short time while an address is in use, in case its server has just been killed.
pub(super) async fn wait_for_release(address: SocketAddr) {
    let deadline = Instant::now() + RELEASE_TIMEOUT;
    while check_free(address).is_err_and(|it| it.kind() == io::ErrorKind::AddrInUse) && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits until all ports of a cluster are free. It waits longer for zonemq nodes, which stop by themselves after their
/// folder was removed, than for a process that does not answer and may have been killed.
pub(crate) async fn are_free(cluster: &Cluster) -> Result<(), Failure> {
    let began = Instant::now();
    let deadline = began + NODE_STOP_TIMEOUT;
    let client = http::Client::default();
    let mut foreign_node = None;
    while let Some((address, purpose, error)) = first_used_port(cluster) {
        let answered = client.status(address).await.ok();
        let is_behind_router =
            |it: &&Status| it.api.parse::<SocketAddr>().is_ok_and(|api| api.port() != address.port());
        // A router also stops when the folder of its cluster was removed.
        if let Some(Status { api, .. }) = answered.as_ref().filter(is_behind_router)
            && Instant::now() > deadline
        {
            return Err(Failure::Usage(format!(
                "port {} is the regional address of the zonemq cluster at {api}: choose another --port, or start that \
                 cluster with another --regional-port",
                address.port()
            )));
        }
        foreign_node = answered.or(foreign_node);
        let may_be_released = foreign_node.is_some() || began.elapsed() < RELEASE_TIMEOUT;
        if !may_be_released || Instant::now() > deadline {
            return Err(refusal(address, purpose, &error, foreign_node.as_ref()));
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// The first port that is not free, and who connects to it.
fn first_used_port(cluster: &Cluster) -> Option<(SocketAddr, &'static str, io::Error)> {
    let nodes = cluster.nodes.iter();
    let mut addresses = nodes.flat_map(|node| {
        [(node.api, "for clients"), (node.peer, "for the other nodes, a hundred above the one for clients")]
    });
    addresses.find_map(|(address, purpose)| {
        let error = check_free(address).err()?;
        Some((address, purpose, error))
    })
}

fn refusal(address: SocketAddr, purpose: &str, error: &io::Error, foreign_node: Option<&Status>) -> Failure {
    let cause = foreign_node.map_or_else(
        || error.to_string(),
        |Status { id, pid, .. }| {
            format!(
                "n{id} of another zonemq cluster uses it, process {pid}: stop it with `zonemq down --data` and \
                 the folder of that cluster"
            )
        },
    );
    Failure::Usage(format!(
        "port {} of {}, {purpose}, cannot be used ({cause}): choose another one with --port",
        address.port(),
        address.ip()
    ))
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    #[test]
    fn listener_is_found_by_connecting_to_its_address_or_to_all_addresses() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address");
        assert!(accepts_connections(address));
        assert!(accepts_connections((Ipv4Addr::UNSPECIFIED, address.port()).into()));
        // This port is in use, but nothing listens on it.
        let client = TcpStream::connect(address).expect("a connection");
        assert!(!accepts_connections(client.local_addr().expect("an address")));
    }

    #[tokio::test]
    async fn port_in_use_is_awaited_until_it_is_released() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address");
        let mut waiting = pin!(wait_for_release(address));
        tokio::select! {
            biased;
            () = &mut waiting => panic!("the port is still in use"),
            () = std::future::ready(()) => drop(listener),
        }
        waiting.await;
        check_free(address).expect("it is free");
    }
}
