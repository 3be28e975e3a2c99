//! Binds the two ports of a node.

use zonemq_edge::listener::{ListenError, LocalhostListener, NamedListener, listen};
use zonemq_world::{Address, AnyListener, AnyWorld, Host, World};

use crate::config::NodeConfig;

/// Binds the addresses of a node for clients and for peers.
pub(super) async fn listen_as_node(
    world: &AnyWorld,
    config: &NodeConfig,
) -> Result<(LocalhostListener, AnyListener), ListenError> {
    let own = config.own();
    let network = world.network();
    let name = |address: &Address| matches!(address.host, Host::Name(_)).then(|| address.clone());
    let api_name = own.and_then(|it| name(&it.api)).filter(|_| config.chosen.api);
    let peer_name = own.and_then(|it| name(&it.peer)).filter(|_| config.chosen.peers);
    let api = listen(world, config.api).await?;
    let api = match api_name.filter(|it| !it.is_loopback()) {
        Some(name) => AnyListener::new(NamedListener::of(api, name, network)),
        None => api,
    };
    let api = LocalhostListener::of(api, network).await;
    let peers = listen(world, config.peers).await?;
    let peers = match peer_name {
        Some(name) if name.is_loopback() => AnyListener::new(LocalhostListener::of(peers, network).await),
        Some(name) => AnyListener::new(NamedListener::of(peers, name, network)),
        None => peers,
    };
    Ok((api, peers))
}
