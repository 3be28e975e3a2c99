//! The parts of a node that shared secrets and certificates use.

use std::sync::Arc;

use zonemq_world::AnyWorld;

use crate::config::NodeConfig;
use crate::encryption::keyring::Keyring;
use crate::routing::groups::Groups;
use crate::routing::router::Router;

#[derive(Debug)]
pub(crate) struct SecretsContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) router: Router,
    pub(crate) groups: Arc<Groups>,
    pub(crate) keyring: Arc<Keyring>,
}
