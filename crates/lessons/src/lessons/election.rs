//! The lesson on leader elections.

use crate::{
    Action, Check, EntryNode, Fault, Lesson, Message, Question, Queue, Receive, Step, Target,
};

pub(super) const LESSON: Lesson = Lesson {
    name: "election",
    title: "How an election is won",
    goal: "A node can only become the leader if it has every acknowledged message.",
    nodes: Some(3),
    is_simulated: false,
    queues: &[Queue::Standard],
    questions: &[Question {
        step: 2,
        asks: "Which of them can win the election?",
        answers: &["Either of them", "Only the one with the key"],
        right: 1,
    }],
    steps: &[
        Step {
            title: "A follower is cut off, and misses a key.",
            says: "A client sends the key to the leader. The leader and the other follower have it on disk.",
            act: Action::Fault {
                fault: Fault::Isolate {
                    who: Target::Follower,
                },
                send: Some(Message::new(
                    Queue::Standard,
                    "key",
                    EntryNode::FormerLeader,
                )),
            },
            check: Check::Acknowledged,
            why: "Two of three nodes are a majority, so the key was acknowledged.",
        },
        Step {
            title: "Next, the leader is cut off, and the follower returns.",
            says: "Then two nodes can talk to each other. Only one of them has the key, and they need a new \
                   leader.",
            act: Action::Fault {
                fault: Fault::SwapSides,
                send: None,
            },
            check: Check::UpToDateLeader,
            why: "A node votes for nobody whose log is older than its own. The node without the key needs the vote \
                  of the other one, and does not get it.",
        },
        Step {
            title: "All nodes are connected again.",
            says: "The old leader hears of the new term.",
            act: Action::Heal,
            check: Check::Converged,
            why: "It becomes a follower. All three nodes have the key now.",
        },
        Step {
            title: "The key is in the queue.",
            says: "A client receives it, although two different nodes were cut off since it was sent.",
            act: Action::Receive(Receive::All {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedExactly { bodies: &["key"] },
            why: "Every acknowledged message is on a majority of nodes. A leader needs votes from a majority, so one voter has the message, and votes only for nodes that have it.",
        },
    ],
};
