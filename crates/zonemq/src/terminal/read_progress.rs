//! Shows the progress while data is read for more than a second: as a bar in a terminal, and as lines in a
//! log.

use std::io::{self, IsTerminal};
use std::time::Duration;

use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tracing::info;
use zonemq_node::Progress;

use super::output::print_error;

/// Shorter reads need no progress.
const INITIAL_DELAY: Duration = Duration::from_secs(1);
/// Update interval of the bar. Without a terminal, every tenth update is logged instead.
const STEP: Duration = Duration::from_millis(200);
const STEPS_IN_A_LINE: u32 = 10;
const BAR: &str = "{msg} {wide_bar} {bytes} of {total_bytes}, {eta} left";

/// Runs `work`, which reads a node's data and updates `progress`.
pub(crate) async fn shown<T>(progress: &Progress, work: impl Future<Output = T>) -> T {
    let log = |read, of| info!(read, of, "reading stored data");
    show("reading stored data", log, progress, work).await
}

/// Like [`shown`], for a command without a log.
pub(crate) async fn shown_as<T>(activity: &str, progress: &Progress, work: impl Future<Output = T>) -> T {
    let print = |done, total| match total {
        0 => print_error!("{activity}: waiting"),
        _ => print_error!("{activity}: {} of {}", HumanBytes(done), HumanBytes(total)),
    };
    show(activity, print, progress, work).await
}

async fn show<T>(
    activity: &str,
    print_line: impl Fn(u64, u64),
    progress: &Progress,
    work: impl Future<Output = T>,
) -> T {
    tokio::pin!(work);
    let mut steps = interval_at(Instant::now() + INITIAL_DELAY, STEP);
    steps.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut bar = None;
    let mut step = 0;
    loop {
        tokio::select! {
            done = &mut work => {
                bar.inspect(ProgressBar::finish_and_clear);
                return done;
            }
            _ = steps.tick() => {}
        }
        let read = progress.done_bytes();
        let total = progress.total_bytes();
        if io::stderr().is_terminal() {
            let bar = bar.get_or_insert_with(|| new_bar().with_message(activity.to_owned()));
            bar.set_length(total);
            bar.set_position(read);
        } else if step % STEPS_IN_A_LINE == 0 {
            print_line(read, total);
        }
        step += 1;
    }
}

fn new_bar() -> ProgressBar {
    let bar = ProgressBar::new(0);
    match ProgressStyle::with_template(BAR) {
        Ok(style) => bar.with_style(style),
        // The template is valid; otherwise the default style works as well.
        Err(_) => bar,
    }
}
