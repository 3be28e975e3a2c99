//! Serves the subscription of one HTTP endpoint: requests its confirmation, then receives messages from its queue, posts
//! them, and deletes the delivered ones. Messages are delivered concurrently. If the leader changes, a message in transit
//! may be delivered again.

mod attempts;
mod links;
mod undeliverable;

use std::sync::Arc;
use std::time::Duration;

use axum::http::Request;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::OnceCell;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use zonemq_queue::command::{Command, Notified, Outcome};
use zonemq_queue::ids::{MessageId, QueueKey, SubscriptionId, TopicKey};
use zonemq_queue::state::State;
use zonemq_queue::time::{Millis, Seconds};
use zonemq_queue::topics::command::Subscriber;
use zonemq_queue::topics::endpoint::HttpEndpoint;
use zonemq_queue::topics::report::CopyResult;
use zonemq_queue::topics::subscription::DeliveryFormat;
use zonemq_sns::DeliveryPolicy;
use zonemq_sns::http_delivery::{self, Confirmation};
use zonemq_sqs::shared::Links;
use zonemq_world::{Clock, Random, World};

use super::context::WebhookContext;
use super::failures::Failures;
use super::given_up::GivenUp;
use super::hosts::{Host, Permit};
use crate::leader::protocol::{LeaderReply, LeaderRequest, WaitingReceiver};
use crate::leader::service::LeaderService;
use crate::mistakes::Mistake;
use crate::routing::dispatcher::Unavailable;
use crate::statistics::message_events::EventKind;

/// How long an endpoint may take to respond, as in SNS.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// The visibility timeout of a message that is being delivered. It is longer than [`RESPONSE_TIMEOUT`], so that the message
/// is not delivered a second time meanwhile, even by another leader.
const DELIVERY_VISIBILITY: Seconds = Seconds(60);
const LONG_POLL_WAIT: Seconds = Seconds(20);
/// The maximum number of messages that one receive takes from the subscription's queue.
const MAX_MESSAGES: usize = 10;
/// The pause before the worker tries again after one of its commands has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Worker {
    node: Arc<WebhookContext>,
    /// The service of the topic's Raft group, which also holds the hidden queue of this subscription.
    service: Arc<LeaderService>,
    topic: Arc<TopicKey>,
    subscription: SubscriptionId,
    links: Links,
    /// The links that are used instead of `links` if those would not lead the endpoint to this node (see `links.rs`).
    reachable_links: OnceCell<Links>,
    /// Why the last delivery has failed, for the log line about a dropped message.
    last_refusal: Mutex<String>,
    host: Arc<Host>,
    failures: Mutex<Failures>,
    given_up: Mutex<GivenUp>,
}

/// The current settings of a subscription.
struct DeliverySettings {
    subscriber: Subscriber,
    server: Arc<HttpEndpoint>,
    policy: DeliveryPolicy,
}

impl Worker {
    pub(super) fn new(
        node: Arc<WebhookContext>,
        service: Arc<LeaderService>,
        host: Arc<Host>,
        subscriber: &Subscriber,
    ) -> Worker {
        let called_at = |state: &State| {
            let called_at = state.topics().called_at(&subscriber.topic, subscriber.id);
            called_at.map(str::to_owned)
        };
        let links = node.config.links(service.group.read(called_at));
        Worker {
            topic: Arc::new(subscriber.topic.clone()),
            subscription: subscriber.id,
            node,
            service,
            links,
            reachable_links: OnceCell::new(),
            last_refusal: Mutex::default(),
            host,
            failures: Mutex::default(),
            given_up: Mutex::default(),
        }
    }

    fn policy(&self, state: &State, server: &HttpEndpoint) -> DeliveryPolicy {
        if server.is_function() {
            return DeliveryPolicy::of_function();
        }
        let topic_policy = state.topics().get(&self.topic).and_then(|it| it.delivery_policy());
        DeliveryPolicy::of(topic_policy, server.delivery_policy.as_deref())
    }

    /// Delivers messages until the subscription is deleted or the node stops. For an unconfirmed subscription, only asks
    /// for the confirmation.
    pub(super) async fn run(self) {
        let worker = Arc::new(self);
        // The deliveries are aborted when the worker is dropped.
        let mut deliveries = JoinSet::new();
        let mut next_receive_at = Instant::now();
        while !*worker.node.dispatcher.stopping.borrow() {
            let Some(settings) = worker.settings() else {
                return;
            };
            if !settings.subscriber.is_confirmed() {
                return worker.ask_to_confirm(&settings).await;
            }
            worker.give_up_overdue().await;
            let Ok(received) = worker.next_messages(&settings, next_receive_at).await else {
                sleep(RETRY_PAUSE).await;
                continue;
            };
            next_receive_at = Instant::now() + settings.policy.pause_after(received.len());
            // Read the settings again, so that changes which preceded these messages apply to them.
            let Some(settings) = worker.settings().map(Arc::new) else {
                return;
            };
            for (message, permit) in received {
                let worker = worker.clone();
                let settings = settings.clone();
                deliveries.spawn(async move {
                    // If the cluster is unavailable, the message returns after its visibility timeout.
                    let _ = worker.deliver(message, &settings, permit).await;
                    worker.host.close_idle_soon().await;
                });
            }
            while deliveries.try_join_next().is_some() {}
        }
        while deliveries.join_next().await.is_some() {}
    }

    fn settings(&self) -> Option<DeliverySettings> {
        self.service.group.read(|state| {
            let subscriber = state.topics().subscriber(&self.topic, self.subscription)?;
            let server = subscriber.http_endpoint.clone()?;
            Some(DeliverySettings { policy: self.policy(state, &server), subscriber, server })
        })
    }

    /// Sends the endpoint a `SubscriptionConfirmation`. If it subscribes again, a new worker sends another one.
    async fn ask_to_confirm(&self, settings: &DeliverySettings) {
        let (id, now) = self.new_id_and_time();
        let topic = &self.topic;
        let token = settings.server.token;
        let confirmation = |links: &Links| Confirmation::of_subscription(topic, token, id, now, links);
        let failure = "was not asked to confirm its subscription";
        self.notify(&settings.server, &settings.policy, confirmation, failure).await;
    }

    /// Sends the endpoint an `UnsubscribeConfirmation`, which says that its subscription has ended.
    pub(super) async fn notify_end(self, ended: Subscriber) {
        let Some(server) = ended.http_endpoint.as_ref().filter(|it| !it.is_function()) else {
            return;
        };
        let (id, now) = self.new_id_and_time();
        let confirmation = |links: &Links| Confirmation::of_end(&ended, server.token, id, now, links);
        let policy = self.service.group.read(|state| self.policy(state, server));
        let failure = "was not told that its subscription has ended";
        self.notify(server, &policy, confirmation, failure).await;
    }

    /// Creates the id and the timestamp of a confirmation message, which is not stored in the log.
    fn new_id_and_time(&self) -> (MessageId, Millis) {
        let world = &self.node.world;
        let id = MessageId(world.random().next_u128());
        (id, Millis(world.clock().now_millis()))
    }

    /// Posts a confirmation message, and retries as the delivery policy says. `failure` describes a failure for the
    /// log.
    async fn notify(
        &self,
        server: &HttpEndpoint,
        policy: &DeliveryPolicy,
        confirmation: impl Fn(&Links) -> Confirmation,
        failure: &str,
    ) {
        for attempts in 1.. {
            let request = self.signed(&confirmation(self.links(server).await)).await;
            let Err(why) = self.post(server, request).await.map_err(|it| it.why) else {
                return;
            };
            self.log_failure(server, failure, &why);
            let delay = policy.delay_after(attempts);
            let url = &server.url;
            let next_step = delay.map_or("That was the last try", |_| "It is tried again");
            let hint = format!("{url} {failure}: {why}. {next_step}");
            self.service.mistakes.note(Mistake::NotNotified(self.topic.clone(), hint));
            match delay {
                Some(delay) => sleep(delay).await,
                None => return,
            }
        }
    }

    async fn signed(&self, confirmation: &Confirmation) -> Request<Bytes> {
        let signature = self.node.signer.sign(&self.topic, confirmation.to_sign()).await;
        confirmation.request(self.links.proof(&self.topic.region, signature.as_ref()))
    }

    async fn execute(&self, command: Command) -> Result<Option<Outcome>, Unavailable> {
        let reply = self
            .node
            .dispatcher
            .execute_single_group(self.node.groups.route_to_topic(&self.topic), &command, None)
            .await?;
        Ok(reply.ok())
    }

    /// Receives the next messages, each with a permit for its request, once there are some and the host can take them. The
    /// result may be empty, for example if the node stops.
    async fn next_messages(
        &self,
        settings: &DeliverySettings,
        not_before: Instant,
    ) -> Result<Vec<(Notified, Permit)>, Unavailable> {
        let queue: &QueueKey = &settings.subscriber.subscription.queue;
        let wanted = MAX_MESSAGES.min(settings.policy.max_concurrent());
        let permits = async {
            sleep_until(not_before).await;
            self.wait_for_messages(queue).await;
            self.host.permits(wanted).await
        };
        let mut stopping = self.node.dispatcher.stopping.clone();
        let permits = tokio::select! {
            permits = permits => permits,
            _ = stopping.wait_for(|stopping| *stopping) => return Ok(Vec::new()),
        };
        debug_assert!((1..=MAX_MESSAGES).contains(&permits.len()), "the permits are a valid size for a receive");
        let receive = Command::ReceiveMessages {
            queue: queue.clone(),
            max_messages: u8::try_from(permits.len()).unwrap_or(u8::MAX),
            visibility_timeout: Some(DELIVERY_VISIBILITY),
            wait_time: Some(Seconds(0)),
            attempt_id: None,
        };
        match self.execute(receive).await? {
            Some(Outcome::Notified(messages)) => Ok(messages.into_iter().zip(permits).collect()),
            Some(_) => Ok(Vec::new()),
            // The receive was rejected, for example because the queue was deleted with its subscription.
            None => {
                sleep(RETRY_PAUSE).await;
                Ok(Vec::new())
            }
        }
    }

    /// Waits until the queue may have a visible message. This writes no log entry, and holds no permit.
    async fn wait_for_messages(&self, queue: &QueueKey) {
        loop {
            let receiver = WaitingReceiver { queue: queue.clone(), wait_time: Some(LONG_POLL_WAIT), waited_millis: 0 };
            let wait = LeaderRequest::Wait(Box::new(receiver));
            match self.service.serve(wait).await {
                Ok(LeaderReply::Ready) => return,
                Ok(_) => {}
                // This node no longer serves as the leader, so the worker will be stopped soon.
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
    }

    /// The request that delivers a message, unless the message is not for this endpoint.
    async fn request(&self, message: &Notified, settings: &DeliverySettings) -> Option<Request<Bytes>> {
        let id = self.subscription;
        let mut form = settings.subscriber.subscription.form;
        if settings.server.is_function() {
            form = DeliveryFormat::Envelope;
        }
        let signature = match form {
            DeliveryFormat::Envelope => self.node.signer.sign_notification(message).await,
            DeliveryFormat::Raw => None,
        };
        let content_type = &settings.policy.content_type;
        http_delivery::notification(
            message,
            id,
            form,
            content_type,
            self.links(&settings.server).await,
            signature.as_ref(),
        )
    }

    /// Adds an event to the history of a published message.
    fn record(&self, settings: &DeliverySettings, event: EventKind) {
        let now = self.service.group.time().now();
        let outbox = &settings.subscriber.subscription.queue;
        self.service.statistics.message_counters.events.record(now, outbox, [event]);
    }

    fn count(&self, result: &CopyResult) {
        let topic = &self.topic;
        let id = self.subscription;
        let now = self.service.group.time().now();
        self.service.statistics.topic_counts.count_for_endpoint(topic, id, result, now);
        if *result == CopyResult::Dropped {
            self.node.dropped_messages.inc();
            let why = self.last_refusal.lock().clone();
            self.service.mistakes.note(Mistake::Undelivered(topic.clone(), id, why));
        }
    }

    fn log_failure(&self, server: &HttpEndpoint, failure: &str, why: &str) {
        let url = &server.url;
        let topic = &self.topic.name;
        let sentence = format!("{url}, subscribed to {topic}, {failure}: {why}");
        if self.node.dispatcher.failures.admits(&sentence) {
            tracing::warn!("{sentence}");
        }
    }
}

/// The id that the publisher of a message was given.
fn published_id<C>(received: &Notified<C>) -> MessageId {
    let published = received.notification.as_ref();
    published.map_or(received.message.id, |it| it.id)
}
