//! Subscribing, confirming, changing and ending subscriptions.

use std::ops::Bound;
use std::sync::Arc;

use super::{MAX_HTTP_ENDPOINTS, MAX_SUBSCRIPTIONS, TOKEN_LIFETIME, Topics};
use crate::ids::{QueueKey, SubscriptionId, TopicKey};
use crate::time::Millis;
use crate::topics::command::{Subscriber, SubscriptionChange, SubscriptionsOf, TopicError, TopicOutcome};
use crate::topics::endpoint::{Confirmation, EmailProtocol, Endpoint, HttpEndpoint, NewSubscriber, Token};
use crate::topics::subscription::{DeliveryFormat, Filter, FilterScope, Subscription};

impl Topics {
    /// The subscriptions of a topic, whether they are confirmed or not.
    pub fn subscriptions_to(&self, topic: &TopicKey) -> impl Iterator<Item = (SubscriptionId, &Arc<Subscription>)> {
        let first = Bound::Included((topic.clone(), SubscriptionId(0)));
        let from_first = self.subscriptions.range_from(first);
        let of_topic = from_first.take_while(move |((key, _), _)| key == topic);
        of_topic.map(|((_, id), subscription)| (*id, subscription))
    }

    /// The dead-letter queue of a subscription.
    pub(crate) fn dead_letter_queue(&self, topic: &TopicKey, id: SubscriptionId) -> Option<&QueueKey> {
        self.dead_letter_queues.get(&(topic.clone(), id))
    }

    /// All subscriptions that have a dead-letter queue, each with that queue.
    pub fn dead_letter_queues(&self) -> impl Iterator<Item = (&(TopicKey, SubscriptionId), &QueueKey)> {
        self.dead_letter_queues.iter()
    }

    /// Whether a subscription waits for confirmation by its endpoint.
    pub(crate) fn is_pending(&self, topic: &TopicKey, id: SubscriptionId) -> bool {
        let endpoint = self.http_endpoints.get(&(topic.clone(), id));
        endpoint.is_some_and(|endpoint| !endpoint.confirmation.is_given())
    }

    /// The endpoint of a subscription, unless that is a queue.
    pub(crate) fn http_endpoint(&self, topic: &TopicKey, id: SubscriptionId) -> Option<&HttpEndpoint> {
        self.http_endpoints.get(&(topic.clone(), id)).map(Arc::as_ref)
    }

    /// All subscriptions of HTTP endpoints, whether they are confirmed or not.
    pub fn webhooks(&self) -> impl Iterator<Item = Subscriber> {
        let endpoints = self.http_endpoints.iter();
        let endpoints = endpoints.filter(|(_, it)| it.email_protocol().is_none());
        endpoints.filter_map(|(key, _)| {
            let subscription = self.subscriptions.get(key)?;
            Some(self.to_subscriber(key, subscription))
        })
    }

    /// A subscription by its id.
    pub fn subscriber(&self, topic: &TopicKey, id: SubscriptionId) -> Option<Subscriber> {
        let key = (topic.clone(), id);
        let subscription = self.subscriptions.get(&key)?;
        Some(self.to_subscriber(&key, subscription))
    }

    pub(super) fn subscribers_of(&self, topic: &TopicKey) -> impl Iterator<Item = Subscriber> {
        let subscriptions = self.subscriptions_to(topic);
        subscriptions.map(|(id, subscription)| self.to_subscriber(&(topic.clone(), id), subscription))
    }

    fn to_subscriber(&self, key: &(TopicKey, SubscriptionId), subscription: &Arc<Subscription>) -> Subscriber {
        Subscriber {
            topic: key.0.clone(),
            id: key.1,
            subscription: Arc::clone(subscription),
            dead_letter_queue: self.dead_letter_queues.get(key).cloned(),
            http_endpoint: self.http_endpoints.get(key).cloned(),
        }
    }

    /// Adds a subscription, or returns the existing one if it has the same options. An endpoint other than a queue must
    /// confirm the subscription.
    pub(super) fn subscribe(
        &mut self,
        topic: &TopicKey,
        id: SubscriptionId,
        token: Token,
        now: Millis,
        new: &NewSubscriber,
    ) -> Result<TopicOutcome, TopicError> {
        self.forget_unconfirmed(now);
        let count = self.find(topic)?.subscriptions;
        let email = match new.endpoint {
            Endpoint::Email(protocol, _) => Some(protocol),
            Endpoint::Queue(_) | Endpoint::Http(_) => None,
        };
        check_format(email, new.wanted.form.unwrap_or_default())?;
        let existing = self.subscriptions_to(topic).find(|(id, existing)| {
            let endpoint = || self.http_endpoints.get(&(topic.clone(), *id));
            match &new.endpoint {
                Endpoint::Queue(queue) => *existing.queue == *queue,
                Endpoint::Http(url) | Endpoint::Email(_, url) => {
                    let is_same_endpoint = |it: &Arc<HttpEndpoint>| it.url == *url && it.email_protocol() == email;
                    existing.queue.is_outbox() && endpoint().is_some_and(is_same_endpoint)
                }
            }
        });
        if let Some((id, existing)) = existing {
            let is_matching = new.wanted.is_met_by(existing);
            return self.subscribe_again(topic, id, new, is_matching);
        }
        if count >= MAX_SUBSCRIPTIONS {
            return Err(TopicError::TooManySubscriptions);
        }
        let queue = match &new.endpoint {
            Endpoint::Queue(queue) => queue.clone(),
            Endpoint::Http(_) | Endpoint::Email(..) => QueueKey::outbox(topic, id),
        };
        let key = (topic.clone(), id);
        if let Some(dead_letters) = &new.dead_letter_queue {
            check_dead_letter_queue(&queue, dead_letters)?;
        }
        let outcome = match &new.endpoint {
            Endpoint::Queue(_) => TopicOutcome::Subscribed(id),
            _ if self.http_endpoints.len() >= MAX_HTTP_ENDPOINTS => {
                return Err(TopicError::TooManySubscriptions);
            }
            Endpoint::Http(url) | Endpoint::Email(_, url) => {
                let since = now;
                let confirmation = match email {
                    Some(protocol) => Confirmation::AwaitedByEmail { since, protocol },
                    None => Confirmation::Awaited { since, subscribed: 1 },
                };
                let endpoint = HttpEndpoint {
                    url: url.clone(),
                    token,
                    confirmation,
                    delivery_policy: new.delivery_policy.clone(),
                };
                self.http_endpoints.insert(key.clone(), Arc::new(endpoint));
                TopicOutcome::Pending(id)
            }
        };
        if let Some(dead_letters) = &new.dead_letter_queue {
            let queues = &mut self.dead_letter_queues;
            queues.insert(key.clone(), dead_letters.clone());
        }
        let subscription = Arc::new(new.wanted.of(&queue));
        self.subscriptions.insert(key, subscription);
        self.find_mut(topic)?.subscriptions += 1;
        Ok(outcome)
    }

    /// Handles a Subscribe for an endpoint that is already subscribed. `is_matching` says whether its filter and format
    /// match.
    fn subscribe_again(
        &mut self,
        topic: &TopicKey,
        id: SubscriptionId,
        new: &NewSubscriber,
        is_matching: bool,
    ) -> Result<TopicOutcome, TopicError> {
        let key = (topic.clone(), id);
        let dead_letters = self.dead_letter_queues.get(&key);
        let endpoint = self.http_endpoints.get_mut(&key).map(Arc::make_mut);
        let policy = endpoint.as_ref().and_then(|it| it.delivery_policy.as_ref());
        let is_matching = is_matching
            && (new.dead_letter_queue.is_none() || new.dead_letter_queue.as_ref() == dead_letters)
            && (new.delivery_policy.is_none() || new.delivery_policy.as_ref() == policy);
        if !is_matching {
            return Err(TopicError::SubscriptionExists);
        }
        match endpoint.map(|endpoint| &mut endpoint.confirmation) {
            Some(Confirmation::Awaited { subscribed, .. }) => {
                *subscribed = subscribed.saturating_add(1);
                Ok(TopicOutcome::Pending(id))
            }
            Some(Confirmation::AwaitedByEmail { .. }) => Ok(TopicOutcome::Pending(id)),
            Some(Confirmation::Given | Confirmation::GivenBy { .. }) | None => Ok(TopicOutcome::Subscribed(id)),
        }
    }

    /// Ends subscriptions that were not confirmed within two days.
    fn forget_unconfirmed(&mut self, now: Millis) {
        let endpoints = self.http_endpoints.iter();
        let expired = endpoints.filter(|(_, endpoint)| match endpoint.confirmation {
            Confirmation::Awaited { since, .. } | Confirmation::AwaitedByEmail { since, .. } => {
                since + TOKEN_LIFETIME <= now
            }
            Confirmation::Given | Confirmation::GivenBy { .. } => false,
        });
        let expired: Vec<_> = expired.map(|(key, _)| key.clone()).collect();
        for (topic, id) in expired {
            self.unsubscribe(&topic, id);
        }
    }

    /// The topic of the subscription, current or ended, whose endpoint was sent this token.
    pub fn topic_of_token(&self, token: Token) -> Option<&TopicKey> {
        let current = self.http_endpoints.iter().map(|(key, endpoint)| (key, Some(endpoint)));
        let ended = self.ended.iter();
        let ended = ended.map(|(key, ended)| (key, ended.subscriber.http_endpoint.as_ref()));
        let mut all = current.chain(ended);
        let found = all.find(|(_, endpoint)| endpoint.is_some_and(|it| it.accepts(token)));
        found.map(|((topic, _), _)| topic)
    }

    /// Confirms a subscription, or restores an ended one. Confirming twice is not an error. `named_topic` is the topic
    /// that the request names, if any.
    pub(super) fn confirm(
        &mut self,
        named_topic: Option<&TopicKey>,
        token: Token,
        given: Confirmation,
        now: Millis,
    ) -> Result<(TopicKey, SubscriptionId), TopicError> {
        self.forget_unconfirmed(now);
        let endpoints = || self.http_endpoints.iter();
        let found = endpoints().find(|(_, endpoint)| endpoint.accepts(token));
        let Some(key) = found.map(|(key, _)| key.clone()) else {
            return self.resubscribe(named_topic, token, given, now);
        };
        check_topic(named_topic, &key.0)?;
        if let Some(endpoint) = self.http_endpoints.get_mut(&key) {
            Arc::make_mut(endpoint).confirmation.give(given);
        }
        Ok(key)
    }

    /// Ends a subscription. Unless a queue was subscribed, returns the key of its internal queue, which exists only if
    /// the subscription was confirmed.
    pub(super) fn unsubscribe(&mut self, topic: &TopicKey, id: SubscriptionId) -> Option<QueueKey> {
        self.subscriptions.get(&(topic.clone(), id))?;
        debug_assert!(self.get(topic).is_some_and(|it| it.subscriptions > 0), "a topic counts its subscriptions");
        if let Ok(topic) = self.find_mut(topic) {
            topic.subscriptions -= 1;
            topic.unsubscribed += 1;
        }
        self.forget_subscription(topic, id)
    }

    /// Removes the data of a subscription. Returns the key of its internal queue, as `unsubscribe` does.
    pub(super) fn forget_subscription(&mut self, topic: &TopicKey, id: SubscriptionId) -> Option<QueueKey> {
        let key = (topic.clone(), id);
        self.dead_letter_queues.remove(&key);
        self.subscriptions.remove(&key);
        let endpoint = self.http_endpoints.remove(&key);
        if self.ended.get(&key).is_none() {
            self.called_at.remove(&key);
        }
        endpoint.map(|_| QueueKey::outbox(topic, id))
    }

    /// Stores the URL at which the client reached the service when it subscribed an HTTP endpoint.
    pub(super) fn store_service_url(&mut self, topic: &TopicKey, id: SubscriptionId, called_at: &str) {
        let key = (topic.clone(), id);
        if self.http_endpoints.get(&key).is_some() {
            self.called_at.insert(key, called_at.into());
        }
    }

    /// The URL at which the client reached the service when it subscribed an HTTP endpoint, if known.
    pub fn called_at(&self, topic: &TopicKey, id: SubscriptionId) -> Option<&str> {
        let called_at = self.called_at.get(&(topic.clone(), id));
        called_at.map(AsRef::as_ref)
    }

    pub(super) fn change(
        &mut self,
        topic: &TopicKey,
        id: SubscriptionId,
        change: &SubscriptionChange,
    ) -> Result<(), TopicError> {
        let key = (topic.clone(), id);
        let subscription = self.subscriptions.get_mut(&key);
        let subscription = subscription.ok_or(TopicError::SubscriptionDoesNotExist)?;
        let subscription = Arc::make_mut(subscription);
        let email = self.http_endpoints.get(&key).and_then(|it| it.email_protocol());
        match change {
            SubscriptionChange::Form(form) => {
                check_format(email, *form)?;
                subscription.form = *form;
            }
            SubscriptionChange::Scope(scope) => {
                let text = subscription.filter.as_ref().map(Filter::text);
                subscription.filter = parsed(text, *scope)?;
                subscription.scope = *scope;
            }
            SubscriptionChange::Filter(text) => {
                subscription.filter = parsed(text.as_deref(), subscription.scope)?;
            }
            SubscriptionChange::DeadLetterQueue(Some(queue)) => {
                check_dead_letter_queue(&subscription.queue, queue)?;
                self.dead_letter_queues.insert(key, queue.clone());
            }
            SubscriptionChange::DeadLetterQueue(None) => {
                self.dead_letter_queues.remove(&key);
            }
            SubscriptionChange::DeliveryPolicy(policy) => {
                let endpoint = self.http_endpoints.get_mut(&key).map(Arc::make_mut);
                let endpoint = endpoint.filter(|_| email.is_none());
                let endpoint = endpoint.ok_or(TopicError::NoHttpEndpoint)?;
                endpoint.delivery_policy.clone_from(policy);
            }
        }
        Ok(())
    }

    pub(super) fn list_subscriptions(
        &self,
        of: &SubscriptionsOf,
        after: Option<&(TopicKey, SubscriptionId)>,
        limit: u16,
    ) -> Result<TopicOutcome, TopicError> {
        let first = match of {
            SubscriptionsOf::Topic(topic) => {
                self.find(topic)?;
                topic.clone()
            }
            SubscriptionsOf::Account { account, region } => {
                TopicKey { account: account.clone(), region: region.clone(), name: String::new() }
            }
        };
        let from = match after {
            Some(after) => Bound::Excluded(after.clone()),
            None => Bound::Included((first, SubscriptionId(0))),
        };
        let is_in_scope = |topic: &TopicKey| match of {
            SubscriptionsOf::Topic(asked) => topic == asked,
            SubscriptionsOf::Account { account, region } => topic.account == *account && topic.region == *region,
        };
        let found = self.subscriptions.range_from(from);
        let mut found = found.take_while(|((topic, _), _)| is_in_scope(topic));
        let page = found.by_ref().take(limit.into());
        let page = page.map(|(key, subscription)| self.to_subscriber(key, subscription));
        Ok(TopicOutcome::Subscriptions { found: page.collect(), more: found.next().is_some() })
    }
}

/// Checks that a token belongs to the named topic, if one was named.
pub(super) fn check_topic(named: Option<&TopicKey>, topic: &TopicKey) -> Result<(), TopicError> {
    let is_named = named.is_none_or(|named| named == topic);
    is_named.then_some(()).ok_or(TopicError::TokenIsOfOtherTopic)
}

fn check_format(email: Option<EmailProtocol>, format: DeliveryFormat) -> Result<(), TopicError> {
    match (email, format) {
        (Some(protocol), DeliveryFormat::Raw) => Err(TopicError::NoRawDelivery(protocol)),
        _ => Ok(()),
    }
}

fn check_dead_letter_queue(queue: &QueueKey, dead_letters: &QueueKey) -> Result<(), TopicError> {
    let is_matching = queue.is_fifo() == dead_letters.is_fifo();
    is_matching.then_some(()).ok_or(TopicError::DeadLetterQueueOfOtherType)
}

fn parsed(text: Option<&str>, scope: FilterScope) -> Result<Option<Filter>, TopicError> {
    let filter = text.map(|text| Filter::parse(text, scope)).transpose();
    filter.map_err(|error| TopicError::FilterPolicyIsInvalid { why: error.to_string() })
}
