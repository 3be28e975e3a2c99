//! Responds on the API port while the node reads its stored data, which can take minutes. `/health` and `/health/live` get
//! their response at once, so that no supervisor restarts the node. All other requests wait until it has started.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use axum::http::{Request, StatusCode};
use axum::response::IntoResponse;
use futures_util::future::Either;
use hyper::body::Incoming;
use tokio::sync::watch;
use zonemq_edge::early_close::CloseGuard;

use crate::api::handler::ApiResponse;
use crate::endpoints::Endpoints;
use crate::status::health;

/// The endpoints of a node that may not have started yet.
pub(crate) struct StartupGate {
    endpoints: OnceLock<Arc<Endpoints>>,
    /// A channel that closes when the start has succeeded or failed.
    starting: watch::Receiver<()>,
}

/// A start in progress. If it is dropped, the start has failed, and waiting requests are rejected.
pub(crate) struct Startup {
    gate: Arc<StartupGate>,
    _starting: watch::Sender<()>,
}

impl Startup {
    pub(crate) fn begin() -> (Startup, Arc<StartupGate>) {
        let (sender, starting) = watch::channel(());
        let gate = Arc::new(StartupGate { endpoints: OnceLock::new(), starting });
        let startup = Startup { gate: gate.clone(), _starting: sender };
        (startup, gate)
    }

    /// Passes the waiting requests and all later ones to these endpoints.
    pub(crate) fn finish(self, endpoints: Arc<Endpoints>) {
        self.gate.endpoints.get_or_init(|| endpoints);
    }
}

impl StartupGate {
    /// Passes a request to the node's endpoints. During the start, answers health checks, and lets other requests wait.
    pub(crate) fn answer(
        self: &Arc<Self>,
        caller: SocketAddr,
        request: Request<Incoming>,
        guard: CloseGuard,
    ) -> impl Future<Output = ApiResponse> + use<> {
        match self.endpoints.get() {
            Some(endpoints) => Either::Left(endpoints.clone().answer(caller, request, guard)),
            // Boxed, so that it does not enlarge the future of every later request.
            None => Either::Right(Box::pin(self.clone().answer_early(caller, request, guard))),
        }
    }

    async fn answer_early(
        self: Arc<Self>,
        caller: SocketAddr,
        request: Request<Incoming>,
        guard: CloseGuard,
    ) -> ApiResponse {
        let unavailable = |reason| (StatusCode::SERVICE_UNAVAILABLE, reason).into_response();
        let response = match request.uri().path() {
            "/health/live" => health::live().await.into_response(),
            "/health" => unavailable("this node is reading its stored data\n"),
            _ => {
                // No value is ever sent, so this wait ends when the channel closes at the end of the start.
                let _ = self.starting.clone().changed().await;
                match self.endpoints.get() {
                    Some(endpoints) => {
                        return endpoints.clone().answer(caller, request, guard).await;
                    }
                    None => unavailable("this node cannot start: see its log\n"),
                }
            }
        };
        response.map(http_body_util::Either::Right)
    }
}
