//! Receives with a limit in bytes.

use std::assert_matches;

use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::testing::{LoggedState, create_queue, message, queue_key, receive};

#[test]
fn receive_stops_before_its_limit_in_bytes_but_takes_at_least_one_message() {
    let mut logged = LoggedState::new(RulesVersion::NEWEST);
    let queue = queue_key("q");
    logged.execute(create_queue(queue.clone())).unwrap();
    let messages = [1, 1_000, 1_000, 1_000, 5_000, 1].map(|size| message("x".repeat(size)));
    let send = Command::SendMessages { queue: queue.clone(), messages: messages.into() };
    logged.execute(send).unwrap();
    for expected in [3, 1, 1, 1, 0] {
        let mut batch = logged.next_batch(receive(queue.clone(), 10));
        batch.requests[0].max_bytes = Some(2_500);
        let reply = logged.apply(&batch).0.remove(0);
        assert_matches!(&reply, Ok(Outcome::Received(it)) if it.len() == expected,
            "{expected}: {reply:?}"
        );
    }
}
