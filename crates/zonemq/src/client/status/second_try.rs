//! Tells slow nodes from dead ones, before a command advises anything about them.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{ClusterStatus, ask_all};
use crate::client::view::{Process, View, ViewedNode};

/// The time that a node gets for its second try.
pub(crate) const SECOND_TIMEOUT: Duration = Duration::from_secs(3);

/// Like [`ask_all`], with a second try if a node that may run has not answered. That is useless for the nodes that are
/// known to be `paused`.
pub(crate) async fn ask_patiently(view: &View, paused: &[u64]) -> anyhow::Result<ClusterStatus> {
    let status = ask_all(view).await?;
    if silent(view, &status).all(|node| node.process == Process::Ended || paused.contains(&node.id)) {
        return Ok(status);
    }
    let mut patient = view.clone();
    patient.client = view.client.with_timeout(SECOND_TIMEOUT);
    let remote = silent(view, &status).filter(|node| node.process == Process::Unknown);
    // All nodes are asked again, because a diagnosis needs statuses of the same moment.
    let (second, stalled) =
        tokio::join!(ask_all(&patient), join_all(remote.map(async |it| is_stalled(it).await.then_some(it.id))));
    let mut second = second?;
    let mut running = BTreeSet::new();
    for node in second.nodes.iter_mut().filter(|it| it.role.is_none() && stalled.contains(&Some(it.id))) {
        node.alive = true;
        running.insert(node.id);
    }
    second.diagnosis.note_running(running);
    Ok(second)
}

/// Whether a node accepts a connection, and then ignores a request. The kernel accepts it for a stalled process. In front
/// of a dead one, a proxy closes the connection, and another program at its address answers.
async fn is_stalled(node: &ViewedNode) -> bool {
    let Ok(Ok(mut connection)) = timeout(SECOND_TIMEOUT / 3, TcpStream::connect(&node.api)).await else {
        return false;
    };
    let exchange = async {
        connection.write_all(b"GET /health/live HTTP/1.0\r\n\r\n").await?;
        connection.read_u8().await
    };
    timeout(SECOND_TIMEOUT * 2 / 3, exchange).await.is_err()
}

fn silent<'v>(view: &'v View, status: &ClusterStatus) -> impl Iterator<Item = &'v ViewedNode> {
    let nodes = view.nodes.iter().zip(&status.nodes);
    nodes.filter(|(_, reported)| reported.role.is_none()).map(|(node, _)| node)
}
