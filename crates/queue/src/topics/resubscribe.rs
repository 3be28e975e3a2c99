//! Ended subscriptions of HTTP endpoints. A confirmed one is kept for a while, so that the link that is sent to its
//! endpoint can restore it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::subscriptions::check_topic;
use super::{MAX_HTTP_ENDPOINTS, MAX_SUBSCRIPTIONS, TOKEN_LIFETIME, Topics};
use crate::ids::{SubscriptionId, TopicKey};
use crate::time::Millis;
use crate::topics::command::{Subscriber, TopicError};
use crate::topics::endpoint::{Confirmation, HttpEndpoint, Token};

/// An ended subscription.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct EndedSubscription {
    pub(super) subscriber: Subscriber,
    at: Millis,
}

impl Topics {
    /// Keeps a confirmed subscription of an HTTP endpoint for two days, so that it can be restored, unless
    /// `MAX_HTTP_ENDPOINTS` are kept already. Must be called before the subscription ends. If `token` is given, it
    /// replaces the token that restores the subscription.
    pub(super) fn keep_for_resubscribe(
        &mut self,
        topic: &TopicKey,
        id: SubscriptionId,
        token: Option<Token>,
        now: Millis,
    ) {
        self.forget_ended(|ended| ended.at + TOKEN_LIFETIME > now);
        let Some(mut subscriber) = self.subscriber(topic, id) else {
            return;
        };
        if let (Some(token), Some(endpoint)) = (token, &mut subscriber.http_endpoint) {
            Arc::make_mut(endpoint).token = token;
        }
        let is_kept = subscriber.http_endpoint.is_some() && subscriber.is_confirmed();
        if is_kept && self.ended.len() < MAX_HTTP_ENDPOINTS {
            let ended = EndedSubscription { subscriber, at: now };
            self.ended.insert((topic.clone(), id), Arc::new(ended));
        }
    }

    /// Drops the ended subscriptions for which `should_keep` is false.
    pub(super) fn forget_ended(&mut self, should_keep: impl Fn(&EndedSubscription) -> bool) {
        let dropped = self.ended.iter().filter(|(_, ended)| !should_keep(ended));
        let dropped: Vec<_> = dropped.map(|(key, _)| key.clone()).collect();
        for key in dropped {
            self.ended.remove(&key);
            self.called_at.remove(&key);
        }
    }

    /// An ended subscription of an HTTP endpoint.
    pub fn ended(&self, topic: &TopicKey, id: SubscriptionId) -> Option<Subscriber> {
        let ended = self.ended.get(&(topic.clone(), id))?;
        Some(ended.subscriber.clone())
    }

    /// Restores the ended subscription whose endpoint was sent this token. `named_topic` is the topic that the request
    /// names, if any.
    pub(super) fn resubscribe(
        &mut self,
        named_topic: Option<&TopicKey>,
        token: Token,
        confirmed: Confirmation,
        now: Millis,
    ) -> Result<(TopicKey, SubscriptionId), TopicError> {
        self.forget_ended(|ended| ended.at + TOKEN_LIFETIME > now);
        let has_token = |endpoint: &HttpEndpoint| endpoint.token == token;
        let all = || self.ended.iter();
        let found = all().find(|(_, ended)| ended.subscriber.http_endpoint.as_deref().is_some_and(has_token));
        let found = found.map(|(key, ended)| (key.clone(), ended.subscriber.clone()));
        let (key, restored) = found.ok_or(TopicError::TokenIsUnknown)?;
        check_topic(named_topic, &key.0)?;
        let mut endpoint = restored.http_endpoint.ok_or(TopicError::TokenIsUnknown)?;
        let others = || self.subscribers_of(&key.0);
        let has_same_url = |it: Subscriber| it.http_endpoint.is_some_and(|it| it.url == endpoint.url);
        if others().any(has_same_url) {
            // The endpoint was subscribed again, and was sent a token for that subscription.
            return Err(TopicError::TokenIsUnknown);
        }
        if self.http_endpoints.len() >= MAX_HTTP_ENDPOINTS || self.find(&key.0)?.subscriptions >= MAX_SUBSCRIPTIONS {
            return Err(TopicError::TooManySubscriptions);
        }
        self.find_mut(&key.0)?.subscriptions += 1;
        self.ended.remove(&key);
        Arc::make_mut(&mut endpoint).confirmation.give(confirmed);
        self.http_endpoints.insert(key.clone(), endpoint);
        self.subscriptions.insert(key.clone(), restored.subscription);
        if let Some(queue) = restored.dead_letter_queue {
            self.dead_letter_queues.insert(key.clone(), queue);
        }
        Ok(key)
    }
}
