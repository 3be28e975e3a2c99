//! Processes expired delays, visibility timeouts and retention periods of idle queues while this node leads.
//!
//! Each node counts messages as of the last command. Without this task, a message that was received and never deleted
//! would stay in flight for all observers. Idle FIFO queues and topics also drop their expired deduplication ids.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep_until};
use zonemq_queue::command::Command;
use zonemq_queue::state::State;
use zonemq_queue::time::Millis;
use zonemq_raft::Leadership;
use zonemq_world::Ticks;

use super::service::LeaderService;

/// Pause between two checks of all queues.
const PAUSE: Duration = Duration::from_millis(500);
/// With very many queues, the pause is this many times as long as a check.
const PAUSE_FACTOR: u32 = 100;
/// The maximum number of queues that one check updates. The next check finds the remaining queues.
const MAX_QUEUES_PER_CHECK: usize = 1_000;
/// The maximum number of topics that one check updates. It is lower than for queues, because a publish lists the
/// topic's subscriptions.
const MAX_TOPICS_PER_CHECK: usize = 100;

/// Runs until the group ends.
pub(crate) async fn run(me: u64, ticks: Ticks, service: Arc<LeaderService>) {
    let group = &service.group;
    let mut leadership = group.leadership();
    let leads = |current: &Leadership| current.leader == Some(me);
    while leadership.wait_for(leads).await.is_ok() {
        let began = Instant::now();
        let now = group.time().now();
        let mut commands = group.read(|state| due_commands(state, now));
        // Skip a queue that a recovery has set back: its retention period may have been raised since.
        commands.retain(|command| match command {
            Command::GetQueueAttributes { queue } => !service.is_set_back(queue),
            _ => true,
        });
        let earliest = Instant::now() + began.elapsed() * PAUSE_FACTOR;
        // After an error, the next leader repeats the command, and a deleted queue needs nothing.
        join_all(commands.into_iter().map(|it| service.propose_own(it))).await;
        sleep_until(ticks.next(PAUSE).max(earliest)).await;
    }
}

/// Commands whose only effect is the maintenance that is due.
fn due_commands(state: &State, now: Millis) -> Vec<Command> {
    let queues = state.queues_with_due_maintenance(now).chain(state.queues_with_expired_ids(now));
    let queues: BTreeSet<_> = queues.take(MAX_QUEUES_PER_CHECK).collect();
    let queues = queues.into_iter().cloned().map(|queue| Command::GetQueueAttributes { queue });
    let topics = state.topics_with_expired_ids(now).take(MAX_TOPICS_PER_CHECK);
    let topics = topics.cloned().map(|topic| Command::Publish { topic: Box::new(topic), messages: Vec::new() });
    queues.chain(topics).collect()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use zonemq_queue::cluster::rules::RulesVersion;
    use zonemq_queue::queues::attributes::Tags;
    use zonemq_queue::testing::{self, LoggedState};
    use zonemq_queue::topics::command::{Part, Publication, TopicAttributes, TopicCommand};

    use super::*;

    #[test]
    fn idle_fifo_queues_and_topics_drop_their_expired_deduplication_ids() {
        let mut logged = LoggedState::new(RulesVersion::NEWEST);
        let queue = testing::queue_key("q.fifo");
        let topic = testing::topic_key("t.fifo");
        let mut message = testing::message("body");
        message.content.deduplication_id = Some("id".to_owned());
        let create =
            TopicCommand::Create { topic: topic.clone(), attributes: TopicAttributes::default(), tags: Tags::new() };
        for command in [
            testing::create_queue(queue.clone()),
            Command::Topic(Box::new(create)),
            Command::SendMessages { queue, messages: vec![message.clone()] },
            Command::Publish { topic: Box::new(topic), messages: vec![Publication { message, part: Part::Message }] },
        ] {
            logged.execute(command).unwrap();
        }
        assert_matches!(due_commands(&logged.state, Millis(329_999))[..], []);

        logged.now = Millis(330_000);
        let commands = due_commands(&logged.state, logged.now);
        assert_eq!(commands.len(), 2);
        for command in commands {
            logged.execute(command).unwrap();
        }
        assert_matches!(due_commands(&logged.state, logged.now)[..], []);
        assert_eq!(logged.state.messages(), 1);
    }
}
