//! Limits concurrent requests to one HTTP endpoint. Like TCP's congestion control, the limit grows while responses are
//! fast, and is halved when the server is overloaded.

use std::time::Duration;

/// Every server is expected to handle this many.
const MIN_LIMIT: usize = 10;
const MAX_LIMIT: usize = 100;
/// Slower responses do not raise the limit: the server may handle requests one by one.
const FAST_RESPONSE: Duration = Duration::from_secs(5);

/// What the outcome of a request says about the server's load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// The response came after this time.
    Answered(Duration),
    /// There was no response, or the server rejected the request.
    Overloaded,
}

/// Identifies requests by the last reduction: those that began before it do not reduce the limit again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Round(u64);

#[derive(Debug)]
pub(super) struct ConcurrencyLimit {
    limit: usize,
    open: usize,
    /// Above this, the limit grows by one for each `limit` responses; below, for each response.
    slow_growth_from: usize,
    answers: usize,
    round: Round,
}

impl Default for ConcurrencyLimit {
    fn default() -> ConcurrencyLimit {
        ConcurrencyLimit {
            limit: MIN_LIMIT,
            open: 0,
            slow_growth_from: MAX_LIMIT,
            answers: 0,
            round: Round(0),
        }
    }
}

impl ConcurrencyLimit {
    /// How many more requests are allowed.
    pub(super) fn free(&self) -> usize {
        self.limit.saturating_sub(self.open)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.open == 0
    }

    pub(super) fn begin(&mut self, requests: usize) -> Round {
        self.open += requests;
        self.round
    }

    pub(super) fn end(&mut self) {
        self.open -= 1;
    }

    /// Adjusts the limit by a request that is still counted as open.
    pub(super) fn learn(&mut self, load: Load, begun: Round) {
        match load {
            // Below the limit, fast responses say nothing about more requests.
            Load::Answered(after) if after < FAST_RESPONSE && self.free() == 0 => self.grow(),
            Load::Overloaded if begun == self.round => {
                self.limit = (self.limit / 2).max(MIN_LIMIT);
                self.slow_growth_from = self.limit;
                self.answers = 0;
                self.round.0 += 1;
            }
            Load::Answered(_) | Load::Overloaded => {}
        }
    }

    fn grow(&mut self) {
        self.answers += 1;
        if self.limit < self.slow_growth_from || self.answers >= self.limit {
            self.limit = (self.limit + 1).min(MAX_LIMIT);
            self.answers = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAST_LOAD: Load = Load::Answered(Duration::from_millis(500));

    /// Ends all open requests and begins as many as allowed; returns how many.
    fn next_round(limiter: &mut ConcurrencyLimit, begun: &mut Round, load: Load) -> usize {
        let ended = limiter.open;
        for _ in 0..ended {
            limiter.learn(load, *begun);
            limiter.end();
            if load != Load::Overloaded {
                let more = limiter.free();
                *begun = limiter.begin(more);
            }
        }
        let more = limiter.free();
        *begun = limiter.begin(more);
        limiter.open
    }

    #[test]
    fn webhook_concurrency_grows_while_responses_are_fast() {
        let mut limiter = ConcurrencyLimit::default();
        let first = limiter.free();
        let mut begun = limiter.begin(first);
        let rounds = [(); 5].map(|()| next_round(&mut limiter, &mut begun, FAST_LOAD));
        assert_eq!((first, rounds), (10, [20, 40, 80, 100, 100]));
        // Once for all requests in progress.
        assert_eq!(next_round(&mut limiter, &mut begun, Load::Overloaded), 50);
        assert_eq!(next_round(&mut limiter, &mut begun, FAST_LOAD), 51);
        for _ in 0..5 {
            next_round(&mut limiter, &mut begun, Load::Overloaded);
        }
        assert_eq!(limiter.open, 10);
    }

    #[test]
    fn webhook_concurrency_does_not_grow_for_slow_or_idle_endpoints() {
        let mut limiter = ConcurrencyLimit::default();
        let mut begun = limiter.begin(10);
        let slow = Load::Answered(FAST_RESPONSE);
        assert_eq!(next_round(&mut limiter, &mut begun, slow), 10);
        for _ in 0..5 {
            limiter.end();
        }
        for _ in 0..20 {
            limiter.learn(FAST_LOAD, begun);
        }
        assert_eq!(limiter.free(), 5);
    }
}
