//! Pairs the sending of each message between nodes with its arrival.

use std::collections::BTreeMap;

use crate::event::{MessageStep, RpcSummary};
use crate::recording::Rpc;

/// One end of a message, as one of the two nodes has recorded it. Nodes are given by their indexes.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct Transfer<'a> {
    /// The node that has recorded this end.
    pub node: usize,
    pub peer: usize,
    /// The direction, and whether the message is a reply.
    pub step: MessageStep,
    /// The kind of request: `Append`.
    pub service: &'a str,
    pub exchange: u64,
    /// The number of the message in the exchange and direction.
    pub part: u32,
}

/// Identifies a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct MessageId {
    from: usize,
    to: usize,
    kind: String,
    exchange: u64,
    part: u32,
}

/// The kind of messages from one node to another.
type Kind = (usize, usize, String);

/// The messages of all nodes.
#[derive(Clone, Debug, Default)]
pub struct Messages {
    rpcs: Vec<Rpc>,
    /// Indexes of messages that have not arrived yet.
    in_transit: BTreeMap<MessageId, usize>,
    /// The description of the next message.
    next: BTreeMap<Kind, (String, Option<RpcSummary>)>,
    /// The fields of requests, by the id that their reply will have.
    unanswered: BTreeMap<MessageId, RpcSummary>,
}

fn kind(service: &str, is_reply: bool) -> String {
    let service = service.to_lowercase();
    if is_reply { format!("{service} answer") } else { service }
}

impl Messages {
    /// The number of messages.
    pub fn len(&self) -> usize {
        self.rpcs.len()
    }

    /// Whether there are no messages.
    pub fn is_empty(&self) -> bool {
        self.rpcs.is_empty()
    }

    /// Describes the next message of this kind from one node to another, in words and perhaps in fields.
    pub fn describe(
        &mut self,
        (from, to): (usize, usize),
        service: &str,
        is_reply: bool,
        description: (String, Option<RpcSummary>),
    ) {
        self.next.insert((from, to, kind(service, is_reply)), description);
    }

    /// Adds one end of a message. `at` is its time in microseconds. An arrival must follow its sending, although its
    /// time may be up to `clock_error` earlier.
    pub fn add(&mut self, at: u64, transfer: Transfer<'_>, clock_error: u64) {
        let Transfer { node, peer, step, .. } = transfer;
        let is_sent = step.is_sent();
        let (from, to) = if is_sent { (node, peer) } else { (peer, node) };
        let id_of = |from, to, is_reply| MessageId {
            from,
            to,
            kind: kind(transfer.service, is_reply),
            exchange: transfer.exchange,
            part: transfer.part,
        };
        let id = id_of(from, to, step.is_reply());
        if is_sent {
            let kind = id.kind.clone();
            let (words, says) = self.next.remove(&(from, to, kind.clone())).unwrap_or_default();
            if let Some(says) = says.filter(|_| !step.is_reply()) {
                self.unanswered.insert(id_of(to, from, true), says);
            }
            let answers = self.unanswered.remove(&id);
            self.in_transit.insert(id, self.rpcs.len());
            self.rpcs.push(Rpc { from, to, kind, words, says, answers, sent: at, received: None });
        } else if let Some(&index) = self.in_transit.get(&id)
            // A node that was restarted begins with the same numbers.
            && self.rpcs[index].sent <= at + clock_error
        {
            self.in_transit.remove(&id);
            let rpc = &mut self.rpcs[index];
            rpc.received = Some(at.max(rpc.sent));
        }
    }

    /// Returns the messages, ordered by the time when they were sent.
    pub fn finish(mut self) -> Vec<Rpc> {
        self.rpcs.sort_by_key(|rpc| rpc.sent);
        self.rpcs
    }
}
