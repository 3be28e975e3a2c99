//! Reports the SQS and SNS requests that pass a regional router to an observer, such as a tool that tests an application.
//! The observer can delay each request and each response, and can act before the client or the node learns of it.

use std::time::Duration;

use axum::http::{Request, StatusCode};
use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use zonemq_edge::emulator::forwarding::ServiceCall;

/// An event in the life of a request at the router.
#[derive(Debug)]
pub enum Traffic {
    /// A request has arrived, and waits at the gate.
    Began(Box<Request<Bytes>>, Gate),
    /// The response to a request waits at the gate, or its client has hung up.
    Ended(Box<Exchange>, Gate),
    /// A call of another service has been answered.
    OtherService(ServiceCall),
}

/// Holds a request or a response back until this value is dropped.
#[derive(Debug)]
pub struct Gate(oneshot::Sender<()>);

impl Gate {
    /// Answers a request with status 503, without passing it on. A response is delivered all the same.
    pub fn reject(self) {
        // An error means that the client has hung up.
        let _ = self.0.send(());
    }

    /// Resolves when nothing waits at the gate any more, because the client has hung up.
    pub async fn abandoned(&mut self) {
        self.0.closed().await;
    }
}

/// A request with its response.
#[derive(Debug)]
pub struct Exchange {
    /// The request as the client has sent it.
    pub request: Request<Bytes>,
    /// When the request had arrived completely.
    pub began: Instant,
    /// The time from `began` until the response, or until the client hung up.
    pub took: Duration,
    /// The status and the body; `None` if the client hung up before.
    pub response: Option<(StatusCode, Bytes)>,
}

/// A request that waits for its response. Dropping this guard reports that the client has hung up.
pub(crate) struct Pending {
    exchange: Option<Box<Exchange>>,
    traffic: mpsc::Sender<Traffic>,
    /// Whether the observer has [rejected](Gate::reject) the request.
    pub(crate) is_rejected: bool,
}

impl Pending {
    /// Reports that a request has arrived, and waits at its gate. Returns at once if the observer is gone.
    pub(crate) async fn begin(traffic: &mpsc::Sender<Traffic>, request: &Request<Bytes>) -> Pending {
        let (gate, rejected) = oneshot::channel();
        let exchange =
            Exchange { request: request.clone(), began: Instant::now(), took: Duration::ZERO, response: None };
        let _ = traffic.send(Traffic::Began(Box::new(request.clone()), Gate(gate))).await;
        let mut pending = Pending { exchange: Some(Box::new(exchange)), traffic: traffic.clone(), is_rejected: false };
        pending.is_rejected = rejected.await.is_ok();
        pending
    }

    fn take(&mut self, response: Option<(StatusCode, Bytes)>) -> Option<(Traffic, oneshot::Receiver<()>)> {
        let mut exchange = self.exchange.take()?;
        exchange.took = exchange.began.elapsed();
        exchange.response = response;
        let (gate, opened) = oneshot::channel();
        Some((Traffic::Ended(exchange, Gate(gate)), opened))
    }

    /// Reports the response, and waits at its gate.
    pub(crate) async fn end(mut self, status: StatusCode, body: Bytes) {
        let traffic = self.traffic.clone();
        if let Ok(permit) = traffic.reserve().await
            && let Some((ended, opened)) = self.take(Some((status, body)))
        {
            permit.send(ended);
            let _ = opened.await;
        }
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if let Some((ended, _)) = self.take(None) {
            let traffic = self.traffic.clone();
            if let Ok(runtime) = tokio::runtime::Handle::try_current() {
                runtime.spawn(async move { traffic.send(ended).await });
            }
        }
    }
}
