//! Tests clients that connect to the port for peers and send nothing.

use tokio::net::TcpStream;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_to_the_peer_port_cannot_lock_out_peers() {
    let (site, mut nodes) = Site::with_queue().await;
    assert_equal_state(&nodes).await;
    nodes.remove(&3).unwrap().stop().await;
    let mut silent = Vec::new();
    for _ in 0..5 * MAX_CONNECTIONS {
        for node in [1, 2] {
            silent.push(TcpStream::connect(site.addresses[&node]).await.unwrap());
        }
    }

    nodes.insert(3, site.start(3).await);
    for node in [1, 2] {
        let asked = nodes[&3].peers.inspect(node, GROUP, "hello".into());
        // Silent clients are disconnected after five seconds.
        let answer = timeout(Duration::from_secs(4), asked).await;
        assert_eq!(answer, Ok(Ok(format!("n{node}: hello").into())));
    }
    drop(silent);
    stop_all(nodes).await;
}
