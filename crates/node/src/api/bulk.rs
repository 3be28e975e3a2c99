//! Runs many requests of the node itself concurrently, so that they share log entries and their syncs.

use futures_util::{StreamExt, TryStreamExt, stream};

/// With this many open requests, the cost of an entry no longer matters, and clients' requests still get their turn.
const CONCURRENT: usize = 256;

/// Runs the requests, and returns their results in order, or the first error in that order.
pub(crate) async fn run_all<T, E>(
    requests: Vec<impl Future<Output = Result<T, E>>>,
) -> Result<Vec<T>, E> {
    stream::iter(requests)
        .buffered(CONCURRENT)
        .try_collect()
        .await
}
