//! The lesson on membership changes.

use crate::{
    Action, Check, EntryNode, Fault, Lesson, Message, Question, Queue, Receive, Step, Target,
};

pub(super) const LESSON: Lesson = Lesson {
    name: "replacement",
    title: "A machine is replaced",
    goal: "All machines of a cluster can be replaced one by one, without losing a message.",
    nodes: Some(3),
    is_simulated: false,
    queues: &[Queue::Standard],
    questions: &[
        Question {
            step: 2,
            asks: "Does it vote at once?",
            answers: &["Yes", "No"],
            right: 1,
        },
        Question {
            step: 4,
            asks: "Will the pen be acknowledged?",
            answers: &["Yes", "No"],
            right: 0,
        },
    ],
    steps: &[
        Step {
            title: "Every machine fails at some time.",
            says: "Here, a new machine replaces an old one, and stays after the lesson. A client sends a book first.",
            act: Action::Send(Message::new(
                Queue::Standard,
                "book",
                EntryNode::FormerLeader,
            )),
            check: Check::Acknowledged,
            why: "The book is on the old machines. The new one does not exist yet.",
        },
        Step {
            title: "A new machine joins the cluster.",
            says: "It copies all data from the leader.",
            act: Action::AddNode,
            check: Check::Joined,
            why: "It may vote only after it has a copy. Otherwise, a majority could include a machine without data. So new machines come first, and old ones go afterwards.",
        },
        Step {
            title: "The new machine gets the vote of an old one.",
            says: "For a moment, there are two sets of voters: one with the old machine, and one with the new one.",
            act: Action::ReplaceNode,
            check: Check::Replaced,
            why: "During the change, each election and each entry needed a majority of both sets. So the sets could not have a leader each. This is called joint consensus.",
        },
        Step {
            title: "Later, another machine fails.",
            says: "A client sends a pen.",
            act: Action::Fault {
                fault: Fault::Kill {
                    who: Target::Follower,
                },
                send: Some(Message::new(
                    Queue::Standard,
                    "pen",
                    EntryNode::FormerLeader,
                )),
            },
            check: Check::Acknowledged,
            why: "Two of three voters are left. If the old machine had failed without a replacement, there would be only one.",
        },
        Step {
            title: "The machine returns.",
            says: "The replaced one does not: it no longer belongs to the cluster.",
            act: Action::Heal,
            check: Check::Converged,
            why: "It copies what it has missed.",
        },
        Step {
            title: "Both messages are in the queue.",
            says: "A client receives them.",
            act: Action::Receive(Receive::All {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedAtLeast {
                bodies: &["book", "pen"],
            },
            why: "You can replace the other old machines in the same way, and the book will still be there.",
        },
    ],
};
