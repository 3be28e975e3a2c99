//! `zonemq node --join`: asks a running cluster for an id and its members, and stores them for later starts.

use std::net::{IpAddr, SocketAddr};

use anyhow::{Context, anyhow};
use serde::{Deserialize, Serialize};
use tracing::warn;
use zonemq_admin::requests::NewNode;
use zonemq_admin::responses::{Joined, PeerInfo};
use zonemq_bench::Endpoint;
use zonemq_edge::listener::listen;
use zonemq_node::{FolderMark, Member};
use zonemq_operator::{CallError, JoinError};
use zonemq_world::real::RealWorld;
use zonemq_world::{Address, AnyWorld, Random, World};

use crate::client::operator_request::SignedHttp;
use crate::failure::Failure;
use crate::files::durable_file;
use crate::files::identity::Identity;
use crate::files::node_folder::{joined_file, marks, store_folder};
use crate::local::cluster::{DEFAULT_PORT, PEER_PORT_OFFSET};
use crate::server::args::{NodeArgs, listens_at};
use crate::server::peer_keys;

/// The contents of the file in the node's folder.
#[derive(Debug, Serialize, Deserialize)]
struct JoinState {
    /// Identifies the disk: after a crash, the same disk gets the same id.
    disk: String,
    joined: Option<Joined>,
}

/// Completes the options of a node that joins: its id, the name of the cluster, and the other members.
pub(crate) async fn complete(mut args: NodeArgs) -> Result<NodeArgs, Failure> {
    let Some(join) = args.join.clone() else {
        return Ok(args);
    };
    let world = RealWorld::new();
    let file = joined_file(&args.data);
    let mut joining = match durable_file::read_json(&file, "cannot be read")? {
        Some(joining) => joining,
        None => new_join_state(&args)?,
    };
    let save = |joining: &JoinState| {
        let text = serde_json::to_string(joining).context("the state cannot be written as JSON")?;
        durable_file::write(world.disk(), &file, &(text + "\n"))
    };
    let before = joining.joined.take();
    let mut joined = if let Some(joined) = before.clone() {
        warn_of_contradictions(&joined, &args);
        joined
    } else {
        save(&joining)?;
        request_join(&args, &join, &joining.disk).await?
    };
    for own_member in joined.members.iter_mut().filter(|it| it.id == joined.id) {
        update_addresses(own_member, &args)?;
    }
    // The stored addresses of a copy may lead to its original.
    if !args.members.is_empty() && marks(&args.data).contains(&FolderMark::Copied) {
        joined.members.retain(|member| member.id == joined.id);
        let others = args.members.iter().filter(|member| member.id != joined.id);
        joined.members.extend(others.map(PeerInfo::from));
    }
    joining.joined = Some(joined.clone());
    // Write only changes, because the disk may be full.
    if joining.joined != before {
        save(&joining)?;
    }
    args.id = joined.id;
    args.cluster = joined.cluster;
    // Addresses in the options take precedence, because nodes may have moved.
    for known in joined.members {
        if args.members.iter().all(|member| member.id != known.id) {
            args.members.push(member_of(known)?);
        }
    }
    Ok(args)
}

/// Warns about options that contradict the data folder.
fn warn_of_contradictions(joined: &Joined, args: &NodeArgs) {
    let own_member = joined.members.iter().find(|it| it.id == joined.id);
    let zone = own_member.map_or("", |own_member| &own_member.zone);
    let differences = [
        args.id != 0 && args.id != joined.id,
        !args.cluster.is_empty() && args.cluster != joined.cluster,
        args.zone.as_ref().is_some_and(|given| given != zone),
    ];
    if differences.contains(&true) {
        warn!(
            "{} belongs to n{} of zone {zone} in cluster {}: ignoring the different value of --id, --zone \
                 or --cluster",
            args.data.display(),
            joined.id,
            joined.cluster
        );
    }
}

/// Updates the address of this node according to its options.
fn update_addresses(own_member: &mut PeerInfo, args: &NodeArgs) -> Result<(), Failure> {
    let configured = args.members.iter().find(|member| member.id == own_member.id);
    let given = configured.map(|it| (&it.api, &it.peer)).or(args.advertise.as_ref().map(|it| (&it.api, &it.peer)));
    if let Some((api, peer)) = given {
        own_member.api = api.to_string();
        own_member.peer = peer.to_string();
        return Ok(());
    }
    for (address, listen) in [(&mut own_member.api, args.listen), (&mut own_member.peer, args.listen_peers)] {
        let Some(listen) = listen else { continue };
        *address = if listen.ip().is_unspecified() {
            let mut known = parse_address(own_member.id, address)?;
            known.port = listen.port();
            known.to_string()
        } else {
            listen.to_string()
        };
    }
    Ok(())
}

fn new_join_state(args: &NodeArgs) -> Result<JoinState, Failure> {
    if store_folder(&args.data).exists() || Identity::read(&args.data)?.is_some() {
        return Err(Failure::Usage(format!(
            "{} already belongs to a node: a node that joins needs an empty folder",
            args.data.display()
        )));
    }
    Ok(JoinState { disk: NewNode::disk_name(RealWorld::new().random().next_u128()), joined: None })
}

async fn request_join(args: &NodeArgs, join: &str, disk: &str) -> Result<Joined, Failure> {
    let zone = args.zone.as_deref();
    let zone = zone.ok_or_else(|| Failure::usage("--join needs the availability zone of this node: add --zone"))?;
    let keys = peer_keys::read_all(args)?;
    let key = peer_keys::cluster_keys(&keys).next();
    let key = key.ok_or_else(|| {
        Failure::usage("--join needs the cluster key: copy the file from another node, and name it with --cluster-key")
    })?;
    let url = if join.contains("://") { join.to_owned() } else { format!("http://{join}") };
    let endpoint: Endpoint = url.parse().map_err(|error| Failure::Usage(format!("--join: {error}")))?;
    let [api, peer] = own_addresses(args, &url).await?;
    check_ports([(args.listen, &api), (args.listen_peers, &peer)]).await?;
    let node =
        NewNode { disk: disk.to_owned(), zone: zone.to_owned(), api, peer, id: Some(args.id).filter(|id| *id != 0) };
    let mut transport = SignedHttp { root: key.root_key(), nodes: vec![endpoint], ca: args.ca.clone() };
    let cluster = Some(args.cluster.as_str()).filter(|name| !name.is_empty());
    let joined = zonemq_operator::join(&mut transport, node, cluster).await;
    joined.map_err(|error| match error {
        JoinError::OtherCluster { .. } => Failure::Usage(format!("{join} is {error}")),
        JoinError::Call(CallError::Unreadable(error)) => {
            anyhow!("the cluster sent an unexpected response: {error}").into()
        }
        JoinError::Call(error) => error.into(),
    })
}

/// The addresses of this node: from the options, or the one from which it reaches the cluster.
async fn own_addresses(args: &NodeArgs, url: &str) -> Result<[String; 2], Failure> {
    if let Some(advertised) = &args.advertise {
        return Ok([advertised.api.to_string(), advertised.peer.to_string()]);
    }
    let port = args.listen.map_or(DEFAULT_PORT, |listen| listen.port());
    let peer_port = args.listen_peers.map_or(port + PEER_PORT_OFFSET, |listen| listen.port());
    let given = |listen: Option<SocketAddr>| listen.map(|it| it.ip()).filter(|ip| !ip.is_unspecified());
    let ip = match given(args.listen).or(given(args.listen_peers)) {
        Some(ip) => ip,
        None => local_address(url).await?,
    };
    Ok([port, peer_port].map(|port| SocketAddr::new(ip, port).to_string()))
}

/// Fails unless this node can listen on both of its addresses, each with its option if that is given. After the join,
/// a node that cannot start would stay a member.
async fn check_ports(addresses: [(Option<SocketAddr>, &str); 2]) -> Result<(), Failure> {
    let world = AnyWorld::new(RealWorld::new());
    let mut listeners = Vec::new();
    for (given, advertised) in addresses {
        let advertised = advertised.parse().with_context(|| format!("{advertised} is not an address"))?;
        let listener = listen(&world, given.unwrap_or_else(|| listens_at(&advertised))).await;
        listeners.push(listener.map_err(|error| Failure::Usage(error.to_string()))?);
    }
    Ok(())
}

/// The local address of a connection to the cluster.
async fn local_address(url: &str) -> Result<IpAddr, Failure> {
    let authority = url.split("://").nth(1).unwrap_or(url);
    let authority = authority.split('/').next().unwrap_or(authority);
    let connected = tokio::net::TcpStream::connect(authority).await;
    let connected = connected.with_context(|| format!("{authority} does not respond"))?;
    let socket_address = connected.local_addr().context("this machine has no address")?;
    Ok(socket_address.ip())
}

fn member_of(known: PeerInfo) -> Result<Member, Failure> {
    Ok(Member {
        id: known.id,
        api: parse_address(known.id, &known.api)?,
        peer: parse_address(known.id, &known.peer)?,
        zone: known.zone,
    })
}

fn parse_address(id: u64, address: &str) -> Result<Address, Failure> {
    address.parse().map_err(|error| Failure::Usage(format!("the address {address} of n{id} is not valid: {error}")))
}
