//! Signals with which a terminal, a supervisor or an operator stops a command.

use std::io;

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
pub(crate) struct StopSignal {
    interrupt: Signal,
    terminate: Signal,
    hangup: Signal,
}

impl StopSignal {
    pub(crate) fn catch() -> io::Result<Self> {
        Ok(StopSignal {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: signal(SignalKind::hangup())?,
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
            _ = self.hangup.recv() => Stop::Terminated,
        }
    }
}
