//! Runs openraft's test suite for storage on our log and state machine, with real files.

use std::collections::BTreeSet;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use tempfile::TempDir;
use tokio::sync::mpsc;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::Event;
use zonemq_wal::{GroupId, Options, Wal};
use zonemq_world::real::RealWorld;

use crate::host::Host;
use crate::membership::members::Membership;
use crate::replication::state_machine::StateMachine;
use crate::storage::group_store::{GroupStore, Owner};
use crate::storage::log_store::LogStore;
use crate::transport::identity::NodeIdentity;
use crate::transport::peers::Peers;
use crate::types::TypeConfig;

struct FileStoreBuilder;

/// Values that must live as long as the store under test.
struct StoreGuard {
    _folder: TempDir,
    _events: mpsc::Receiver<Vec<Event>>,
}

impl StoreBuilder<TypeConfig, LogStore, StateMachine, StoreGuard> for FileStoreBuilder {
    async fn build(
        &self,
    ) -> Result<(StoreGuard, LogStore, StateMachine), StorageError<TypeConfig>> {
        let folder = tempfile::tempdir().unwrap();
        let world = RealWorld::new();
        let group = GroupId(0);
        let options = Options {
            segment_bytes: 1 << 20,
            open_segments: 4,
            progress: zonemq_wal::Progress::default(),
            directory: folder.path().join("log"),
        };
        let (wal, mut recovered) = Wal::open(&world, options).await.unwrap();
        let log = recovered.groups.remove(&group).unwrap_or_default();
        let (events_sender, events) = mpsc::channel(16);
        let owner = Owner {
            group,
            membership: Membership::begin(1, BTreeSet::from([1])).1,
            snapshots: &folder.path().join("snapshots"),
            compare_every: 100,
            knows: RulesVersion::NEWEST,
            progress: zonemq_wal::Progress::default(),
        };
        let groups = [group];
        let me = NodeIdentity::new("test", 1, &[]).unwrap();
        let no_peers = Peers::new(&world, &me);
        let host = Host::start(&world, wal, no_peers, &groups, 1 << 20)
            .await
            .unwrap();
        let store = GroupStore::open(&world, &host, owner, log, events_sender)
            .await
            .unwrap();
        let kept = StoreGuard {
            _folder: folder,
            _events: events,
        };
        Ok((kept, store.log, store.machine))
    }
}

#[tokio::test]
async fn storage_passes_the_test_suite_of_openraft() {
    Suite::test_all(FileStoreBuilder).await.unwrap();
}
