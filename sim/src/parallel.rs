//! Runs work on several cores.

use anyhow::Context;
use indicatif::{ProgressBar, ProgressStyle};
use parking_lot::Mutex;

/// The value of `--jobs`, or else the number of cores.
pub(crate) fn count(wanted: Option<usize>) -> usize {
    let cores = || std::thread::available_parallelism().map_or(1, usize::from);
    wanted.unwrap_or_else(cores).max(1)
}

/// Does the work for each item, on this many threads. An item is taken only when a thread is free.
pub(crate) fn for_each<T>(jobs: Option<usize>, items: impl Iterator<Item = T> + Send, work: impl Fn(T) + Sync) {
    let items = Mutex::new(items);
    let next = || items.lock().next();
    std::thread::scope(|scope| {
        for _ in 0..count(jobs) {
            scope.spawn(|| std::iter::from_fn(next).for_each(&work));
        }
    });
}

/// A progress bar that shows `3 of 10`, followed by `rest`, which is a template of indicatif.
pub(crate) fn progress(total: u64, rest: &str) -> anyhow::Result<ProgressBar> {
    let style = ProgressStyle::with_template(&format!("{{bar:40}} {{pos}} of {{len}} {rest}"));
    Ok(ProgressBar::new(total).with_style(style.context("the template of the progress bar")?))
}
