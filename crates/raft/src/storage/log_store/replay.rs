//! Bounds the memory of entries that wait to be applied.
//!
//! openraft collects all committed entries before it applies the first. After a restart, they are the whole log behind
//! the snapshot. So it gets large entries without their payloads, and the state machine reads each when its turn has
//! come. It is still in the log then: a committed entry is removed only once a snapshot includes it.

use std::io;

use bytes::Bytes;
use openraft::EntryPayload;

use super::in_memory::payload_bytes;
use super::{LogStore, READ_BYTES};
use crate::types::{LogEntry, Payload};

/// More than is committed at once in normal operation, where no entry should be read twice.
const COLLECTED_BYTES: usize = 8 << 20;
/// Reading smaller entries twice would slow down a start. They fill the log slowly, so snapshots keep up with them.
const LARGE_BYTES: usize = 16 << 10;

/// Empties large payloads after the first [`COLLECTED_BYTES`]. An encoded batch is never empty.
pub(super) fn defer_payloads() -> impl FnMut(LogEntry) -> LogEntry {
    let mut collected = 0;
    move |mut entry| {
        if collected < COLLECTED_BYTES {
            collected += payload_bytes(&entry);
        } else if let EntryPayload::Normal(payload) = &mut entry.payload
            && payload.0.len() >= LARGE_BYTES
        {
            *payload = Payload(Bytes::new());
        }
        entry
    }
}

impl LogStore {
    /// Returns a committed entry with its payload. Fails if that was deferred and cannot be read.
    pub(crate) async fn with_payload(&self, entry: LogEntry) -> io::Result<LogEntry> {
        if !matches!(&entry.payload, EntryPayload::Normal(payload) if payload.0.is_empty()) {
            return Ok(entry);
        }
        let id = entry.log_id;
        let read = self.read(id.index, id.index + 1, READ_BYTES).await?.pop();
        read.ok_or_else(|| io::Error::other(format!("the committed entry {id} is not in the log")))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::TryStreamExt;
    use openraft::RaftLogReader;
    use openraft::storage::RaftLogStorageExt;

    use super::*;
    use crate::test_node::TestNode;
    use crate::types::LogId;

    #[tokio::test]
    async fn long_log_is_applied_whole_without_being_in_memory_at_once() {
        let node = TestNode::start().await;
        let mut log = node.store().await.log;
        let entry = |index: u8| LogEntry {
            log_id: LogId::new_term_index(1, index.into()),
            payload: match index % 7 {
                0 => EntryPayload::Blank,
                // The first byte marks a batch.
                _ => {
                    EntryPayload::Normal(Payload([vec![1], vec![index; 512 << 10]].concat().into()))
                }
            },
        };
        log.blocking_append((0..40).map(entry)).await.unwrap();

        let collected: Vec<_> = log.entries_stream(0..40).await.try_collect().await.unwrap();
        assert_eq!(collected.len(), 40);
        let bytes: usize = collected.iter().map(payload_bytes).sum();
        assert!(bytes < COLLECTED_BYTES + (1 << 20), "{bytes}");
        for (index, collected) in (0..).zip(collected) {
            assert_eq!(log.with_payload(collected).await.unwrap(), entry(index));
        }
    }
}
