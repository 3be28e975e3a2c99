//! Runs many requests of the node itself concurrently, so that they share log entries and their syncs.

use futures_util::{StreamExt, TryStreamExt, stream};

/// The maximum number of open requests. It is high enough to share the cost of a log entry, and low enough that the
/// requests of clients are not held up.
const MAX_CONCURRENT: usize = 256;

/// Runs the requests, and returns their results in order, or the first error in that order.
pub(crate) async fn run_all<T, E>(requests: Vec<impl Future<Output = Result<T, E>>>) -> Result<Vec<T>, E> {
    stream::iter(requests).buffered(MAX_CONCURRENT).try_collect().await
}
