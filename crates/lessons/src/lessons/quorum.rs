//! The lesson on quorum and commit.

use crate::{
    Action, Check, EntryNode, Fault, Lesson, Message, Question, Queue, Receive, Step, Target,
};

const fn one_node_less(body: &'static str) -> Action {
    Action::Fault {
        fault: Fault::Kill {
            who: Target::Follower,
        },
        send: Some(Message::new(Queue::Standard, body, EntryNode::FormerLeader)),
    }
}

pub(super) const LESSON: Lesson = Lesson {
    name: "quorum",
    title: "Quorum and commit",
    goal: "An acknowledged message is on the disks of a majority of nodes. Without a majority, no message is \
           acknowledged.",
    nodes: Some(3),
    is_simulated: false,
    queues: &[Queue::Standard],
    questions: &[
        Question {
            step: 2,
            asks: "Will the bread be acknowledged?",
            answers: &["Yes", "No"],
            right: 0,
        },
        Question {
            step: 3,
            asks: "Will the cheese be acknowledged?",
            answers: &["Yes, by the leader", "No"],
            right: 1,
        },
    ],
    steps: &[
        Step {
            title: "A cluster keeps each message on several nodes.",
            says: "A client sends an apple to the leader. The leader copies it to its followers, and answers when \
                   two of three disks have it.",
            act: Action::Send(Message::new(
                Queue::Standard,
                "apple",
                EntryNode::FormerLeader,
            )),
            check: Check::Acknowledged,
            why: "Two of three nodes are a majority. The leader did not wait for the third.",
        },
        Step {
            title: "One follower can no longer be reached.",
            says: "It has crashed, or its network is broken. At the same moment, a client sends bread.",
            act: one_node_less("bread"),
            check: Check::Acknowledged,
            why: "Two disks are still a majority. The lost node gets the bread when it returns.",
        },
        Step {
            title: "The other follower is lost too.",
            says: "Only the leader is left. A client sends it cheese, and waits for two seconds.",
            act: one_node_less("cheese"),
            check: Check::NotAcknowledged,
            why: "One disk is no majority. The others may have failed, or they may have elected another leader. \
                  The leader cannot know, so it must not answer.",
        },
        Step {
            title: "All nodes return.",
            says: "Each one has kept its log on its disk.",
            act: Action::Heal,
            check: Check::Converged,
            why: "The followers received from the leader what they had missed.",
        },
        Step {
            title: "What is in the queue now?",
            says: "A client receives all messages, and deletes them.",
            act: Action::Receive(Receive::All {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedAtLeast {
                bodies: &["apple", "bread"],
            },
            why: "The apple and the bread were acknowledged, so they are there. The cheese could as well be missing. If its sender repeats it, it may come twice.",
        },
    ],
};
