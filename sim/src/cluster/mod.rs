//! A simulated cluster: it runs the real node on each host, and starts and stops hosts.

pub(crate) mod addresses;
pub(crate) mod admin_client;
mod beside;
pub(crate) mod builds;
pub(crate) mod joining;
pub(crate) mod limits;
mod router;
pub(crate) mod signatures;
pub(crate) mod software;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use turmoil::Sim;
use zonemq_node::NodeConfig;
use zonemq_queue::cluster::members::NodeRole;
use zonemq_queue::spread::Spreading;
use zonemq_raft::{Group, GroupId, GroupStatus};
use zonemq_recording::Recorder;
use zonemq_scenario::{Members, Size};
use zonemq_workload::{Credentials, Nodes};
use zonemq_world::World;

use self::addresses::AddressBook;
pub(crate) use self::beside::{Copy, Source};
use self::builds::{Builds, Installed};
use self::joining::{JoinRequest, Joining};
use self::software::{API_PORT, End, Layout, NodeHandle, NodeHandleState, Software, node_config};
use crate::world::coverage::Coverage;
use crate::world::disk::PowerLoss;
use crate::world::{self, Fabric, SimWorld};

/// The index of a host in [`Cluster::hosts`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HostIndex(pub(crate) usize);

/// The way in which a node crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Crash {
    /// The process is killed. The system keeps its writes and closes its connections.
    Process,
    /// The machine loses power. Peers are not notified.
    Power(PowerLoss),
    /// The process is killed, and never restarted.
    ForGood,
}

/// A host, whether or not a node runs on it.
#[derive(Debug)]
pub(crate) struct Host {
    /// The node's id; 0 until it has joined.
    pub(crate) id: u64,
    /// The host's name, for example `n1`.
    pub(crate) name: String,
    /// The host's zone, for example `a`.
    pub(crate) zone: String,
    pub(crate) ip: IpAddr,
    pub(crate) api: SocketAddr,
    pub(crate) world: SimWorld,
    /// Records the activity of the host's node, across restarts.
    pub(crate) recorder: Recorder,
    pub(crate) is_up: bool,
    pub(crate) build: Installed,
    /// How the node joins the cluster. `None` for the initial nodes.
    pub(crate) joining: Option<Joining>,
    /// State that is shared with the software on the host.
    handle: NodeHandle,
}

/// All hosts and their network.
pub(crate) struct Cluster {
    pub(crate) sim: Sim<'static>,
    pub(crate) fabric: Fabric,
    pub(crate) coverage: Coverage,
    pub(crate) hosts: Vec<Host>,
    pub(crate) builds: Builds,
    /// The credentials of clients, if they must sign.
    pub(crate) credentials: Option<Credentials>,
    clients: Vec<ClientHost>,
    /// The nodes that clients know. An operator adds new ones.
    pub(crate) nodes: Nodes,
    routers: Vec<router::Router>,
    pub(crate) addresses: AddressBook,
    pub(crate) seed: u64,
    pub(crate) layout: Layout,
}

/// A host for clients. The clients share a few hosts, because each host makes each step of the simulation slower.
#[derive(Clone, Debug)]
pub(crate) struct ClientHost {
    pub(crate) name: String,
    pub(crate) zone: String,
    pub(crate) ip: IpAddr,
}

impl Cluster {
    /// Starts each node on its own host, and this number of hosts for clients, distributed over the zones. Each
    /// node gets a recorder.
    pub(crate) fn start(
        mut sim: Sim<'static>,
        seed: u64,
        size: Size,
        layout: Layout,
        client_hosts: u64,
        builds: Builds,
        recorder: fn() -> Recorder,
    ) -> Cluster {
        let coverage = Coverage::default();
        let fabric = Fabric::new(seed, &coverage);
        let mut hosts = Vec::new();
        for id in 1..=u64::from(size.zones) * u64::from(size.nodes_per_zone) {
            let name = format!("n{id}");
            let ip = sim.lookup(name.as_str());
            // There are at most 26 zones, because the scenario was checked.
            let zone = (id - 1) % u64::from(size.zones);
            hosts.push(Host {
                id,
                world: SimWorld::new(seed, &name, ip, &fabric, &coverage),
                recorder: recorder(),
                name,
                zone: zone_name(zone),
                ip,
                api: SocketAddr::new(ip, API_PORT),
                is_up: true,
                build: builds.first(),
                joining: None,
                handle: NodeHandle::default(),
            });
        }
        let clients = (0..client_hosts).map(|number| {
            let name = format!("clients-{number}");
            ClientHost { ip: sim.lookup(name.as_str()), zone: zone_name(number % u64::from(size.zones)), name }
        });
        let clients = clients.collect();
        let credentials = signatures::draw(seed);
        let addresses = AddressBook::default();
        let nodes: Vec<SocketAddr> = hosts.iter().map(|host| host.api).collect();
        for host in &hosts {
            let mut config = node_config(host, &hosts, layout, credentials.as_ref());
            config.spreading = size.spreads_busy_queues.then_some(Spreading::Busy);
            install(&mut sim, host, config, &addresses);
        }
        Cluster {
            sim,
            fabric,
            coverage,
            hosts,
            builds,
            credentials,
            clients,
            nodes: nodes.into(),
            routers: Vec::new(),
            addresses,
            seed,
            layout,
        }
    }

    /// Starts a new machine that joins the cluster.
    pub(crate) fn join(&mut self, zone: String, request: JoinRequest) -> HostIndex {
        let name = format!("n{}", self.hosts.len() + 1);
        let ip = self.sim.lookup(name.as_str());
        let api = SocketAddr::new(ip, API_PORT);
        // Running nodes come first, as an operator would list them, because each stopped node costs a timeout.
        let (up, down): (Vec<_>, Vec<_>) = self.hosts.iter().partition(|host| host.is_up);
        let nodes = up.iter().chain(&down).map(|host| host.api).collect();
        let host = Host {
            id: 0,
            world: SimWorld::new(self.seed, &name, ip, &self.fabric, &self.coverage),
            recorder: world::recorder(),
            name,
            joining: Some(Joining::new(zone.clone(), api, nodes, request)),
            zone,
            ip,
            api,
            is_up: true,
            build: Installed::newest(),
            handle: NodeHandle::default(),
        };
        let config = node_config(&host, &self.hosts, self.layout, self.credentials.as_ref());
        install(&mut self.sim, &host, config, &self.addresses);
        self.hosts.push(host);
        self.nodes.add(api);
        self.coverage.add("node: joined", 1);
        HostIndex(self.hosts.len() - 1)
    }

    /// The next zone without nodes.
    pub(crate) fn new_zone(&self) -> String {
        let zones: BTreeSet<&str> = self.hosts.iter().map(|host| host.zone.as_str()).collect();
        zone_name(zones.len() as u64)
    }

    /// The number of nodes at the start.
    pub(crate) fn initial_nodes(&self) -> usize {
        let initial_nodes = self.hosts.iter().filter(|host| host.joining.is_none());
        initial_nodes.count()
    }

    /// The hosts for clients.
    pub(crate) fn clients(&self) -> &[ClientHost] {
        &self.clients
    }

    pub(crate) fn node_ips(&self) -> impl Iterator<Item = IpAddr> {
        self.hosts.iter().map(|host| host.ip)
    }

    /// The addresses of the clients' hosts and of the routers.
    pub(crate) fn client_ips(&self) -> impl Iterator<Item = IpAddr> {
        self.clients.iter().map(|client| client.ip).chain(self.router_ips())
    }

    /// The zone of the host of a node, of clients or of a router.
    pub(crate) fn zone_of(&self, ip: IpAddr) -> Option<&String> {
        let nodes = self.hosts.iter().map(|it| (it.ip, Some(&it.zone)));
        let clients = self.clients.iter().map(|it| (it.ip, Some(&it.zone)));
        let routers = self.routers.iter();
        let routers = routers.map(|it| (it.address.ip(), it.zone.as_ref()));
        let mut all = nodes.chain(clients).chain(routers);
        all.find(|(at, _)| *at == ip)?.1
    }

    /// Advances the simulation by one step. Returns whether all clients have finished, and the nodes that stopped by
    /// themselves, with their reasons.
    pub(crate) fn step(&mut self) -> anyhow::Result<(bool, Vec<(HostIndex, End)>)> {
        let is_finished = self.sim.step().map_err(|error| anyhow!("{error}"))?;
        let mut ended = Vec::new();
        for index in 0..self.hosts.len() {
            let host = &mut self.hosts[index];
            if let Some(id) = host.joining.as_ref().and_then(Joining::id) {
                host.id = id;
            }
            if let Some(end) = self.hosts[index].handle.with(|state| state.end.take()) {
                self.crash(HostIndex(index), Crash::Process);
                ended.push((HostIndex(index), end));
            }
        }
        Ok((is_finished, ended))
    }

    pub(crate) fn now(&self) -> Duration {
        self.sim.elapsed()
    }

    pub(crate) fn host(&self, index: HostIndex) -> &Host {
        &self.hosts[index.0]
    }

    pub(crate) fn indexes(&self) -> impl Iterator<Item = HostIndex> + use<> {
        (0..self.hosts.len()).map(HostIndex)
    }

    /// The hosts that are up.
    pub(crate) fn running(&self) -> impl Iterator<Item = HostIndex> {
        self.indexes().filter(|host| self.host(*host).is_up)
    }

    /// All hosts but this one.
    pub(crate) fn others(&self, host: HostIndex) -> Vec<HostIndex> {
        self.indexes().filter(|it| *it != host).collect()
    }

    /// Stops the node on a host, if one runs.
    pub(crate) fn crash(&mut self, index: HostIndex, crash: Crash) {
        let host = &mut self.hosts[index.0];
        if !host.is_up {
            return;
        }
        host.is_up = false;
        if let Crash::Power(_) = crash {
            self.fabric.set_power(host.ip, false);
        }
        let peer_port = SocketAddr::new(host.ip, self.addresses.peer_port());
        self.fabric.set_closed(peer_port, true);
        host.handle.with(|state| *state = NodeHandleState::default());
        self.sim.crash(host.name.as_str());
        if let Crash::Power(loss) = crash {
            host.world.disk().lose_power(loss);
        }
        if crash != Crash::ForGood {
            self.coverage.add("node: crashes", 1);
        }
        tracing::info!(node = host.name, ?crash, "crashed");
    }

    /// Asks the node on a host for an orderly stop. The host stays up until [`Cluster::crash`].
    pub(crate) fn begin_shutdown(&self, index: HostIndex) {
        let handle = &self.host(index).handle;
        handle.with(|state| state.shutdown.notify_one());
    }

    pub(crate) fn has_shut_down(&self, index: HostIndex) -> bool {
        self.host(index).handle.with(|state| state.has_shut_down)
    }

    /// Starts the node on a host, if none runs.
    pub(crate) fn restart(&mut self, index: HostIndex) {
        let host = &mut self.hosts[index.0];
        if host.is_up {
            return;
        }
        host.is_up = true;
        self.builds.before_restart(&host.build);
        self.fabric.set_power(host.ip, true);
        let peer_port = SocketAddr::new(host.ip, self.addresses.peer_port());
        self.fabric.set_closed(peer_port, false);
        self.sim.bounce(host.name.as_str());
        self.coverage.add("node: restarts", 1);
        tracing::info!(node = host.name, "restarted");
    }

    /// The cluster's own Raft group on a host, while its node is running and ready.
    pub(crate) fn group(&self, index: HostIndex) -> Option<Arc<Group>> {
        self.replica(index, GroupId::CLUSTER)
    }

    /// The replica of any group on a host, while its node is running and ready.
    pub(crate) fn replica(&self, index: HostIndex, group: GroupId) -> Option<Arc<Group>> {
        let handle = &self.host(index).handle;
        handle.with(|state| state.groups.iter().find(|it| it.id() == group).cloned())
    }

    /// All replicas of all groups on the nodes that are running and ready.
    pub(crate) fn replicas(&self) -> Vec<(HostIndex, Arc<Group>)> {
        let groups = |index| self.host(index).handle.with(|state| state.groups.clone());
        let replicas_on = |index| groups(index).into_iter().map(move |group| (index, group));
        self.indexes().flat_map(replicas_on).collect()
    }

    /// The Raft status of the cluster's own group on a host, while its node runs.
    pub(crate) fn status(&self, index: HostIndex) -> Option<GroupStatus> {
        self.group(index).map(|group| group.status())
    }

    /// The leader with the highest term, according to the nodes.
    pub(crate) fn leader(&self) -> Option<HostIndex> {
        self.leader_of(GroupId::CLUSTER)
    }

    /// The leader of any group with the highest term, according to the nodes.
    pub(crate) fn leader_of(&self, group: GroupId) -> Option<HostIndex> {
        let led_term = |index| self.replica(index, group)?.led_term();
        let led = self.indexes().filter_map(|index| Some((led_term(index)?, index)));
        led.max().map(|(_, index)| index)
    }

    /// Whether this node sees a joint configuration of voters.
    pub(crate) fn is_joint(&self, index: HostIndex) -> bool {
        let group = self.group(index);
        group.is_some_and(|group| group.members().is_joint())
    }

    /// The voters according to the node with the longest log.
    pub(crate) fn voters(&self) -> BTreeSet<u64> {
        self.voters_of(GroupId::CLUSTER)
    }

    /// The voters of any group, according to the replica with the longest log.
    pub(crate) fn voters_of(&self, group: GroupId) -> BTreeSet<u64> {
        let groups = self.indexes().filter_map(|index| self.replica(index, group));
        let best = groups.max_by_key(|group| group.status().last_log_index);
        best.map_or_else(BTreeSet::new, |group| group.members().all_voters())
    }

    /// The voters according to the leader, if no change is pending.
    pub(crate) fn settled_voters(&self) -> Option<Vec<u64>> {
        let group = self.group(self.leader()?)?;
        let members = group.members();
        let wanted = group.read(|state| {
            let nodes = state.members().nodes().iter();
            let voters = nodes.filter(|(_, member)| member.wanted == NodeRole::Voter);
            voters.map(|(id, _)| *id).collect::<BTreeSet<u64>>()
        });
        let voters = members.all_voters();
        // Before the log contains the voters, all initial nodes vote.
        let requires_a_fault = wanted.is_empty() || wanted == voters;
        (requires_a_fault && !members.is_joint()).then(|| voters.into_iter().collect())
    }

    /// The current nodes for resolving targets of faults.
    pub(crate) fn members(&self) -> Members {
        let hosts = self.hosts.iter().filter(|host| host.id != 0);
        let nodes =
            hosts.map(|host| zonemq_scenario::Member { id: host.id, zone: host.zone.clone(), runs: host.is_up });
        Members {
            nodes: nodes.collect(),
            leader: self.leader().map(|index| self.host(index).id),
            // Empty, so that faults also hit nodes that are joining or leaving.
            without_vote: Vec::new(),
        }
    }

    /// The hosts of these nodes.
    pub(crate) fn hosts_of(&self, ids: &[u64]) -> Vec<HostIndex> {
        self.indexes().filter(|index| ids.contains(&self.host(*index).id)).collect()
    }

    /// Describes the role, the term and the log indexes of each node.
    pub(crate) fn describe_positions(&self) -> String {
        let nodes = self.indexes().map(|index| {
            let name = &self.host(index).name;
            match self.status(index) {
                None => format!("{name} is down"),
                Some(status) => format!(
                    "{name} is {} in term {}, follows {:?}, log {} committed {} applied {}",
                    status.role.as_str(),
                    status.term,
                    status.leader,
                    status.last_log_index,
                    status.committed_index,
                    status.applied_index
                ),
            }
        });
        nodes.collect::<Vec<_>>().join("; ")
    }

    /// Whether all nodes except the `excused` ones follow the same leader, and have applied all committed entries.
    pub(crate) fn is_settled(&self, excused: &BTreeSet<HostIndex>) -> bool {
        let leader = self.leader();
        if leader.is_some_and(|leader| self.is_joint(leader)) {
            return false;
        }
        let Some(leader) = leader.and_then(|leader| self.status(leader)) else {
            return false;
        };
        self.indexes().all(|index| {
            let settled = self
                .status(index)
                .is_some_and(|status| status.leader == leader.leader && status.applied_index == leader.last_log_index);
            settled || excused.contains(&index)
        })
    }
}

fn zone_name(number: u64) -> String {
    let letter = u8::try_from(number).map_or('?', |number| char::from(b'a' + number));
    letter.to_string()
}

/// Installs the software on a host. The software starts now, and whenever the host is started.
fn install(sim: &mut Sim<'static>, host: &Host, config: NodeConfig, addresses: &AddressBook) {
    let software = Software {
        world: host.world.clone(),
        config,
        build: host.build.clone(),
        addresses: addresses.clone(),
        joining: host.joining.clone(),
        handle: host.handle.clone(),
    };
    sim.host(host.name.as_str(), move || software.clone().run());
}
