//! The real regional router, on a host of its own. Faults treat the router as a client outside of all zones.

use std::net::{IpAddr, SocketAddr};

use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_regional::{NodeEncryption, RegionalRouter, RouterConfig};
use zonemq_scenario::ClientAddress;
use zonemq_world::AnyWorld;

use super::Cluster;
use crate::cluster::signatures;
use crate::cluster::software::API_PORT;
use crate::world::SimWorld;

#[derive(Clone, Debug)]
pub(crate) struct Router {
    pub(crate) address: SocketAddr,
    /// Which clients of a scenario use this router.
    pub(crate) clients: ClientAddress,
    /// The router's zone, which determines its clients and its latencies. `None` if it serves all zones.
    pub(crate) zone: Option<String>,
}

impl Cluster {
    /// Starts a router in front of these nodes, and returns its address.
    pub(crate) fn start_router(
        &mut self,
        nodes: Vec<SocketAddr>,
        clients: ClientAddress,
        zone: Option<String>,
    ) -> SocketAddr {
        let name = zone.as_ref().map_or_else(|| "router".to_owned(), |it| format!("router-{it}"));
        let address = SocketAddr::new(self.sim.lookup(name.as_str()), API_PORT);
        let world = SimWorld::new(self.seed, &name, address.ip(), &self.fabric, &self.coverage);
        self.sim.host(name, move || {
            let config = RouterConfig {
                address,
                nodes: nodes.iter().map(|it| (*it).into()).collect(),
                keys: vec![signatures::cluster_key()],
                encryption: NodeEncryption::Off,
                host_names: Vec::new(),
                tls: false,
                open_files: 1 << 16,
                memory_budget: MemoryBudget::SMALLEST,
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
        self.routers.push(Router { address, clients, zone });
        address
    }

    /// The router for the clients of a zone.
    pub(crate) fn router_of(&self, zone: &str) -> Option<&Router> {
        let serves = |it: &&Router| it.zone.as_ref().is_none_or(|own| own == zone);
        self.routers.iter().find(serves)
    }

    pub(crate) fn router_ips(&self) -> impl Iterator<Item = IpAddr> {
        self.routers.iter().map(|it| it.address.ip())
    }
}
