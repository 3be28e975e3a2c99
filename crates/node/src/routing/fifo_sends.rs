//! Sends to a [spread](zonemq_queue::spread) FIFO queue.
//!
//! Each message goes to the *owner* of its message group: the partition that is chosen by the group's id. Just after a
//! queue was spread, its original Raft group (the *home*) may still hold earlier messages of that message group. During
//! this *hand-over*, each message is offered to the home first (`queue/src/spread/hand_over.rs`).

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::{join_all, try_join_all};
use tokio::time::{Instant, sleep};
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::message::{NewMessage, SentMessage};

use super::dispatcher::{Unavailable, has_stored};
use super::partitions::{Partitions, pick, split};
use super::route::Route;
use super::unfinished_batches::REPEAT_PAUSE;

/// The result for one message. `IsSpread` means that it has not found its partition yet.
type SendResult = Result<SentMessage, CommandError>;

impl Partitions<'_> {
    /// Splits a batch by owner, and sends the parts. The batch fails as a whole if a partition is unavailable, since
    /// SDKs do not retry single entries. If there are several parts, none is sent while a needed partition is known to
    /// be down, because the accepted parts would be deduplicated for only five minutes.
    pub(super) async fn send_to_owners(self, command: &Command, messages: &[NewMessage]) -> Result<Reply, Unavailable> {
        let groups = &self.dispatcher.groups;
        let owner_of = |position: usize| {
            let group = messages[position].message_group.as_deref();
            groups.directory().owner_of(group.unwrap_or_default())
        };
        let mut results = vec![Err(CommandError::IsSpread(Box::new(self.spread))); messages.len()];
        let without_id = messages.iter().filter(|it| it.content.deduplication_id.is_none());
        let routes_to_check: Vec<&Route> = if self.spread.deduplicates_across_partitions {
            self.all().collect()
        } else if (1..messages.len()).contains(&without_id.count()) {
            // Only some messages have deduplication ids. If the queue requires them, no part of the batch may be
            // accepted.
            vec![groups.route(owner_of(0))]
        } else {
            Vec::new()
        };
        let checks = routes_to_check.into_iter().map(|it| self.dispatcher.check(it, command, self.by));
        let all_positions: Vec<usize> = (0..messages.len()).collect();
        for checked in try_join_all(checks).await? {
            if let Err(error) = merge_results(&mut results, &all_positions, checked) {
                return Ok(Err(error));
            }
        }
        let parts = split(positions_without_result(&results).into_iter(), owner_of);
        let mut needed: Vec<&Route> = parts.keys().map(|it| groups.route(*it)).collect();
        needed.extend(self.spread.is_handing_over.then(|| self.home()));
        if parts.len() > 1
            && let Err(error) = self.until_all_take_sends(&needed).await?
        {
            return Ok(Err(error));
        }
        let owners = parts.iter().map(|(owner, positions)| (groups.route(*owner), pick(messages, positions)));
        let replies = self.send_parts(&owners.collect::<Vec<_>>()).await?;
        let is_stored_in_part = replies.iter().any(has_stored);
        for (reply, positions) in replies.into_iter().zip(parts.values()) {
            match merge_results(&mut results, positions, reply) {
                Err(error) if is_stored_in_part => return Unavailable::if_throttled(Err(error)),
                Err(error) => return Ok(Err(error)),
                Ok(()) => {}
            }
        }
        Ok(Ok(Outcome::Sent(results)))
    }

    /// Sends each part of a batch to its owner. Under overload, one partition may accept its part while another
    /// refuses, and the client would send all parts again. So refused parts are retried here, for up to half of the
    /// request timeout, and new batches with several parts are refused meanwhile.
    async fn send_parts(self, parts: &[(&Route, Vec<NewMessage>)]) -> Result<Vec<Reply>, Unavailable> {
        let unfinished = &self.dispatcher.groups.unfinished_batches;
        if parts.len() > 1 && unfinished.exist_for(self.queue) {
            return Ok(vec![Err(CommandError::Overloaded)]);
        }
        let deadline = Instant::now() + self.dispatcher.request_timeout / 2;
        let refused = &AtomicUsize::new(0);
        let sends = parts.iter().map(|(owner, messages)| async move {
            loop {
                let reply = self.send_to_owner(owner, messages.clone()).await?;
                if reply != Err(CommandError::Overloaded)
                    || refused.fetch_add(1, Relaxed) + 1 == parts.len()
                    || Instant::now() >= deadline
                {
                    return Ok(reply);
                }
                unfinished.note(self.queue);
                sleep(REPEAT_PAUSE).await;
                // If all parts are refused, nothing is stored.
                if refused.load(Relaxed) == parts.len() {
                    return Ok(reply);
                }
                refused.fetch_sub(1, Relaxed);
            }
        });
        join_all(sends).await.into_iter().collect()
    }

    async fn send_to_owner(self, owner: &Route, messages: Vec<NewMessage>) -> Result<Reply, Unavailable> {
        let send = |messages| Command::SendMessages { queue: self.queue.clone(), messages };
        if !self.spread.is_handing_over || owner.id == self.home().id {
            return self.execute(owner, &send(messages)).await;
        }
        let mut results = match self.execute(self.home(), &send(messages.clone())).await? {
            Ok(Outcome::Sent(results)) => results,
            other => return Ok(other),
        };
        let passed_on = positions_without_result(&results);
        if passed_on.is_empty() {
            return Ok(Ok(Outcome::Sent(results)));
        }
        let mut reply = self.execute(owner, &send(pick(&messages, &passed_on))).await?;
        if results.iter().any(Result::is_ok) {
            reply = Unavailable::if_throttled(reply)?;
        }
        Ok(merge_results(&mut results, &passed_on, reply).map(|()| Outcome::Sent(results)))
    }
}

fn lacks_result(sent: &SendResult) -> bool {
    matches!(sent, Err(CommandError::IsSpread(_)))
}

/// The positions of the messages without a result.
fn positions_without_result(results: &[SendResult]) -> Vec<usize> {
    (0..results.len()).filter(|position| lacks_result(&results[*position])).collect()
}

/// Copies the results of `reply` to these `positions` of `merged`, except where a message already has a result.
fn merge_results(merged: &mut [SendResult], positions: &[usize], reply: Reply) -> Result<(), CommandError> {
    if let Outcome::Sent(results) = reply? {
        for (position, result) in positions.iter().zip(results) {
            if lacks_result(&merged[*position]) {
                merged[*position] = result;
            }
        }
    }
    Ok(())
}
