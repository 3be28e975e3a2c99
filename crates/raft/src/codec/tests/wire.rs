//! Compares the frames, and the requests and replies of every service, with their samples in `tests/wire`.

use bytes::Buf;
use openraft::raft::{SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse};
use zonemq_queue::channels::Refusal;
use zonemq_queue::command::{Command, CommandError, Reply};
use zonemq_wire_samples::{Format, Message, Samples};

use crate::clock::queue_time::TimeReply;
use crate::clock_sync::{TimeDetails, TimeRequest};
use crate::codec;
use crate::disk_times::DiskTime;
use crate::elections::data_status::DataStatus;
use crate::elections::node_heartbeats::NodeHeartbeat;
use crate::notes::ClusterId;
use crate::repair::acknowledged_index::AcknowledgedReply;
use crate::repair::entry_repair::{EntriesReply, EntriesRequest};
use crate::replication::append_entries;
use crate::server::capture::{Captured, Order};
use crate::snapshots::fetch::FetchRequest;
use crate::snapshots::file::{self, SnapshotInfo};
use crate::snapshots::parts::{Resume, SnapshotMessage};
use crate::snapshots::transfer::SnapshotHeader;
use crate::state_machine::consistency_check::{HashReply, HashRequest};
use crate::storage::content_repair::{ContentsReply, ContentsRequest};
use crate::storage::entry::BatchHead;
use crate::transport::frame::{Frame, FrameContent, Service};
use crate::transport::leases::{RenewalReply, RenewalRequest};
use crate::transport::probes::ProbeResult;
use crate::transport::write_buffer::WriteBuffer;
use crate::types::{NodeId, StreamAppendResult, TypeConfig, VoteRequest, VoteResponse};

struct Codec;

impl Format for Codec {
    fn encode<T: Message>(value: &T) -> Vec<u8> {
        codec::encode(value)
    }

    fn decode<T: Message>(bytes: &[u8]) -> T {
        codec::decode(bytes).unwrap()
    }
}

/// openraft decodes only memberships whose voters are among their nodes.
fn samples() -> Samples<Codec> {
    let mut samples = Samples::default();
    let membership = r#"{"configs": [[1]], "nodes": {"1": {}, "2": {}}}"#;
    samples.give("MembershipFields<u64, openraft::node::EmptyNode>", membership);
    samples
}

/// Adds the messages of a service, in the order in which they are sent. Empty messages are left out.
fn add_messages(samples: &mut Samples<Codec>, service: Service) {
    match service {
        Service::PreVote | Service::Vote => {
            samples.add::<VoteRequest>("request");
            samples.add::<VoteResponse>("reply");
        }
        Service::TransferLeader => {
            samples.add::<TransferLeaderRequest<TypeConfig>>("request");
            samples.add::<TransferLeaderResponse<TypeConfig>>("reply");
        }
        Service::Heartbeat | Service::IdleHeartbeat | Service::Append => {
            // The tests of that module compare a whole request.
            samples.add::<append_entries::Head>("head of the request");
            samples.add::<StreamAppendResult>("reply");
        }
        Service::Snapshot => {
            samples.add::<SnapshotHeader>("request");
            samples.add::<Resume>("reply");
            samples.add::<SnapshotMessage>("part");
            samples.add::<SnapshotResponse<TypeConfig>>("last reply");
        }
        Service::FetchSnapshot => {
            samples.add::<FetchRequest>("request");
            samples.add::<SnapshotInfo>("reply");
            samples.add::<Resume>("second request");
            samples.add::<SnapshotMessage>("part");
        }
        Service::Contents => {
            samples.add::<ContentsRequest>("request");
            samples.add::<ContentsReply>("reply");
        }
        Service::Entries => {
            samples.add::<EntriesRequest>("request");
            samples.add::<EntriesReply>("reply");
        }
        Service::Acknowledged => {
            samples.add::<DiskTime>("optional request");
            samples.add::<AcknowledgedReply>("reply");
        }
        Service::StateHash => {
            samples.add::<HashRequest>("request");
            samples.add::<HashReply>("reply");
        }
        Service::DataStatus => samples.add::<DataStatus>("reply"),
        Service::Bootstrap => {
            samples.add::<ClusterId>("request");
            samples.add::<bool>("reply");
        }
        Service::Time => {
            samples.add::<TimeRequest>("request");
            samples.add::<TimeReply>("reply");
            samples.add::<TimeDetails>("optional end of the reply");
        }
        Service::NodeHeartbeat => samples.add::<NodeHeartbeat>("request"),
        Service::Renewal => {
            samples.add::<RenewalRequest>("request");
            samples.add::<RenewalReply>("reply");
        }
        Service::IndirectProbe => {
            samples.add::<NodeId>("request");
            samples.add::<ProbeResult>("reply");
        }
        Service::Backup => {
            samples.add::<Order>("request");
            samples.add::<Captured>("reply to Capture");
            samples.add::<SnapshotMessage>("reply to NextPart");
        }
        // The crate `node` tests the messages of the first two, and probes can have any content.
        Service::Forward | Service::Inspect | Service::Probe | Service::LargeProbe => {}
    }
}

/// The frame of this kind whose body begins with the number of a service, if a node accepts it.
async fn accepted_frame(kind: u8, service: u8) -> Option<Frame> {
    let bytes = [0, 0, 0, 14, kind, 0, 0, 0, 0, 0, 0, 0, 7, service, 0, 0, 0, 3];
    Frame::read_from(&mut bytes.as_slice()).await.ok()
}

fn add_frame(samples: &mut Samples<Codec>, frame: &Frame) {
    let mut buffer = WriteBuffer::default();
    frame.write_to(&mut buffer);
    let bytes = buffer.copy_to_bytes(buffer.remaining());
    samples.add_bytes("frame", &format!("{:?}", frame.content), &bytes);
}

#[tokio::test]
async fn wire_format_of_frames_and_services_is_stable() {
    const OPEN: u8 = 2;
    let mut samples = samples();
    samples.section("kinds of frames");
    for kind in 0..=u8::MAX {
        if let Some(frame) = accepted_frame(kind, 1).await {
            add_frame(&mut samples, &frame);
        }
    }
    for number in 0..=u8::MAX {
        if let Some(frame) = accepted_frame(OPEN, number).await
            && let FrameContent::Open(service, _) = frame.content
        {
            samples.section(&format!("service {number}: {service:?}"));
            add_frame(&mut samples, &frame);
            add_messages(&mut samples, service);
        }
    }
    samples.assert_recorded("services.txt");
}

#[test]
fn wire_format_of_commands_entries_and_snapshots_is_stable() {
    let mut samples = samples();
    samples.section("commands and their replies");
    samples.add::<Command>("command");
    samples.add::<CommandError>("error");
    samples.add::<Reply>("reply");
    for reason in 1..=3 {
        samples.add_value("refusal", &Refusal::from((1, (reason << 32) + 2)));
    }
    samples.section("log entries");
    samples.add::<BatchHead>("head");
    samples.section("snapshots");
    samples.add::<file::Frame>("frame");
    samples.assert_recorded("state.txt");
}
