//! `/console/events`: the view of the cluster as server-sent events, whenever it has changed.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use zonemq_edge::url_query::text_in;
use zonemq_node::Inspector;

use crate::viewers::{ClusterViews, Detail, MAX_VIEWERS, Viewer};

/// A viewer that reads nothing for this long is disconnected. Viewers get the current view only, never missed ones.
const SEND_TIMEOUT: Duration = Duration::from_secs(3);

/// `GET /console/events?detail=nodes`, `stage`, `log` or `queues`, which is the default.
pub(crate) async fn events(State((node, views)): State<(Inspector, Arc<ClusterViews>)>, uri: Uri) -> Response {
    let detail = text_in(&uri, "detail");
    let detail = detail.map_or(Some(Detail::Queues), |name| Detail::named(&name));
    let Some(detail) = detail else {
        let sentence = "detail is one of nodes, stage, log and queues\n";
        return (StatusCode::BAD_REQUEST, sentence).into_response();
    };
    let Some(viewer) = views.of(detail).add_viewer() else {
        let sentence = format!("the limit of {MAX_VIEWERS} open consoles is reached: close one\n");
        return (StatusCode::SERVICE_UNAVAILABLE, sentence).into_response();
    };
    let (views, mut receiver) = mpsc::channel(1);
    tokio::spawn(stream_views(viewer, views, node.stopping()));
    let headers = [
        (header::CONTENT_TYPE, "text/event-stream"),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    // The body ends when its sender is dropped.
    let body = stream::poll_fn(move |context| receiver.poll_recv(context));
    (headers, Body::from_stream(body.map(Ok::<_, Infallible>))).into_response()
}

/// Forwards views until the viewer disconnects or is too slow, or the node stops.
async fn stream_views(mut viewer: Viewer, to: mpsc::Sender<Bytes>, mut stopping: watch::Receiver<bool>) {
    let forwarding = async {
        loop {
            let view = viewer.views.borrow_and_update().clone();
            if !view.is_empty() && !matches!(timeout(SEND_TIMEOUT, to.send(view)).await, Ok(Ok(()))) {
                return;
            }
            if viewer.views.changed().await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = forwarding => {}
        () = to.closed() => {}
        _ = stopping.wait_for(|stopping| *stopping) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::viewers::PublishedView;

    #[tokio::test(start_paused = true)]
    async fn console_client_that_stops_reading_events_is_disconnected() {
        let cluster_view = PublishedView::default();
        let (_stop, stopping) = watch::channel(false);
        let begin = || {
            let (to, receiver) = mpsc::channel(1);
            let viewer = cluster_view.add_viewer().unwrap();
            (tokio::spawn(stream_views(viewer, to, stopping.clone())), receiver)
        };
        let (slow, _not_taken) = begin();
        let (quick, mut receiver) = begin();
        for number in 1..=3_u8 {
            cluster_view.publish(Bytes::from(vec![number]));
            assert_eq!(receiver.recv().await, Some(Bytes::from(vec![number])));
        }
        slow.await.expect("it ends by itself");
        assert!(!quick.is_finished());
        drop(receiver);
        quick.await.expect("it ends when its viewer goes");
    }

    #[tokio::test]
    async fn console_clients_are_disconnected_when_the_node_stops() {
        let cluster_view = PublishedView::default();
        let (stop, stopping) = watch::channel(false);
        let (to, mut receiver) = mpsc::channel(1);
        let showing = tokio::spawn(stream_views(cluster_view.add_viewer().unwrap(), to, stopping));
        stop.send_replace(true);
        assert_eq!(receiver.recv().await, None);
        showing.await.unwrap();
    }
}
