//! Checks whether a step of a lesson had the expected result, and describes the result.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::recorded::micros;
use crate::{Action, Check, Column, EntryNode, Lesson, Message, Picture};

/// The state of the cluster and of the client that the checks of a step compare with.
#[derive(Clone, Debug, Default)]
pub struct Notes {
    /// The node that led before the last fault, or before the last send to the leader.
    pub former: u64,
    /// The term of that former leader.
    pub former_term: u64,
    /// The last committed entry before the step.
    pub committed: u64,
    /// The follower that was cut off first.
    pub behind: Option<u64>,
    /// The node to replace.
    pub leaving: Option<u64>,
    /// The client's requests and their responses.
    pub client: ClientNotes,
    /// The lesson's picture. It decides whether results call the receiver "a worker" or "the client".
    picture: Picture,
    /// Whether the results leave out terms, because the lesson does not show them.
    hides_terms: bool,
}

/// The requests of a lesson's client, and their responses.
#[derive(Clone, Debug, Default)]
pub struct ClientNotes {
    /// The sent messages, oldest first.
    pub sent: Vec<Sent>,
    /// The receives, oldest first.
    pub asked: Vec<Asked>,
    /// The deletes and the extensions of visibility timeouts, oldest first.
    pub changes: Vec<Change>,
    /// The messages that were received last, in their order.
    pub received: Vec<Received>,
    /// The messages that the second of two consumers received.
    pub received_by_second: Vec<Received>,
    /// The duration that the result of the last step names, such as the wait for a redelivery.
    pub took: Duration,
}

/// A sent message.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Sent {
    /// The name of its queue in requests.
    pub queue: String,
    pub body: String,
    /// The node that received the request.
    pub through: u64,
    pub answer: Answer,
    /// When the request was sent, on the clock of the client.
    #[serde(with = "micros")]
    pub began: Duration,
    /// When the response arrived, or the client gave up.
    #[serde(with = "micros")]
    pub ended: Duration,
}

/// A request for messages.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Asked {
    /// The name of its queue in requests.
    pub queue: String,
    /// Whether the request failed.
    pub failed: bool,
    /// The node that received the request.
    pub through: u64,
    /// The bodies of the received messages.
    pub bodies: Vec<String>,
    /// When the request was sent, on the clock of the client.
    #[serde(with = "micros")]
    pub began: Duration,
    /// When the response arrived.
    #[serde(with = "micros")]
    pub ended: Duration,
}

/// A successful request about a received message.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Change {
    pub kind: ChangeKind,
    /// The name of its queue in requests.
    pub queue: String,
    pub body: String,
    /// When the response arrived.
    #[serde(with = "micros")]
    pub ended: Duration,
}

/// What a worker did with a received message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    /// It deleted the message.
    Delete,
    /// It extended the visibility timeout.
    Extend,
}

/// The response that a sender received.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// Status 200.
    Acknowledged,
    /// No response in time, or one that does not say what happened.
    Unknown,
    /// None yet: the sender goes on waiting during the next steps.
    Waiting,
    /// An error: the message was certainly not stored.
    #[serde(untagged)]
    Refused(String),
}

/// A received message.
#[derive(Clone, Debug)]
pub struct Received {
    /// Its body.
    pub body: String,
    /// How often it has been received.
    pub times: u64,
}

/// A node as it describes itself.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "plain data")]
pub struct NodeView {
    pub id: u64,
    /// The node's role, such as `leader`. Empty if the node does not respond.
    pub role: String,
    pub term: u64,
    /// The last entry that it knows to be committed.
    pub committed: u64,
    /// The last entry that it has applied.
    pub applied: u64,
    pub votes: bool,
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The step has shown what it should.
    Seen(String),
    /// The expected result is still missing, but may come.
    NotYet(String),
    /// The step has had another result.
    Missed(String),
}

impl Outcome {
    /// The description of the result: `Ok` if it was expected, `Err` if not. `None` if the step can still wait for it.
    pub fn settle(self, is_time_over: bool) -> Option<Result<String, String>> {
        match self {
            Outcome::Seen(seen) => Some(Ok(seen)),
            Outcome::Missed(seen) => Some(Err(seen)),
            Outcome::NotYet(seen) => is_time_over.then_some(Err(seen)),
        }
    }
}

fn seconds(time: Duration) -> String {
    match time.as_millis() {
        millis @ ..100 => format!("{} ms", millis.max(1)),
        _ => format!("{:.2} s", time.as_secs_f64()),
    }
}

fn quoted_bodies(received: &[Received]) -> String {
    let bodies: Vec<String> = received.iter().map(|it| format!("“{}”", it.body)).collect();
    match bodies.as_slice() {
        [] => "nothing".to_owned(),
        some => some.join(", "),
    }
}

fn node_names(ids: impl Iterator<Item = u64>) -> String {
    let names: Vec<String> = ids.map(|id| format!("n{id}")).collect();
    names.join(", ")
}

fn leader(nodes: &[NodeView]) -> Option<&NodeView> {
    let leaders = nodes.iter().filter(|node| node.role == "leader");
    leaders.max_by_key(|node| node.term)
}

/// Whether all nodes follow one leader, and have applied its committed entries.
fn have_converged(nodes: &[NodeView]) -> bool {
    leader(nodes).is_some_and(|leader| {
        nodes.iter().all(|node| !node.role.is_empty() && node.term == leader.term && node.applied >= leader.committed)
    })
}

fn committed(nodes: &[NodeView]) -> u64 {
    let committed = nodes.iter().map(|node| node.committed);
    committed.max().unwrap_or(0)
}

impl Notes {
    /// The notes before the first step of a lesson.
    pub fn of(lesson: &Lesson) -> Notes {
        Notes { picture: lesson.picture, hides_terms: !lesson.shows.contains(&Column::Term), ..Notes::default() }
    }

    fn in_term(&self, term: u64) -> String {
        if self.hides_terms {
            return String::new();
        }
        format!(" in term {term}")
    }

    fn leads(&self, nodes: &[NodeView]) -> String {
        match leader(nodes) {
            Some(leader) => format!("n{} is the leader{}", leader.id, self.in_term(leader.term)),
            None => "there is no leader".to_owned(),
        }
    }

    /// Records the leader and the log before a fault.
    pub fn note_leader(&mut self, nodes: &[NodeView]) {
        if let Some(leader) = leader(nodes) {
            self.former = leader.id;
            self.former_term = leader.term;
        }
    }

    /// Records the state before a step.
    pub fn begin(&mut self, act: &Action, nodes: &[NodeView]) {
        let is_to_leader = |message: &Message| message.through == EntryNode::FormerLeader;
        if matches!(act, Action::Fault { .. }) || act.messages().iter().any(is_to_leader) {
            self.note_leader(nodes);
        }
        self.committed = committed(nodes);
    }

    /// Describes the result of a step that expects nothing in particular.
    pub fn describe(&self, act: &Action, nodes: &[NodeView]) -> String {
        let check = match act {
            _ if !act.messages().is_empty() => Check::Acknowledged,
            Action::Receive(_) => Check::ReceivedAtLeast { bodies: Vec::new() },
            Action::Delete { .. } => Check::Done,
            _ => {
                // A single node "runs", since it has no followers.
                let leads = if nodes.len() == 1 { "runs" } else { "leads" };
                let leaders = nodes
                    .iter()
                    .filter(|node| node.role == "leader")
                    .map(|node| format!("n{} {leads}{}", node.id, self.in_term(node.term)));
                let leaders: Vec<String> = leaders.collect();
                return if leaders.is_empty() {
                    "there is no leader.".to_owned()
                } else {
                    leaders.join(", and ") + "."
                };
            }
        };
        self.client.evaluate(&check, self.picture).unwrap_or_else(|seen| seen)
    }

    /// Checks a result.
    pub fn evaluate(&self, check: &Check, nodes: &[NodeView]) -> Outcome {
        match check {
            Check::Converged => self.converged(nodes),
            Check::Done => Outcome::Seen(format!("done in {}.", seconds(self.client.took))),
            Check::Joined => joined(nodes),
            Check::Replaced => self.replaced(nodes),
            Check::Acknowledged => self.acknowledged(nodes),
            Check::NewLeader => self.check_new_leader(nodes),
            Check::NoLeader => match leader(nodes) {
                None => Outcome::Seen(format!("{}.", self.leads(nodes))),
                Some(_) => Outcome::Missed(format!("{}.", self.leads(nodes))),
            },
            Check::UpToDateLeader => match (self.check_new_leader(nodes), leader(nodes)) {
                (Outcome::Seen(words), Some(new)) if Some(new.id) == self.behind => Outcome::Missed(words),
                (outcome, _) => outcome,
            },
            _ => match self.client.evaluate(check, self.picture) {
                Ok(seen) => Outcome::Seen(seen),
                Err(seen) => Outcome::Missed(seen),
            },
        }
    }

    fn replaced(&self, nodes: &[NodeView]) -> Outcome {
        let old = self.leaving.unwrap_or(0);
        let stays = nodes.iter().any(|node| node.id == old);
        if !stays && have_converged(nodes) && nodes.iter().all(|node| node.votes) {
            let voters = node_names(nodes.iter().map(|node| node.id));
            return Outcome::Seen(format!("n{old} has no vote any more; {voters} vote."));
        }
        Outcome::NotYet(format!("n{old} still belongs to the cluster."))
    }

    fn acknowledged(&self, nodes: &[NodeView]) -> Outcome {
        let sent = match self.client.evaluate_last_send(true) {
            Ok(sent) => sent,
            Err(missed) => return Outcome::Missed(missed),
        };
        // Followers learn of the commit with the next message of their leader.
        if committed(nodes) > self.committed {
            return Outcome::Seen(sent);
        }
        Outcome::NotYet("it was acknowledged, but the log has not grown.".to_owned())
    }

    fn check_new_leader(&self, nodes: &[NodeView]) -> Outcome {
        let former = self.former;
        let term = self.former_term;
        let before = format!("n{former} was the leader{}", self.in_term(term));
        let has_new_leader = leader(nodes).is_some_and(|new| new.id != former && new.term > term);
        if !has_new_leader {
            let now = self.leads(nodes);
            return Outcome::NotYet(format!("{before}, and there is no other one: {now}."));
        }
        let former_leader_state = match nodes.iter().find(|node| node.id == former) {
            Some(node) if !node.role.is_empty() => {
                format!("; n{former} reports that it is a {}{}", node.role, self.in_term(node.term))
            }
            Some(_) => format!("; n{former} does not respond"),
            None => String::new(),
        };
        Outcome::Seen(format!("{before}; now {}{former_leader_state}.", self.leads(nodes)))
    }

    /// Checks that all nodes have caught up, also with the entries that were committed before the step. A new leader
    /// needs a moment until it knows that these are committed.
    fn converged(&self, nodes: &[NodeView]) -> Outcome {
        let now = self.leads(nodes);
        if !have_converged(nodes) || committed(nodes) < self.committed {
            return Outcome::NotYet(format!("{now}, but not all nodes follow."));
        }
        Outcome::Seen(format!("{now}; all {} nodes have caught up.", nodes.len()))
    }
}

fn joined(nodes: &[NodeView]) -> Outcome {
    let committed = committed(nodes);
    let is_learner = |node: &&NodeView| !node.role.is_empty() && !node.votes && node.applied >= committed;
    match nodes.iter().find(is_learner) {
        Some(node) => Outcome::Seen(format!("n{} has a copy of all data, but does not vote.", node.id)),
        None => Outcome::NotYet("there is no new node with a copy of all data.".to_owned()),
    }
}

impl ClientNotes {
    /// Describes the result of the last send.
    pub fn describe_last_send(&self) -> String {
        self.evaluate_last_send(true).unwrap_or_else(|seen| seen)
    }

    /// Checks a result that does not depend on the nodes. Describes what was seen in both cases.
    fn evaluate(&self, check: &Check, picture: Picture) -> Result<String, String> {
        let result = |is_expected: bool, seen: String| if is_expected { Ok(seen) } else { Err(seen) };
        let received = self.received.as_slice();
        let client = if picture == Picture::Queue { "a worker" } else { "the client" };
        let description = format!("{client} received {}.", quoted_bodies(received));
        let was_received = |body: &String| received.iter().any(|it| it.body == *body);
        match check {
            Check::Acknowledged => self.evaluate_last_send(true),
            Check::NotAcknowledged => self.evaluate_last_send(false),
            Check::ReceivedExactly { bodies } => {
                let is_equal = received.iter().map(|it| &it.body).eq(bodies);
                result(is_equal, description)
            }
            Check::ReceivedAtLeast { bodies } => result(bodies.iter().all(was_received), description),
            Check::ReceiveFailed => match self.asked.last().filter(|asked| asked.failed) {
                Some(asked) => Ok(format!("n{} gave no answer.", asked.through)),
                None => Err(description),
            },
            Check::ReceivedNothing => match received {
                [] => Ok(format!("no message was received in {}.", seconds(self.took))),
                _ => Err(description),
            },
            Check::ReceivedByOne { body } => result(
                matches!(received, [one] if one.body == *body) && self.received_by_second.is_empty(),
                format!(
                    "one worker received {}, and the other one {}.",
                    quoted_bodies(received),
                    quoted_bodies(&self.received_by_second)
                ),
            ),
            Check::Redelivered { body, times } => match received {
                [one] if one.body == *body && one.times == *times => Ok(format!(
                    "{client} received “{body}” after {}; its receive count is {times}.",
                    seconds(self.took)
                )),
                _ => Err(description),
            },
            _ => Ok(format!("done in {}.", seconds(self.took))),
        }
    }

    fn evaluate_last_send(&self, expects_acknowledgement: bool) -> Result<String, String> {
        let Some(sent) = self.sent.last() else {
            return Err("no message was sent.".to_owned());
        };
        let Sent { body, through, .. } = sent;
        let took = seconds(sent.ended.saturating_sub(sent.began));
        let (is_acknowledged, description) = match &sent.answer {
            Answer::Acknowledged => (true, format!("n{through} acknowledged “{body}” in {took}.")),
            Answer::Unknown => (false, format!("n{through} did not acknowledge “{body}” within {took}.")),
            Answer::Waiting => return Err(format!("“{body}” waits for an answer of n{through}.")),
            // A refusal is not an unknown result, so it satisfies neither expectation.
            Answer::Refused(why) => return Err(format!("“{body}” was rejected: {why}")),
        };
        if is_acknowledged == expects_acknowledgement { Ok(description) } else { Err(description) }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn node(id: u64, role: &str, term: u64) -> NodeView {
        NodeView { id, role: role.to_owned(), term, committed: 9, applied: 9, votes: true }
    }

    #[test]
    fn election_check_fails_if_the_node_that_missed_a_message_becomes_leader() {
        let notes = Notes { former: 1, former_term: 2, behind: Some(2), ..Notes::default() };
        let led_by = |id: u64| {
            let cluster = [node(1, "leader", 2), node(id, "leader", 3)];
            notes.evaluate(&Check::UpToDateLeader, &cluster)
        };
        assert_matches!(led_by(3), Outcome::Seen(_));
        assert_matches!(led_by(2), Outcome::Missed(_));
        let alone = notes.evaluate(&Check::UpToDateLeader, &[node(1, "leader", 2)]);
        assert_matches!(alone, Outcome::NotYet(_));
    }

    #[test]
    fn send_without_a_response_counts_as_not_acknowledged() {
        let mut client = ClientNotes::default();
        client.sent.push(Sent {
            queue: "letters".to_owned(),
            body: "hat".to_owned(),
            through: 1,
            answer: Answer::Unknown,
            began: Duration::from_secs(3),
            ended: Duration::from_secs(5),
        });
        let seen = "n1 did not acknowledge “hat” within 2.00 s.";
        let expected = client.evaluate(&Check::NotAcknowledged, Picture::default());
        assert_eq!(expected, Ok(seen.to_owned()));
        let missed = client.evaluate(&Check::Acknowledged, Picture::default());
        assert_eq!(missed, Err(seen.to_owned()));
    }
}
