//! The lesson on lost responses and deduplication.

use crate::{Action, Check, EntryNode, Fault, Lesson, Message, Question, Queue, Receive, Step};

pub(super) const LESSON: Lesson = Lesson {
    name: "lost-response",
    title: "A lost response, and deduplication",
    goal: "A client without a response must send its message again. A deduplication id makes this safe.",
    nodes: None,
    is_simulated: false,
    queues: &[Queue::Standard, Queue::Fifo],
    questions: &[
        Question {
            step: 1,
            asks: "Is the payment in the queue?",
            answers: &["No", "Yes, but the client cannot know"],
            right: 1,
        },
        Question {
            step: 3,
            asks: "How often does the customer pay?",
            answers: &["Once", "Twice"],
            right: 1,
        },
        Question {
            step: 6,
            asks: "How often does this customer pay?",
            answers: &["Once", "Twice"],
            right: 0,
        },
    ],
    steps: &[
        Step {
            title: "The answers of the leader get lost.",
            says: "A client sends a payment, and hears nothing for two seconds.",
            act: Action::Fault {
                fault: Fault::LoseResponses,
                send: Some(Message::new(
                    Queue::Standard,
                    "pay 10",
                    EntryNode::FormerLeader,
                )),
            },
            check: Check::NotAcknowledged,
            why: "The payment is committed. But for the client, this looks the same as if its request had been \
                  lost.",
        },
        Step {
            title: "To be sure, the client sends the payment again.",
            says: "It uses another node.",
            act: Action::Send(Message::new(Queue::Standard, "pay 10", EntryNode::Other)),
            check: Check::Acknowledged,
            why: "This time, the answer arrived. For a standard queue, this is simply one more message.",
        },
        Step {
            title: "A consumer receives all payments.",
            says: "This is a standard queue.",
            act: Action::Receive(Receive::All {
                queue: Queue::Standard,
            }),
            check: Check::ReceivedExactly {
                bodies: &["pay 10", "pay 10"],
            },
            why: "The payment is there twice. Consumers of a standard queue must detect duplicates themselves.",
        },
        Step {
            title: "Now the same with a FIFO queue, which detects duplicates.",
            says: "Each of its messages has an id for that. Again, the answer gets lost.",
            act: Action::Send(Message::new(Queue::Fifo, "pay 20", EntryNode::FormerLeader)),
            check: Check::NotAcknowledged,
            why: "Again, the payment is in the queue, and the client does not know this.",
        },
        Step {
            title: "The client sends the payment again, with the same id.",
            says: "It uses another node.",
            act: Action::Send(Message::new(Queue::Fifo, "pay 20", EntryNode::Other)),
            check: Check::Acknowledged,
            why: "The queue remembers each id for five minutes. The log has both requests, but the second one added no message. It got the answer of the first.",
        },
        Step {
            title: "A consumer receives all payments again.",
            says: "This time, from the FIFO queue.",
            act: Action::Receive(Receive::All { queue: Queue::Fifo }),
            check: Check::ReceivedExactly {
                bodies: &["pay 20"],
            },
            why: "There is one payment, although it was sent twice.",
        },
        Step {
            title: "The leader can answer its clients again.",
            says: "The fault is undone.",
            act: Action::Heal,
            check: Check::Converged,
            why: "The nodes did not notice anything: only answers to clients were lost.",
        },
    ],
};
