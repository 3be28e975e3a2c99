//! Writes the lines of a server on a thread of its own, so that a reader that stalls cannot stall the server.
//!
//! The lines wait in a ring buffer. When it is full, the oldest lines of the log are dropped and counted, and a notice
//! takes their place. So the newest line, which says why a server ends, is always kept.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Condvar, Mutex};

/// The size of the buffer: several thousand lines.
const MAX_BYTES: usize = 1 << 20;
/// The thread only writes, and its stack counts towards `ulimit -d`.
const STACK_BYTES: usize = 128 << 10;

/// How much a line matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Log,
    /// A line that programs wait for, such as the address of a server. It is dropped only if the buffer has no log lines.
    Output,
}

/// Formats the line that stands for this number of dropped lines.
pub(crate) type Notice = fn(u64) -> String;

/// A destination of lines. Clones share it.
#[derive(Clone)]
pub(super) struct Outlet(Arc<Shared>);

struct Shared {
    buffer: Mutex<Buffer>,
    has_lines: Condvar,
    is_written: Condvar,
}

struct Buffer {
    lines: VecDeque<(Kind, Box<[u8]>)>,
    bytes: usize,
    /// The number of dropped lines that no notice has reported yet.
    dropped: u64,
    notice: Notice,
    /// Whether the thread has taken a line, and has not written it yet.
    is_writing: bool,
}

impl Outlet {
    /// Starts the thread, which runs until the process ends.
    pub(super) fn start(destination: impl Write + Send + 'static, notice: Notice) -> io::Result<Outlet> {
        let buffer = Buffer { lines: VecDeque::new(), bytes: 0, dropped: 0, notice, is_writing: false };
        let shared = Shared { buffer: Mutex::new(buffer), has_lines: Condvar::new(), is_written: Condvar::new() };
        let outlet = Outlet(Arc::new(shared));
        let of_thread = outlet.clone();
        let thread = std::thread::Builder::new().name("log".to_owned()).stack_size(STACK_BYTES);
        thread.spawn(move || of_thread.write_to(destination))?;
        Ok(outlet)
    }

    pub(super) fn set_notice(&self, notice: Notice) {
        self.0.buffer.lock().notice = notice;
    }

    /// Adds a line, without waiting for the destination.
    pub(super) fn push(&self, kind: Kind, line: &[u8]) {
        let mut buffer = self.0.buffer.lock();
        while buffer.bytes + line.len() > MAX_BYTES {
            let oldest = buffer.lines.iter().position(|(kind, _)| *kind == Kind::Log);
            let Some((_, dropped)) = buffer.lines.remove(oldest.unwrap_or(0)) else { break };
            buffer.bytes -= dropped.len();
            buffer.dropped += 1;
        }
        buffer.bytes += line.len();
        buffer.lines.push_back((kind, line.into()));
        self.0.has_lines.notify_one();
    }

    /// Waits until all lines are written, or until the deadline.
    pub(super) fn flush(&self, deadline: Instant) {
        let is_busy = |buffer: &mut Buffer| buffer.is_writing || !buffer.lines.is_empty();
        self.0.is_written.wait_while_until(&mut self.0.buffer.lock(), is_busy, deadline);
    }

    fn write_to(&self, mut destination: impl Write) {
        let mut write = |line: &[u8]| destination.write_all(line).and_then(|()| destination.flush()).is_ok();
        let mut buffer = self.0.buffer.lock();
        loop {
            let Some((_, line)) = buffer.lines.pop_front() else {
                buffer.is_writing = false;
                self.0.is_written.notify_all();
                self.0.has_lines.wait(&mut buffer);
                continue;
            };
            buffer.bytes -= line.len();
            buffer.is_writing = true;
            let (dropped, notice) = (std::mem::take(&mut buffer.dropped), buffer.notice);
            drop(buffer);
            // A write fails if the pipe is closed, or if it is full and its reader has made it non-blocking.
            let is_reported = dropped == 0 || write(notice(dropped).as_bytes());
            let is_written = write(&line);
            buffer = self.0.buffer.lock();
            buffer.dropped += u64::from(!is_written) + if is_reported { 0 } else { dropped };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::time::Duration;

    use super::*;

    #[test]
    fn full_pipe_costs_only_old_log_lines_and_each_is_counted() {
        const LINES: u64 = 10_000;
        let (reader, writer) = io::pipe().expect("a pipe");
        let outlet = Outlet::start(writer, |count| format!("dropped {count}\n")).expect("a thread");
        for number in 0..LINES {
            outlet.push(Kind::Log, format!("{number:999}\n").as_bytes());
            if number == LINES / 2 {
                outlet.push(Kind::Output, b"Ready.\n");
            }
        }
        outlet.push(Kind::Log, b"stopped\n");
        assert!(outlet.0.buffer.lock().bytes <= MAX_BYTES);
        // Nobody reads, so this returns only because of its deadline.
        outlet.flush(Instant::now() + Duration::from_millis(10));

        let lines = BufReader::new(reader).lines().map(|it| it.expect("a line"));
        let lines: Vec<String> = lines.take_while(|it| it != "stopped").collect();
        assert!(lines.iter().any(|it| it == "Ready."));
        let written: Vec<u64> = lines.iter().filter_map(|it| it.trim().parse().ok()).collect();
        let dropped: u64 = lines.iter().filter_map(|it| it.strip_prefix("dropped ")?.parse::<u64>().ok()).sum();
        assert!(dropped > 0 && written.is_sorted() && written.ends_with(&[LINES - 1]));
        assert_eq!(written.len() as u64 + dropped, LINES);
    }
}
