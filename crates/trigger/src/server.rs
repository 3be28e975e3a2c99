//! What the triggers of this process know about the server behind a URL. Functions with the same URL share it.
//!
//! Two of AWS's local servers need special care:
//!
//! - The runtime interface emulator exits when it gets a call while another one is open, even if the first caller has
//!   disconnected. So a call needs the server's turn, and keeps it until the emulator has responded.
//! - `sam local start-lambda` answers a timeout with status 200 and an empty body, exactly like the success of a .NET handler
//!   without a result. Only earlier responses of the function tell the two apart.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};

use tokio::sync::OwnedMutexGuard;

/// The servers that are in use. They belong to the process, because an open call can outlast its trigger, as between the runs
/// of `zonemq with --chaos`.
static SERVERS: Mutex<BTreeMap<String, Weak<Server>>> = Mutex::new(BTreeMap::new());

#[derive(Debug, Default)]
pub(crate) struct Server {
    turn: Arc<tokio::sync::Mutex<()>>,
    /// Whether the call that has the turn has timed out.
    is_overdue: AtomicBool,
    /// Unset until the server has been asked.
    pub(crate) is_sam: OnceLock<bool>,
    /// Whether a response has shown that a success of this function has a body.
    pub(crate) returns_results: AtomicBool,
}

/// The right to call a server that takes one call at a time.
#[derive(Debug)]
pub(crate) struct Turn {
    server: Arc<Server>,
    _guard: OwnedMutexGuard<()>,
}

impl Server {
    /// The server with this normalized URL.
    pub(crate) fn at(url: String) -> Arc<Server> {
        let mut servers = SERVERS.lock().unwrap_or_else(PoisonError::into_inner);
        let known = servers.entry(url).or_default();
        let server = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&server);
        server
    }

    /// Waits for the turn. Callers get it in the order in which they asked.
    pub(crate) async fn turn(self: Arc<Self>) -> Turn {
        Turn {
            _guard: self.turn.clone().lock_owned().await,
            server: self,
        }
    }

    pub(crate) fn is_overdue(&self) -> bool {
        self.is_overdue.load(Ordering::Relaxed)
    }
}

impl Turn {
    pub(crate) fn mark_overdue(&self) {
        self.server.is_overdue.store(true, Ordering::Relaxed);
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.server.is_overdue.store(false, Ordering::Relaxed);
    }
}
