//! The real regional router, on a host that belongs to no zone. For the faults of nodes, it is one of their clients.

use std::net::SocketAddr;

use zonemq_node::{RegionalRouter, RouterConfig};
use zonemq_scenario::ClientAddress;
use zonemq_world::AnyWorld;

use super::Cluster;
use crate::cluster::signatures;
use crate::cluster::software::API_PORT;
use crate::world::SimWorld;

const NAME: &str = "router";

#[derive(Clone, Copy, Debug)]
pub(crate) struct Router {
    pub(crate) address: SocketAddr,
    /// Which clients of a scenario use it.
    pub(crate) clients: ClientAddress,
}

impl Cluster {
    /// Starts the router with these addresses of nodes, and returns its own.
    pub(crate) fn start_router(
        &mut self,
        nodes: Vec<SocketAddr>,
        clients: ClientAddress,
    ) -> SocketAddr {
        let address = SocketAddr::new(self.sim.lookup(NAME), API_PORT);
        let world = SimWorld::new(self.seed, NAME, address.ip(), &self.fabric, &self.coverage);
        self.sim.host(NAME, move || {
            let config = RouterConfig {
                address,
                nodes: nodes.iter().map(|it| (*it).into()).collect(),
                keys: vec![signatures::cluster_key()],
                host_names: Vec::new(),
                tls: false,
                open_files: 1 << 16,
                repeats: true,
                traffic: None,
                other_services: None,
            };
            let starting = RegionalRouter::start(AnyWorld::new(world.clone()), config);
            async {
                let _router = starting.await?;
                std::future::pending().await
            }
        });
        self.router = Some(Router { address, clients });
        address
    }
}
