//! The parts of a node that the event catalog uses.

use std::sync::Arc;

use zonemq_world::AnyWorld;

use crate::config::NodeConfig;
use crate::encryption::message_bodies::Encryption;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;

#[derive(Debug)]
pub(crate) struct CatalogContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) encryption: Encryption,
}
