//! One attempt of a regional router to get a response from a node: on the node's link, or on an HTTP connection.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{CONTENT_LENGTH, EXPECT};
use axum::http::{Method, Request, Response, Version};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use http_body_util::Full;
use hyper::body::{Body as _, Incoming};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use zonemq_edge::body_memory::{Reservation, SMALL_BYTES};
use zonemq_edge::client::Connection;
use zonemq_keys::RouterKey;

use crate::caller::Caller;
use crate::link::client::{LargeBody, Link, LinkBody, NoResponse};
use crate::monitor::Choice;
use crate::ranking::Reach;
use crate::response_memory::{ResponseMemory, Room, WINDOW_BYTES};
use crate::upstream::Upstream;

/// After the start, requests wait up to this long for the first node to answer its probe.
const FIRST_PROBE_WAIT: Duration = Duration::from_secs(2);
/// How long a request whose lease has ended still waits for a reply that may be on its way.
const LAST_REPLY_WAIT: Duration = Duration::from_millis(500);

/// The router's access to the nodes.
pub(crate) struct Nodes {
    pub(crate) started: Instant,
    pub(crate) keys: Arc<[RouterKey]>,
    pub(crate) choice: watch::Receiver<Choice>,
    pub(crate) responses: ResponseMemory,
}

/// The connection on which a request travels to its node: the shared link, or an HTTP connection of its own.
pub(crate) enum NodeConnection {
    Link(Arc<Link>),
    /// Boxed, so that the future of a request on a link stays small.
    Http(Box<Connection>),
}

/// The body of a node's response.
pub(crate) enum Content {
    /// A body that was read completely before it is passed on. If the node fails, the client gets 503 and not half a
    /// response.
    Whole(Bytes),
    /// A body that does not fit into the memory, or whose length is unknown, such as the event stream of the console.
    Stream(Body),
}

impl Content {
    /// Creates a streamed body, which keeps its reservation until the client has received all parts.
    fn streamed(
        parts: impl Stream<Item = io::Result<Bytes>> + Send + 'static,
        reserved: Option<Reservation>,
    ) -> Content {
        Content::Stream(Body::from_stream(parts.map(move |part| {
            // The closure owns the reservation, and lives as long as the body.
            let _ = &reserved;
            part
        })))
    }
}

impl Nodes {
    /// Returns a connection to the best node that can be reached. If the request has just failed at a node (`failed`),
    /// that node is tried last, since its next probe may be 0.1 s away. The error is a message for the client.
    pub(crate) async fn connect(
        &self,
        needed: Reach,
        may_use_link: bool,
        failed: Option<&Arc<Upstream>>,
    ) -> Result<(Arc<Upstream>, NodeConnection), String> {
        if may_use_link
            && failed.is_none()
            && let Some(best) = self.choice.borrow().nodes.first()
            && let Some(link) = best.link()
        {
            return Ok((best.clone(), NodeConnection::Link(link)));
        }
        Box::pin(self.search(needed, may_use_link, failed)).await
    }

    /// Tries the nodes in turn. If the best node is near its connection limit, nodes with room come first, since a request
    /// would have to wait there.
    async fn search(
        &self,
        needed: Reach,
        may_use_link: bool,
        failed: Option<&Arc<Upstream>>,
    ) -> Result<(Arc<Upstream>, NodeConnection), String> {
        if self.choice.borrow().nodes.is_empty() {
            let mut choice = self.choice.clone();
            let has_nodes = choice.wait_for(|it| !it.nodes.is_empty());
            let _ = timeout_at(self.started + FIRST_PROBE_WAIT, has_nodes).await;
        }
        let mut nodes = self.choice.borrow().nodes.clone();
        if nodes.first().is_some_and(|it| !it.has_room()) {
            nodes.sort_by_cached_key(|it| !it.has_room());
        }
        if let Some(failed) = failed {
            nodes.sort_by_key(|it| Arc::ptr_eq(it, failed));
        }
        for node in nodes {
            if let Some(link) = node.link().filter(|_| may_use_link) {
                return Ok((node, NodeConnection::Link(link)));
            }
            let connection = tokio::select! {
                biased;
                () = node.until_left(needed) => continue,
                connection = node.connection() => connection,
            };
            if let Ok(connection) = connection {
                return Ok((node, NodeConnection::Http(Box::new(connection))));
            }
        }
        Err(format!(
            "No node can be reached ({}). The request had no effect; it may be sent again.",
            self.choice.borrow().problems
        ))
    }

    /// Sends the request to one node. After an error, the router abandons the request at that node, and its lease is no
    /// longer renewed.
    pub(crate) async fn attempt(
        &self,
        node: &Arc<Upstream>,
        node_connection: NodeConnection,
        request: &Request<Bytes>,
        caller: Caller,
        needed: Reach,
    ) -> Result<Response<Content>, NoResponse> {
        match node_connection {
            NodeConnection::Link(link) => {
                debug_assert_eq!(request.method(), Method::POST, "a frame has no method, so the node assumes POST");
                let (head, body) = link.exchange(request, &caller).await?.into_parts();
                match body {
                    LinkBody::Small(body) => Ok(Response::from_parts(head, Content::Whole(body))),
                    LinkBody::Large(body) => Box::pin(self.pull(Response::from_parts(head, body))).await,
                }
            }
            NodeConnection::Http(connection) => {
                let response = self.over_http(node, *connection, request, caller, needed);
                Box::pin(response).await
            }
        }
    }

    /// Fetches a large body over its link.
    async fn pull(&self, response: Response<LargeBody>) -> Result<Response<Content>, NoResponse> {
        let (mut head, body) = response.into_parts();
        let length = body.length();
        let room = self.responses.room_for(length as u64).await;
        let content = match room.ok_or(NoResponse::NoMemory)? {
            Room::Whole(reserved) => Content::Whole(reserved.keep_with(body.whole().await?)),
            Room::Window(reserved) => {
                head.headers.insert(CONTENT_LENGTH, length.into());
                let parts = stream::unfold(body, async |mut body| {
                    let part = body.next_part(WINDOW_BYTES).await?;
                    Some((part.map_err(|_| io::Error::other("the node has failed")), body))
                });
                Content::streamed(parts, Some(reserved))
            }
        };
        Ok(Response::from_parts(head, content))
    }

    async fn over_http(
        &self,
        node: &Arc<Upstream>,
        connection: Connection,
        request: &Request<Bytes>,
        caller: Caller,
        needed: Reach,
    ) -> Result<Response<Content>, NoResponse> {
        let mut request = request.clone().map(Full::new);
        // The router has the whole body already, so the node need not send `100 Continue`.
        request.headers_mut().remove(EXPECT);
        caller.add_to(&mut request, self.keys.get(node.key()));
        let lease = caller.grant.map(|it| it.lease);
        let lease_ended = async {
            node.until_lease_ends(caller.identity.and(lease)?).await;
            Box::pin(sleep(LAST_REPLY_WAIT)).await;
            Some("another request there has failed".to_owned())
        };
        let result = tokio::select! {
            biased;
            result = exchange(node, connection, request, needed, &self.responses) => result,
            () = node.until_left(needed) => Err(NoResponse::Failed("it is paused, or cut off".to_owned())),
            Some(why) = lease_ended => Err(NoResponse::Failed(why)),
        };
        if let (Err(NoResponse::Failed(_)), Some(lease)) = (&result, lease) {
            node.end_lease(lease);
        }
        result
    }
}

/// Sends a request on a connection, and reads the response. If this future or a streamed response is dropped, the
/// connection is reset, so the node sees that its client has hung up.
async fn exchange(
    node: &Arc<Upstream>,
    mut connection: Connection,
    request: Request<Full<Bytes>>,
    needed: Reach,
    memory: &ResponseMemory,
) -> Result<Response<Content>, NoResponse> {
    let response = connection.send(request).await;
    let (head, body) = response.map_err(NoResponse::Failed)?.into_parts();
    let Some(length) = body.size_hint().exact() else {
        let parts = parts_of(node.clone(), connection, body, needed);
        return Ok(Response::from_parts(head, Content::streamed(parts, None)));
    };
    let reserved = match length {
        ..=SMALL_BYTES => None,
        _ => match Box::pin(memory.room_for(length)).await {
            Some(Room::Whole(reserved)) => Some(reserved),
            Some(Room::Window(reserved)) => {
                debug_assert!(!memory.is_observed, "an observer of the traffic gets each body of known length whole");
                let parts = parts_of(node.clone(), connection, body, needed);
                let content = Content::streamed(parts, Some(reserved));
                return Ok(Response::from_parts(head, content));
            }
            None => return Err(NoResponse::NoMemory),
        },
    };
    let length = usize::try_from(length).unwrap_or(usize::MAX);
    let whole = connection.read(body, length).await;
    let whole = whole.map_err(NoResponse::Failed)?;
    // After an HTTP/1.0 response, hyper would send all later requests on this connection as HTTP/1.0, so it is not
    // reused.
    if head.version != Version::HTTP_10 {
        node.keep(connection);
    }
    let whole = match reserved {
        Some(reserved) => reserved.keep_with(whole),
        None => whole,
    };
    Ok(Response::from_parts(head, Content::Whole(whole)))
}

/// The parts of a body, which are read from the connection as they are asked for.
fn parts_of(
    node: Arc<Upstream>,
    connection: Connection,
    body: Incoming,
    needed: Reach,
) -> impl Stream<Item = io::Result<Bytes>> {
    let state = (node, connection, body);
    stream::unfold(state, move |(node, mut connection, mut body)| async move {
        let part = tokio::select! {
            part = connection.read_part(&mut body) => part?,
            () = node.until_left(needed) => Err("the node does not respond".to_owned()),
        };
        Some((part.map_err(io::Error::other), (node, connection, body)))
    })
}
