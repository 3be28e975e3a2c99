//! The parts of a node that the access checks and the console's login use.

use std::sync::Arc;

use zonemq_edge::door::Door;
use zonemq_world::AnyWorld;

use super::authentication::Authenticator;
use crate::config::NodeConfig;

#[derive(Debug)]
pub(crate) struct AccessContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) door: Arc<Door>,
}
