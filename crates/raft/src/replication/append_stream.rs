//! The stream of appends to one follower: which of openraft's requests are sent when, and how replies are read.
//!
//! Appends are pipelined: the leader does not wait for a reply before it sends the next one. Two rules save messages. A
//! follower that the majority does not need gets a short pause after each append, so that it writes several entries at
//! once. And an append that only reports a new commit index waits for the next entries, which report it too.

use std::pin::Pin;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{Stream, StreamExt};
use openraft::errors::Unreachable;
use openraft::raft::{AppendError, StreamAppendError};
use tokio::time::{Instant, sleep, timeout_at};

use crate::codec;
use crate::repair::acknowledged_index::Acknowledged;
use crate::timing::HEARTBEAT_INTERVAL;
use crate::transport::rpc_client::{RpcError, StreamReceiver};
use crate::types::{AppendRequest, AppendResult, NodeId, RaftRpcError, StreamAppendResult, Vote};

/// Converts an error into the error by which openraft learns that an RPC has failed.
pub(super) fn rpc_failed(error: &(impl std::error::Error + 'static)) -> RaftRpcError {
    RaftRpcError::Unreachable(Unreachable::new(error))
}

/// Decodes the reply of a follower to this leader.
pub(super) fn decode_reply(reply: &[u8], me: NodeId, follower: NodeId) -> Result<AppendResult, RaftRpcError> {
    let result: StreamAppendResult = codec::decode(reply).map_err(|error| rpc_failed(&error))?;
    Ok(result.map_err(|error| match error {
        // The follower has voted for this node in a later term, because this node ran again before it knew that it had
        // won. openraft does not notice that a vote for itself deposes it, so report a vote for the follower in the
        // next term instead.
        StreamAppendError::HigherVote(vote) if vote.leader_id.voted_for == me && !vote.committed => {
            AppendError::HigherVote(Vote::new(vote.leader_id.term + 1, follower))
        }
        error => error.into(),
    }))
}

/// The pause after an append to a follower that is not needed for the majority. If the other followers stall, a commit takes
/// up to twice this much longer.
const LAG_PAUSE: Duration = Duration::from_millis(5);
/// A follower that lags further would lose more elections, and save little more.
const MAX_LAG_PAUSES: usize = 4;

/// Pauses the appends to a follower that is not needed, so that it writes several entries at once. The pause is repeated while
/// the others acknowledge at least two entries in each, which shows that they have not stalled.
pub(super) async fn lag(acknowledged: &Acknowledged) {
    for _ in 0..MAX_LAG_PAUSES {
        let before = acknowledged.highest_index();
        sleep(LAG_PAUSE).await;
        if acknowledged.highest_index() < before + 2 {
            break;
        }
    }
}

/// Whether a follower lacks committed entries even after this append. Such a follower has been away and may be needed
/// soon, so it is not paused.
pub(super) fn lacks_committed(request: &AppendRequest) -> bool {
    let last = request.entries.last().map(|entry| entry.log_id);
    last.is_some() && last < request.leader_commit
}

/// How long an append that only reports a commit may wait for the next entries. Followers then apply an entry later,
/// which no client waits for. The pause is slightly longer than the heartbeat interval: heartbeats report commits as
/// well, and tokio has to wake its runtime for a timer that would be the next to expire.
fn commit_pause() -> Duration {
    HEARTBEAT_INTERVAL.get() + Duration::from_millis(20)
}

/// Returns the next append that is worth sending. An append without entries only reports the commit index, so it waits
/// a moment, and is replaced if a later append arrives. Replies are cumulative, so openraft misses none.
pub(super) async fn next_to_send(requests: &mut (impl Stream<Item = AppendRequest> + Unpin)) -> Option<AppendRequest> {
    let mut latest = requests.next().await?;
    let until = Instant::now() + commit_pause();
    while latest.entries.is_empty() {
        match timeout_at(until, requests.next()).await {
            Ok(Some(later)) => latest = later,
            // The next call sees the end again.
            Ok(None) | Err(_) => break,
        }
    }
    Some(latest)
}

/// How long a stream waits for each reply after its last request. openraft reads every stream to its end, even after
/// its term, and a follower whose disk stalls keeps its connection.
const LAST_REPLY_TIMEOUT: Duration = Duration::from_mins(1);

/// A running append stream: sends openraft's requests while it waits for replies.
pub(super) struct Appending<'s> {
    pub(super) requests: Option<BoxFuture<'s, Result<(), RpcError>>>,
    pub(super) receiver: StreamReceiver,
    pub(super) me: NodeId,
    pub(super) target: NodeId,
    pub(super) acknowledged: Acknowledged,
}

pub(super) type Step<'s> = (Result<AppendResult, RaftRpcError>, Option<Appending<'s>>);

impl<'s> Appending<'s> {
    /// Returns the next reply. Nothing follows an error.
    pub(super) async fn next(appending: Option<Appending<'s>>) -> Option<Step<'s>> {
        let mut this = appending?;
        loop {
            let sending = async {
                let Some(requests) = this.requests.as_mut() else {
                    sleep(LAST_REPLY_TIMEOUT).await;
                    return Err(RpcError::Disconnected(this.target));
                };
                Pin::new(requests).await
            };
            tokio::select! {
                sent = sending => match sent {
                    Ok(()) => this.requests = None,
                    Err(error) => return Some((Err(rpc_failed(&error)), None)),
                },
                reply = this.receiver.next() => return match reply {
                    Ok(None) => None,
                    Ok(Some(reply)) => match decode_reply(&reply, this.me, this.target) {
                        Ok(result) => {
                            if let Ok(Some(last)) = result {
                                this.acknowledged.note(this.target, last);
                            }
                            Some((Ok(result), Some(this)))
                        }
                        Err(error) => Some((Err(error), None)),
                    },
                    Err(error) => Some((Err(rpc_failed(&error)), None)),
                },
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use openraft::EntryPayload;
    use tokio::sync::mpsc;

    use super::*;
    use crate::types::{LogEntry, LogId};

    fn append(entries: &[u64], committed: u64) -> AppendRequest {
        let entry = |index: &u64| LogEntry { log_id: LogId::new_term_index(1, *index), payload: EntryPayload::Blank };
        AppendRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            entries: entries.iter().map(entry).collect(),
            leader_commit: Some(LogId::new_term_index(1, committed)),
        }
    }

    fn requests() -> (mpsc::UnboundedSender<AppendRequest>, impl Stream<Item = AppendRequest> + Unpin) {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let stream = stream::poll_fn(move |context| receiver.poll_recv(context));
        (sender, stream)
    }

    #[test]
    fn higher_term_reply_that_names_the_leader_itself_is_read_as_a_later_term() {
        let result_for = |vote| {
            let reply: StreamAppendResult = Err(StreamAppendError::HigherVote(vote));
            decode_reply(&codec::encode(&reply), 2, 1).unwrap()
        };
        let higher = |term, node| Err(AppendError::HigherVote(Vote::new(term, node)));
        assert_eq!(result_for(Vote::new(6, 2)), higher(7, 1));
        assert_eq!(result_for(Vote::new(6, 3)), higher(6, 3));
    }

    #[test]
    fn a_follower_catches_up_to_the_committed_entries() {
        assert!(lacks_committed(&append(&[7, 8], 9)));
        assert!(!lacks_committed(&append(&[8, 9], 9)));
        assert!(!lacks_committed(&append(&[9, 10], 9)));
        assert!(!lacks_committed(&append(&[], 9)));
    }

    #[tokio::test(start_paused = true)]
    async fn follower_lags_for_longer_only_while_another_one_keeps_acknowledging() {
        for (entries, pauses) in [(0, 1), (1, 1), (2, 2), (4, 3), (100, 4)] {
            let (acknowledged, began) = (Acknowledged::default(), Instant::now());
            let other = acknowledged.clone();
            tokio::spawn(async move {
                for index in 1..=entries {
                    sleep(Duration::from_millis(2)).await;
                    other.note(2, LogId::new_term_index(1, index));
                }
            });
            lag(&acknowledged).await;
            assert_eq!(began.elapsed(), pauses * LAG_PAUSE, "{entries} entries");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn commit_index_is_piggybacked_on_the_next_append_entries() {
        let (sender, mut stream) = requests();
        for request in [append(&[], 7), append(&[], 8), append(&[9, 10], 8)] {
            sender.send(request).unwrap();
        }
        let began = Instant::now();
        let sent = next_to_send(&mut stream).await.unwrap();
        assert_eq!((sent.entries.len(), began.elapsed()), (2, Duration::ZERO));
        sender.send(append(&[11], 10)).unwrap();
        let sent = next_to_send(&mut stream).await.unwrap();
        assert_eq!((sent.entries.len(), began.elapsed()), (1, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn commit_index_is_sent_soon_even_without_new_entries() {
        let (sender, mut stream) = requests();
        let began = Instant::now();
        sender.send(append(&[], 7)).unwrap();
        sender.send(append(&[], 8)).unwrap();
        let sent = next_to_send(&mut stream).await.unwrap();
        assert_eq!(sent.leader_commit.unwrap().index, 8);
        assert_eq!(began.elapsed(), commit_pause());
        sender.send(append(&[], 9)).unwrap();
        drop(sender);
        let sent = next_to_send(&mut stream).await.unwrap();
        assert_eq!(sent.leader_commit.unwrap().index, 9);
        assert!(next_to_send(&mut stream).await.is_none());
    }
}
