//! Shows on a terminal how far a long run has come.
//!
//! The process has a simulated clock during a run, so a progress bar of indicatif would estimate and redraw by the wrong time.
//! This line reads the real clock, and uses neither threads nor random numbers, so a run is the same with and without it.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use zonemq_sim_determinism::wall_elapsed;

/// Shorter runs show no progress.
const SHOW_AFTER: Duration = Duration::from_secs(2);
const REDRAW_INTERVAL: Duration = Duration::from_millis(500);

/// A line on standard error, which is erased when it is dropped.
pub(crate) struct ProgressLine {
    /// The simulated time for which the clients work.
    length: Duration,
    /// `began` and `next_redraw` are times of the real clock.
    began: Duration,
    next_redraw: Duration,
    /// The length of the longest text so far, which the next one must cover.
    width: usize,
}

impl ProgressLine {
    /// `None` if standard error is not a terminal.
    pub(crate) fn on_terminal(length: Duration) -> Option<ProgressLine> {
        let began = wall_elapsed();
        io::stderr().is_terminal().then(|| ProgressLine { length, began, next_redraw: began + SHOW_AFTER, width: 0 })
    }

    /// Shows this time of the scenario, if a redraw is due.
    pub(crate) fn update(&mut self, simulated: Duration) {
        let now = wall_elapsed();
        if now >= self.next_redraw {
            self.next_redraw = now + REDRAW_INTERVAL;
            self.draw(&text(simulated, self.length, now.saturating_sub(self.began)));
        }
    }

    fn draw(&mut self, text: &str) {
        self.width = self.width.max(text.len());
        // A terminal that has gone away must not end the run.
        let _ = write!(io::stderr(), "\r{text:<0$}\r", self.width);
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        if self.width > 0 {
            self.draw("");
        }
    }
}

fn text(simulated: Duration, length: Duration, took: Duration) -> String {
    let done = simulated.as_secs();
    let total = length.as_secs();
    match length.checked_sub(simulated) {
        None => format!("simulated {done} s: draining the queues, and judging the run"),
        Some(_) if done == 0 => format!("simulated 0 of {total} s"),
        Some(rest) => {
            let left = (took.as_secs_f64() * rest.div_duration_f64(simulated)).ceil();
            format!("simulated {done} of {total} s, about {left} s left")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_estimates_the_real_time_that_is_left() {
        let seconds = Duration::from_secs;
        let at = |simulated| text(seconds(simulated), seconds(3_600), seconds(10));
        assert_eq!(at(0), "simulated 0 of 3600 s");
        assert_eq!(at(900), "simulated 900 of 3600 s, about 30 s left");
        assert!(at(3_601).contains("draining the queues"));
    }
}
