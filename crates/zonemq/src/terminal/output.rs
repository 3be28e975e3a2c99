//! Writes to standard output and standard error. All output of commands goes through this file.
//!
//! A reader such as `head` may close the pipe early. The command then still finishes its work and returns its usual
//! exit code. Otherwise, a fault could be half injected, or a verdict lost. A command waits for a slow reader, and a
//! server does not (`server_output.rs`).
//!
//! Messages quote files, message bodies and responses of nodes. So everything is [`escaped`] here, and coloured only
//! afterwards.

use std::fmt::Arguments;
use std::io::{self, ErrorKind, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::Context;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, Mode, fchmod, fstat};
use rustix::io::Errno;

use super::server_output::{write_error, write_output};
use super::style::{escaped, styled};

/// The text for standard error, while it is [held back](hold_errors).
static HELD_ERRORS: Mutex<Option<String>> = Mutex::new(None);

/// Like `println!`, but ignores a closed output.
macro_rules! print_line {
    ($($words:tt)*) => {
        $crate::terminal::output::line(format_args!($($words)*))
    };
}
pub(crate) use print_line;

/// Like `eprintln!`, but ignores a closed output, and starts with the name of this program.
macro_rules! print_error {
    ($($words:tt)*) => {
        $crate::terminal::output::error_text(&format!("zonemq: {}\n", format_args!($($words)*)))
    };
}
pub(crate) use print_error;

/// If the output is a regular file, closes it to all other users. Called before a secret is created and printed.
pub(crate) fn make_private() -> anyhow::Result<()> {
    let is_shared_file = fstat(io::stdout()).is_ok_and(|it| {
        let shared = Mode::from_raw_mode(it.st_mode).intersects(Mode::RWXG | Mode::RWXO);
        shared && FileType::from_raw_mode(it.st_mode) == FileType::RegularFile
    });
    if is_shared_file {
        fchmod(io::stdout(), Mode::RUSR | Mode::WUSR).context(
            "other users can read the output file, and its mode cannot be changed: create it with `umask 077`",
        )?;
        print_error!("the output file now has mode 600, so that only its owner can read the key");
    }
    Ok(())
}

/// Writes text and a newline.
pub(crate) fn line(words: Arguments<'_>) {
    text(&format!("{words}\n"));
}

/// Writes text without a newline.
pub(crate) fn text(words: &str) {
    check_written(write_output(escaped(words).as_bytes()));
}

/// Like [`text`], with colours if the output supports them.
pub(crate) fn styled_text(words: &str) {
    check_written(write_output(styled(words).as_bytes()));
}

/// Whether the reader of the output is gone, as `head` is after its lines.
pub(crate) fn is_closed() -> bool {
    let stdout = io::stdout();
    let mut watched = [PollFd::new(&stdout, PollFlags::empty())];
    poll(&mut watched, Some(&Timespec::default())).is_ok()
        && watched[0].revents().intersects(PollFlags::ERR | PollFlags::HUP)
}

/// Writes a question that is answered on the same line. Fails if the output is closed, because there would be no
/// answer.
pub(crate) fn prompt(question: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(escaped(question).as_bytes())?;
    out.flush()
}

/// Writes to standard error.
pub(crate) fn error_text(message: &str) {
    match &mut *held_errors() {
        Some(held) => held.push_str(message),
        None => write_error(escaped(message).as_bytes()),
    }
}

/// Keeps everything for standard error in memory until [`release_errors`].
pub(crate) fn hold_errors() {
    held_errors().get_or_insert_default();
}

pub(crate) fn release_errors() {
    let held = held_errors().take();
    error_text(&held.unwrap_or_default());
}

fn held_errors() -> MutexGuard<'static, Option<String>> {
    HELD_ERRORS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn check_written(written: io::Result<()>) {
    if let Err(error) = written
        && error.kind() != ErrorKind::BrokenPipe
        && !is_closed_terminal(&error)
    {
        // Most likely the disk is full. Unwinding undoes what the command has started.
        panic!("cannot write the output: {error}");
    }
}

/// Whether the error comes from a closed terminal. A broken disk gives the same error, so the file type decides.
fn is_closed_terminal(error: &io::Error) -> bool {
    Errno::from_io_error(error) == Some(Errno::IO)
        && fstat(io::stdout()).is_ok_and(|it| FileType::from_raw_mode(it.st_mode) == FileType::CharacterDevice)
}
