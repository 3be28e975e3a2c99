//! The parts of a lesson.

use std::num::NonZero;

use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};
use zonemq_scenario::{Cut, Kind, Links, Target};

use crate::{Elections, Rule, Verb, WrittenRule};

/// A lesson, or a script of the sandbox, which is a lesson without texts.
#[derive(Clone, Debug, Serialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Lesson {
    /// The name in commands: `quorum`.
    pub name: String,
    pub title: String,
    /// The learning goal in one sentence.
    pub goal: String,
    /// The number of voters that the lesson requires; `None` allows any number.
    pub nodes: Option<usize>,
    /// The number of nodes with which the simulator begins.
    pub voters: u8,
    /// The maximum number of entries in one message of a leader, if that is not the server's own limit.
    #[serde(skip)]
    pub entries_per_message: Option<NonZero<u8>>,
    /// The code of its rule: an `https` address, or a path in zonemq's repository and, after `#`, a text in that file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The `https` address of the report on the real failure that it repeats.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Whether only the simulator can run the lesson. The terminal and the console then show its recording.
    pub is_simulated: bool,
    /// Whether nodes find a way around a cut link to their leader.
    #[serde(skip)]
    pub takes_detours: bool,
    pub picture: Picture,
    /// The columns beside the logs.
    pub shows: Vec<Column>,
    /// The seed of the simulation.
    #[serde(skip)]
    pub seed: u64,
    /// The elections in the simulator. With the elections of the Raft paper, the rule `pre-vote` is off in any case.
    pub elections: Elections,
    /// The rule that is switched off.
    #[serde(skip)]
    pub without: Option<Rule>,
    /// The rule that a student has written. If it is set, no rule is switched off, and elections follow the Raft paper.
    #[serde(skip)]
    pub written_rule: Option<WrittenRule>,
    /// The end of the lesson, which repeats its steps without a rule.
    pub contrast: Option<Contrast>,
    /// The queues that exist when the lesson begins.
    pub queues: Vec<Queue>,
    /// Questions that the learner answers before a step shows the answer.
    pub questions: Vec<Question>,
    pub steps: Vec<Step>,
}

/// The kind of picture that the replay draws.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Picture {
    /// The nodes, their messages and their logs.
    #[default]
    Cluster,
    /// The queue, its workers, timers and locks.
    Queue,
}

/// A part of the nodes' state that the picture can show beside their logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Column {
    /// The node's term.
    Term,
    /// Its vote in that term.
    Vote,
    /// The last entry that it knows to be committed.
    Commit,
    /// The last entry up to which the leader knows this log to equal its own.
    Match,
    /// The messages that its state machine has applied to the queue.
    Queue,
}

impl Column {
    /// The columns of a file that names none.
    pub const DEFAULT: [Column; 4] = [Column::Term, Column::Vote, Column::Commit, Column::Match];
}

/// The steps of a lesson with and without a rule, side by side.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Contrast {
    /// The rule that is switched off on one side.
    pub without: Rule,
    /// The text before the replay.
    #[serde(default)]
    pub says: String,
    /// The explanation of the difference.
    #[serde(default)]
    pub why: String,
}

/// A question about the result of a step.
#[derive(Clone, Debug, Serialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Question {
    /// The number of the step, from 1.
    pub step: usize,
    pub asks: String,
    pub answers: Vec<String>,
    /// The index of the right answer.
    pub right: usize,
}

impl Lesson {
    /// The question before this step, if there is one. The first step is 1.
    pub fn question(&self, step: usize) -> Option<&Question> {
        self.questions.iter().find(|question| question.step == step)
    }
}

/// A step: an action and its result.
#[derive(Clone, Debug, Serialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Step {
    /// The headline: one sentence.
    pub title: String,
    /// The text below it, before the action.
    pub says: String,
    /// The value of `do`.
    #[serde(skip)]
    pub verb: Verb,
    pub act: Action,
    /// The id of the node that receives the requests, if the step names one.
    #[serde(skip)]
    pub via: Option<u64>,
    pub check: Check,
    /// The explanation of the result.
    pub why: String,
}

/// An action.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum Action {
    /// Injects a fault.
    Fault {
        fault: FaultStep,
        /// A message that a client sends at the same moment.
        send: Option<Message>,
    },
    /// Undoes all faults.
    #[serde(rename = "mend")]
    Heal,
    /// Starts stopped nodes again.
    Restart { who: Target },
    /// Stops nodes, which have empty disks when they start again.
    DestroyDisk { who: Target },
    /// Repairs all links of nodes.
    Reconnect { who: Target },
    /// Lets time pass.
    Wait { millis: u64 },
    /// Starts a new node, which joins the cluster. This is not possible in a browser.
    AddNode,
    /// Replaces a voter with a node that does not vote, and removes it. It never removes the leader, or the node that
    /// the learner uses.
    ReplaceNode,
    /// Sends a message.
    Send(Message),
    /// Sends several messages, one after the other.
    SendAll {
        queue: Queue,
        /// The bodies, in this order.
        bodies: Vec<String>,
    },
    /// Receives messages.
    Receive(Receive),
    /// Deletes the message with this body, with the receipt handle of its last delivery.
    Delete { queue: Queue, body: String },
    /// Takes a decision that is usually left to the nodes or to the network.
    Control(Control),
}

/// An action that only the simulator can carry out.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "how", rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum Control {
    /// The election timeout of these nodes expires now.
    TimeOut {
        who: Target,
    },
    /// No node starts an election by itself any more.
    StopTimers,
    StartTimers,
    /// Raft's messages on these links wait from now on.
    Hold {
        #[serde(skip)]
        links: Links,
        /// Whether votes and replies still pass.
        only_entries: bool,
    },
    /// The first waiting message of each link arrives.
    Deliver(#[serde(skip)] Links),
    /// The first waiting message of each link is lost.
    Drop(#[serde(skip)] Links),
    /// All waiting messages arrive, and further ones pass.
    Release(#[serde(skip)] Links),
    /// Ends the cuts of single links.
    Repair(#[serde(skip)] Links),
    /// These nodes take a snapshot, and discard the entries that it covers.
    Snapshot {
        who: Target,
    },
    /// These nodes restart with a log file that has lost everything since the last send began.
    TruncateLog {
        who: Target,
    },
    /// Removes a node from the cluster.
    RemoveNode {
        who: Target,
    },
}

/// A fault as in a scenario, with the timing that a step gives it. Roles are those at the time of the step.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct FaultStep {
    pub kind: Kind,
    pub target: Links,
    pub timing: Timing,
    /// Whether packets are held or dropped, if the fault cuts links.
    pub cut: Cut,
}

/// When the fault of a step begins and ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Timing {
    /// It begins now, and lasts until a step undoes it.
    Now,
    /// Like [`Timing::Now`], but the nodes that were isolated before are connected again.
    SwapSides,
    /// It begins right after the next vote of its node, whose disk is slow until then.
    AfterVote,
    /// It ends after a moment, and hits only this many machines, the leader's first.
    Brief { machines: usize },
}

/// Serializes a fault under the name by which the scripts of the pages know it.
impl Serialize for FaultStep {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let name = match (self.timing, self.kind, &self.target) {
            (Timing::SwapSides, ..) => "swap_sides",
            (Timing::AfterVote, ..) => "cut_power_after_vote",
            (Timing::Brief { .. }, ..) => "power_failure",
            (_, Kind::Kill, _) => "take_away",
            (_, Kind::PowerLoss, _) => "cut_power",
            (_, Kind::LoseResponses, _) => "lose_answers",
            (.., Links::Of(_)) => "cut_off",
            _ => "cut",
        };
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("kind", name)?;
        match (self.timing, self.kind, &self.target) {
            (Timing::SwapSides, ..) | (_, Kind::LoseResponses, _) => {}
            (Timing::Brief { machines }, ..) => map.serialize_entry("machines", &machines)?,
            (.., Links::Of(who)) => map.serialize_entry("who", who)?,
            (.., Links::OneWay(one, other) | Links::BothWays(one, other)) => {
                map.serialize_entry("one", one)?;
                map.serialize_entry("other", other)?;
            }
        }
        map.end()
    }
}

/// A queue of a lesson, whose name has a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "QueueInfo", rename_all = "kebab-case")]
pub enum Queue {
    /// `letters`: a standard queue.
    Standard,
    /// `orders.fifo`: a FIFO queue.
    Fifo,
}

/// The data of a queue for a page.
#[derive(Serialize)]
struct QueueInfo {
    name: &'static str,
    fifo: bool,
    visibility_seconds: u64,
}

/// A message to send.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Message {
    /// The queue.
    pub queue: Queue,
    /// The body. If a deduplication id is needed, it is the body with dashes instead of spaces.
    pub body: String,
    /// The node that receives the request.
    pub through: EntryNode,
}

/// The node that receives a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum EntryNode {
    /// The node that was the leader when the step began.
    #[serde(rename = "former")]
    FormerLeader,
    /// Another node without faults.
    Other,
}

/// A way to receive messages.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(tag = "how", rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum Receive {
    /// One message, or none after some seconds.
    One { queue: Queue, wait_seconds: u64 },
    /// One consumer receives a message, and does not delete it in time. Another one waits for it, and deletes it.
    AfterTimeout {
        queue: Queue,
        /// Maximum waiting time of each consumer.
        wait_seconds: u64,
    },
    /// Two consumers, one immediately after the other.
    #[serde(rename = "rivals")]
    Competing { queue: Queue },
    /// One consumer receives a message, extends its visibility timeout while it works, and deletes it. Another one asks
    /// for messages all the time.
    Extended { queue: Queue },
    /// All messages, until none arrives for a second.
    All { queue: Queue },
}

/// An expected result.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum Check {
    /// There is a leader, and all other nodes have its committed entries.
    #[serde(rename = "whole")]
    Converged,
    /// No particular result is expected.
    Done,
    /// A node that does not vote has all committed entries.
    Joined,
    /// The node is removed, and all others vote.
    Replaced,
    /// The last message was acknowledged, and the log has grown.
    Acknowledged,
    /// The last message was not acknowledged before the sender's timeout.
    NotAcknowledged,
    /// There is a new leader in a later term.
    #[serde(rename = "another_leads")]
    NewLeader,
    /// No running node leads at the end of the step.
    NoLeader,
    /// The new leader is not the node that missed a message.
    #[serde(rename = "complete_leads")]
    UpToDateLeader,
    /// Exactly these messages were received, in this order.
    #[serde(rename = "came")]
    ReceivedExactly { bodies: Vec<String> },
    /// These messages were received. The last message without acknowledgement may also have been.
    #[serde(rename = "came_at_least")]
    ReceivedAtLeast { bodies: Vec<String> },
    /// The request for messages has failed.
    ReceiveFailed,
    /// No message was received.
    #[serde(rename = "nothing_came")]
    ReceivedNothing,
    /// The first consumer received this message, and the second none.
    #[serde(rename = "one_got")]
    ReceivedByOne { body: String },
    /// The received message has this receive count.
    #[serde(rename = "came_again")]
    Redelivered {
        body: String,
        /// The receive count, including this delivery.
        times: u64,
    },
}

impl Action {
    /// The messages that the action sends, in their order.
    pub fn messages(&self) -> Vec<Message> {
        match self {
            Action::Send(message) => vec![message.clone()],
            Action::Fault { send, .. } => send.iter().cloned().collect(),
            Action::SendAll { queue, bodies } => {
                let message =
                    |body: &String| Message { queue: *queue, body: body.clone(), through: EntryNode::FormerLeader };
                bodies.iter().map(message).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The queue that the action uses, if it makes a request.
    pub fn queue(&self) -> Option<Queue> {
        match self {
            Action::Receive(how) => Some(how.queue()),
            Action::Delete { queue, .. } => Some(*queue),
            _ => self.messages().first().map(|message| message.queue),
        }
    }

    /// Whether the terminal and the console cannot carry it out.
    pub(crate) fn needs_simulator(&self) -> bool {
        match self {
            Action::Fault { fault, .. } => {
                !fault.kind.runs_on_processes()
                    || fault.cut == Cut::Drop
                    || !matches!(fault.target, Links::Of(Target::Leader | Target::Follower))
            }
            Action::Restart { .. }
            | Action::DestroyDisk { .. }
            | Action::Reconnect { .. }
            | Action::Wait { .. }
            | Action::Control(_) => true,
            _ => false,
        }
    }
}

impl Queue {
    /// The name without the prefix.
    pub const fn name(self) -> &'static str {
        match self {
            Queue::Standard => "letters",
            Queue::Fifo => "orders.fifo",
        }
    }

    /// The visibility timeout: short enough to wait for, and long enough to read a lesson.
    pub const fn visibility_seconds(self) -> u64 {
        match self {
            Queue::Standard => 2,
            Queue::Fifo => 600,
        }
    }
}

impl From<Queue> for QueueInfo {
    fn from(queue: Queue) -> QueueInfo {
        QueueInfo { name: queue.name(), fifo: queue == Queue::Fifo, visibility_seconds: queue.visibility_seconds() }
    }
}

impl Receive {
    /// The queue of the messages.
    pub const fn queue(self) -> Queue {
        match self {
            Receive::One { queue, .. }
            | Receive::AfterTimeout { queue, .. }
            | Receive::Competing { queue }
            | Receive::Extended { queue }
            | Receive::All { queue } => queue,
        }
    }
}
