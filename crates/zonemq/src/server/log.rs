//! The log of a server on standard error.

use std::io;

use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use super::args::LogFormat;

pub(super) fn start(format: LogFormat) {
    let lines = tracing_subscriber::fmt::layer().with_writer(io::stderr);
    let lines = match format {
        LogFormat::Text => lines
            .with_ansi(io::IsTerminal::is_terminal(&io::stderr()))
            .boxed(),
        LogFormat::Json => lines.json().boxed(),
    };
    tracing_subscriber::registry()
        .with(lines)
        .with(log_levels())
        .init();
}

/// Log levels from the first of two variables that is set and valid.
fn log_levels() -> Targets {
    ["ZONEMQ_LOG", "RUST_LOG"]
        .into_iter()
        .filter_map(|name| std::env::var(name).ok())
        .filter(|value| !value.is_empty())
        .find_map(|value| value.parse().ok())
        .unwrap_or_else(|| {
            // openraft warns about each unanswered heartbeat, and reports errors when its parts stop in order. This
            // node logs unreachable and failed nodes itself, once.
            Targets::new()
                .with_default(LevelFilter::INFO)
                .with_target("openraft", LevelFilter::OFF)
                .with_target("openraft::core::raft_core", LevelFilter::ERROR)
        })
}
