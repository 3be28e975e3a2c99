//! Limits the concurrent requests to one host of HTTP endpoints, whose capacity is unknown.
//!
//! The limit follows TCP's congestion control: slow start, then additive increase and multiplicative decrease (AIMD). It
//! starts at 10, and always stays between 10 and 100. It grows only through fast responses that arrive while it is used up:
//! by one for each such response until the first overload, and afterwards by one for each `limit` of them. An overload
//! halves the limit, but only once for all requests that were in progress together. For example, if 80 requests time out
//! together, the limit falls from 80 to 40, and 40 fast responses then raise it to 41.

use std::time::Duration;

/// The initial and the lowest limit. Every server is expected to handle this many concurrent requests.
const MIN_LIMIT: usize = 10;
const MAX_LIMIT: usize = 100;
/// Only responses faster than this raise the limit. A slower one may mean that the server handles requests one by one.
const FAST_RESPONSE: Duration = Duration::from_secs(5);

/// The server's load, as the outcome of a request indicates it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// The response came after this time.
    Answered(Duration),
    /// There was no response, or its status says that the server is overloaded.
    Overloaded,
}

/// The number of times that the limit has been halved. Each request remembers the round in which it began, and can halve
/// the limit only if that is still the current round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Round(u64);

#[derive(Debug)]
pub(super) struct ConcurrencyLimit {
    limit: usize,
    open: usize,
    /// The slow start threshold. Below it, each fast response raises the limit by one. From it on, `limit` responses do.
    slow_start_threshold: usize,
    /// The fast responses since the limit last changed.
    fast_responses: usize,
    round: Round,
}

impl Default for ConcurrencyLimit {
    fn default() -> ConcurrencyLimit {
        ConcurrencyLimit {
            limit: MIN_LIMIT,
            open: 0,
            slow_start_threshold: MAX_LIMIT,
            fast_responses: 0,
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
        debug_assert!(requests <= self.free(), "requests begin only within the limit");
        self.open += requests;
        self.round
    }

    pub(super) fn end(&mut self) {
        self.open -= 1;
    }

    /// Adjusts the limit by the outcome of a request that began in round `begun`. Call this before [`Self::end`].
    pub(super) fn learn(&mut self, load: Load, begun: Round) {
        debug_assert!(!self.is_idle(), "a request still counts as open while its outcome is recorded");
        match load {
            // While the limit is not used up, a fast response does not show that the server could handle more.
            Load::Answered(after) if after < FAST_RESPONSE && self.free() == 0 => self.grow(),
            Load::Overloaded if begun == self.round => {
                self.limit = (self.limit / 2).max(MIN_LIMIT);
                self.slow_start_threshold = self.limit;
                self.fast_responses = 0;
                self.round.0 += 1;
            }
            Load::Answered(_) | Load::Overloaded => {}
        }
        debug_assert!((MIN_LIMIT..=MAX_LIMIT).contains(&self.limit), "the limit stays within its bounds");
    }

    fn grow(&mut self) {
        self.fast_responses += 1;
        if self.limit < self.slow_start_threshold || self.fast_responses >= self.limit {
            self.limit = (self.limit + 1).min(MAX_LIMIT);
            self.fast_responses = 0;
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
