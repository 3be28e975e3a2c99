//! Reads and writes histories as JSON lines.

use crate::event::Event;
use crate::history::{EventOrderError, History};
use crate::line::parse;

/// Maximum length of a line.
const MAX_LINE_BYTES: usize = 32 << 20;

/// Why a file is not a history.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum ReadError {
    /// A line is too long.
    #[error("line {line} is longer than {MAX_LINE_BYTES} bytes: this is not a history")]
    TooLong {
        /// Line number, starting with 1.
        line: usize,
    },
    /// A line is not an event.
    #[error("line {line} is not an event of a history: {why}")]
    NotAnEvent {
        /// Line number, starting with 1.
        line: usize,
        why: String,
    },
    /// An event cannot happen after the previous ones.
    #[error("line {line}: {why}")]
    OutOfOrder {
        /// Line number, starting with 1.
        line: usize,
        why: EventOrderError,
    },
}

/// Writes events in the format of [`read`].
pub fn write(events: &[Event]) -> serde_json::Result<String> {
    let mut text = String::new();
    for event in events {
        text.push_str(&serde_json::to_string(event)?);
        text.push('\n');
    }
    Ok(text)
}

/// Reads a history with one event per line. Empty lines are skipped.
pub fn read(lines: impl IntoIterator<Item = impl AsRef<str>>) -> Result<History, ReadError> {
    let mut history = History::default();
    for (number, text) in lines.into_iter().enumerate() {
        let line = number + 1;
        let text = text.as_ref();
        if text.len() > MAX_LINE_BYTES {
            return Err(ReadError::TooLong { line });
        }
        if text.trim().is_empty() {
            continue;
        }
        let event = parse(text).map_err(|why| ReadError::NotAnEvent { line, why })?;
        history.push(event).map_err(|why| ReadError::OutOfOrder { line, why })?;
    }
    Ok(history)
}
