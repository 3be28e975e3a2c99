//! The parts of a node that the operator's endpoints in this folder use.

use std::sync::Arc;

use zonemq_world::AnyWorld;

use crate::access::authentication::Authenticator;
use crate::config::NodeConfig;
use crate::placement::context::PlacementContext;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;
use crate::secrets::context::SecretsContext;
use crate::status::context::StatusContext;

#[derive(Debug)]
pub(crate) struct AdminContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) secrets: Arc<SecretsContext>,
    pub(crate) status: Arc<StatusContext>,
    pub(crate) placement: Arc<PlacementContext>,
}

impl AsRef<Authenticator> for AdminContext {
    fn as_ref(&self) -> &Authenticator {
        &self.authenticator
    }
}
