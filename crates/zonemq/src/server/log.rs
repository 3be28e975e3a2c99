//! The log of a server on standard error.

use std::io;

use serde_json::json;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::layer::{Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use zonemq_node::HINT_TARGET;

use super::args::LogFormat;
use crate::options::Switch;
use crate::terminal::server_output::{self, LogWriter, dropped_lines};

pub(super) fn start(format: LogFormat, hints: Option<Switch>, is_quiet: bool) {
    // `--hints` overrides the log level, because the variable that sets the level may be meant for the application
    // under test.
    let hints = hints.map(|it| match it {
        Switch::On => (HINT_TARGET, LevelFilter::WARN),
        Switch::Off => (HINT_TARGET, LevelFilter::OFF),
    });
    let lines = tracing_subscriber::fmt::layer().with_writer(|| LogWriter);
    let lines = match format {
        LogFormat::Text => lines.with_ansi(io::IsTerminal::is_terminal(&io::stderr())).boxed(),
        LogFormat::Json => {
            server_output::set_notice(dropped_lines_as_json);
            lines.json().boxed()
        }
    };
    tracing_subscriber::registry().with(lines).with(log_levels(is_quiet).with_targets(hints)).init();
}

/// The message about dropped lines, with the fields of the other lines. It cannot be an event, which would queue up
/// behind them.
fn dropped_lines_as_json(count: u64) -> String {
    let mut timestamp = String::new();
    // Writing to a string cannot fail.
    let _ = SystemTime.format_time(&mut Writer::new(&mut timestamp));
    let fields = json!({"message": dropped_lines(count), "dropped": count});
    format!("{}\n", json!({"timestamp": timestamp, "level": "WARN", "fields": fields, "target": module_path!()}))
}

/// Log levels from the first of two variables that is set and valid.
fn log_levels(is_quiet: bool) -> Targets {
    ["ZONEMQ_LOG", "RUST_LOG"]
        .into_iter()
        .filter_map(|name| std::env::var(name).ok())
        .filter(|value| !value.is_empty())
        .find_map(|value| value.parse().ok())
        .unwrap_or_else(|| {
            // openraft warns about each unanswered heartbeat, and reports errors when its parts stop in order. This
            // node logs unreachable and failed nodes itself, once.
            Targets::new()
                .with_default(if is_quiet { LevelFilter::WARN } else { LevelFilter::INFO })
                .with_target("zonemq::server", LevelFilter::INFO)
                .with_target("openraft", LevelFilter::OFF)
                .with_target("openraft::core::raft_core", LevelFilter::ERROR)
        })
}
