//! Tests snapshots: round trips, damaged chunks, and the stability of the format.

use std::assert_matches;

use super::*;
use crate::cluster::access_keys::{AccessKeyCommand, KeyStatus, StoredKey};
use crate::cluster::members::{Member, MemberCommand, NodeAddresses, NodeRole};
use crate::command::{Batch, Command};
use crate::ids::TopicKey;
use crate::message::{Content, ContentLocation, NewMessage};
use crate::queues::attributes::{AttributeChanges, Change, RedrivePolicy};
use crate::testing::{self, queue_key};
use crate::time::{Millis, Seconds};

fn encode(chunk: &impl Serialize) -> Vec<u8> {
    bincode::serde::encode_to_vec(chunk, bincode::config::standard()).expect("a chunk")
}

fn decode(bytes: &[u8]) -> SnapshotChunk {
    let (chunk, _) = bincode::serde::decode_from_slice(bytes, bincode::config::standard()).expect("a chunk");
    chunk
}

/// A message of a group that it shares with another one, and with a deduplication id of its own.
fn message(queue: &QueueKey, number: u64) -> NewMessage {
    let is_fifo = queue.is_fifo();
    NewMessage {
        content: Content { deduplication_id: is_fifo.then(|| number.to_string()), ..testing::content("body") },
        delay: (!is_fifo && number.is_multiple_of(3)).then_some(Seconds(900)),
        message_group: Some(format!("group-{}", number / 2)),
    }
}

/// Applies these commands as one batch. Their session finishes no request, so all replies are kept.
fn apply(state: &mut State, session: u64, commands: Vec<Command>) {
    let requests = (1..).zip(commands).map(|(sequence, command)| testing::request(session, sequence, 0, command));
    let batch = Batch {
        stamp: Millis(1_700_000_000_000),
        nonce: u128::MAX - u128::from(session),
        requests: requests.collect(),
    };
    // Use the numbers with the longest encodings.
    let location = ContentLocation { index: u64::MAX, offset: u32::MAX, length: u32::MAX };
    let logged = batch.logged_at(std::iter::repeat(location));
    let applied = state.apply(&batch, &logged);
    assert!(applied.replies.iter().all(Result::is_ok));
}

/// A standard and a FIFO queue with many messages, some delayed and some in flight.
fn state() -> State {
    let mut state = State::default();
    for (session, name) in (1..).zip(["orders", "orders.fifo"]) {
        let queue = queue_key(name);
        let mut commands = vec![testing::create_queue(queue.clone())];
        commands.extend((0..1_000).map(|number| Command::SendMessages {
            queue: queue.clone(),
            messages: (0..10).map(|at| message(&queue, number * 10 + at)).collect(),
        }));
        commands.extend((0..10).map(|number| Command::ReceiveMessages {
            queue: queue.clone(),
            max_messages: 10,
            visibility_timeout: None,
            wait_time: Some(Seconds(0)),
            attempt_id: queue.is_fifo().then(|| number.to_string()),
        }));
        apply(&mut state, session, commands);
    }
    let keys = (0..1_000).map(|number| {
        Command::AccessKey(Box::new(AccessKeyCommand::Create {
            id: number.to_string(),
            user: "a user".repeat(10),
            account: "000000000000".to_owned(),
            sealed_secret: vec![7; 72],
        }))
    });
    let requires = Command::AccessKey(Box::new(AccessKeyCommand::RequireSignatures));
    let secret = Command::AccessKey(Box::new(AccessKeyCommand::InitSecret {
        name: "signing".to_owned(),
        sealed: vec![7; 1_200],
    }));
    let limited = Command::AccessKey(Box::new(AccessKeyCommand::CreateWithPolicy {
        id: "limited".to_owned(),
        user: "a user".to_owned(),
        account: "000000000000".to_owned(),
        sealed_secret: vec![7; 72],
        policy: "{}".repeat(1_000),
    }));
    let addresses =
        || NodeAddresses { zone: "a".to_owned(), api: "10.0.0.1:9324".to_owned(), peer: "10.0.0.1:9424".to_owned() };
    let nodes = vec![(1, addresses()), (2, addresses())];
    let bootstrapped = Command::Member(Box::new(MemberCommand::Bootstrap { nodes }));
    let disk = 7;
    let addresses = addresses();
    let joined = Command::Member(Box::new(MemberCommand::Join { disk, addresses }));
    let others = [requires, secret, limited, bootstrapped, joined];
    apply(&mut state, 3, keys.chain(others).collect());
    // Raise the rules to 8, which makes the policy a legacy policy.
    let raised = (2..=8).map(|to| Command::RaiseRules { to: RulesVersion(to) });
    apply(&mut state, 4, raised.collect());
    state
}

fn assemble(chunks: impl IntoIterator<Item = SnapshotChunk>) -> Result<State, AssemblyError> {
    let mut assembly = SnapshotAssembly::default();
    for chunk in chunks {
        assembly.push(chunk)?;
    }
    assembly.finish()
}

#[test]
fn state_round_trips_through_small_snapshot_chunks() {
    let state = state();
    let chunks: Vec<Vec<u8>> = state.clone().into_chunks().map(|it| encode(&it)).collect();
    let largest = chunks.iter().map(Vec::len).max().expect("chunks");
    let all: usize = chunks.iter().map(Vec::len).sum();
    assert!(largest <= 256 * 1024, "{largest}");
    let few = all.div_ceil(256 * 1024) * 3;
    assert!(chunks.len() <= few, "{} chunks for {all} bytes", chunks.len());
    let restored = assemble(chunks.iter().map(|bytes| decode(bytes))).expect("all chunks");
    assert_eq!(restored.hash(), state.hash());
    assert_eq!(restored, state);
}

#[test]
fn snapshot_of_the_empty_state_is_a_single_chunk() {
    let chunks: Vec<SnapshotChunk> = State::default().into_chunks().collect();
    assert_eq!(chunks.len(), 1);
    assert_eq!(assemble(chunks), Ok(State::default()));
}

#[test]
fn missing_duplicate_and_extra_snapshot_chunks_are_detected() {
    let chunks: Vec<SnapshotChunk> = state().into_chunks().collect();
    let count = chunks.len();
    assert!(count > 4);
    for at in 0..count - 1 {
        let mut without = chunks.clone();
        without.remove(at);
        let error = assemble(without).expect_err("one is missing");
        let number = at as u64;
        let expected = AssemblyError::OutOfOrder { expected: number, found: number + 1 };
        assert_eq!(error, expected);
    }
    let cut = assemble(chunks[..count - 1].iter().cloned());
    let pieces_there = count as u64 - 1;
    assert_eq!(cut, Err(AssemblyError::Incomplete { chunks: pieces_there }));
    let twice = chunks.iter().chain(&chunks[count - 1..]).cloned();
    assert_matches!(assemble(twice), Err(AssemblyError::OutOfOrder { .. }));
    assert_eq!(assemble([]), Err(AssemblyError::Incomplete { chunks: 0 }));
}

#[test]
fn mixing_chunks_of_different_snapshots_is_rejected() {
    let of_one: Vec<SnapshotChunk> = state().into_chunks().collect();
    // A second beginning in place of the second chunk.
    let mut mixed = of_one.clone();
    mixed[1].parts.clone_from(&of_one[0].parts);
    let does_not_fit = AssemblyError::DoesNotFit { number: 1 };
    assert_eq!(assemble(mixed), Err(does_not_fit));
}

#[test]
fn the_snapshot_format_of_access_keys_is_stable() {
    let key = StoredKey {
        user: "u".to_owned(),
        account: "0".to_owned(),
        sealed_secret: vec![7, 8],
        status: KeyStatus::Inactive,
        created_at: Millis(5),
    };
    let parts: [(AccessKeysPart, &[u8]); 5] = [
        (AccessKeysPart::WrappedKeys(vec![vec![9]]), b"\0\x01\x01\x09"),
        (AccessKeysPart::Key("k".to_owned(), Arc::new(key)), b"\x01\x01k\x01u\x010\x02\x07\x08\x01\x05"),
        (AccessKeysPart::RequiresSignatures, b"\x02"),
        (AccessKeysPart::Secret("s".to_owned(), vec![9]), b"\x03\x01s\x01\x09"),
        (AccessKeysPart::Policy("k".to_owned(), Arc::from("{}")), b"\x04\x01k\x02{}"),
    ];
    for (part, bytes) in parts {
        assert_eq!(encode(&part), bytes);
    }
}

#[test]
fn the_snapshot_format_of_members_is_stable() {
    let member = Member {
        addresses: NodeAddresses { zone: "z".to_owned(), api: "a:1".to_owned(), peer: "p:2".to_owned() },
        wanted: NodeRole::Learner,
        disk: Some(7),
    };
    let head = MembersPart::Head { last_id: 4, revision: 5 };
    for (part, bytes) in
        [(head, &b"\0\x04\x05"[..]), (MembersPart::Member(4, member), b"\x01\x04\x01z\x03a:1\x03p:2\x01\x01\x07")]
    {
        assert_eq!(encode(&part), bytes);
    }
}

#[test]
fn the_snapshot_format_of_legacy_policies_is_stable() {
    let topic = TopicKey { account: "0".to_owned(), region: "r".to_owned(), name: "t".to_owned() };
    let queue = QueueKey { account: "0".to_owned(), region: "r".to_owned(), name: "q".to_owned() };
    let parts: [(LegacyPoliciesPart, &[u8]); 3] = [
        (LegacyPoliciesPart::Queue(queue), b"\x09\0\x010\x01r\x01q"),
        (LegacyPoliciesPart::Topic(topic), b"\x09\x01\x010\x01r\x01t"),
        (LegacyPoliciesPart::AccessKey("k".to_owned()), b"\x09\x02\x01k"),
    ];
    for (part, bytes) in parts {
        assert_eq!(encode(&Part::LegacyPolicies(part.clone())), bytes);
        let without_partitions = encode(&Part::PoliciesWithoutPartitions(part));
        assert_eq!(without_partitions, [b"\x0b", &bytes[1..]].concat());
    }
}

#[test]
fn deleted_queues_and_move_tasks_are_split_into_chunks_of_the_usual_size() {
    let mut logged = testing::LoggedState::new(RulesVersion::NEWEST);
    let mut execute = |command| assert!(logged.execute(command).is_ok());
    for number in 0..3_000 {
        let [source, dead] = ["s", "d"].map(|it| queue_key(&format!("{it}{number:079}")));
        execute(testing::create_queue(dead.clone()));
        let changes = AttributeChanges {
            redrive_policy: Some(Change::Set(RedrivePolicy { dead_letter_queue: dead.clone(), max_receive_count: 1 })),
            ..AttributeChanges::default()
        };
        execute(testing::create_queue_with(source.clone(), changes));
        execute(Command::StartMessageMoveTask { source: dead, destination: None, max_per_second: None });
        execute(Command::DeleteQueue { queue: source });
    }
    let chunks = logged.state.clone().into_chunks();
    let largest = chunks.map(|it| encode(&it).len()).max();
    assert!(largest <= Some(256 << 10), "{largest:?}");
    logged.restore_from_snapshot();
}
