//! The state of the server behind a function's URL. All triggers of this process with the same URL share that state.
//!
//! Two of AWS's local servers need special care:
//!
//! - The runtime interface emulator exits when it gets a call while another one is open, even if the first caller has
//!   disconnected. So a call first takes a lock on the server (a [`Turn`]), and holds it until the emulator has
//!   responded.
//! - `sam local start-lambda` answers a timeout with status 200 and an empty body, exactly like the success of a .NET handler
//!   without a result. Only a setting of the function tells the two apart.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use tokio::sync::OwnedMutexGuard;

/// The servers of all functions. They belong to the process, because an open call and what is known of a server outlast
/// a trigger, as between the runs of `zonemq with --chaos`.
static SERVERS: Mutex<BTreeMap<String, Arc<Server>>> = Mutex::new(BTreeMap::new());

#[derive(Debug, Default)]
pub(crate) struct Server {
    turn: Arc<tokio::sync::Mutex<()>>,
    /// Whether the call that has the turn has timed out.
    is_overdue: AtomicBool,
    /// Unset until the server has been asked.
    pub(crate) is_sam: OnceLock<bool>,
}

/// The right to call a server that takes one call at a time.
#[derive(Debug)]
pub(crate) struct Turn {
    server: Arc<Server>,
    _guard: OwnedMutexGuard<()>,
}

/// The emulators that still work on a call of this process, each as its URL without the scheme.
pub fn busy_emulators() -> Vec<String> {
    let servers = SERVERS.lock().unwrap_or_else(PoisonError::into_inner);
    let busy = servers.iter().filter(|(_, it)| it.turn.try_lock().is_err());
    busy.map(|(url, _)| url.clone()).collect()
}

impl Server {
    /// The server with this normalized URL.
    pub(crate) fn at(url: String) -> Arc<Server> {
        let mut servers = SERVERS.lock().unwrap_or_else(PoisonError::into_inner);
        servers.entry(url).or_default().clone()
    }

    /// Waits for the turn. Callers get it in the order in which they asked.
    pub(crate) async fn turn(self: Arc<Self>) -> Turn {
        Turn { _guard: self.turn.clone().lock_owned().await, server: self }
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
