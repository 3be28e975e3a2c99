//! Forwards requests to the leader, and serves those of other nodes.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_raft::{ForwardedRequest, GroupId, Peers, codec};

use super::groups::Groups;
use super::recovery_orders::{self, RECOVERY_ORDERS};
use super::route::Route;
use crate::leader::protocol::{LeaderReply, LeaderRequest};
use crate::placement::reports::{REPORTS, Reports};

/// The response of the other node. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum ForwardReply {
    Served(LeaderReply),
    /// There is no reply. The router retries, with the same id for a command.
    TryAgain {
        /// For the log.
        reason: String,
    },
}

/// Sends a request to the leading node. After an error, the router retries.
pub(crate) async fn to_leader(
    peers: &Peers,
    node: u64,
    group: GroupId,
    request: &LeaderRequest,
) -> Result<LeaderReply, String> {
    let reply = peers
        .forward(node, group, codec::encode(request).into())
        .await
        .map_err(|error| error.to_string())?;
    match codec::decode(&reply).map_err(|error| error.to_string())? {
        ForwardReply::Served(reply) => Ok(reply),
        ForwardReply::TryAgain { reason } => Err(reason),
    }
}

/// Serves forwarded requests until `forwarded` closes.
pub(crate) async fn serve(
    groups: Arc<Groups>,
    reports: Arc<Reports>,
    mut forwarded: mpsc::Receiver<ForwardedRequest>,
) {
    while let Some(ForwardedRequest {
        group,
        request,
        mut reply,
    }) = forwarded.recv().await
    {
        if group == REPORTS {
            // A report of a later release may not be understood. The peer then counts as silent.
            if let Ok(report) = codec::decode(&request) {
                reports.hear(report);
            }
            tokio::spawn(reply.send(codec::encode(&reports.own()).into()));
            continue;
        }
        let groups = groups.clone();
        if group == RECOVERY_ORDERS {
            tokio::spawn(async move {
                let result = recovery_orders::carry_out(groups, &request).await;
                reply.send(codec::encode(&result).into()).await;
            });
            continue;
        }
        tokio::spawn(async move {
            let answer = tokio::select! {
                answer = answer(&groups, group, &request) => answer,
                // The other node does not wait any more: a receiver leaves the queue of waiting receivers.
                () = reply.closed(), if !is_injected(Bug::GoneReceiverWaitsOn) => return,
            };
            reply.send(codec::encode(&answer).into()).await;
        });
    }
}

async fn answer(groups: &Groups, group: GroupId, request: &[u8]) -> ForwardReply {
    let Some(leader) = groups.get(group).and_then(Route::replica) else {
        let reason = format!("the node has no replica of group {}", group.0);
        return ForwardReply::TryAgain { reason };
    };
    let request: LeaderRequest = match codec::decode(request) {
        Ok(request) => request,
        Err(error) => {
            return ForwardReply::TryAgain {
                reason: format!(
                    "the leader runs another release, and cannot decode the request: {error}"
                ),
            };
        }
    };
    match leader.serve(request).await {
        Ok(reply) => ForwardReply::Served(reply),
        Err(error) => ForwardReply::TryAgain {
            reason: error.to_string(),
        },
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::cluster::requester::Requester;
    use zonemq_queue::command::{Command, Request};
    use zonemq_queue::ids::{QueueKey, RequestId, SessionId};
    use zonemq_queue::time::Seconds;

    use super::*;
    use crate::leader::protocol::WaitingReceiver;

    #[test]
    fn encoding_of_forwarded_requests_is_stable() {
        let request = || {
            Box::new(Request {
                id: RequestId {
                    session: SessionId(3),
                    sequence: 4,
                },
                finished_below: 2,
                requester: None,
                command: Command::AdvanceClock { millis: 9 },
            })
        };
        let waiting = Box::new(WaitingReceiver {
            queue: QueueKey {
                account: "0".to_owned(),
                region: "r".to_owned(),
                name: "q".to_owned(),
            },
            wait_time: Some(Seconds(20)),
            waited_millis: 5,
        });
        let by = Box::new(Requester {
            account: "0".to_owned(),
            ..Requester::default()
        });
        let asked: [(LeaderRequest, &[u8]); 3] = [
            (LeaderRequest::Execute(request()), &[0, 3, 4, 2, 11, 9]),
            (
                LeaderRequest::Wait(waiting),
                &[1, 1, b'0', 1, b'r', 1, b'q', 1, 20, 5],
            ),
            (
                LeaderRequest::ExecuteFor(by, request()),
                &[2, 1, 0, 1, b'0', 3, 4, 2, 11, 9],
            ),
        ];
        for (request, bytes) in asked {
            assert_eq!(codec::encode(&request), bytes);
            assert_eq!(codec::decode::<LeaderRequest>(bytes).unwrap(), request);
        }
    }
}
