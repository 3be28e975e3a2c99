//! Signals with which a terminal, a supervisor or an operator stops a command.

use std::process::Command;
use std::{fs, io};

use tokio::signal::unix::{Signal, SignalKind, signal};

/// The kind of signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// SIGINT from Ctrl-C, which all processes in a terminal receive.
    Interrupted,
    /// SIGTERM or SIGHUP.
    Terminated,
}

/// Handles SIGINT, SIGTERM and SIGHUP from its creation on.
///
/// An ignored SIGHUP stays ignored, as `nohup` asks, and child processes inherit that. SIGINT is always handled, because
/// `sh` ignores it for every background job.
pub(crate) struct StopSignal {
    interrupt: Signal,
    terminate: Signal,
    hangup: Option<Signal>,
}

impl StopSignal {
    pub(crate) fn catch() -> io::Result<Self> {
        let hangup = (!is_hangup_ignored()).then(|| signal(SignalKind::hangup()));
        Ok(StopSignal {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: hangup.transpose()?,
        })
    }

    /// Resolves at the next signal.
    pub(crate) async fn received(&mut self) {
        self.next().await;
    }

    /// Waits for the next signal, and returns its kind.
    pub(crate) async fn next(&mut self) -> Stop {
        tokio::select! {
            _ = self.interrupt.recv() => Stop::Interrupted,
            _ = self.terminate.recv() => Stop::Terminated,
            Some(()) = async { self.hangup.as_mut()?.recv().await } => Stop::Terminated,
        }
    }
}

/// Whether this process ignores SIGHUP. This does not use `sigaction`, which needs `unsafe`.
fn is_hangup_ignored() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    is_hangup_ignored_in(&status).unwrap_or_else(|| survives_hangup(Command::new("/bin/sh")))
}

/// Reads Linux's mask of ignored signals, in which SIGHUP is the lowest bit.
fn is_hangup_ignored_in(status: &str) -> Option<bool> {
    let mask = status.lines().find_map(|it| it.strip_prefix("SigIgn:"))?;
    Some(u128::from_str_radix(mask.trim(), 16).ok()? & 1 == 1)
}

/// For systems without `/proc`: a shell inherits ignored signals, and sends SIGHUP to itself.
fn survives_hangup(mut shell: Command) -> bool {
    let ended = shell.args(["-c", "kill -HUP $$"]).output();
    ended.is_ok_and(|it| it.status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lowest_bit_of_the_ignored_signals_is_sighup() {
        let of = |mask| is_hangup_ignored_in(&format!("SigBlk:\t01\nSigIgn:\t{mask}\n"));
        assert_eq!(of("0000000000001007"), Some(true));
        assert_eq!(of("0000000000001006"), Some(false));
        assert_eq!(is_hangup_ignored_in(""), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn shell_shows_whether_sighup_is_ignored_without_proc() {
        let under = |option| {
            let mut env = Command::new("env");
            env.args([option, "/bin/sh"]);
            survives_hangup(env)
        };
        assert!(under("--ignore-signal=HUP"));
        assert!(!under("--default-signal=HUP"));
    }
}
