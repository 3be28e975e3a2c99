//! The lesson on a leader that is cut off from the majority.

use crate::{
    Action, Check, EntryNode, Fault, Lesson, Message, Question, Queue, Receive, Step, Target,
};

pub(super) const LESSON: Lesson = Lesson {
    name: "minority",
    title: "A leader in the minority",
    goal: "An isolated leader can still reach clients, but acknowledges no requests. So there are never two \
           leaders that can commit entries.",
    nodes: None,
    is_simulated: false,
    queues: &[Queue::Standard],
    questions: &[
        Question {
            step: 1,
            asks: "May the leader tell the client that the hat is safe?",
            answers: &["Yes, it is the leader", "No"],
            right: 1,
        },
        Question {
            step: 2,
            asks: "Which leader can acknowledge messages?",
            answers: &["Both", "Only the new one"],
            right: 1,
        },
        Question {
            step: 3,
            asks: "What will become of the hat?",
            answers: &["The other nodes get it", "The old leader removes it"],
            right: 1,
        },
    ],
    steps: &[
        Step {
            title: "The leader is cut off from the other nodes.",
            says: "Clients still reach it. At this moment, one of them sends it a hat, and waits for two seconds.",
            act: Action::Fault {
                fault: Fault::Isolate {
                    who: Target::Leader,
                },
                send: Some(Message::new(
                    Queue::Standard,
                    "hat",
                    EntryNode::FormerLeader,
                )),
            },
            check: Check::NotAcknowledged,
            why: "Only its own disk has the hat, and one disk is no majority. So the hat is not committed, and the \
                  client gets no answer.",
        },
        Step {
            title: "The other nodes have elected a new leader.",
            says: "So there are two leaders now, in different terms. A client sends a coat to one of the other \
                   nodes.",
            act: Action::Send(Message::new(Queue::Standard, "coat", EntryNode::Other)),
            check: Check::Acknowledged,
            why: "A leader needs a majority, and only one of them has it. That is why two leaders do no harm.",
        },
        Step {
            title: "The old leader is connected again.",
            says: "Its log has the hat where the new leader has something else.",
            act: Action::Heal,
            check: Check::Converged,
            why: "The higher term wins. The old leader becomes a follower, and replaces the hat with the entries of \
                  the new leader.",
        },
        Step {
            title: "What is in the queue now?",
            says: "The coat was acknowledged. The hat was not.",
            act: Action::Receive(Receive::All {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedAtLeast { bodies: &["coat"] },
            why: "Nobody had promised that the hat was safe. Its sender got no answer, so it has to send the hat \
                  again.",
        },
    ],
};
