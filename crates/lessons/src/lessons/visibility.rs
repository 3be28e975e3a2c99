//! The lesson on the visibility timeout.

use crate::{Action, Check, EntryNode, Lesson, Message, Question, Queue, Receive, Step};

pub(super) const LESSON: Lesson = Lesson {
    name: "visibility",
    title: "The visibility timeout",
    goal: "A received message is hidden, not deleted. It becomes visible again unless a consumer deletes it.",
    nodes: None,
    is_simulated: false,
    queues: &[Queue::Standard],
    questions: &[
        Question {
            step: 2,
            asks: "What does the second worker receive?",
            answers: &["The same job", "Nothing"],
            right: 1,
        },
        Question {
            step: 3,
            asks: "Will the job be done?",
            answers: &["Yes", "No, it is lost"],
            right: 0,
        },
    ],
    steps: &[
        Step {
            title: "A job waits for a worker.",
            says: "The queue has a visibility timeout of two seconds.",
            act: Action::Send(Message::new(
                Queue::Standard,
                "job",
                EntryNode::FormerLeader,
            )),
            check: Check::Acknowledged,
            why: "The job stays in the queue until a worker deletes it.",
        },
        Step {
            title: "A worker receives the job, and is busy.",
            says: "At the same moment, a second worker asks for messages.",
            act: Action::Receive(Receive::Competing {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedByOne { body: "job" },
            why: "The queue hides the job for two seconds, so that no other worker does it at the same time.",
        },
        Step {
            title: "The worker has crashed.",
            says: "It has not deleted the job. The second worker receives it, and crashes too. A third worker waits for a message.",
            act: Action::Receive(Receive::AfterTimeout {
                queue: Queue::Standard,
                wait_seconds: 6,
            }),
            check: Check::Redelivered {
                body: "job",
                times: 3,
            },
            why: "Each time, the job became visible again after two seconds. The third worker has done and deleted \
                  it.",
        },
        Step {
            title: "The job is deleted.",
            says: "A worker waits for a message, for longer than the visibility timeout.",
            act: Action::Receive(Receive::One {
                queue: Queue::Standard,
                wait_seconds: 3,
            }),
            check: Check::ReceivedNothing,
            why: "A deleted message never returns.",
        },
    ],
};
