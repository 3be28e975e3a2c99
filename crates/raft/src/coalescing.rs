//! Waits for requests that arrive at the same moment, so that they are handled together, which costs far less than
//! handling them one by one.
//!
//! There is no timer. Instead the task yields, so that everything else that is ready runs first, sockets included. When
//! several polls in a row find nothing new, it stops waiting.

use tokio::task::yield_now;

/// Waiting ends after this many polls in a row that found nothing. One is not enough: a client whose response is being
/// sent needs a few polls until its next request arrives.
const QUIET_POLLS: u32 = 4;
/// The most polls before waiting ends, however much keeps arriving.
const MAX_POLLS: u32 = 50;

/// The result of one poll: whether it has added requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Added {
    Some,
    Nothing,
    /// There is no room for more.
    Full,
}

/// Polls until nothing new arrives or there is no more room, at most [`MAX_POLLS`] times. If no other task is ready,
/// that takes only a few yields.
pub(crate) async fn coalesce(mut poll: impl FnMut() -> Added) {
    let mut quiet = 0;
    for _ in 0..MAX_POLLS {
        yield_now().await;
        match poll() {
            Added::Some => quiet = 0,
            Added::Nothing => quiet += 1,
            Added::Full => return,
        }
        if quiet == QUIET_POLLS {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of polls if they find `seen`, and nothing after that.
    async fn count_polls(seen: &[Added]) -> usize {
        let mut count_polls = 0;
        coalesce(|| {
            let found = seen.get(count_polls).copied().unwrap_or(Added::Nothing);
            count_polls += 1;
            found
        })
        .await;
        count_polls
    }

    #[tokio::test]
    async fn coalescing_ends_after_a_few_polls_without_new_requests() {
        assert_eq!(count_polls(&[]).await, 4);
        let some = [Added::Nothing, Added::Nothing, Added::Nothing, Added::Some];
        assert_eq!(count_polls(&some).await, 8);
    }

    #[tokio::test]
    async fn coalescing_ends_when_the_batch_is_full_or_after_50_polls() {
        assert_eq!(count_polls(&[Added::Some, Added::Full]).await, 2);
        assert_eq!(count_polls(&[Added::Some; 1000]).await, 50);
    }

    #[tokio::test]
    async fn other_tasks_run_while_requests_are_coalesced() {
        let (ask, mut asked) = tokio::sync::mpsc::channel(8);
        for _ in 0..8 {
            let ask = ask.clone();
            tokio::spawn(async move { ask.send(()).await });
        }
        let mut arrived = Vec::new();
        coalesce(|| {
            let mut now = 0;
            while asked.try_recv().is_ok() {
                now += 1;
            }
            arrived.push(now);
            if now == 0 { Added::Nothing } else { Added::Some }
        })
        .await;
        assert_eq!(arrived, [8, 0, 0, 0, 0]);
    }
}
