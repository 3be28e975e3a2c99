//! The lesson on duplicate deliveries.

use crate::{Action, Check, EntryNode, Lesson, Message, Question, Queue, Receive, Step};

pub(super) const LESSON: Lesson = Lesson {
    name: "duplicate",
    title: "A message that arrives twice",
    goal: "A queue cannot tell a slow consumer from one that has crashed, so the same work can be done twice.",
    nodes: None,
    is_simulated: false,
    queues: &[Queue::Standard],
    questions: &[
        Question {
            step: 2,
            asks: "How many parcels does the customer get?",
            answers: &["One", "Two"],
            right: 1,
        },
        Question {
            step: 4,
            asks: "How many parcels does this customer get?",
            answers: &["One", "Two"],
            right: 0,
        },
    ],
    steps: &[
        Step {
            title: "An order waits for a worker.",
            says: "A worker that receives it sends a parcel, and then deletes the order.",
            act: Action::Send(Message::new(
                Queue::Standard,
                "order 1",
                EntryNode::FormerLeader,
            )),
            check: Check::Acknowledged,
            why: "While a worker is busy with the order, the queue hides it for two seconds.",
        },
        Step {
            title: "The worker needs longer than two seconds.",
            says: "It has not crashed, it is only slow. Meanwhile, another worker waits for messages.",
            act: Action::Receive(Receive::AfterTimeout {
                queue: Queue::Standard,
                wait_seconds: 6,
            }),
            check: Check::Redelivered {
                body: "order 1",
                times: 2,
            },
            why: "After two seconds, the other worker received the order too. So work must be safe to repeat, or \
                  the worker must ask for more time.",
        },
        Step {
            title: "The next order arrives.",
            says: "This time, the worker will ask for more time, with the request ChangeMessageVisibility.",
            act: Action::Send(Message::new(
                Queue::Standard,
                "order 2",
                EntryNode::FormerLeader,
            )),
            check: Check::Acknowledged,
            why: "Until a worker receives it, nothing is hidden.",
        },
        Step {
            title: "The worker is slow again, but says so.",
            says: "Every second, it extends the visibility timeout. Another worker asks for messages all the time.",
            act: Action::Receive(Receive::Extended {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedByOne { body: "order 2" },
            why: "The first worker had the order all the time, and has deleted it. The other one received nothing.",
        },
    ],
};
