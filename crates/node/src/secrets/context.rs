//! The parts of a node that shared secrets and certificates use.

use std::sync::Arc;

use zonemq_world::AnyWorld;

use crate::config::NodeConfig;
use crate::encryption::keyring::Keyring;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;

#[derive(Debug)]
pub(crate) struct SecretsContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) keyring: Arc<Keyring>,
}
