//! Group commit: the queue of records that wait to be written.
//!
//! A sync takes about as long for many records as for one. So callers only queue their records and continue. The log's
//! thread takes all that are waiting, up to about 2 MiB, and writes them as one batch with one sync. Meanwhile more
//! records arrive for the next batch, so batches grow with the load, without any timer. Completions are called in the
//! order of the appends, and report success only after the sync. After a failure, all later appends fail too.
//!
//! The [glossary](crate#glossary) explains *batch*, *live* and *retire*.

use std::path::PathBuf;

use tokio::sync::{mpsc, oneshot};
use zonemq_world::World;

use crate::error::{DiskError, WalFailed};
use crate::live_data::LiveData;
use crate::record::{GroupId, Stored};
use crate::writer::Writer;

/// A batch takes no more appends once it has this size, so that its first records do not wait long for the last. A
/// single append is never split.
const MAX_BATCH_BYTES: u64 = 2 << 20;

/// Called once, when the records of an append are durable or have failed. Runs on the log's thread, and must not
/// block.
pub type Completion = Box<dyn FnOnce(Result<(), WalFailed>) + Send>;

/// A request to the log's thread.
pub(crate) enum Message {
    Append {
        records: Vec<Stored>,
        done: Completion,
    },
    /// A group's report of its live data. See [`crate::Wal::retire`].
    Live {
        group: GroupId,
        live: LiveData,
    },
    ClearUnknownLoss(Completion),
    Copy(CopyRequest),
    /// A file of the log was removed.
    Removed(PathBuf),
    Close {
        done: oneshot::Sender<()>,
    },
}

/// See [`crate::Wal::copy_into`].
pub(crate) struct CopyRequest {
    pub(crate) folder: PathBuf,
    pub(crate) done: oneshot::Sender<Result<(), DiskError>>,
}

/// Writes one batch after the other, until no caller is left, or the log is closed or has failed.
pub(crate) async fn run<W: World>(mut writer: Writer<W>, mut messages: mpsc::UnboundedReceiver<Message>) {
    loop {
        let batch = tokio::select! {
            biased;
            error = writer.marker_failed() => Some(Batch { failure: Some(error.into()), ..Batch::default() }),
            batch = Batch::gather(&mut messages) => batch,
        };
        let Some(mut batch) = batch else {
            return;
        };
        let written = batch.execute(&mut writer).await;
        if let Err(failure) = &written {
            writer.fail(failure);
        }
        for done in batch.completions {
            done(written.clone());
        }
        if let Err(failure) = written {
            return refuse_all(messages, &failure).await;
        }
        if let Some(closed) = batch.close {
            writer.close().await;
            refuse_all(messages, &WalFailed::Closed).await;
            // The caller may have stopped waiting.
            let _ = closed.send(());
            return;
        }
    }
}

/// Messages that are handled together: their records become durable together.
#[derive(Default)]
struct Batch {
    records: Vec<Stored>,
    bytes: u64,
    completions: Vec<Completion>,
    live: Vec<(GroupId, LiveData)>,
    clears_unknown_loss: bool,
    copies: Vec<CopyRequest>,
    failure: Option<WalFailed>,
    close: Option<oneshot::Sender<()>>,
}

impl Batch {
    /// Waits for a message, and takes further ones from the queue until the batch is full.
    async fn gather(messages: &mut mpsc::UnboundedReceiver<Message>) -> Option<Batch> {
        let mut batch = Batch::default();
        batch.add(messages.recv().await?);
        while !batch.is_full()
            && let Ok(message) = messages.try_recv()
        {
            batch.add(message);
        }
        Some(batch)
    }

    fn add(&mut self, message: Message) {
        match message {
            Message::Append { records, done } => {
                self.bytes += records.iter().map(Stored::bytes).sum::<u64>();
                self.records.extend(records);
                self.completions.push(done);
            }
            Message::Live { group, live } => self.live.push((group, live)),
            Message::ClearUnknownLoss(done) => {
                self.clears_unknown_loss = true;
                self.completions.push(done);
            }
            Message::Copy(request) => self.copies.push(request),
            Message::Removed(path) => self.failure = Some(WalFailed::Removed(path)),
            Message::Close { done } => self.close = Some(done),
        }
    }

    async fn execute<W: World>(&mut self, writer: &mut Writer<W>) -> Result<(), WalFailed> {
        if let Some(failure) = self.failure.take() {
            return Err(failure);
        }
        for CopyRequest { folder, done } in self.copies.drain(..) {
            // The caller may have stopped waiting.
            let _ = done.send(Box::pin(writer.copy_into(&folder)).await);
        }
        writer.write_and_retire(&self.records, std::mem::take(&mut self.live)).await?;
        if self.clears_unknown_loss {
            writer.clear_unknown_loss().await?;
        }
        if self.close.is_some() {
            writer.mark_for_close().await?;
        }
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.bytes >= MAX_BATCH_BYTES || self.close.is_some()
    }
}

/// Rejects all messages in the queue, and those that are just being sent.
async fn refuse_all(mut messages: mpsc::UnboundedReceiver<Message>, failure: &WalFailed) {
    messages.close();
    while let Some(message) = messages.recv().await {
        match message {
            Message::Append { done, .. } | Message::ClearUnknownLoss(done) => {
                done(Err(failure.clone()));
            }
            // No caller waits for these messages. Live data is reported again after the log is opened.
            Message::Live { .. } | Message::Removed(_) => {}
            // Dropping the sender tells the caller that the log is closed.
            Message::Close { done } => drop(done),
            Message::Copy(request) => drop(request),
        }
    }
}
