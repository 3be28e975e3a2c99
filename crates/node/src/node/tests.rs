//! A single node as the leader, which gets the same request twice, as it does when a response between nodes is lost.

#[path = "../../tests/integration/config.rs"]
mod config;

use std::assert_matches;
use std::path::Path;

use zonemq_queue::cluster::requester::{Requester, VerifiedIdentity};
use zonemq_queue::command::{Command, CommandError, Reply};
use zonemq_queue::queues::attributes::{AttributeChanges, Change};
use zonemq_queue::testing::{create_queue_with, message, queue_key, receive, request};
use zonemq_world::real::RealWorld;

use super::*;
use crate::leader::protocol::{LeaderReply, LeaderRequest, LongPoll};

async fn single_node(folder: &Path) -> Node {
    let free_port = "127.0.0.1:0".parse().unwrap();
    let config = NodeConfig { queue_groups: 0, ..config::config(1, &[[free_port; 2]], folder) };
    let node = Node::start(AnyWorld::new(RealWorld::new()), config).await.unwrap();
    let group = &node.groups.of_cluster().group;
    let mut leadership = group.leadership();
    leadership.wait_for(|it| it.leader.is_some()).await.unwrap();
    node
}

async fn reply_to(node: &Node, request: LeaderRequest) -> Reply {
    match node.groups.of_cluster().serve(request).await.unwrap() {
        LeaderReply::Done(reply) => reply,
        other => panic!("{other:?}"),
    }
}

async fn execute(node: &Node, command: Command) {
    let ticket = node.groups.of_cluster().session.begin();
    let request = LeaderRequest::Execute(ticket.request(command));
    reply_to(node, request).await.unwrap();
}

fn with_policy(policy: Change<String>) -> AttributeChanges {
    AttributeChanges { policy: Some(policy), ..AttributeChanges::default() }
}

/// A send, a short poll and a long poll without a signature. Each has its own session, from this one on.
fn requests_of_a_guest(session: u64) -> [LeaderRequest; 3] {
    let guest = Box::new(Requester {
        account: queue_key("orders").account,
        verified: Some(VerifiedIdentity::Anonymous),
        ..Requester::default()
    });
    let send =
        Command::SendMessages { queue: queue_key("orders"), messages: vec![message("first"), message("second")] };
    let poll = |session| Box::new(request(session, 1, 1, receive(queue_key("orders"), 1)));
    [
        LeaderRequest::ExecuteFor(guest.clone(), Box::new(request(session, 1, 1, send))),
        LeaderRequest::ExecuteFor(guest.clone(), poll(session + 1)),
        LeaderRequest::LongPoll(Box::new(LongPoll {
            by: Some(guest),
            request: poll(session + 2),
            node: 1,
            waited_millis: 0,
            is_last: false,
        })),
    ]
}

#[tokio::test]
async fn revoked_permission_denies_new_requests_but_not_repeated_ones_that_have_taken_effect() {
    let folder = tempfile::tempdir().unwrap();
    let node = single_node(folder.path()).await;
    let allow_all = r#"{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "sqs:*", "Resource": "*"}}"#;
    let attributes = with_policy(Change::Set(allow_all.to_owned()));
    execute(&node, create_queue_with(queue_key("orders"), attributes)).await;
    let mut replies = Vec::new();
    for request in requests_of_a_guest(10) {
        replies.push(reply_to(&node, request).await.unwrap());
    }
    assert!(replies[1].has_messages() && replies[2].has_messages());

    let revoke =
        Command::SetQueueAttributes { queue: queue_key("orders"), changes: Box::new(with_policy(Change::Remove)) };
    execute(&node, revoke).await;
    for (repeated, first_reply) in requests_of_a_guest(10).into_iter().zip(replies) {
        assert_eq!(reply_to(&node, repeated).await, Ok(first_reply));
    }

    // A long poll is checked when there is a message for it.
    let send = Command::SendMessages { queue: queue_key("orders"), messages: vec![message("third")] };
    execute(&node, send).await;
    for request in requests_of_a_guest(20) {
        let reply = reply_to(&node, request).await;
        assert_matches!(reply, Err(CommandError::AccessDenied(_)));
    }
    node.shutdown().await;
}
