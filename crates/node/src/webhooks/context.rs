//! The parts of a node that the delivery to HTTP endpoints uses.

use std::sync::Arc;

use prometheus_client::metrics::counter::Counter;
use zonemq_world::AnyWorld;

use crate::config::NodeConfig;
use crate::member_list::MemberList;
use crate::routing::dispatcher::Dispatcher;
use crate::routing::groups::Groups;
use crate::sns_signatures::signer::Signer;

#[derive(Debug)]
pub(crate) struct WebhookContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) groups: Arc<Groups>,
    pub(crate) member_list: MemberList,
    pub(crate) signer: Arc<Signer>,
    /// The metric of messages that were delivered neither to their endpoint nor to a dead-letter queue.
    pub(crate) dropped_messages: Counter,
}
