//! Clients that close their connection without waiting for the response.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::bodies;
use zonemq_tests::raw_http::{Api, FORM};
use zonemq_tests::wait::until;

const SEND: &str = "Action=SendMessage&MessageBody=unattended";

fn request(form: &str) -> String {
    format!(
        "POST /000000000000/orders HTTP/1.1\r\nhost: localhost\r\ncontent-type: {FORM}\r\ncontent-length: {}\r\n\r\n{form}",
        form.len()
    )
}

async fn write_send(address: SocketAddr) -> TcpStream {
    let mut connection = TcpStream::connect(address).await.expect("connected");
    let written = connection.write_all(request(SEND).as_bytes()).await;
    written.expect("written");
    connection
}

#[tokio::test(flavor = "multi_thread")]
async fn send_is_stored_after_an_orderly_close_at_a_node_and_at_the_router() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let orders = cluster.create_queue(1, "orders").await;
    for api in [cluster.api(1), cluster.regional()].map(Api::at) {
        // A busy machine can stall the server, which then drops some sends on purpose.
        until("20 sends in a row are stored", async || {
            let before = orders.counts().await.visible;
            for _ in 0..20 {
                api.send_truncated(request(SEND).as_bytes()).await;
            }
            orders.counts().await.visible >= before + 20
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn send_that_was_closed_or_reset_at_a_paused_node_is_dropped() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let orders = cluster.create_queue(1, "orders").await;
    cluster.fault("pause", "n1");
    let reset = write_send(cluster.api(1)).await;
    reset.set_zero_linger().expect("it is open");
    drop(reset);
    let mut closed = write_send(cluster.api(1)).await;
    closed.shutdown().await.expect("it is open");
    // The command gives up only after more time than a stall takes.
    assert!(cluster.status().leader().is_none());
    cluster.fault("resume", "n1");
    assert!(closed.read_u8().await.is_err(), "it has a response");
    orders.send("awaited").await;
    assert_eq!(bodies(&orders.receive().await), ["awaited"]);
}
