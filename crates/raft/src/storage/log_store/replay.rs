//! Hands committed entries to the state machine in steps of bounded size.
//!
//! openraft collects all of `entries_stream` before it applies the first entry. After a restart, that would be the
//! whole log after the snapshot, and even entries without payloads could take more memory than the state. So openraft
//! gets only the first *step* (up to 512 KiB of entries), the entries for which it may hold a responder, and the last
//! entry. A *marker* stands for each run of entries between them, which the state machine reads from the log itself.
//! These entries are still in the log: a committed entry is removed only once a snapshot includes it.
//!
//! For example, if entries 1 to 900 are to be applied after a restart, and 100 fit into a step, openraft gets 1 to 100,
//! a marker with the index 899, and 900.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use openraft::EntryPayload;
use zonemq_bug_injection::{Limit, limit};

use super::LogStore;
use crate::types::{LogEntry, Payload};

/// The most bytes of entries that are read and applied in one step. It is small, since all groups of a node may hold a
/// step at once.
const STEP_BYTES: usize = 512 << 10;

/// Whether an entry is a marker, which stands for itself and all earlier entries that are not applied yet. A marker has
/// an empty payload, which an encoded batch never has.
pub(crate) fn is_marker(entry: &LogEntry) -> bool {
    matches!(&entry.payload, EntryPayload::Normal(payload) if payload.0.is_empty())
}

/// A marker in place of an entry with commands. Other entries stay as they are.
pub(super) fn without_commands(mut entry: LogEntry) -> LogEntry {
    if let EntryPayload::Normal(payload) = &mut entry.payload {
        *payload = Payload(Bytes::new());
    }
    entry
}

impl LogStore {
    /// Reads committed entries for openraft: the first step in full, which is usually all of them, and markers in place
    /// of most others. The range of each call must follow that of the call before.
    pub(super) async fn abridged(&self, entries: Range<u64>) -> io::Result<Vec<LogEntry>> {
        let end = entries.end.min(self.locked().next_index());
        let bytes = limit(Limit::BytesInAnApplyStep, STEP_BYTES);
        let mut found = self.read(entries.start, end, bytes).await?;
        let entries = found.last().map_or(end, |it| it.log_id.index + 1)..end;
        let mut unabridged = self.locked().take_proposed(&entries);
        let mut next = entries.start;
        let last = entries.last();
        unabridged.extend(last.filter(|last| unabridged.last() != Some(last)));
        for index in unabridged {
            if next < index {
                let mut marker = self.step(index - 1..index).await?.swap_remove(0);
                marker.payload = EntryPayload::Normal(Payload(Bytes::new()));
                found.push(marker);
            }
            next = index + 1;
            found.append(&mut self.step(index..next).await?);
        }
        Ok(found)
    }

    /// Reads one step from the start of these committed `entries`, at least one entry. Fails if it cannot be read.
    pub(crate) async fn step(&self, entries: Range<u64>) -> io::Result<Vec<LogEntry>> {
        let bytes = limit(Limit::BytesInAnApplyStep, STEP_BYTES);
        let read = self.read(entries.start, entries.end, bytes).await?;
        if read.is_empty() {
            let missing = format!("the committed entry {} is not in the log", entries.start);
            return Err(io::Error::other(missing));
        }
        debug_assert_eq!(read[0].log_id.index, entries.start, "a step skips no entry");
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::collections::BTreeSet;

    use futures_util::{TryStreamExt, stream};
    use openraft::RaftLogReader;
    use openraft::storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
    use zonemq_queue::command::Command;
    use zonemq_queue::messages::identity::Identity;
    use zonemq_queue::state::State;
    use zonemq_queue::testing;
    use zonemq_queue::time::Millis;

    use super::super::in_memory::payload_bytes;
    use super::*;
    use crate::applied;
    use crate::storage::entry::encode_batch;
    use crate::test_node::TestNode;
    use crate::types::{LogId, Membership, NodeId, Vote};

    /// Appends entries of a leader. The log is that of node 1.
    async fn append(log: &mut LogStore, term: u64, leader: NodeId, indexes: Range<u64>) {
        let vote = Vote::new_committed(term, leader);
        log.save_vote(&vote).await.unwrap();
        let entries: Vec<_> = indexes.map(|index| entry(term, index)).collect();
        log.blocking_append(entries).await.unwrap();
    }

    /// Each entry after the first two adds a message.
    fn entry(term: u64, index: u64) -> LogEntry {
        let queue = testing::queue_key("orders");
        let batch = |command| {
            let batch = testing::batch(Millis(index), index, command);
            let identity = || Identity::derived(index.into(), 0, 0);
            EntryPayload::Normal(encode_batch(batch, identity))
        };
        let payload = match index {
            0 => EntryPayload::Membership(Membership::new_with_defaults(vec![BTreeSet::from([1])], [])),
            1 => batch(testing::create_queue(queue)),
            _ => {
                let messages = vec![testing::message(vec![b'x'; 1000])];
                batch(Command::SendMessages { queue, messages })
            }
        };
        let log_id = LogId::new_term_index(term, index);
        LogEntry { log_id, payload }
    }

    async fn collected(log: &mut LogStore, entries: Range<u64>) -> Vec<LogEntry> {
        let stream = log.entries_stream(entries).await;
        stream.try_collect().await.unwrap()
    }

    #[tokio::test]
    async fn long_log_is_applied_whole_without_being_in_memory_at_once() {
        let node = TestNode::start().await;
        let mut store = node.store().await;
        append(&mut store.log, 1, 2, 0..2002).await;
        store.log.limit_tail(0);

        let step = store.log.step(0..2002).await.unwrap();
        assert!(step.iter().map(payload_bytes).sum::<usize>() <= STEP_BYTES);
        let entries = collected(&mut store.log, 0..2002).await;
        let rest = entries[step.len()..].iter().map(is_marker);
        assert_eq!(rest.collect::<Vec<_>>(), [true, false]);

        let entries = stream::iter(entries.into_iter().map(|it| Ok((it, None))));
        store.machine.apply(entries).await.unwrap();
        assert_eq!(applied::applied_index(&store.applied), Some(2001));
        assert_eq!(applied::read(&store.applied, State::messages), 2000);
    }

    #[tokio::test]
    async fn every_own_proposal_that_is_still_in_the_log_is_handed_over_for_its_reply() {
        let node = TestNode::start().await;
        let mut log = node.store().await.log;
        append(&mut log, 2, 2, 0..1010).await;
        append(&mut log, 3, 1, 1010..1015).await;
        let kept = LogId::new_term_index(3, 1011);
        log.truncate_after(Some(kept)).await.unwrap();
        append(&mut log, 4, 3, 1012..1020).await;
        append(&mut log, 5, 1, 1020..1022).await;
        append(&mut log, 6, 2, 1022..1030).await;

        let entries = collected(&mut log, 0..1030).await;
        let whole = entries.iter().filter(|it| !is_marker(it));
        let indexes = whole.map(|it| it.log_id.index);
        let beyond_a_step: Vec<u64> = indexes.filter(|it| *it >= 1000).collect();
        assert_eq!(beyond_a_step, [1010, 1011, 1020, 1021, 1029]);
    }

    #[tokio::test]
    async fn search_for_the_members_after_a_restart_holds_no_commands() {
        let node = TestNode::start().await;
        let mut log = node.store().await.log;
        append(&mut log, 1, 2, 0..64).await;
        log.limit_tail(0);

        let entries = log.try_get_log_entries(0..64).await.unwrap();
        assert_matches!(entries[0].payload, EntryPayload::Membership(_));
        assert_eq!(entries.iter().filter(|it| is_marker(it)).count(), 63);
    }
}
