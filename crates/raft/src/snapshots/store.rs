//! Stores the latest snapshot of a group, and a snapshot that is being received from a peer. Each is written to a
//! temporary file, which is renamed once it is durable. A task of its own does the disk work.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};
use zonemq_wal::{GroupId, Progress};
use zonemq_world::{Disk, DiskFile, OpenMode, Random, World, is_lack_of_space, link_or_copy};

use crate::applied::AppliedState;
use crate::background::{Background, Worker};
use crate::snapshots::file::{self, FILE_HEADER_BYTES, SnapshotError, SnapshotFile, SnapshotInfo, file_header};

/// The pause before another attempt if the disk is full.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

enum Request {
    Save(Box<AppliedState>, oneshot::Sender<io::Result<SnapshotFile>>),
    Load(Progress, oneshot::Sender<Result<Option<Loaded>, SnapshotError>>),
    BeginReceiving(SnapshotInfo, oneshot::Sender<io::Result<u64>>),
    AppendFrame(Bytes, oneshot::Sender<Result<(), SnapshotError>>),
    Finish(oneshot::Sender<io::Result<SnapshotFile>>),
    Install(oneshot::Sender<Result<AppliedState, SnapshotError>>),
    Discard(oneshot::Sender<io::Result<()>>),
    CopyAll(PathBuf, oneshot::Sender<io::Result<()>>),
}

/// The latest snapshot: the open file and its content.
pub(crate) struct Loaded {
    pub(crate) snapshot_file: SnapshotFile,
    pub(crate) applied: AppliedState,
}

/// The snapshots of one group. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotStore {
    requests: mpsc::Sender<Request>,
}

impl SnapshotStore {
    /// Starts the task for the snapshots of a group in `directory`. [`load`](Self::load) creates the directory if it is
    /// missing.
    pub(crate) fn open<W: World>(
        world: &W,
        group: GroupId,
        directory: &Path,
        background: &Background,
    ) -> SnapshotStore {
        let (requests, waiting) = mpsc::channel(4);
        let folder = SnapshotTask {
            world: world.clone(),
            directory: directory.to_owned(),
            name: name(group),
            incoming: None,
            reader: background.snapshot_reader.clone(),
        };
        background.snapshot_writer.spawn(folder.serve(waiting));
        SnapshotStore { requests }
    }

    /// Writes a snapshot, and durably replaces the latest one with it. Waits while the disk is full.
    pub(crate) async fn save(&self, applied: AppliedState) -> io::Result<SnapshotFile> {
        let (done, result) = oneshot::channel();
        self.ask(Request::Save(Box::new(applied), done)).await?;
        result.await.map_err(|_| closed())?
    }

    /// Loads the latest snapshot.
    pub(crate) async fn load(&self, progress: Progress) -> Result<Option<Loaded>, SnapshotError> {
        let (done, result) = oneshot::channel();
        self.ask(Request::Load(progress, done)).await?;
        result.await.map_err(|_| closed())?
    }

    /// Prepares to receive a snapshot. Returns the offset of the first missing byte, which is not the start if a part
    /// of the same snapshot has arrived before.
    pub(crate) async fn expect(&self, info: SnapshotInfo) -> io::Result<u64> {
        let (done, result) = oneshot::channel();
        self.ask(Request::BeginReceiving(info, done)).await?;
        result.await.map_err(|_| closed())?
    }

    /// Stores the next frame.
    pub(crate) async fn take(&self, frame: Bytes) -> Result<(), SnapshotError> {
        let (done, result) = oneshot::channel();
        self.ask(Request::AppendFrame(frame, done)).await?;
        result.await.map_err(|_| closed())?
    }

    /// Ends the transfer: the received snapshot is durable, but does not replace the latest one yet.
    pub(crate) async fn finish(&self) -> io::Result<SnapshotFile> {
        let (done, result) = oneshot::channel();
        self.ask(Request::Finish(done)).await?;
        result.await.map_err(|_| closed())?
    }

    /// Replaces the latest snapshot by `snapshot_file`, and loads it. Frames that were not received yet are copied.
    pub(crate) async fn install(&self, snapshot_file: &SnapshotFile) -> Result<AppliedState, SnapshotError> {
        let mut offset = self.expect(snapshot_file.info.clone()).await?;
        while let Some(frame) = snapshot_file.frame(offset).await? {
            offset += frame.len() as u64;
            self.take(frame.into()).await?;
        }
        let (done, result) = oneshot::channel();
        self.ask(Request::Install(done)).await?;
        result.await.map_err(|_| closed())?
    }

    /// Removes the latest snapshot, because its content is wrong or the replica is given up.
    pub(crate) async fn discard(&self) -> io::Result<()> {
        let (done, result) = oneshot::channel();
        self.ask(Request::Discard(done)).await?;
        result.await.map_err(|_| closed())?
    }

    /// Copies the directory with the latest snapshots of all groups into a folder, durably.
    pub(crate) async fn copy_all_into(&self, folder: &Path) -> io::Result<()> {
        let (done, result) = oneshot::channel();
        self.ask(Request::CopyAll(folder.to_owned(), done)).await?;
        result.await.map_err(|_| closed())?
    }

    async fn ask(&self, request: Request) -> io::Result<()> {
        self.requests.send(request).await.map_err(|_| closed())
    }
}

fn closed() -> io::Error {
    io::Error::other("the task that writes snapshots has ended")
}

/// A snapshot that was received up to `offset`.
struct Incoming<F> {
    info: SnapshotInfo,
    file: Arc<F>,
    offset: u64,
}

struct SnapshotTask<W: World> {
    world: W,
    directory: PathBuf,
    name: String,
    incoming: Option<Incoming<File<W>>>,
    reader: Worker,
}

type File<W> = <<W as World>::Disk as Disk>::File;

impl<W: World> SnapshotTask<W> {
    async fn serve(mut self, mut waiting: mpsc::Receiver<Request>) {
        while let Some(request) = waiting.recv().await {
            // The receiver is gone if the caller has stopped waiting.
            match request {
                Request::Save(applied, done) => drop(done.send(self.save(*applied).await)),
                Request::Load(progress, done) => drop(done.send(self.load(&progress).await)),
                Request::BeginReceiving(info, done) => {
                    drop(done.send(self.expect(info).await));
                }
                Request::AppendFrame(frame, done) => drop(done.send(self.take(&frame).await)),
                Request::Finish(done) => drop(done.send(self.finish().await)),
                Request::Install(done) => drop(done.send(self.install().await)),
                Request::CopyAll(folder, done) => drop(done.send(self.copy_all(&folder).await)),
                Request::Discard(done) => drop(done.send(self.discard().await)),
            }
        }
    }

    fn path(&self) -> PathBuf {
        self.directory.join(file_name(&self.name))
    }

    fn incoming_path(&self) -> PathBuf {
        self.directory.join(format!("{}.incoming", self.name))
    }

    fn open(&self, file: Arc<File<W>>, snapshot_info: SnapshotInfo) -> SnapshotFile {
        SnapshotFile::open(&self.reader, file, snapshot_info)
    }

    async fn create(&self, path: &Path) -> io::Result<File<W>> {
        let disk = self.world.disk();
        match disk.remove(path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        disk.open(path, OpenMode::CreateNew).await
    }

    async fn put_in_place(&self, from: &Path) -> io::Result<()> {
        let disk = self.world.disk();
        disk.rename(from, &self.path()).await?;
        disk.sync_dir(&self.directory).await?;
        Ok(())
    }

    /// Writes a snapshot, and retries while the disk is full. Until then the previous snapshot is valid, and the log is
    /// longer.
    async fn save(&self, applied: AppliedState) -> io::Result<SnapshotFile> {
        loop {
            match self.try_to_save(applied.clone()).await {
                Err(error) if is_lack_of_space(&error) => {
                    tracing::warn!(%error, "the disk is full: waiting for space for a snapshot");
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                saved => return saved,
            }
        }
    }

    async fn try_to_save(&self, applied: AppliedState) -> io::Result<SnapshotFile> {
        let unfinished = self.directory.join(format!("{}.unfinished", self.name));
        let file = self.create(&unfinished).await?;
        let id = self.world.random().next_u64();
        let meta = applied.meta();
        let length = match file::write(&file, id, applied).await {
            Ok(length) => length,
            Err(error) => {
                // Half a snapshot would take up space that is needed to free some.
                let _ = self.world.disk().remove(&unfinished).await;
                return Err(error);
            }
        };
        self.put_in_place(&unfinished).await?;
        Ok(self.open(Arc::new(file), SnapshotInfo { meta, id, length }))
    }

    async fn load(&self, progress: &Progress) -> Result<Option<Loaded>, SnapshotError> {
        let disk = self.world.disk();
        disk.create_dir_all(&self.directory).await?;
        let file = match disk.open(&self.path(), OpenMode::Read).await {
            Ok(file) => Arc::new(file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let (id, applied) = file::read(&*file, progress).await?;
        let length = file.len().await?;
        let meta = applied.meta();
        let snapshot_file = self.open(file, SnapshotInfo { meta, id, length });
        Ok(Some(Loaded { snapshot_file, applied }))
    }

    async fn discard(&self) -> io::Result<()> {
        match self.world.disk().remove(&self.path()).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => self.world.disk().sync_dir(&self.directory).await,
        }
    }

    async fn copy_all(&self, folder: &Path) -> io::Result<()> {
        let disk = self.world.disk();
        let copy = folder.join(self.directory.file_name().unwrap_or_default());
        disk.create_dir_all(&copy).await?;
        for name in disk.list(&self.directory).await? {
            if name.ends_with(&file_name("")) {
                link_or_copy(disk, &self.directory.join(&name), &copy.join(name)).await?;
            }
        }
        disk.sync_dir(&copy).await
    }

    async fn expect(&mut self, info: SnapshotInfo) -> io::Result<u64> {
        if let Some(incoming) = &self.incoming
            && incoming.info.id == info.id
        {
            return Ok(incoming.offset);
        }
        // Another transfer that was not finished is given up.
        self.incoming = None;
        let file = self.create(&self.incoming_path()).await?;
        file.write_at(0, &file_header()).await?;
        self.incoming = Some(Incoming { info, file: Arc::new(file), offset: FILE_HEADER_BYTES });
        Ok(FILE_HEADER_BYTES)
    }

    async fn take(&mut self, frame: &[u8]) -> Result<(), SnapshotError> {
        let Some(incoming) = &mut self.incoming else {
            return Err(SnapshotError::Disk(not_receiving_error()));
        };
        file::decode_frame(frame, incoming.offset)?;
        incoming.file.write_at(incoming.offset, frame).await?;
        incoming.offset += frame.len() as u64;
        Ok(())
    }

    async fn finish(&mut self) -> io::Result<SnapshotFile> {
        let Some(incoming) = &self.incoming else {
            return Err(not_receiving_error());
        };
        if incoming.offset != incoming.info.length {
            return Err(io::Error::other("the snapshot does not have the announced length"));
        }
        incoming.file.sync_data().await?;
        Ok(self.open(incoming.file.clone(), incoming.info.clone()))
    }

    async fn install(&mut self) -> Result<AppliedState, SnapshotError> {
        let Some(incoming) = self.incoming.take() else {
            return Err(SnapshotError::Disk(not_receiving_error()));
        };
        let (_, applied) = file::read(&*incoming.file, &Progress::default()).await?;
        self.put_in_place(&self.incoming_path()).await?;
        Ok(applied)
    }
}

fn name(group: GroupId) -> String {
    format!("group-{}", group.0)
}

fn file_name(name: &str) -> String {
    format!("{name}.snapshot")
}

/// The file with the latest snapshot of a group.
pub(crate) fn path_of(group: GroupId, directory: &Path) -> PathBuf {
    directory.join(file_name(&name(group)))
}

/// Reads the latest snapshot of a group without changing anything.
pub(crate) async fn peek<W: World>(
    world: &W,
    group: GroupId,
    directory: &Path,
    progress: &Progress,
) -> Result<Option<AppliedState>, SnapshotError> {
    match world.disk().open(&path_of(group, directory), OpenMode::Read).await {
        Ok(file) => Ok(Some(file::read(&file, progress).await?.1)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn not_receiving_error() -> io::Error {
    io::Error::other("no snapshot is being received")
}
