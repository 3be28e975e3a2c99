//! Writes the [mistakes](crate::mistakes) of clients to the log, with a similar name that may have been meant, if there is
//! one. The search for that name runs in this background task, so no request waits for it.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use zonemq_queue::topics::report::Rejection;

use crate::cluster_query::names::{did_you_mean, nearest};
use crate::mistakes::{HINT_TARGET, Mistake, Mistakes, Named};
use crate::routing::dispatcher::Dispatcher;

/// If a client creates a queue within this time after failing to find it, the name was not misspelt.
const TIME_TO_CREATE: Duration = Duration::from_millis(500);

/// The hint about a failed `GetQueueUrl`, held back for [`TIME_TO_CREATE`]. It is logged when this value is dropped, unless
/// the client has created the queue or the rate limit is reached. The value is also dropped if the node stops first.
struct HeldLine<'a> {
    until: Instant,
    queue: Named,
    line: String,
    /// Whether the same name exists in another region or account. Then the hint is logged even if the client creates the
    /// queue, since that only hides the mistake.
    exists_elsewhere: bool,
    mistakes: &'a Mistakes,
}

impl Drop for HeldLine<'_> {
    fn drop(&mut self) {
        let is_mistake = self.exists_elsewhere || !self.mistakes.was_created(&self.queue);
        if is_mistake && self.mistakes.admit_lookup(self.queue.clone()) {
            tracing::warn!(target: HINT_TARGET, "{}", self.line);
        }
    }
}

/// Logs mistakes as they are noted, until it is dropped.
pub(crate) async fn run(dispatcher: Dispatcher) {
    let mistakes = dispatcher.groups.of_cluster().mistakes.clone();
    let mut held = VecDeque::<HeldLine<'_>>::new();
    loop {
        let due = held.front().map(|it| it.until);
        let (mistake, operation) = tokio::select! {
            biased;
            () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                held.pop_front();
                continue;
            }
            next = mistakes.next() => next,
        };
        let wanted = match &mistake {
            Mistake::Missing(named) | Mistake::Lookup(named) => Some(named.clone()),
            Mistake::Dropped(_, queue, _) => Some(Named::queue(queue)),
            _ => None,
        };
        // Never suggest the looked-up queue itself, which the client may have created before the search reaches its group.
        let except = wanted.as_ref().filter(|_| matches!(mistake, Mistake::Lookup(_)));
        let found = match &wanted {
            Some(wanted) => nearest(&dispatcher, wanted, except).await,
            None => None,
        };
        let advice = wanted.and_then(|it| did_you_mean(&it, found.as_ref()?));
        let sentence = describe(&mistake, operation, advice.is_some());
        match (mistake, advice) {
            (Mistake::Lookup(_), None) => {}
            (Mistake::Lookup(queue), Some(advice)) => held.push_back(HeldLine {
                until: Instant::now() + TIME_TO_CREATE,
                exists_elsewhere: found.is_some_and(|it| it.name == queue.name),
                queue,
                line: format!("{sentence}. {advice}"),
                mistakes: &mistakes,
            }),
            (_, Some(advice)) => tracing::warn!(target: HINT_TARGET, "{sentence}. {advice}"),
            (_, None) => tracing::warn!(target: HINT_TARGET, "{sentence}"),
        }
    }
}

fn describe(mistake: &Mistake, operation: &str, has_near_match: bool) -> String {
    match mistake {
        Mistake::Missing(named) | Mistake::Lookup(named) => {
            let Named { kind, name, .. } = named;
            format!("{operation} failed: the {kind} {name} does not exist")
        }
        Mistake::Dropped(topic, queue, why) => {
            let queue = Named::queue(queue);
            let why = match why {
                Rejection::Unknown if has_near_match => Rejection::NoQueue,
                _ => *why,
            };
            format!("a message of the topic {} is dropped: the subscribed queue {} {why}", topic.name, queue.name)
        }
        Mistake::Undelivered(topic, id, why) => format!(
            "a message of the topic {} is dropped: it was not delivered to the HTTP endpoint of the subscription {id}: {why}",
            topic.name
        ),
        Mistake::NotCalled(topic, why) => format!("an HTTP endpoint of the topic {} is not called: {why}", topic.name),
        Mistake::NotNotified(topic, sentence) => format!("topic {}: {sentence}", topic.name),
        Mistake::NotReturned(queue) => format!(
            "a message is dropped: the queue {} has not taken it, and its source was purged or deleted meanwhile",
            Named::queue(queue).name
        ),
        Mistake::Other(sentence) => (*sentence).to_owned(),
    }
}
