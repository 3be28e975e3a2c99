//! The lesson on the failure of a leader.

use crate::{
    Action, Check, EntryNode, Fault, Lesson, Message, Question, Queue, Receive, Step, Target,
};

pub(super) const LESSON: Lesson = Lesson {
    name: "leader-loss",
    title: "The loss of a leader",
    goal: "When the leader fails, the other nodes elect one that has every acknowledged message, and clients \
           notice a pause.",
    nodes: None,
    is_simulated: false,
    queues: &[Queue::Standard],
    questions: &[
        Question {
            step: 2,
            asks: "How long will there be no leader?",
            answers: &["Less than a second", "Until the old leader is back"],
            right: 0,
        },
        Question {
            step: 3,
            asks: "Is the letter still there?",
            answers: &["Yes", "No, it was on the old leader"],
            right: 0,
        },
    ],
    steps: &[
        Step {
            title: "A client sends a letter to the leader.",
            says: "The leader acknowledges it when a majority of the nodes has it on disk.",
            act: Action::Send(Message::new(
                Queue::Standard,
                "letter",
                EntryNode::FormerLeader,
            )),
            check: Check::Acknowledged,
            why: "The answer did not have to wait for the slowest node.",
        },
        Step {
            title: "Suddenly, nobody hears the leader any more.",
            says: "It has crashed, or its network is broken. The followers only notice that its heartbeats stop.",
            act: Action::Fault {
                fault: Fault::Kill {
                    who: Target::Leader,
                },
                send: None,
            },
            check: Check::NewLeader,
            why: "A follower that hears no heartbeat for some tenths of a second asks for votes. With a majority \
                  of them, it leads in a new term.",
        },
        Step {
            title: "A client asks one of the other nodes for messages.",
            says: "It can ask any of them: a node that does not lead passes the request on to the new leader.",
            act: Action::Receive(Receive::All {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedExactly {
                bodies: &["letter"],
            },
            why: "The new leader has the letter. Without all acknowledged messages, it could not have won the \
                  election.",
        },
        Step {
            title: "The old leader returns.",
            says: "It has missed the election.",
            act: Action::Heal,
            check: Check::Converged,
            why: "The first message that it receives has a higher term. So it becomes a follower, and copies what \
                  it has missed.",
        },
    ],
};
