//! The keys with which a node authenticates its peers, and encrypts stored data.

use std::path::Path;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::info;
use zonemq_keys::ClusterKey;
use zonemq_node::{LinkKey, Member, Node};
use zonemq_world::World;
use zonemq_world::real::{FileSystem, RealWorld};

use crate::failure::Failure;
use crate::files::durable_file;
use crate::files::key_file::{NONE, files_in, new_key, read_file};
use crate::files::node_folder::{last_key, note_key, own_key_file};
use crate::options::Auth;
use crate::server::args::{NodeArgs, peers_at};

/// The first and the longest pause between two checks which key decrypts the data.
const KEY_CHECK_PAUSES: [Duration; 2] = [Duration::from_millis(10), Duration::from_secs(1)];

pub(crate) fn read_all(args: &NodeArgs) -> Result<Vec<LinkKey>, Failure> {
    let files = args.cluster_keys.iter().flat_map(|named| files_in(named));
    files.map(|file| read(&file)).collect()
}

/// Keys for connections to peers. A cluster on several machines must have a key, or opt out explicitly.
pub(crate) fn for_links(keys: &[LinkKey], args: &NodeArgs, me: &Member) -> Result<Vec<LinkKey>, Failure> {
    let clusters = cluster_keys(keys).map(ClusterKey::fingerprint);
    let fingerprints: Vec<String> = clusters.collect();
    if !fingerprints.is_empty() {
        info!(keys = ?fingerprints, "nodes authenticate each other with the cluster key");
        return Ok(keys.to_vec());
    }
    if args.members.len() == 1 {
        // No other process has this random key, and none needs to connect.
        return Ok(vec![LinkKey::Cluster(new_key())]);
    }
    if keys.is_empty() && !peers_at(args, me).ip().is_loopback() {
        return Err(Failure::usage(
            "nodes on different machines need a cluster key: create one with `zonemq cluster-key > \
             cluster.key`, copy the file to all nodes, and start each with --cluster-key cluster.key. If \
             only trusted machines can reach this network, or the nodes of an older cluster have no key \
             yet, use --cluster-key none",
        ));
    }
    Ok(vec![LinkKey::None])
}

/// The cluster keys among these, for access keys and encryption.
pub(crate) fn of_cluster(keys: &[LinkKey], auth: Option<Auth>) -> Result<Vec<ClusterKey>, Failure> {
    let keys: Vec<ClusterKey> = cluster_keys(keys).cloned().collect();
    if keys.is_empty() && auth == Some(Auth::On) {
        return Err(Failure::usage(
            "--auth on needs a cluster key, from which the root access key is derived: create one with `zonemq \
             cluster-key > cluster.key`, and start each node with --cluster-key cluster.key",
        ));
    }
    Ok(keys)
}

/// The key of a single node that was started without one. It is created at the first start and stored in the node's
/// folder. It stays valid when the node gets another key, to decrypt existing data.
pub(crate) fn of_itself(
    disk: &FileSystem,
    args: &NodeArgs,
    given: &[ClusterKey],
) -> Result<Option<ClusterKey>, Failure> {
    let file = own_key_file(&args.data);
    if file.exists() {
        return read_file(&file).map(Some);
    }
    if args.members.len() > 1 || !given.is_empty() || args.cluster_key_lost {
        return Ok(None);
    }
    let key = new_key();
    durable_file::write(disk, &file, &key.to_text())?;
    Ok(Some(key))
}

/// Stores in the node's folder the fingerprint of the key that decrypts the data. A start with another key can then
/// name the right one.
pub(crate) async fn note_fingerprint(node: &Node, folder: &Path) -> ! {
    let mut written = last_key(folder);
    let mut pause = KEY_CHECK_PAUSES[0];
    loop {
        if let Some(fingerprint) = node.key_fingerprint().filter(|it| written.as_ref() != Some(it)) {
            let folder = folder.to_owned();
            let write = move || note_key(RealWorld::new().disk(), &folder, &fingerprint).map(|()| fingerprint);
            // If the disk is full, the next round tries again.
            written = spawn_blocking(write).await.ok().and_then(Result::ok);
        }
        sleep(pause).await;
        pause = KEY_CHECK_PAUSES[1].min(pause * 2);
    }
}

/// Whether some peers may have no key, and could not decrypt messages.
pub(crate) fn may_be_missing(links: &[LinkKey]) -> bool {
    links.iter().any(|key| matches!(key, LinkKey::None))
}

pub(super) fn cluster_keys(keys: &[LinkKey]) -> impl Iterator<Item = &ClusterKey> {
    keys.iter().filter_map(|key| match key {
        LinkKey::Cluster(key) => Some(key),
        LinkKey::None => None,
    })
}

fn read(file: &Path) -> Result<LinkKey, Failure> {
    if file == Path::new(NONE) { Ok(LinkKey::None) } else { read_file(file).map(LinkKey::Cluster) }
}
