//! The parts of a node that changes of membership and of the rules version use.

use std::sync::Arc;

use zonemq_world::AnyWorld;

use crate::access::authentication::Authenticator;
use crate::cluster_query::peer::PeerClient;
use crate::config::NodeConfig;
use crate::encryption::message_bodies::Encryption;
use crate::member_list::MemberList;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;
use crate::status::context::StatusContext;

#[derive(Debug)]
pub(crate) struct MembershipContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) member_list: MemberList,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) encryption: Encryption,
    pub(crate) peer_client: PeerClient,
    pub(crate) status: Arc<StatusContext>,
}

impl AsRef<Authenticator> for MembershipContext {
    fn as_ref(&self) -> &Authenticator {
        &self.authenticator
    }
}
