//! A node for unit tests: n1 on real files, whose peers never answer.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use tokio::sync::mpsc;
use zonemq_keys::ClusterKey;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_wal::{GroupId, Options, Progress, RecoveredGroup, Wal};
use zonemq_world::real::RealWorld;

use crate::group_store::GroupStore;
use crate::members::Membership;
use crate::{GroupConfig, Host, LinkKey, NodeIdentity, Peers};

/// The node's temporary folder and host, which must outlive the stores that are opened on them.
pub(crate) struct TestNode {
    folder: TempDir,
    pub(crate) host: Arc<Host>,
}

impl TestNode {
    pub(crate) async fn start() -> TestNode {
        let folder = tempfile::tempdir().unwrap();
        let world = RealWorld::new();
        let options = Options {
            segment_bytes: 1 << 20,
            open_segments: 4,
            progress: Progress::default(),
            directory: folder.path().join("log"),
        };
        let (wal, _) = Wal::open(&world, options).await.unwrap();
        let key = LinkKey::Cluster(ClusterKey::new([7; 32]));
        let peers = Peers::new(&world, &NodeIdentity::new("test", 1, &[key]).unwrap());
        let host = Host::start(&world, wal, peers, &[GroupId::CLUSTER], 1 << 20);
        let host = host.await.unwrap();
        TestNode { folder, host }
    }

    /// Opens an empty store, without Raft.
    pub(crate) async fn store(&self) -> GroupStore {
        let config = GroupConfig {
            group: GroupId::CLUSTER,
            me: 1,
            voters: BTreeSet::from([1]),
            bootstrap: false,
            snapshots: self.folder.path().join("snapshots"),
            scrub_pause: Duration::MAX,
            compare_every: 100,
            knows: RulesVersion::NEWEST,
            request_timeout: Duration::MAX,
            backlog_bytes: usize::MAX,
            progress: Progress::default(),
        };
        let members = Membership::begin(1, config.voters.clone()).1;
        let world = RealWorld::new();
        let log = RecoveredGroup::default();
        let store = GroupStore::open(&world, &self.host, &config, &members, log, mpsc::channel(1).0);
        store.await.unwrap()
    }
}
