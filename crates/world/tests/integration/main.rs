//! Tests the disk with too many open files. The limit applies to the whole process, so this program must contain
//! no other test.

use std::fs::File;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::time::timeout;
use zonemq_world::real::RealWorld;
use zonemq_world::{Disk, OpenMode, World};

#[tokio::test]
async fn opening_a_file_waits_for_a_free_descriptor() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("a file");
    std::fs::write(&path, "").expect("written");
    let limit = Rlimit { current: Some(64), ..getrlimit(Resource::Nofile) };
    setrlimit(Resource::Nofile, limit).expect("it can be lowered");
    let mut open = Vec::new();
    while let Ok(file) = File::open(&path) {
        open.push(file);
    }
    let world = RealWorld::new();
    let disk = world.disk();
    let mut opening = Box::pin(async {
        disk.open(&path, OpenMode::Read).await.expect("opened");
        disk.sync_dir(folder.path()).await.expect("synced");
    });
    let at_once = timeout(Duration::from_millis(200), &mut opening).await;
    assert!(at_once.is_err(), "there was none to be had");
    open.pop();
    opening.await;
}
