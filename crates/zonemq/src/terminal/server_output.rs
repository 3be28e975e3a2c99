//! Standard output and standard error of a server, which never waits for their reader.
//!
//! A pipe, a socket or a terminal gets an [`Outlet`]. A file has no reader to wait for, and is written directly, so
//! that it has every line even after `kill -9`.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::panic::PanicHookInfo;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use rustix::fs::{FileType, fstat};

use super::outlet::{Kind, Notice, Outlet};

/// How long a server that ends waits for a reader to take its last lines. Docker kills a container after twice as long.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// Not set in a command, which waits for its reader.
static OUTLETS: OnceLock<Outlets> = OnceLock::new();

/// `None` stands for a file.
struct Outlets {
    output: Option<Outlet>,
    errors: Option<Outlet>,
}

/// Makes this process a server. It must call [`flush`] before it ends.
pub(crate) fn start() -> io::Result<()> {
    let notice = |count| format!("zonemq: warning: {}\n", dropped_lines(count));
    let [output_id, errors_id] = [stream_id(io::stdout().as_fd()), stream_id(io::stderr().as_fd())];
    let errors = errors_id.map(|_| Outlet::start(io::stderr(), notice)).transpose()?;
    let output = if output_id == errors_id {
        // One outlet keeps the order of all lines.
        errors.clone()
    } else {
        output_id.map(|_| Outlet::start(io::stdout(), notice)).transpose()?
    };
    OUTLETS.get_or_init(|| Outlets { output, errors });
    std::panic::set_hook(Box::new(report_panic));
    Ok(())
}

/// The device and inode of a pipe, a socket or a terminal. `None` for a file.
fn stream_id(stream: BorrowedFd<'_>) -> Option<impl Copy + PartialEq + use<>> {
    let found = fstat(stream).ok().filter(|it| FileType::from_raw_mode(it.st_mode) != FileType::RegularFile)?;
    Some((found.st_dev, found.st_ino))
}

/// The message about dropped lines.
pub(crate) fn dropped_lines(count: u64) -> String {
    format!("lines of this log were dropped here, because they were not read in time: {count}")
}

/// Gives the message about dropped lines the format of the other lines on standard error.
pub(crate) fn set_notice(notice: Notice) {
    if let Some(outlet) = OUTLETS.get().and_then(|it| it.errors.as_ref()) {
        outlet.set_notice(notice);
    }
}

/// Writes to standard output. Only a write that is not left to an outlet can fail.
pub(super) fn write_output(text: &[u8]) -> io::Result<()> {
    match OUTLETS.get().and_then(|it| it.output.as_ref()) {
        Some(outlet) => outlet.push(Kind::Output, text),
        None => io::stdout().lock().write_all(text)?,
    }
    Ok(())
}

/// Writes to standard error. If that fails, there is no other way to report it.
pub(super) fn write_error(text: &[u8]) {
    match OUTLETS.get().and_then(|it| it.errors.as_ref()) {
        _ if text.is_empty() => {}
        Some(outlet) => outlet.push(Kind::Log, text),
        None => drop(io::stderr().lock().write_all(text)),
    }
}

/// Standard error, for a logger that writes each line with one call.
pub(crate) struct LogWriter;

impl Write for LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        write_error(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Waits until all lines are written, but at most for [`FLUSH_TIMEOUT`].
pub(crate) fn flush() {
    let deadline = Instant::now() + FLUSH_TIMEOUT;
    for outlet in OUTLETS.get().into_iter().flat_map(|it| [&it.output, &it.errors]).flatten() {
        outlet.flush(deadline);
    }
}

/// The default hook would wait for ever on a full pipe, and so keep a broken server from aborting.
fn report_panic(panic: &PanicHookInfo<'_>) {
    let backtrace = Backtrace::capture();
    let backtrace = if backtrace.status() == BacktraceStatus::Captured { backtrace.to_string() } else { String::new() };
    let thread = std::thread::current();
    write_error(format!("thread '{}' {panic}\n{backtrace}", thread.name().unwrap_or("<unnamed>")).as_bytes());
    flush();
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    const IS_SERVER: &str = "PANICKING_SERVER";

    /// The test runs itself as the server, because the outlets and the hook belong to a whole process.
    #[test]
    fn panic_is_the_last_line_of_a_server_whose_log_was_full() {
        if std::env::var_os(IS_SERVER).is_some() {
            start().expect("threads");
            for _ in 0..5_000 {
                write_error(format!("{:999}\n", "line").as_bytes());
            }
            write_output(b"#").expect("a pipe");
            let _ = std::panic::catch_unwind(|| panic!("a broken invariant"));
            // As in the released program, nothing runs after the hook.
            std::process::exit(1);
        }
        let name = std::thread::current().name().expect("the name of this test").to_owned();
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command.args(["--exact", &name]).env(IS_SERVER, "1").env("RUST_BACKTRACE", "0");
        let mut server = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
        let mut output = io::BufReader::new(server.stdout.take().expect("piped")).bytes();
        assert!(output.any(|byte| byte.is_ok_and(|it| it == b'#')));
        let log = String::from_utf8(server.wait_with_output().expect("it ends").stderr).expect("text");
        assert!(log.contains("were not read in time"));
        assert_eq!(log.lines().last(), Some("a broken invariant"));
    }
}
