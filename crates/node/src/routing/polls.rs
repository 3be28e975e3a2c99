//! Receives from a [spread queue](zonemq_queue::spread), whose messages are divided among partitions in several groups.
//! A receiver first tries one partition, which checks its permission. If it finds no message there, a short poll asks
//! the other partitions. A long poll waits on this node, which keeps one `Wait` request per partition for all its
//! receivers (`lines.rs`).

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use zonemq_queue::command::{Command, CommandError, Outcome, Reply};
use zonemq_queue::ids::{GroupId, QueueKey};
use zonemq_queue::time::Seconds;
use zonemq_requests::{Lease, RequestIdentity};

use super::dispatcher::{Dispatcher, RETRY_PAUSE, Unavailable};
use super::partitions::{Partitions, done};
use super::resumable;
use super::resumable::NotFenced;
use super::route::Route;
use super::routed_request::RoutedRequest;
use crate::leader::pace::Pace;
use crate::leader::protocol::LeaderReply;

/// How long a `Wait` request stays at a partition's leader before it is renewed.
const WAIT_TIME: Seconds = Seconds(20);
/// The least time from the start of a `Wait` request that has failed or found nothing to the start of the next one.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long a short poll waits for the other partitions to say whether they may have a message, after its first
/// partition had none.
const SHORT_POLL_TIMEOUT: Duration = Duration::from_secs(2);

/// Resolves when a partition may have a message.
async fn until_ready(dispatcher: Dispatcher, queue: QueueKey, group: GroupId) {
    let route = dispatcher.groups.route(group);
    loop {
        let began = Instant::now();
        if dispatcher.may_have_message(route, &queue, WAIT_TIME).await {
            return;
        }
        sleep_until(began + RETRY_INTERVAL).await;
    }
}

impl Dispatcher {
    /// Whether a partition may have a message, after waiting up to `wait_time` for one. `false` if the request fails.
    /// This writes no log entry.
    async fn may_have_message(&self, route: &Route, queue: &QueueKey, wait_time: Seconds) -> bool {
        let routed = RoutedRequest::Wait { queue, wait_time: Some(wait_time), since: Instant::now() };
        self.retry_until_reply(route, &routed).await == Ok(LeaderReply::Ready)
    }
}

impl<'r> Partitions<'r> {
    /// Executes a receive that arrived at `since`.
    pub(super) async fn receive(self, command: &Command, since: Instant) -> Result<Reply, Unavailable> {
        let is_resumed = self.identity.is_some_and(RequestIdentity::is_repeat);
        if is_resumed && let Some(reply) = Box::pin(self.reply_of_earlier_attempt(command)).await? {
            return Ok(reply);
        }
        let mut routes = self.in_turn();
        if matches!(command, Command::ReceiveMessages { attempt_id: Some(_), .. }) {
            self.put_earlier_attempt_first(command, &mut routes).await?;
        }
        let mut first_reply = self.attempt_while_served(routes[0], command).await?;
        if first_reply == LeaderReply::NothingYet {
            // A missing partition knows neither the policy nor the wait time. The home always has both.
            routes.retain(|it| it.id != self.home().id);
            routes.insert(0, self.home());
            first_reply = self.attempt_while_served(routes[0], command).await?;
        }
        match first_reply {
            LeaderReply::NothingWithin(wait_time) => {
                let deadline = since + Duration::from_secs(wait_time.0.into());
                if is_resumed && deadline <= Instant::now() {
                    // The wait time is over, but the earlier attempt of this resumed receive may have asked no
                    // partition at all.
                    return self.short_poll(command, &routes[1..]).await;
                }
                self.long_poll(command, deadline).await
            }
            reply if reply == LeaderReply::nothing() => self.short_poll(command, &routes[1..]).await,
            LeaderReply::Done(Err(CommandError::OverLimit))
                if !routes[1..].iter().all(|it| self.is_at_in_flight_limit(it)) =>
            {
                self.short_poll(command, &routes[1..]).await
            }
            reply => done(reply),
        }
    }

    /// The reply with the messages that an earlier attempt of a [resumed](super::resumable) receive has taken, if any.
    /// Fails if none is found and an unreachable partition may have them.
    async fn reply_of_earlier_attempt(self, command: &Command) -> Result<Option<Reply>, Unavailable> {
        let may_serve =
            move |it: &Route| it.id.0 == 0 || it.current_report().is_some() || self.dispatcher.groups.reaches(it);
        let execute = |route: &'r Route, fence, attempt| async move {
            while !may_serve(route) {
                if !route.is_new() {
                    return Err(Unavailable::from(NotFenced(route.id.0)));
                }
                sleep(RETRY_PAUSE).await;
            }
            // The fence is an empty delete, for which the caller needs no permission.
            let fencing = Partitions { by: None, identity: Some(&attempt), ..self };
            done(fencing.attempt_while_served(route, &fence).await?)
        };
        let routes: Vec<&Route> = self.all().collect();
        let Some((attempt, route)) = resumable::fence_earlier(self.identity, self.queue, &routes, execute).await?
        else {
            return Ok(None);
        };
        Partitions { identity: Some(&attempt), ..self }.execute(route, command).await.map(Some)
    }

    /// Moves the partition that has already answered this receive's attempt id, if any, to the front of `routes`. Waits
    /// for the answer of each partition, unless it is unreachable.
    async fn put_earlier_attempt_first(self, command: &Command, routes: &mut [&Route]) -> Result<(), Unavailable> {
        let all = routes.to_vec();
        let checks = all.iter().enumerate().map(|(at, route)| async move {
            tokio::select! {
                biased;
                known = self.dispatcher.check(route, command, None) => Ok::<_, Unavailable>((known? == Ok(Outcome::Exists)).then_some(at)),
                () = self.dispatcher.groups.until_lost(route) => Ok(None),
            }
        });
        let mut checks: FuturesUnordered<_> = checks.collect();
        while let Some(known) = checks.next().await {
            if let Some(at) = known? {
                routes.swap(0, at);
                break;
            }
        }
        Ok(())
    }

    async fn short_poll(self, command: &Command, others: &[&Route]) -> Result<Reply, Unavailable> {
        let deadline = Instant::now() + SHORT_POLL_TIMEOUT;
        let probes = others.iter().map(|route| async move {
            let probe = self.dispatcher.may_have_message(route, self.queue, Seconds(0));
            probe.await.then_some(*route)
        });
        let mut probes: FuturesUnordered<_> = probes.collect();
        while let Ok(Some(probed)) = timeout_at(deadline, probes.next()).await {
            if let Some(route) = probed
                && let Some(reply) = self.try_partition(route, command).await?
            {
                return Ok(reply);
            }
        }
        done(LeaderReply::nothing())
    }

    async fn long_poll(self, command: &Command, deadline: Instant) -> Result<Reply, Unavailable> {
        let dispatcher = self.dispatcher;
        let mut stopping = self.dispatcher.stopping.clone();
        let shared = Arc::new((dispatcher.clone(), self.queue.clone()));
        let place = dispatcher.groups.polls.join(
            self.queue,
            dispatcher.groups.directory().partitions_of(self.queue),
            move |group| until_ready(shared.0.clone(), shared.1.clone(), group),
        );
        let mut backoff = Pace::since(Instant::now());
        loop {
            let group = tokio::select! {
                biased;
                () = sleep_until(deadline) => break,
                _ = stopping.wait_for(|is_stopping| *is_stopping) => break,
                group = place.next_ready() => group,
            };
            if Lease::current().is_some_and(|it| !it.is_valid()) {
                // This receiver's client may be gone, so it will wait for its lease to be renewed. Let another receiver
                // try.
                place.wake_another();
            }
            // Boxed, since most of the time is spent waiting.
            let result = Box::pin(self.try_partition(dispatcher.groups.route(group), command)).await;
            if let Ok(Some(reply)) = result {
                // Wake one receiver here, and a second one by dropping `place`. So the number of active receivers
                // doubles with each round of successful receives, and a backlog soon keeps all of them busy.
                place.wake_another();
                return Ok(reply);
            }
            place.note_empty(group);
            result?;
            backoff.after_empty_attempt().await;
        }
        if !self.all().any(|it| dispatcher.groups.reaches(it)) {
            return Err(Unavailable::because("This node hears no leader of any partition of the queue. Try again."));
        }
        done(LeaderReply::nothing())
    }

    /// Receives from one partition. Returns `None` if it has no message, is at its limit of messages in flight, or is
    /// missing.
    async fn try_partition(self, route: &Route, command: &Command) -> Result<Option<Reply>, Unavailable> {
        match self.attempt_while_served(route, command).await? {
            LeaderReply::NothingYet
            | LeaderReply::NothingWithin(_)
            | LeaderReply::Done(Err(CommandError::OverLimit)) => Ok(None),
            reply if reply == LeaderReply::nothing() => Ok(None),
            reply => done(reply).map(Some),
        }
    }
}
