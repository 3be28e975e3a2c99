//! Checks and lessons that follow a script: they run the simulation while they wait for something.

use std::time::Duration;

/// A simulation that is advanced from outside.
pub(crate) trait Scripted: Sized {
    /// The simulated time.
    fn now(&self) -> Duration;

    /// Advances the simulation by a millisecond.
    fn step(&mut self) -> anyhow::Result<()>;

    /// Lets this time pass.
    fn pass(&mut self, time: Duration) -> anyhow::Result<()> {
        self.until(time, |_| false).map(drop)
    }

    /// Waits until the condition is true. Returns whether this happened in time.
    fn until(&mut self, within: Duration, mut condition: impl FnMut(&Self) -> bool) -> anyhow::Result<bool> {
        let end = self.now() + within;
        while !condition(self) {
            if self.now() >= end {
                return Ok(false);
            }
            self.step()?;
        }
        Ok(true)
    }
}
