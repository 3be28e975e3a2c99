//! The lesson on FIFO order across a failover.

use crate::{Action, Check, Fault, Lesson, Question, Queue, Receive, Step, Target};

pub(super) const LESSON: Lesson = Lesson {
    name: "fifo",
    title: "FIFO order across a failover",
    goal: "The order of a message group, and the lock that protects it, survive the loss of the leader.",
    nodes: None,
    is_simulated: false,
    queues: &[Queue::Fifo],
    questions: &[
        Question {
            step: 2,
            asks: "What does the second worker receive?",
            answers: &["The second order", "Nothing"],
            right: 1,
        },
        Question {
            step: 4,
            asks: "What does it receive?",
            answers: &["The second order", "Nothing"],
            right: 1,
        },
    ],
    steps: &[
        Step {
            title: "A customer sends three orders.",
            says: "They belong to the same message group, so workers must get them one after the other.",
            act: Action::SendAll {
                queue: Queue::Fifo,
                bodies: &["first", "second", "third"],
            },
            check: Check::Acknowledged,
            why: "Their sequence in the log is the same on all nodes.",
        },
        Step {
            title: "Two workers ask for orders.",
            says: "The first worker receives the first order, and is busy with it.",
            act: Action::Receive(Receive::Competing { queue: Queue::Fifo }),
            check: Check::ReceivedByOne { body: "first" },
            why: "The group is locked until the first order is done. Otherwise, the second one could overtake it. Messages of other groups would not have to wait.",
        },
        Step {
            title: "The leader is lost while the group is locked.",
            says: "The other nodes elect a new one.",
            act: Action::Fault {
                fault: Fault::Kill {
                    who: Target::Leader,
                },
                send: None,
            },
            check: Check::NewLeader,
            why: "Receiving is an entry in the log, like sending. The new leader has all of them.",
        },
        Step {
            title: "A worker asks the new leader.",
            says: "The first worker is still busy with the first order.",
            act: Action::Receive(Receive::One {
                queue: Queue::Fifo,
                wait_seconds: 0,
            }),
            check: Check::ReceivedNothing,
            why: "The lock has survived the loss of the leader.",
        },
        Step {
            title: "The first worker is done.",
            says: "It deletes its order, with the receipt that it got when the old leader was there.",
            act: Action::Delete {
                queue: Queue::Fifo,
                body: "first",
            },
            check: Check::Done,
            why: "The new leader accepts this receipt handle, and unlocks the group.",
        },
        Step {
            title: "A worker receives the rest.",
            says: "Two orders are left.",
            act: Action::Receive(Receive::All { queue: Queue::Fifo }),
            check: Check::ReceivedExactly {
                bodies: &["second", "third"],
            },
            why: "One worker may get several messages of a group at once, because it can keep their sequence.",
        },
        Step {
            title: "The old leader returns.",
            says: "It has missed the election and some entries.",
            act: Action::Heal,
            check: Check::Converged,
            why: "The new leader sends it what it has missed, in the same sequence.",
        },
    ],
};
