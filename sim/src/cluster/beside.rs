//! A second cluster on the same network, which is restored from a backup of the first. It has the same name and key.

use std::net::SocketAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use zonemq_node::{FolderMark, NodeConfig, Progress, RESTORED_NODE, Restore};
use zonemq_world::{Disk, DiskFile, OpenMode, World};

use super::{Cluster, Host, zone_name};
use crate::cluster::addresses::AddressBook;
use crate::cluster::builds::Installed;
use crate::cluster::software::{API_PORT, NodeHandle, Software, node_config};
use crate::world::disk::DiskSnapshot;
use crate::world::{self, SimWorld};

/// The backup from which a copy is restored.
pub(crate) enum Source {
    /// A backup file.
    File(Vec<u8>),
    /// The data folder of the node with this id.
    Folder(u64, DiskSnapshot),
}

/// How the operator sets up a copy.
pub(crate) struct Copy {
    pub(crate) source: Source,
    /// The ids of the copy's nodes. Those without the backup start empty.
    pub(crate) nodes: Vec<u64>,
    /// Whether the copy's member list also names the other nodes of the original, by mistake.
    pub(crate) names_original: bool,
}

impl Cluster {
    /// Starts a copy on new machines. They are not among [`Cluster::hosts`], but can be swapped with them.
    pub(crate) fn start_beside(&mut self, name: &str, copy: Copy) -> Vec<Host> {
        let mut new_host = |id: &u64| {
            let name = format!("{name}-n{id}");
            let ip = self.sim.lookup(name.as_str());
            Host {
                id: *id,
                world: SimWorld::new(self.seed, &name, ip, &self.fabric, &self.coverage),
                recorder: world::recorder(),
                name,
                zone: zone_name((id - 1) % 3),
                ip,
                api: SocketAddr::new(ip, API_PORT),
                is_up: true,
                build: Installed::newest(),
                joining: None,
                handle: NodeHandle::default(),
            }
        };
        let hosts: Vec<Host> = copy.nodes.iter().map(&mut new_host).collect();
        let restored = match &copy.source {
            Source::File(_) => RESTORED_NODE,
            Source::Folder(id, _) => *id,
        };
        let source = Arc::new(Mutex::new(Some(copy.source)));
        for host in &hosts {
            let configure = |hosts| node_config(host, hosts, self.layout, self.credentials.as_ref());
            let mut config = NodeConfig { bootstrap: false, ..configure(&hosts) };
            if copy.names_original {
                let original = configure(&self.hosts).members.into_iter();
                config.members.extend(original.filter(|it| !copy.nodes.contains(&it.id)));
            }
            let software = Software {
                world: host.world.clone(),
                config,
                build: host.build.clone(),
                addresses: AddressBook::default(),
                joining: None,
                handle: host.handle.clone(),
            };
            let source = if host.id == restored { source.clone() } else { Arc::default() };
            self.sim.host(host.name.as_str(), move || {
                let software = software.clone();
                let source = source.lock().take();
                async move {
                    if let Some(source) = source {
                        Box::pin(restore(source, &software.world, &software.config)).await?;
                    }
                    Box::pin(software.run()).await
                }
            });
        }
        hosts
    }
}

/// Does what `zonemq restore` does.
async fn restore(source: Source, world: &SimWorld, config: &NodeConfig) -> anyhow::Result<()> {
    let disk = world.disk();
    match source {
        Source::Folder(_, folder) => {
            disk.roll_back(&folder);
            FolderMark::Copied.set(disk, &config.data).await?;
        }
        Source::File(bytes) => {
            disk.create_dir_all("/backup".as_ref()).await?;
            let file = disk.open("/backup/file".as_ref(), OpenMode::CreateNew).await?;
            file.write_at(0, &bytes).await?;
            let checked = Restore::check(file, Progress::default()).await?;
            checked.key_among(&config.cluster_keys)?;
            checked.write(world, &config.data, config.segment_bytes, Progress::default()).await?;
        }
    }
    Ok(())
}
