//! Runs many requests of the node itself concurrently, so that they share log entries and their syncs.

use futures_util::{StreamExt, TryStreamExt, stream};

/// The most requests that are open at once: enough to share the cost of a log entry, and few enough that clients get a turn.
const CONCURRENT: usize = 256;

/// Runs the requests, and returns their results in order, or the first error in that order.
pub(crate) async fn run_all<T, E>(requests: Vec<impl Future<Output = Result<T, E>>>) -> Result<Vec<T>, E> {
    stream::iter(requests).buffered(CONCURRENT).try_collect().await
}
