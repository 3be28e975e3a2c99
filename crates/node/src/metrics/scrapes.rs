//! Limits the cost of `/metrics`. The text is rendered outside of the threads that serve requests, for one caller at a
//! time, and at most once a second if it is long. A caller reuses the latest text if that names the same queues and was
//! begun after the caller arrived. So each caller gets current values, and concurrent callers usually share one
//! rendering.

use std::time::Duration;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep_until};
use zonemq_world::{AnyWorld, World};

use super::named_queues::NamedQueues;

/// The pause after rendering is this many times its duration, up to `MAX_PAUSE`. So short texts use 1 % of a processor.
const PAUSE_FACTOR: u32 = 100;
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// The maximum number of callers that wait for a text at the same time.
const MAX_WAITING: usize = 64;

/// Serializes and paces the rendering of `/metrics`, and shares each result among the callers that waited for it.
#[derive(Debug)]
pub(crate) struct ScrapeLimiter {
    waiting: Semaphore,
    last: Mutex<Last>,
}

#[derive(Debug, Default)]
struct Last {
    text: Option<Rendered>,
    /// The earliest time for the next rendering.
    next: Option<Instant>,
}

#[derive(Debug)]
struct Rendered {
    /// When rendering began.
    begun: Instant,
    named: NamedQueues,
    text: Bytes,
}

/// Why a request for the metrics has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ScrapeError {
    #[error(
        "{MAX_WAITING} callers are already waiting for the metrics of this node: retry in a second. --metrics-from \
         limits the callers"
    )]
    TooManyCallers,
    #[error("the metrics could not be rendered: see the log of this node")]
    Failed,
}

impl IntoResponse for ScrapeError {
    fn into_response(self) -> Response {
        let status = match self {
            ScrapeError::TooManyCallers => StatusCode::SERVICE_UNAVAILABLE,
            ScrapeError::Failed => StatusCode::INTERNAL_SERVER_ERROR,
        };
        (status, format!("{self}\n")).into_response()
    }
}

impl Default for ScrapeLimiter {
    fn default() -> ScrapeLimiter {
        ScrapeLimiter { waiting: Semaphore::new(MAX_WAITING), last: Mutex::default() }
    }
}

impl ScrapeLimiter {
    /// Returns a text for `named` whose rendering began after this call, either a shared one or a new one from `make`.
    pub(super) async fn render(
        &self,
        world: &AnyWorld,
        named: NamedQueues,
        make: impl FnOnce(&NamedQueues) -> String + Send + 'static,
    ) -> Result<Bytes, ScrapeError> {
        let requested_at = Instant::now();
        let waiting = self.waiting.try_acquire();
        let _waiting = waiting.map_err(|_| ScrapeError::TooManyCallers)?;
        let mut last = self.last.lock().await;
        if let Some(rendered) = &last.text
            && rendered.begun >= requested_at
            && rendered.named == named
        {
            return Ok(rendered.text.clone());
        }
        if let Some(next) = last.next {
            sleep_until(next).await;
        }
        let begun = Instant::now();
        // If this caller disconnects, the rendering still runs to its end, so set a pause for that case now.
        last.next = Some(begun + MAX_PAUSE);
        let rendered = world.compute(move || (make(&named), named)).await;
        let (text, named) = rendered.ok_or(ScrapeError::Failed)?;
        let text = Bytes::from(text);
        last.text = Some(Rendered { begun, named, text: text.clone() });
        last.next = Some(Instant::now() + MAX_PAUSE.min(begun.elapsed() * PAUSE_FACTOR));
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures_util::FutureExt;
    use futures_util::future::join_all;
    use zonemq_world::real::RealWorld;

    use super::*;

    /// Each text is its number.
    #[derive(Clone, Default)]
    struct Made(Arc<AtomicU32>);

    impl Made {
        async fn render(&self, limiter: &ScrapeLimiter) -> Result<Bytes, ScrapeError> {
            self.render_with(limiter, "").await
        }

        async fn render_with(&self, limiter: &ScrapeLimiter, query: &str) -> Result<Bytes, ScrapeError> {
            let count = self.0.clone();
            let number = move |_: &NamedQueues| count.fetch_add(1, Ordering::Relaxed).to_string();
            let named = NamedQueues::in_query(query).expect("valid");
            limiter.render(&AnyWorld::new(RealWorld::default()), named, number).await
        }
    }

    #[tokio::test]
    async fn scrapes_that_arrive_during_rendering_share_the_next_response() {
        let limiter = ScrapeLimiter::default();
        let made = Made::default();
        let all = join_all((0..MAX_WAITING).map(|_| made.render(&limiter))).await;
        // The first rendering may have begun before the others asked.
        for text in &all {
            assert!(text.as_ref().is_ok_and(|text| text == "0" || text == "1"), "{all:?}");
        }
        let later = made.render(&limiter).await;
        assert!(later.is_ok_and(|text| !all.contains(&Ok(text))), "a text of before");
    }

    #[tokio::test]
    async fn scrapes_for_different_queues_get_separate_responses() {
        let limiter = ScrapeLimiter::default();
        let made = Made::default();
        let queries = ["queue=a", "queue=b", "queue=a*"];
        let all = join_all(queries.map(|query| made.render_with(&limiter, query))).await;
        let texts: BTreeSet<Bytes> = all.into_iter().map(|text| text.expect("a text")).collect();
        assert_eq!(texts.len(), queries.len(), "{texts:?}");
    }

    #[tokio::test]
    async fn metrics_scrapes_above_the_limit_are_asked_to_retry() {
        let limiter = ScrapeLimiter::default();
        let made = Made::default();
        // While a text is rendered, no caller can finish and make room.
        let rendering = limiter.last.lock().await;
        let mut waiting: Vec<_> = (0..MAX_WAITING).map(|_| Box::pin(made.render(&limiter))).collect();
        assert!(waiting.iter_mut().all(|caller| caller.now_or_never().is_none()));
        assert_eq!(made.render(&limiter).now_or_never(), Some(Err(ScrapeError::TooManyCallers)));
        drop(rendering);
        assert!(join_all(waiting).await.iter().all(Result::is_ok));
    }
}
