//! Records the messages of RPCs between nodes, except renewals and probes, and emits a trace event for each. The
//! simulator draws its reports from these events.
//!
//! A message is identified by its two nodes, service, RPC id, direction, and its number within the RPC.

use zonemq_recording::{EventKind, MessageStep, Recorder};

use crate::transport::frame::Service;
use crate::types::NodeId;

/// The target of these events. Tools rely on it and on the names of the fields.
pub const TARGET: &str = "zonemq_raft::message_trace";

/// Records that a message is being sent, or has arrived. `part` is its number within the RPC and direction.
pub(crate) fn note(
    recorder: &Recorder,
    step: MessageStep,
    peer: NodeId,
    service: Service,
    (exchange, part): (u64, u32),
) {
    // Like pings, renewals of leases and probes only show that something is alive.
    if matches!(service, Service::Renewal | Service::IndirectProbe | Service::Probe | Service::LargeProbe) {
        return;
    }
    tracing::trace!(target: TARGET, ?step, peer, ?service, exchange, part);
    recorder.record(EventKind::Message { step, peer, service: service.name().into(), exchange, part });
}
