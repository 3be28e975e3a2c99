//! The lesson on power failures.

use crate::{Action, Check, EntryNode, Fault, Lesson, Message, Question, Queue, Receive, Step};

const fn power_failure(machines: usize) -> Action {
    Action::Fault {
        fault: Fault::PowerFailure { machines },
        send: None,
    }
}

pub(super) const LESSON: Lesson = Lesson {
    name: "power",
    title: "Power failures",
    goal: "An acknowledged message is on disks, not only in memory. So it survives even if all machines lose power \
           at once.",
    nodes: Some(3),
    is_simulated: true,
    queues: &[Queue::Standard],
    questions: &[
        Question {
            step: 2,
            asks: "How long does the cluster stop?",
            answers: &["For a moment", "Until the machine is back"],
            right: 0,
        },
        Question {
            step: 3,
            asks: "Can the third one go on alone?",
            answers: &["Yes", "No"],
            right: 1,
        },
        Question {
            step: 4,
            asks: "Is the lamp lost?",
            answers: &["Yes, nobody was left", "No"],
            right: 1,
        },
    ],
    steps: &[
        Step {
            title: "A client sends a lamp.",
            says: "The leader answers when two of three disks have confirmed it.",
            act: Action::Send(Message::new(
                Queue::Standard,
                "lamp",
                EntryNode::FormerLeader,
            )),
            check: Check::Acknowledged,
            why: "Confirmed means that the disk itself has it, not only the memory of the machine.",
        },
        Step {
            title: "One machine loses power.",
            says: "It is the leader. Its memory is empty when it starts again.",
            act: power_failure(1),
            check: Check::Converged,
            why: "The other two are a majority, and have elected a new leader. The machine returned with what its \
                  disk had confirmed.",
        },
        Step {
            title: "Two machines lose power.",
            says: "One is left.",
            act: power_failure(2),
            check: Check::Converged,
            why: "One of three is no majority, so it waited for another one. Clients had to wait as well, but \
                  nothing was lost.",
        },
        Step {
            title: "All machines lose power at the same moment.",
            says: "Each one has only its disk left.",
            act: power_failure(3),
            check: Check::Converged,
            why: "Each machine read its log from its disk. With two of them, there was a leader again. The lamp was on two disks before its sender got an answer.",
        },
        Step {
            title: "The lamp is in the queue.",
            says: "A client receives it.",
            act: Action::Receive(Receive::All {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedExactly { bodies: &["lamp"] },
            why: "A cluster that answers before its disks do would be faster, and would have lost it.",
        },
    ],
};
