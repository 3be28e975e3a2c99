//! Reports the SQS and SNS requests that pass a regional router to an observer, such as a tool that tests an application.

use std::time::Duration;

use axum::http::header::USER_AGENT;
use axum::http::{HeaderValue, Request, StatusCode};
use bytes::Bytes;
use tokio::sync::mpsc;
use tokio::time::Instant;
use zonemq_edge::emulator::forwarding::ServiceCall;
use zonemq_sqs::shared::signed_service;

/// An event in the life of a request at the router.
#[derive(Debug)]
pub enum Traffic {
    /// A request has arrived that is not for STS.
    Began {
        /// The request's `User-Agent` header.
        user_agent: Option<HeaderValue>,
    },
    /// A request has been answered, or its client has hung up.
    Ended(Box<Exchange>),
    /// A call of another service has been answered.
    OtherService(ServiceCall),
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
}

impl Pending {
    /// Reports that a request has arrived. Waits while the channel is full, and does nothing if its receiver is gone.
    pub(crate) async fn begin(traffic: &mpsc::Sender<Traffic>, request: &Request<Bytes>) -> Pending {
        // Tools such as the CDK ask for their identity long before the application runs.
        if signed_service(request) != Some("sts") {
            let user_agent = request.headers().get(USER_AGENT).cloned();
            let _ = traffic.send(Traffic::Began { user_agent }).await;
        }
        let exchange =
            Exchange { request: request.clone(), began: Instant::now(), took: Duration::ZERO, response: None };
        Pending { exchange: Some(Box::new(exchange)), traffic: traffic.clone() }
    }

    fn take(&mut self, response: Option<(StatusCode, Bytes)>) -> Option<Traffic> {
        let mut exchange = self.exchange.take()?;
        exchange.took = exchange.began.elapsed();
        exchange.response = response;
        Some(Traffic::Ended(exchange))
    }

    pub(crate) async fn end(mut self, status: StatusCode, body: Bytes) {
        let traffic = self.traffic.clone();
        if let Ok(permit) = traffic.reserve().await
            && let Some(ended) = self.take(Some((status, body)))
        {
            permit.send(ended);
        }
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if let Some(ended) = self.take(None) {
            let traffic = self.traffic.clone();
            if let Ok(runtime) = tokio::runtime::Handle::try_current() {
                runtime.spawn(async move { traffic.send(ended).await });
            }
        }
    }
}
