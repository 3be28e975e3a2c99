//! A local cluster: its nodes with their zones and ports, and the options of all of them.

mod folder;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZero;

use clap::Args;
use serde::{Deserialize, Serialize};
use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_node::Member;
use zonemq_workload::Credentials;
use zonemq_world::{Random, World, real::RealWorld};

pub(crate) use self::folder::DataFolder;
use crate::failure::Failure;
use crate::files::key_file;
use crate::local::memory_limit;
use crate::local::ports::check_free;
use crate::options::other_services::OtherServicesArgs;
use crate::options::service::ServiceArgs;
use crate::options::{Auth, Tls, zone};

const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
pub(crate) const DEFAULT_PORT: u16 = 9324;
const DEFAULT_ZONES: [&str; 3] = ["a", "b", "c"];
pub(crate) const PEER_PORT_OFFSET: u16 = 100;
/// The maximum number of nodes in a local cluster.
pub(crate) const MAX_NODES: usize = 9;
/// Range for `--port 0`. It is below the ports that systems use for outgoing connections, which could otherwise take
/// the port of a stopped node.
const PICKED_PORTS: std::ops::Range<u16> = 12_000..31_000;

/// Environment variables with the CA file: for AWS SDKs and the AWS CLI, and for Node.js.
pub(crate) const CA_VARIABLES: [&str; 2] = ["AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"];
/// The access key and its secret for a cluster that accepts any.
pub(crate) const ANY_KEY: &str = "zonemq";

/// Size and ports of a local cluster.
#[derive(Args, Debug)]
pub(crate) struct ShapeArgs {
    /// Availability zones [default: a,b,c, or those of the existing cluster]
    #[arg(long, value_delimiter = ',', value_parser = zone)]
    pub(crate) zones: Option<Vec<String>>,
    /// Number of nodes in each zone [default: 1, or as in the existing cluster]
    #[arg(long, value_name = "COUNT")]
    pub(crate) nodes_per_zone: Option<usize>,
    /// API port of the first node; the others use the next ones. 0 selects free ports [default: 9324, or as in the
    /// existing cluster]
    #[arg(long)]
    pub(crate) port: Option<u16>,
}

/// A local cluster, as stored in `cluster.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Cluster {
    /// Name of the cluster. Data folders of nodes in other clusters are rejected.
    #[serde(rename = "cluster")]
    pub(crate) name: String,
    /// Whether the cluster has been created. Only before that may the first node bootstrap.
    pub(crate) formed: bool,
    /// Options of all nodes.
    pub(crate) service: ServiceArgs,
    /// Who can connect to the nodes.
    #[serde(default)]
    pub(crate) audience: Audience,
    /// Whether other machines can connect over IPv6 too, if they are part of the audience.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) listens_on_ipv6: bool,
    /// Whether the data is deleted when the cluster stops.
    #[serde(default)]
    pub(crate) temporary: bool,
    /// Whether the cluster runs a scenario, whose figures depend on the time of a sync.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_measured: bool,
    /// Whether the nodes stop by themselves when `zonemq up` ends.
    #[serde(default)]
    pub(crate) follows_up: bool,
    /// The regional address. Temporary clusters have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) regional: Option<SocketAddr>,
    /// The file of `--kms-keys`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) kms_keys: Option<std::path::PathBuf>,
    #[serde(flatten)]
    pub(crate) other_services: OtherServicesArgs,
    /// Ordered by id.
    pub(crate) nodes: Vec<LocalNode>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LocalNode {
    /// Starts at 1.
    pub(crate) id: u64,
    pub(crate) zone: String,
    /// Address for clients.
    pub(crate) api: SocketAddr,
    /// Address for other nodes.
    pub(crate) peer: SocketAddr,
}

/// Who can connect to the nodes of a local cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Audience {
    #[default]
    ThisMachine,
    /// Everybody who reaches this machine.
    Network,
    /// A server for tests that only this machine can reach.
    LocalTests,
    /// A server for tests that everybody can reach. Callers from private networks count as operators.
    Tests,
}

impl Audience {
    /// Whether other machines can connect.
    pub(crate) fn is_remote(self) -> bool {
        matches!(self, Audience::Network | Audience::Tests)
    }

    /// Whether it is a server for tests, which runs until it is stopped.
    pub(crate) fn is_test_server(self) -> bool {
        matches!(self, Audience::LocalTests | Audience::Tests)
    }
}

impl LocalNode {
    /// The name in commands and output: `n1`.
    pub(crate) fn name(&self) -> String {
        format!("n{}", self.id)
    }

    /// The value of `zonemq node --member`.
    pub(crate) fn member(&self) -> Member {
        Member { id: self.id, zone: self.zone.clone(), api: self.api.into(), peer: self.peer.into() }
    }
}

impl Cluster {
    pub(crate) fn plan(shape: &ShapeArgs, service: &ServiceArgs) -> Result<Cluster, Failure> {
        let zones: Vec<String> = match &shape.zones {
            Some(zones) => zones.clone(),
            None => DEFAULT_ZONES.map(str::to_owned).to_vec(),
        };
        if let Some(duplicate) =
            zones.iter().enumerate().find_map(|(index, zone)| zones[..index].contains(zone).then_some(zone))
        {
            return Err(Failure::Usage(format!("zone {duplicate} is named twice in --zones")));
        }
        let count = zones.len() * shape.nodes_per_zone.unwrap_or(1);
        if count == 0 || count > MAX_NODES {
            return Err(Failure::Usage(format!("a cluster has 1 to {MAX_NODES} nodes, not {count}")));
        }
        let ports = match shape.port.unwrap_or(DEFAULT_PORT) {
            0 => free_ports(count)?,
            first => ports_from(first, count)?,
        };
        // Consecutive nodes are in different zones.
        let nodes = ports
            .into_iter()
            .zip(zones.iter().cycle())
            .zip(1..)
            .map(|((port, zone), id)| LocalNode {
                id,
                zone: zone.clone(),
                api: SocketAddr::new(HOST, port),
                peer: SocketAddr::new(HOST, port + PEER_PORT_OFFSET),
            })
            .collect();
        Ok(Cluster {
            name: format!("{:016x}", RealWorld::new().random().next_u64()),
            formed: false,
            follows_up: false,
            service: service.clone(),
            audience: Audience::default(),
            listens_on_ipv6: false,
            temporary: false,
            is_measured: false,
            regional: None,
            kms_keys: None,
            other_services: OtherServicesArgs::default(),
            nodes,
        })
    }

    /// The options from which a node or the router finds its memory budget.
    pub(crate) fn memory_options(&self) -> [String; 2] {
        match self.service.memory_budget {
            Some(bytes) => ["--memory-budget".to_owned(), bytes.to_string()],
            None => ["--nodes-on-machine".to_owned(), self.nodes.len().to_string()],
        }
    }

    /// The memory budget of each process of this cluster. Fails if the limits are too low.
    pub(crate) fn memory_budget(&self) -> Result<MemoryBudget, Failure> {
        let given = self.service.memory_budget;
        let sharing = NonZero::new(self.nodes.len() as u64).filter(|_| given.is_none());
        memory_limit::budget(given, sharing.unwrap_or(NonZero::<u64>::MIN))
    }

    /// Checks that the options of `up` match the existing cluster.
    pub(crate) fn agrees_with(&self, shape: &ShapeArgs, folder: &DataFolder) -> Result<(), Failure> {
        let differs = |setting: &str, current: String| {
            Err(Failure::Usage(format!(
                "the cluster in {} has {setting} {current}, which cannot be changed: omit the option to use it, or \
                 delete its data with --fresh",
                folder.path().display()
            )))
        };
        let zones = self.zones();
        if shape.zones.as_ref().is_some_and(|wanted| *wanted != zones) {
            return differs("zones", zones.join(","));
        }
        let per_zone = self.nodes.len() / zones.len().max(1);
        if shape.nodes_per_zone.is_some_and(|wanted| wanted != per_zone) {
            return differs("nodes per zone:", per_zone.to_string());
        }
        Ok(())
    }

    /// Moves the cluster to consecutive ports, and its regional address with them. Without a port, or with 0, nothing
    /// changes.
    pub(crate) fn on_port(mut self, first: Option<u16>) -> Result<Cluster, Failure> {
        if let Some(first) = first.filter(|first| *first != 0) {
            let ports = ports_from(first, self.nodes.len())?;
            let keeps_port = self.first_address().port() == first;
            self.regional = self.regional.filter(|_| keeps_port);
            for (node, port) in self.nodes.iter_mut().zip(ports) {
                node.api.set_port(port);
                node.peer.set_port(port + PEER_PORT_OFFSET);
            }
        }
        Ok(self)
    }

    /// Whether the cluster's only node need not sync. A sync only guards against a crash of the machine, which ends a
    /// temporary cluster.
    pub(crate) fn skips_syncs(&self) -> bool {
        self.temporary && self.nodes.len() == 1 && !self.is_measured
    }

    /// Whether the nodes allow chaos. A server for tests that keeps its data does not, since its messages may matter.
    pub(crate) fn allows_chaos(&self) -> bool {
        (self.temporary || !self.audience.is_test_server()) && self.service.auth != Some(Auth::On)
    }

    /// The address of the first node, for clients.
    pub(crate) fn first_address(&self) -> SocketAddr {
        let first = self.nodes.first();
        first.map_or(SocketAddr::new(HOST, DEFAULT_PORT), |node| node.api)
    }

    /// The URL of one of its addresses, for clients.
    pub(crate) fn endpoint(&self, address: SocketAddr) -> String {
        let scheme = match self.service.tls {
            Some(Tls::Auto) => "https",
            Some(Tls::Off) | None => "http",
        };
        format!("{scheme}://{address}")
    }

    /// Environment variables that lead AWS SDKs and the AWS CLI to one of its addresses.
    pub(crate) fn sdk_variables(
        &self,
        folder: &DataFolder,
        address: SocketAddr,
    ) -> Result<Vec<(&'static str, String)>, Failure> {
        let (key, secret) = match self.credentials(folder)? {
            Some(Credentials { key, .. }) => (key.id, key.secret.expose().clone()),
            None => (ANY_KEY.to_owned(), ANY_KEY.to_owned()),
        };
        let region = &self.service.region;
        let endpoint = self.endpoint(address);
        let mut variables = vec![
            ("AWS_ENDPOINT_URL_SQS", endpoint.clone()),
            ("AWS_ENDPOINT_URL_SNS", endpoint.clone()),
            ("AWS_ENDPOINT_URL_STS", endpoint),
            ("AWS_ACCESS_KEY_ID", key),
            ("AWS_SECRET_ACCESS_KEY", secret),
            ("AWS_REGION", region.clone()),
            ("AWS_DEFAULT_REGION", region.clone()),
        ];
        if self.service.tls == Some(Tls::Auto) {
            let authority = folder.ca_file().display().to_string();
            variables.extend(CA_VARIABLES.map(|name| (name, authority.clone())));
        }
        Ok(variables)
    }

    /// The root access key, if the cluster requires signatures.
    pub(crate) fn credentials(&self, folder: &DataFolder) -> Result<Option<Credentials>, Failure> {
        match self.service.auth {
            None | Some(Auth::Off | Auth::Advise) => Ok(None),
            Some(Auth::On) => Ok(Some(Credentials {
                key: key_file::read_file(&folder.key_file())?.root_key(),
                region: self.service.region.clone(),
                now: crate::http::now,
            })),
        }
    }

    /// The zones in their original order.
    pub(crate) fn zones(&self) -> Vec<String> {
        let mut zones: Vec<String> = Vec::new();
        for node in &self.nodes {
            if !zones.contains(&node.zone) {
                zones.push(node.zone.clone());
            }
        }
        zones
    }
}

/// `count` consecutive API ports.
fn ports_from(first: u16, count: usize) -> Result<Vec<u16>, Failure> {
    let ports: Vec<u16> = (first..=u16::MAX - PEER_PORT_OFFSET).take(count).collect();
    if ports.len() < count {
        return Err(Failure::Usage(format!(
            "there are too few ports above port {first} for {count} nodes and their peer ports"
        )));
    }
    Ok(ports)
}

/// `count` consecutive API ports that are free, like their peer ports.
pub(crate) fn free_ports(count: usize) -> Result<Vec<u16>, Failure> {
    const TRIES: usize = 100;
    let world = RealWorld::new();
    let port_count = u64::from(PICKED_PORTS.end - PICKED_PORTS.start);
    for _ in 0..TRIES {
        let offset = world.random().next_u64() % port_count;
        let first = PICKED_PORTS.start + u16::try_from(offset).unwrap_or_default();
        let ports = ports_from(first, count)?;
        let free = |port: u16| check_free(SocketAddr::new(HOST, port)).is_ok();
        if ports.iter().all(|port| free(*port) && free(*port + PEER_PORT_OFFSET)) {
            return Ok(ports);
        }
    }
    Err(Failure::Runtime(anyhow::anyhow!("no free ports were found in {TRIES} tries")))
}

/// Free ports for another node, next to the others if possible.
pub(crate) fn free_port(cluster: &Cluster) -> Result<(SocketAddr, SocketAddr), Failure> {
    let last = cluster.nodes.iter().map(|node| node.api.port()).max();
    let next = last.unwrap_or(DEFAULT_PORT).saturating_add(1);
    let at = |port| SocketAddr::new(HOST, port);
    let is_free = |port| check_free(at(port)).is_ok();
    let nearby = (next..next.saturating_add(PEER_PORT_OFFSET / 2))
        .find(|port| is_free(*port) && is_free(port.saturating_add(PEER_PORT_OFFSET)));
    let port = match nearby {
        Some(port) => port,
        None => free_ports(1)?[0],
    };
    Ok((at(port), at(port + PEER_PORT_OFFSET)))
}

#[cfg(test)]
mod tests;
