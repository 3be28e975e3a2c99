//! The SNS operations, except publishing.
//!
//! The [glossary](crate#glossary) explains *outbox* and *rules*.

use crate::cluster::legacy_policies::PolicyOf;
use crate::command::{Cooldown, Outcome, Reply};
use crate::ids::{QueueKey, SubscriptionId, TopicKey};
use crate::message::ContentLocation;
use crate::messages::identity::Identity;
use crate::queues::access_policy::Permission;
use crate::queues::attributes::{AttributeChanges, Tags};
use crate::state::{Context, State};
use crate::time::Seconds;
use crate::topics::command::{TopicCommand, TopicError, TopicOutcome};
use crate::topics::endpoint::{Confirmation, Endpoint, NewSubscriber, Token};

/// The retention period of an outbox: 14 days, the maximum of SQS. The delivery policy of the endpoint gives up
/// earlier.
const OUTBOX_RETENTION: Seconds = Seconds(1_209_600);

impl State {
    pub(crate) fn apply_to_topics(
        &mut self,
        command: &TopicCommand,
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let done = |()| Outcome::Done;
        let topics = &mut self.topics;
        let outcome = match command {
            TopicCommand::Create { topic, attributes, tags } => {
                let created = topics.create(topic, attributes, tags);
                created.map(|()| Outcome::Exists)
            }
            TopicCommand::Delete { topic } => return self.delete_topic(topic, context),
            TopicCommand::List { .. }
            | TopicCommand::Describe { .. }
            | TopicCommand::ListSubscriptions { .. }
            | TopicCommand::DescribeSubscription { .. }
            | TopicCommand::ListTags { .. } => self.query_topics(command).expect("it has each of these"),
            TopicCommand::Subscribe { topic, queue, wanted } => {
                let new = NewSubscriber::of_queue(queue.clone(), wanted.as_ref().clone());
                return self.subscribe(topic, &new, None, context);
            }
            TopicCommand::SubscribeWith { topic, subscriber } => {
                return self.subscribe(topic, subscriber, None, context);
            }
            TopicCommand::SubscribeHttpEndpoint { topic, subscriber, called_at } => {
                return self.subscribe(topic, subscriber, Some(called_at), context);
            }
            TopicCommand::Confirm { token } => {
                return self.confirm(None, *token, Confirmation::Given);
            }
            TopicCommand::ConfirmWith { topic, token, authenticated_by } => {
                let confirmation = match authenticated_by.clone() {
                    Some(account) => Confirmation::GivenBy { account },
                    None => Confirmation::Given,
                };
                return self.confirm(Some(topic), *token, confirmation);
            }
            TopicCommand::Unsubscribe { topic, subscription } => {
                return self.unsubscribe(topic, *subscription, context);
            }
            TopicCommand::SetSubscription { topic, subscription, change } => {
                topics.change(topic, *subscription, change).map(done)
            }
            TopicCommand::SetAttribute { topic, name, value } => {
                topics.set_attribute(topic, name, value.as_ref()).map(done)
            }
            TopicCommand::Tag { topic, tags } => topics.tag(topic, tags).map(done),
            TopicCommand::Untag { topic, keys } => topics.untag(topic, keys).map(done),
            TopicCommand::AddPermission { topic, label, accounts, actions } => {
                return self.add_topic_permission(topic, label, accounts, actions);
            }
            TopicCommand::SetContract { topic, contract } => {
                let rules = self.cluster.rules;
                let set = topics.set_contract(topic, contract.as_deref(), rules);
                set.map(done)
            }
            TopicCommand::RemovePermission { topic, label } => topics.remove_permission(topic, label).map(done),
        };
        Ok(outcome?)
    }

    /// The result of a command that only reads. `None` for all others.
    pub(crate) fn query_topics(&self, command: &TopicCommand) -> Option<Result<Outcome<ContentLocation>, TopicError>> {
        let topics = &self.topics;
        let wrap = |outcome| Outcome::Topic(Box::new(outcome));
        Some(match command {
            TopicCommand::List { account, region, after, limit } => {
                Ok(wrap(topics.list(account, region, after.as_deref(), *limit)))
            }
            TopicCommand::Describe { topic } => topics.describe(topic).map(wrap),
            TopicCommand::ListSubscriptions { of, after, limit } => {
                let page = topics.list_subscriptions(of, after.as_ref(), *limit);
                page.map(wrap)
            }
            TopicCommand::DescribeSubscription { topic, subscription } => {
                let subscriber = topics.subscriber(topic, *subscription);
                let subscriber = subscriber.ok_or(TopicError::SubscriptionDoesNotExist);
                subscriber.map(|it| wrap(TopicOutcome::Subscription(Box::new(it))))
            }
            TopicCommand::ListTags { topic } => {
                let topic = topics.find(topic);
                topic.map(|topic| Outcome::Tags(topic.tags.clone()))
            }
            _ => return None,
        })
    }

    fn add_topic_permission(
        &mut self,
        topic: &TopicKey,
        label: &str,
        accounts: &[String],
        actions: &[String],
    ) -> Reply<ContentLocation> {
        let partition = self.partition_in_policy(PolicyOf::Topic(topic), &topic.region);
        let permission = Permission { label, accounts, actions, partition };
        self.topics.add_permission(topic, permission)?;
        Ok(Outcome::Done)
    }

    fn delete_topic(&mut self, topic: &TopicKey, context: &mut Context<'_>) -> Reply<ContentLocation> {
        for outbox in self.topics.delete(topic, context.garbage) {
            self.delete_outbox(&outbox, context)?;
        }
        Ok(Outcome::Done)
    }

    fn subscribe(
        &mut self,
        topic: &TopicKey,
        new: &NewSubscriber,
        called_at: Option<&str>,
        context: &Context<'_>,
    ) -> Reply<ContentLocation> {
        let random_id = |ordinal| Identity::derived(context.nonce, context.ordinal, ordinal).id;
        let id = SubscriptionId(random_id(0).0);
        let token = Token(random_id(1).0);
        let now = self.clock.now();
        let mut outcome = self.topics.subscribe(topic, id, token, now, new)?;
        // A function needs no confirmation, so it gets the very next publish.
        if outcome == TopicOutcome::Pending(id)
            && matches!(&new.endpoint, Endpoint::Http(url) if url.function().is_some())
            && self.cluster.rules.confirm_functions()
        {
            self.confirm(Some(topic), token, Confirmation::Given)?;
            outcome = TopicOutcome::Subscribed(id);
        }
        if let (Some(called_at), TopicOutcome::Pending(id) | TopicOutcome::Subscribed(id)) = (called_at, &outcome) {
            self.topics.store_service_url(topic, *id, called_at);
        }
        Ok(Outcome::Topic(Box::new(outcome)))
    }

    /// Confirms a subscription and creates its internal queue.
    fn confirm(
        &mut self,
        named_topic: Option<&TopicKey>,
        token: Token,
        confirmation: Confirmation,
    ) -> Reply<ContentLocation> {
        let now = self.clock.now();
        // Since rules 10, the request may name any topic in the same region as the token's topic.
        let actual = self.topics.topic_of_token(token).filter(|actual| {
            self.cluster.rules.confirm_by_region()
                && named_topic.is_some_and(|named_topic| named_topic.region == actual.region)
        });
        let named_topic = actual.or(named_topic).cloned();
        let (topic, id) = self.topics.confirm(named_topic.as_ref(), token, confirmation, now)?;
        let attributes =
            AttributeChanges { message_retention_period: Some(OUTBOX_RETENTION), ..AttributeChanges::default() };
        let outbox = QueueKey::outbox(&topic, id);
        self.create_queue(&outbox, &attributes, &Tags::new(), Cooldown::Off)?;
        Ok(Outcome::Topic(Box::new(TopicOutcome::Confirmed(topic, id))))
    }

    fn unsubscribe(
        &mut self,
        topic: &TopicKey,
        id: SubscriptionId,
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let rules = self.cluster.rules;
        if rules.keep_ended_subscriptions() {
            let token = Token(Identity::derived(context.nonce, context.ordinal, 0).id.0);
            let token = rules.supports_subscription_links().then_some(token);
            self.topics.keep_for_resubscribe(topic, id, token, self.clock.now());
        }
        match self.topics.unsubscribe(topic, id) {
            Some(outbox) => self.delete_outbox(&outbox, context),
            None => Ok(Outcome::Done),
        }
    }

    /// Deletes the internal queue of an HTTP subscription, if it was confirmed and so has one.
    fn delete_outbox(&mut self, outbox: &QueueKey, context: &mut Context<'_>) -> Reply<ContentLocation> {
        match self.catalog.find(outbox) {
            Ok(_) => self.delete_queue(outbox, context),
            Err(_) => Ok(Outcome::Done),
        }
    }
}
