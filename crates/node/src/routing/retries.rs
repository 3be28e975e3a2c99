//! Repeats a request with the same id until a leader replies, or its deadline has passed.
//!
//! An attempt is given up when it fails, when the leader changes, or when it is slow and the path to the leader
//! changes. The state machine executes each id only once, so an abandoned attempt that takes effect after all does no
//! harm.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_edge::body_memory::large_size;

use super::dispatcher::{Dispatcher, RETRY_PAUSE, Unavailable};
use super::forwarding;
use super::route::Route;
use super::routed_request::RoutedRequest;
use super::ways::MAX_RELAYS;
use crate::leader::protocol::{LeaderReply, LeaderRequest};

/// An attempt that has taken this long is given up if another way to the leader is found.
const SLOW_ATTEMPT: Duration = Duration::from_millis(500);

impl Dispatcher {
    /// Retries until there is a reply. Fails after the request timeout, plus the remaining wait time of a waiting
    /// receive.
    pub(super) async fn retry_until_reply(
        &self,
        route: &Route,
        routed: &RoutedRequest<'_>,
    ) -> Result<LeaderReply, Unavailable> {
        let deadline = Instant::now() + self.request_timeout + routed.extra_time();
        let mut leadership = route.leadership.clone();
        let mut last_error = None;
        let mut reserved = None;
        loop {
            let leader = leadership.borrow_and_update().leader;
            let via = route.detour.borrow().map(|it| it.via);
            // Most attempts end within `SLOW_ATTEMPT`, and so never pay for watching the detour.
            let is_late = async {
                sleep_until(deadline.min(Instant::now() + SLOW_ATTEMPT)).await;
                Box::pin(timeout_at(deadline, route.until_detour_is_not(via))).await.is_err()
                    || Instant::now() >= deadline
            };
            let mut bytes_to_reserve = None;
            tokio::select! {
                // A request is nearly always woken by its reply, and then polls nothing else.
                biased;
                result = self.attempt(route, leader, routed) => match result {
                    Ok(LeaderReply::Done(reply)) if reserved.is_none() && self.lacks_memory_for(&reply) => {
                        bytes_to_reserve = large_size(&reply);
                    }
                    Ok(LeaderReply::Done(reply)) if routed.was_repeated() => {
                        return Unavailable::if_throttled(reply).map(LeaderReply::Done);
                    }
                    Ok(reply) => return Ok(reply),
                    Err(reason) => {
                        tracing::debug!(%reason, "an attempt failed");
                        last_error = Some(reason);
                    }
                },
                // The attempt may hang on a failed leader; the next one has the same id. If the group has ended,
                // leadership does not change any more, and only the deadline ends the loop.
                Ok(()) = leadership.changed() => continue,
                reply = self.stopped(routed), if routed.waits() => return reply,
                is_late = is_late => if is_late {
                    return Err(self.unavailable(route, leader, last_error));
                },
            }
            if let Some(bytes) = bytes_to_reserve {
                // The reply did not fit into the memory for responses, and was dropped. With that memory reserved, the next
                // attempt gets the stored reply. This wait needs no timeout, because `Dispatcher::receive` limits the receive.
                reserved = Some(Box::pin(self.responses.reserve(bytes)).await);
                continue;
            }
            tokio::select! {
                Ok(()) = leadership.changed() => {}
                () = sleep(RETRY_PAUSE) => {}
                () = sleep_until(deadline) => return Err(self.unavailable(route, leader, last_error)),
            }
        }
    }

    /// Ends the wait of a receiver when the node shuts down.
    async fn stopped(&self, routed: &RoutedRequest<'_>) -> Result<LeaderReply, Unavailable> {
        // An error means that the node is gone.
        let is_gone = self.stopping.clone().wait_for(|stopping| *stopping).await.is_err();
        match routed {
            RoutedRequest::LongPoll { last_until: None, .. } if !is_gone => Ok(LeaderReply::Ready),
            RoutedRequest::LongPoll { last_until, .. } => {
                sleep_until(last_until.unwrap_or_else(Instant::now)).await;
                // An empty result would deny that the leader has handed out messages.
                Err(Unavailable::because(
                    "This node shuts down, and the leader has not told it whether the receive has taken messages. Try another node.",
                ))
            }
            _ => Ok(LeaderReply::nothing()),
        }
    }

    async fn attempt(
        &self,
        route: &Route,
        leader: Option<u64>,
        routed: &RoutedRequest<'_>,
    ) -> Result<LeaderReply, String> {
        let with_new_id = match routed {
            RoutedRequest::Execute(command, by, _) if is_injected(Bug::RetryUnderANewId) => {
                Some(RoutedRequest::Execute(command, *by, route.session.begin()))
            }
            _ => None,
        };
        let request = match with_new_id.as_ref().unwrap_or(routed).request() {
            LeaderRequest::LongPoll(mut poll) if is_injected(Bug::LongPollUnderANewId) => {
                poll.request = route.session.begin_alone().request(poll.request.command);
                LeaderRequest::LongPoll(poll)
            }
            request => request,
        };
        forwarding::to_leader((&self.groups, &self.peers), route, leader, request, MAX_RELAYS).await
    }

    fn unavailable(&self, route: &Route, leader: Option<u64>, last_error: Option<String>) -> Unavailable {
        let (voters, nodes) = match route.id.0.checked_sub(1) {
            None => (self.groups.cluster().members().all_voters().len(), "the cluster's nodes".to_owned()),
            Some(at) => {
                let placed = self.groups.placed.borrow();
                let voters = placed.placement().get(at as usize).map_or(0, Vec::len);
                (voters, format!("the nodes of queue group {}", route.id.0))
            }
        };
        let majority = voters / 2 + 1;
        let seconds = self.request_timeout.as_secs_f64();
        // The last leader that this node has heard of may be long gone.
        let is_current = route.id.0 == 0 || route.current_report().is_some() || leader == Some(self.me);
        let late_effect_note = if leader.is_some() { " It may still take effect." } else { "" };
        let reason = match leader.filter(|_| is_current) {
            None => format!(
                "There is no leader: for {seconds} s this node (n{}) has not heard of a majority ({majority} of \
                 {voters}) of {nodes}. The request was not acknowledged; it may be sent again.{late_effect_note}",
                self.me
            ),
            Some(leader) if self.peers.has_lost_requests_to(leader) => format!(
                "This node (n{}) cannot get requests through to the leader (n{leader}), and has given up after {seconds} s. The request was not acknowledged, but may still take effect.",
                self.me
            ),
            Some(leader) => {
                let why = last_error.map_or_else(String::new, |why| format!(" The last try: {why}."));
                format!(
                    "The leader (n{leader}) got no confirmation from a majority ({majority} of {voters}) of {nodes} within {seconds} s.{why} The request was not acknowledged, but may still take effect."
                )
            }
        };
        if self.failures.admits(&reason) {
            tracing::warn!(
                reason,
                "requests fail: /health shows which nodes can serve them, and the logs of the others show why"
            );
        }
        Unavailable::because(&reason)
    }
}
