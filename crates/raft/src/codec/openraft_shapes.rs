//! Golden bytes of openraft's types that are stored or sent. A release of openraft that changes them is a new format:
//! the old bytes then need types of our own.

use std::collections::BTreeSet;
use std::fmt::Debug;

use openraft::raft::{StreamAppendError, TransferLeaderRequest};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{decode, encode};
use crate::types::{
    LogId, Membership, RaftVoteRequest, SnapshotMeta, StoredMembership, StreamAppendResult, TypeConfig, Vote,
    VoteRequest, VoteResponse,
};

fn assert_encoding<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T, bytes: &[u8]) {
    assert_eq!(encode(value), bytes, "{value:?}");
    assert_eq!(&decode::<T>(bytes).unwrap(), value);
}

fn last() -> LogId {
    LogId::new_term_index(3, 9)
}

fn membership() -> Membership {
    let voters = vec![BTreeSet::from([1, 2, 3])];
    Membership::new(voters, BTreeSet::from([1, 2, 3])).unwrap()
}

#[test]
fn encoding_of_stored_openraft_types_is_stable() {
    assert_encoding(&last(), &[3, 9]);
    assert_encoding(&Vote::new(3, 2), &[3, 1, 2, 0]);
    assert_encoding(&Vote::new_committed(3, 2), &[3, 1, 2, 1]);
    assert_encoding(&membership(), &[1, 3, 1, 2, 3, 3, 1, 2, 3]);
    let stored = StoredMembership::new(Some(last()), membership());
    assert_encoding(&stored, &[1, 3, 9, 1, 3, 1, 2, 3, 3, 1, 2, 3]);
    let meta = SnapshotMeta { last_log_id: Some(last()), last_membership: stored };
    assert_encoding(&meta, &[1, 3, 9, 1, 3, 9, 1, 3, 1, 2, 3, 3, 1, 2, 3, 0]);
}

#[test]
fn encoding_of_sent_openraft_types_is_stable() {
    for (leader, flag) in [(None, 0), (Some(Vote::new_committed(2, 1)), 1)] {
        let request =
            RaftVoteRequest { leadership_transfer_from: leader, ..RaftVoteRequest::new(Vote::new(3, 2), Some(last())) };
        assert_encoding(&VoteRequest::from(request), &[3, 1, 2, 0, 1, 3, 9, flag]);
    }
    assert_encoding(&VoteResponse::new(Vote::new(3, 2), None, true), &[3, 1, 2, 0, 1, 0]);
    let handover = TransferLeaderRequest::<TypeConfig>::new(Vote::new_committed(3, 2), 1, Some(last()));
    assert_encoding(&handover, &[3, 1, 2, 1, 1, 1, 3, 9]);
    let results: [(StreamAppendResult, &[u8]); 3] = [
        (Ok(Some(last())), &[0, 1, 3, 9]),
        (Err(StreamAppendError::Conflict(last())), &[1, 0, 3, 9]),
        (Err(StreamAppendError::HigherVote(Vote::new(4, 1))), &[1, 1, 4, 1, 1, 0]),
    ];
    for (result, bytes) in results {
        assert_encoding(&result, bytes);
    }
}
