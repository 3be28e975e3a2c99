//! Limits the number of client connections with a semaphore, so that clients cannot use up the file descriptors or
//! the memory.
//!
//! At the limit, further clients wait, and the accept loop raises a flag ([`ClientsWaiting`]). While the flag is up, open
//! connections are closed after their next response or when they are idle, so that all clients get a turn. The response to
//! a regional router's probe does not close its connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hyper::header::HeaderName;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::file_descriptors::FileDescriptors;
use crate::memory_budget::MemoryBudget;

/// The connection slots that a regional router leaves free at a node, for operators.
pub const SPARE_CONNECTIONS: usize = 8;
/// Minimum time between two log messages about the limit.
const LOG_INTERVAL: Duration = Duration::from_mins(1);

/// Hands out one permit for each client connection. Owned by the task that accepts connections.
pub struct ConnectionLimit {
    limit: usize,
    /// Tells the operator what has set the limit.
    cause: &'static str,
    free: Arc<Semaphore>,
    /// A permit for each connection that may have a large request head.
    pub(crate) large_heads: Arc<Semaphore>,
    clients_waiting: ClientsWaiting,
    logged_at: Option<Instant>,
}

/// A view of the number of open connections and their limit.
#[derive(Clone, Debug)]
pub struct ConnectionUsage {
    limit: usize,
    free: Arc<Semaphore>,
}

impl ConnectionUsage {
    /// The number of open client connections.
    pub fn open(&self) -> usize {
        debug_assert!(self.free.available_permits() <= self.limit, "no more slots are returned than were taken");
        self.limit.saturating_sub(self.free.available_permits())
    }

    /// The maximum number of connections.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// Takes a slot for a request that needs no connection of its own, unless only [`SPARE_CONNECTIONS`] are left.
    pub fn spare_slot(&self) -> Option<ConnectionPermit> {
        let has_room = self.free.available_permits() > SPARE_CONNECTIONS;
        has_room.then(|| self.free.clone().try_acquire_owned().ok())?
    }
}

/// A header that marks the response to a probe of a regional router. The server fills in the number of connections that it
/// could still accept, and keeps the probe's connection open even if other clients are waiting.
pub const FREE_CONNECTIONS: HeaderName = HeaderName::from_static("x-zonemq-free-connections");

/// One slot of the connection limit, held as long as the connection is open.
pub(crate) type ConnectionPermit = OwnedSemaphorePermit;

/// A flag that is up while a client waits for a free connection slot. Clones share the flag.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientsWaiting(Arc<AtomicBool>);

impl ConnectionLimit {
    /// The limit of a node whose process has this limit of open files, and this budget.
    pub fn of_node(open_files: usize, budget: MemoryBudget) -> ConnectionLimit {
        ConnectionLimit::new(|open_files| FileDescriptors::of(open_files).clients, open_files, budget)
    }

    /// Like [`Self::of_node`], for a regional router.
    pub fn of_router(open_files: usize, budget: MemoryBudget) -> ConnectionLimit {
        ConnectionLimit::new(FileDescriptors::clients_of_router, open_files, budget)
    }

    fn new(clients_with: impl Fn(usize) -> usize, open_files: usize, budget: MemoryBudget) -> ConnectionLimit {
        let limit = clients_with(open_files).min(budget.connections());
        let cause = if limit == clients_with(usize::MAX) {
            "No setting raises the limit: let clients use more addresses of the cluster"
        } else if limit == budget.connections() {
            "The memory budget has set the limit"
        } else {
            "The hard limit of open files has set the limit"
        };
        ConnectionLimit {
            limit,
            cause,
            free: Arc::new(Semaphore::new(limit)),
            large_heads: Arc::new(Semaphore::new(budget.large_heads())),
            clients_waiting: ClientsWaiting::default(),
            logged_at: None,
        }
    }

    /// Returns a view of the limit and its use.
    pub fn usage(&self) -> ConnectionUsage {
        ConnectionUsage { limit: self.limit, free: self.free.clone() }
    }

    /// Returns the flag that tells an open connection to make room for waiting clients.
    pub(crate) fn clients_waiting(&self) -> ClientsWaiting {
        self.clients_waiting.clone()
    }

    /// Waits until another connection is allowed.
    pub(crate) async fn acquire(&mut self) -> Option<ConnectionPermit> {
        debug_assert!(!self.clients_waiting.should_close(), "the flag is up only while a client waits for a slot");
        if let Ok(permit) = self.free.clone().try_acquire_owned() {
            return Some(permit);
        }
        if self.logged_at.is_none_or(|logged_at| logged_at.elapsed() > LOG_INTERVAL) {
            self.logged_at = Some(Instant::now());
            tracing::warn!(
                limit = self.limit,
                "the limit of client connections is reached: further clients wait for a free one. {}",
                self.cause
            );
        }
        self.clients_waiting.0.store(true, Ordering::Relaxed);
        let permit = self.free.clone().acquire_owned().await;
        self.clients_waiting.0.store(false, Ordering::Relaxed);
        // Acquiring fails only if the semaphore is closed, which never happens.
        permit.ok()
    }
}

impl ClientsWaiting {
    /// Whether a connection should close to make room. Several connections may close for one waiting client. That is
    /// intended: more clients usually wait in the listen backlog, and the disconnected clients can reconnect.
    pub(crate) fn should_close(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl ConnectionLimit {
        pub(crate) fn for_test(limit: usize) -> ConnectionLimit {
            ConnectionLimit::new(|_| limit, 0, MemoryBudget::SMALLEST)
        }
    }

    #[test]
    fn the_log_names_what_has_set_the_limit() {
        let large = MemoryBudget(8 << 30);
        for of_server in [ConnectionLimit::of_node, ConnectionLimit::of_router] {
            assert!(of_server(1 << 20, MemoryBudget::SMALLEST).cause.contains("memory budget"));
            assert!(of_server(1_024, MemoryBudget::SMALLEST).cause.contains("open files"));
            assert!(of_server(1 << 20, large).cause.contains("No setting"));
        }
    }

    #[tokio::test]
    async fn connections_are_asked_to_close_while_a_client_waits_at_the_limit() {
        let mut connections = ConnectionLimit::for_test(1);
        let clients_waiting = connections.clients_waiting();
        let usage = connections.usage();
        assert_eq!((usage.open(), usage.limit()), (0, 1));
        let open = connections.acquire().await;
        assert_eq!(usage.open(), 1);
        assert!(!clients_waiting.should_close());
        let waiting = tokio::spawn(async move { connections.acquire().await });
        while !clients_waiting.should_close() {
            tokio::task::yield_now().await;
        }
        drop(open);
        assert!(waiting.await.expect("no panic").is_some());
        assert!(!clients_waiting.should_close());
    }
}
