//! Tests the log on real files, and on a simulated disk that fails.

mod bit_flips;
mod damage;
mod errors;
mod fake_world;
mod lost_writes;
mod model;
mod page_cache;
mod power_loss;
mod random_source;
mod real_files;
mod sample_log;
mod torn_writes;

use tokio::runtime::Builder;

/// Runs everything on one thread with paused time, so that a seed always gives the same run. Timers expire at once when
/// nothing else can run.
fn run(test: impl Future<Output = ()>) {
    let mut runtime = Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build();
    runtime.expect("a runtime").block_on(test);
}
