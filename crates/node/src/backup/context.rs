//! The parts of a node that backups use.

use std::sync::Arc;

use tokio::sync::Semaphore;
use zonemq_world::AnyWorld;

use crate::config::NodeConfig;
use crate::encryption::keyring::Keyring;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;

#[derive(Debug)]
pub(crate) struct BackupContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) keyring: Arc<Keyring>,
    /// Limits the number of backups that this node makes concurrently.
    pub(crate) backups: Arc<Semaphore>,
}
