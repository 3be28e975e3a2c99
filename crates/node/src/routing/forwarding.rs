//! Forwards requests to the leader, and serves the requests that other nodes forward.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::time::sleep;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_raft::{ForwardedRequest, GroupId, Peers, codec};
use zonemq_requests::Lease;

use super::groups::Groups;
use super::recovery_orders;
use super::reports::Reports;
use super::route::Route;
use crate::leader::protocol::{LeaderReply, LeaderRequest};
use crate::message_kinds::Forwarded;

/// The response of the other node. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum ForwardReply {
    Served(LeaderReply),
    /// The request was not served. The dispatcher retries, with the same id for a command.
    TryAgain {
        /// Why the request was not served, for the log.
        reason: String,
    },
}

/// Makes one attempt to have a request served by the `leader` of a group, directly or through at most `max_relays`
/// other nodes. After an error, the dispatcher retries.
pub(super) async fn to_leader(
    (groups, peers): (&Groups, &Peers),
    route: &Route,
    leader: Option<u64>,
    request: LeaderRequest,
    max_relays: u8,
) -> Result<LeaderReply, String> {
    Lease::until_valid().await.map_err(|error| error.to_string())?;
    // Use a detour (a route to the leader through another node) if there is one and `max_relays` allows it.
    let relay = groups.relay_to(route).zip(max_relays.checked_sub(1));
    let (node, target_id, encoded) = match (relay, leader) {
        (Some((via, max_relays)), _) => {
            let encoded = codec::encode(&(route.id.0, max_relays, request));
            (via, Forwarded::Relay.id(), encoded)
        }
        // There is no leader to try. The caller waits for a change.
        (None, None) => return std::future::pending().await,
        (None, Some(node)) if node == groups.cluster().me() => {
            let replica = route.local_service().ok_or("this node has no replica any more")?;
            return replica.serve(request).await.map_err(|error| error.to_string());
        }
        (None, Some(node)) => (node, route.id, codec::encode(&request)),
    };
    let reply = Box::pin(peers.forward(node, target_id, encoded.into())).await;
    match codec::decode(&reply.map_err(|error| error.to_string())?).map_err(|error| error.to_string())? {
        ForwardReply::Served(reply) => Ok(reply),
        ForwardReply::TryAgain { reason } => Err(reason),
    }
}

/// Relays a request to the leader, on behalf of a node that cannot reach the leader itself. Fails if the leader or the
/// route to the leader changes meanwhile. The node that sent the request then retries.
async fn relay(groups: &Groups, peers: &Peers, encoded: &[u8]) -> Result<LeaderReply, String> {
    let (group, max_relays, mut request): (u32, u8, LeaderRequest) =
        codec::decode(encoded).map_err(|error| error.to_string())?;
    let route = groups.get(GroupId(group)).ok_or("there is no such group")?;
    if let LeaderRequest::LongPoll(poll) = &mut request {
        // The leader hands messages only to nodes that it reaches.
        poll.node = groups.cluster().me();
    }
    let mut leadership = route.leadership.clone();
    let leader = leadership.borrow_and_update().leader;
    let via = route.detour.borrow().map(|it| it.via);
    tokio::select! {
        biased;
        reply = to_leader((groups, peers), route, leader, request, max_relays) => reply,
        Ok(()) = leadership.changed() => Err("the leader has changed".to_owned()),
        () = route.until_detour_is_not(via) => Err("the way to the leader has changed".to_owned()),
    }
}

/// Serves forwarded requests until `forwarded` closes.
pub(crate) async fn serve(
    groups: Arc<Groups>,
    peers: Peers,
    reports: Arc<Reports>,
    mut forwarded: mpsc::Receiver<ForwardedRequest>,
) {
    while let Some(ForwardedRequest { group, request, mut reply, lease, .. }) = forwarded.recv().await {
        let groups = groups.clone();
        let relay_peers = match Forwarded::of(group) {
            Some(Forwarded::Report) => {
                reports.store(&request, false);
                tokio::spawn(reply.send(reports.encoded()));
                continue;
            }
            Some(Forwarded::RecoveryOrder) => {
                tokio::spawn(async move {
                    let result = recovery_orders::carry_out(groups, &request).await;
                    reply.send(codec::encode(&result).into()).await;
                });
                continue;
            }
            Some(Forwarded::Relay) => Some(peers.clone()),
            None => None,
        };
        tokio::spawn(async move {
            let answer = pin!(async {
                match &relay_peers {
                    Some(peers) => Box::pin(relay(&groups, peers, &request)).await,
                    None => answer(&groups, group, request).await,
                }
            });
            let cancelled = async {
                reply.closed().await;
                if is_injected(Bug::LateRequestExecuted) {
                    sleep(Duration::from_millis(10)).await;
                }
            };
            let answer = tokio::select! {
                // The cancellation is polled first, because it may have arrived together with the request.
                biased;
                () = cancelled, if !is_injected(Bug::GoneReceiverWaitsOn) => return,
                answer = Lease::scope(lease, answer) => answer.map_or_else(|reason| ForwardReply::TryAgain { reason }, ForwardReply::Served),
            };
            let encoded = codec::encode(&answer);
            drop(answer);
            reply.send(groups.of_cluster().replies.count_briefly(encoded.into())).await;
        });
    }
}

async fn answer(groups: &Groups, group: GroupId, encoded: Bytes) -> Result<LeaderReply, String> {
    let leader = groups.get(group).and_then(Route::local_service);
    let leader = leader.ok_or_else(|| format!("the node has no replica of group {}", group.0))?;
    let request = codec::decode(&encoded)
        .map_err(|error| format!("the leader runs another release, and cannot decode the request: {error}"))?;
    drop(encoded);
    leader.serve(request).await.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use zonemq_queue::cluster::requester::{Requester, Transport, VerifiedIdentity};
    use zonemq_queue::command::{Command, Reply, Request};
    use zonemq_queue::ids::{QueueKey, RequestId, SessionId};
    use zonemq_queue::time::Seconds;
    use zonemq_raft::Continuation;
    use zonemq_wire_samples::{Format, Message, Samples};

    use super::*;
    use crate::leader::protocol::WaitingReceiver;
    use crate::routing::reports::NodeReport;
    use crate::routing::ways::Way;

    struct Codec;

    impl Format for Codec {
        fn encode<T: Message>(value: &T) -> Vec<u8> {
            codec::encode(value)
        }

        fn decode<T: Message>(bytes: &[u8]) -> T {
            codec::decode(bytes).unwrap()
        }
    }

    #[test]
    fn wire_format_of_forwarded_messages_is_stable() {
        let mut samples = Samples::<Codec>::default();
        // The crate `raft` has the samples of their variants.
        samples.values::<(Command, Reply)>();
        samples.section("requests to a leader");
        samples.add::<LeaderRequest>("request");
        samples.add::<ForwardReply>("reply");
        samples.section(&format!("relayed requests, to group {}", Forwarded::Relay.id().0));
        samples.add::<(u32, u8, LeaderRequest)>("request");
        samples.section(&format!("recovery orders, to group {}", Forwarded::RecoveryOrder.id().0));
        samples.add::<(u32, Continuation)>("request");
        samples.add::<Result<(), String>>("reply");
        samples.section(&format!("reports, to group {}", Forwarded::Report.id().0));
        samples.add::<NodeReport>("request and reply");
        samples.add::<Vec<Way>>("optional end");

        samples.section("callers");
        let user = VerifiedIdentity::User("u".to_owned());
        for identity in [VerifiedIdentity::Anonymous, VerifiedIdentity::Root, user] {
            let label = match identity {
                VerifiedIdentity::Anonymous => "anonymous",
                VerifiedIdentity::Root => "root",
                VerifiedIdentity::User(_) => "user",
            };
            let caller = Requester {
                account: "a".to_owned(),
                principal: Some("p".to_owned()),
                verified: Some(identity),
                address: Some([127, 0, 0, 1].into()),
                transport: Transport::Tls,
                user_agent: Some("g".to_owned()),
                referer: Some("r".to_owned()),
            };
            samples.add_value(label, &caller);
        }
        samples.assert_recorded("forwarded.txt");
    }

    #[test]
    fn encoding_of_forwarded_requests_is_stable() {
        let request = || {
            Box::new(Request {
                id: RequestId { session: SessionId(3), sequence: 4 },
                finished_below: 2,
                requester: None,
                max_bytes: None,
                decisions: None,
                command: Command::AdvanceClock { millis: 9 },
            })
        };
        let waiting = Box::new(WaitingReceiver {
            queue: QueueKey { account: "0".to_owned(), region: "r".to_owned(), name: "q".to_owned() },
            wait_time: Some(Seconds(20)),
            waited_millis: 5,
        });
        let by = Box::new(Requester { account: "0".to_owned(), ..Requester::default() });
        let asked: [(LeaderRequest, &[u8]); 3] = [
            (LeaderRequest::Execute(request()), &[0, 3, 4, 2, 11, 9]),
            (LeaderRequest::Wait(waiting), &[1, 1, b'0', 1, b'r', 1, b'q', 1, 20, 5]),
            (LeaderRequest::ExecuteFor(by, request()), &[2, 1, 0, 1, b'0', 3, 4, 2, 11, 9]),
        ];
        for (request, bytes) in asked {
            assert_eq!(codec::encode(&request), bytes);
            assert_eq!(codec::decode::<LeaderRequest>(bytes).unwrap(), request);
        }
    }
}
