//! Publishing: in one atomic step, a message reaches the queues of all matching subscriptions, or the channels to their
//! groups. The log holds it once.
//!
//! The [glossary](crate#glossary) explains *channel*, *home* and *rules*.

use std::borrow::Cow;
use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use crate::command::{CommandError, Decisions, Event, Outcome, Reply};
use crate::ids::{QueueKey, SubscriptionId, TopicKey};
use crate::message::{Content, ContentLocation, LoggedMessage, SentMessage};
use crate::messages::deduplication::{self, DeduplicationIds, DeduplicationKey};
use crate::queues::attributes::FifoAttributes;
use crate::state::{Context, State};
use crate::topics::command::{Part, Publication, TopicError};
use crate::topics::fan_out::FanOut;
use crate::topics::filters::{FilterResults, FilterView, Omissions, TopicFilters};
use crate::topics::omission::Omission;
use crate::topics::published::{Published, Recipient};
use crate::topics::report::{CopyResult, Publish, Rejection};
use crate::topics::subscription::{DeliveryFormat, Heading, Subscription};
use crate::topics::{Admission, Topic};

/// The maximum number of attributes of a message in a queue. With raw delivery, messages with more are not delivered.
const MAX_ATTRIBUTES: usize = 10;

impl State {
    /// Offers each message to the confirmed subscriptions whose filters match. FIFO topics drop duplicates.
    pub(crate) fn publish(
        &mut self,
        key: &TopicKey,
        publications: &[Publication],
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let now = self.clock.now();
        let topic = self.topics.find(key)?;
        topic.check_size(publications)?;
        let fifo = key.is_fifo().then(|| topic.fifo());
        let ids = fifo.map(|fifo| deduplication_ids(fifo, publications));
        let ids = ids.transpose()?.unwrap_or_default();
        let results = self.filter_results(key, publications, context.decisions)?;
        let subscriptions = self.recipients(key);
        let results = results.as_deref();
        self.check_channels(key, &subscriptions, publications, results)?;
        if key.is_fifo() {
            self.topics.order_of(key).advance(now, context.budget);
        }
        let topic = Arc::new(key.clone());
        let mut fan_out = FanOut::after(publications.len());
        let mut sent = Vec::with_capacity(publications.len());
        debug_assert_eq!(publications.len(), context.logged.len(), "the log has each text");
        let texts: Vec<_> = publications.iter().zip(context.logged).collect();
        // Each chunk is a message, followed by its alternative texts.
        let published = texts.chunk_by(|_, (next, _)| !next.is_message());
        for (index, texts) in published.enumerate() {
            let (publication, logged) = texts[0];
            let deduplication_id = ids.get(index).map(String::as_str);
            let mut accepted = SentMessage { id: logged.identity.id, sequence_number: None };
            if let (Some(fifo), Some(id)) = (fifo, deduplication_id) {
                let id = DeduplicationKey::new(fifo, &publication.message, id.to_owned());
                match self.topics.order_of(key).admit(now, id, accepted.id) {
                    Admission::New(numbered) => accepted = numbered,
                    Admission::Duplicate(original) => {
                        context.events.push(Event::PublishedAgain { original: original.id });
                        sent.push(Ok(original));
                        continue;
                    }
                }
            }
            let subject = publication.subject().map(Arc::from);
            let heading = Arc::new(Heading::of(accepted.sequence_number, subject));
            let versions = texts.iter().map(|(text, logged)| {
                let message = &text.message;
                let ids = |id: &str| DeduplicationIds::new(&message.content, id.to_owned());
                Published {
                    topic: Arc::clone(&topic),
                    id: accepted.id,
                    heading: heading.clone(),
                    at: now,
                    content: logged.content,
                    size_bytes: message.content.size_bytes(),
                    message_group: message.message_group.clone(),
                    deduplication: deduplication_id.map(ids),
                }
            });
            let versions: Vec<Published> = versions.collect();
            for (id, subscription) in &subscriptions {
                if !subscription.wants(*id, index, results) {
                    fan_out.note(*id, CopyResult::Filtered(Arc::clone(subscription)));
                    continue;
                }
                let queue = &subscription.queue;
                let to = Recipient {
                    subscription: *id,
                    queue: Arc::clone(queue),
                    has_envelope: subscription.form == DeliveryFormat::Envelope || queue.is_outbox(),
                    is_last_resort: false,
                };
                let text_index = self.text_for(key, *id, texts);
                let ordinal = fan_out.next_ordinal();
                let attributes = texts[text_index].0.message.content.attributes.len();
                if to.has_envelope || attributes <= MAX_ATTRIBUTES {
                    self.offer_copy(&versions[text_index], to, ordinal, &mut fan_out, context);
                } else {
                    let why = Rejection::TooManyAttributes;
                    self.redirect_copy(&versions[text_index], &to, why, ordinal, &mut fan_out, context);
                }
            }
            let publish = Publish {
                subscriptions: subscriptions.len(),
                origin: (context.request, index),
                omissions: Omissions::new(),
            };
            fan_out.report(&topic, accepted.id, Some(publish), context);
            self.send_copies(&mut fan_out, context);
            sent.push(Ok(accepted));
        }
        Ok(Outcome::Sent(sent))
    }

    /// The filter policies of a topic. `None` if it has none, or does not exist.
    pub fn filters_of(&self, topic: &TopicKey) -> Option<TopicFilters> {
        TopicFilters::among(self.topics.subscriptions_to(topic), self.cluster.rules)
    }

    /// The results of the topic's filter policies, or `None` if no policy applies to any message. Fails if the leader
    /// has evaluated other policies than the topic has now.
    fn filter_results<'d>(
        &self,
        topic: &TopicKey,
        publications: &[Publication],
        decisions: Option<&'d Decisions>,
    ) -> Result<Option<Cow<'d, FilterResults>>, CommandError> {
        let Some(filters) = self.filters_of(topic).filter(|_| !publications.is_empty()) else {
            return Ok(None);
        };
        if !self.cluster.rules.log_decisions() {
            let evaluated = filters.evaluate(publications, || false);
            return Ok(evaluated.map(|(results, _)| Cow::Owned(results)));
        }
        match decisions.and_then(|it| it.filters.as_ref()) {
            Some(results) if filters.were_evaluated_for(results) => Ok(Some(Cow::Borrowed(results))),
            _ => Err(CommandError::FiltersChanged),
        }
    }

    /// Refuses the whole publish if a message may need a channel that is full.
    fn check_channels(
        &self,
        topic: &TopicKey,
        subscriptions: &[(SubscriptionId, Arc<Subscription>)],
        publications: &[Publication],
        results: Option<&FilterResults>,
    ) -> Result<(), CommandError> {
        if !self.channels.is_any_full() {
            return Ok(());
        }
        let is_full = |queue: &QueueKey, group: Option<&str>| {
            // Before rules 13, a home forwards messages even into a full channel.
            (self.cluster.rules.deliver_to_owners() || !self.is_home_of(queue)) && self.needs_full_channel(queue, group)
        };
        let messages = publications.iter().filter(|it| it.is_message());
        for (index, publication) in messages.enumerate() {
            let group = publication.message.message_group.as_deref();
            for (id, it) in subscriptions {
                let mut queues = [&*it.queue].into_iter().chain(self.topics.dead_letter_queue(topic, *id));
                if queues.any(|queue| is_full(queue, group)) && it.wants(*id, index, results) {
                    return Err(CommandError::ChannelFull);
                }
            }
        }
        Ok(())
    }

    /// The index in `texts` of the text for a subscriber: the alternative text for its protocol, or else 0 for the
    /// default.
    fn text_for(&self, topic: &TopicKey, id: SubscriptionId, texts: &[(&Publication, &LoggedMessage)]) -> usize {
        let endpoint = || self.topics.http_endpoint(topic, id);
        let position = (texts.len() > 1).then(endpoint).flatten().and_then(|it| {
            let part = Part::TextFor(it.scheme());
            let is_for_protocol = |(text, _): &(&Publication, _)| text.part == part;
            if it.is_function() {
                texts.iter().rposition(is_for_protocol)
            } else {
                texts.iter().position(is_for_protocol)
            }
        });
        position.unwrap_or(0)
    }

    /// The confirmed subscriptions whose filters match a message. `None` if the topic does not exist.
    pub fn recipients_of(&self, topic: &TopicKey, content: &Content) -> Option<Vec<SubscriptionId>> {
        self.topics.find(topic).ok()?;
        let view = FilterView::of(content, self.cluster.rules);
        let mut recipients = self.recipients(topic);
        recipients.retain(|(_, it)| it.filter.iter().all(|it| view.omission_by(it).is_none()));
        Some(recipients.into_iter().map(|(id, _)| id).collect())
    }

    /// The subscribed queues that get any of these messages by the leader's decisions, each with the number of its
    /// messages.
    pub fn matching_queues<'s>(
        &'s self,
        topic: &'s TopicKey,
        publications: &[Publication],
        decisions: Option<&'s Decisions>,
    ) -> impl Iterator<Item = (&'s Arc<QueueKey>, usize)> + use<'s> {
        let messages = publications.iter().filter(|it| it.is_message()).count();
        let results = decisions.and_then(|it| it.filters.as_ref());
        let all = self.topics.subscriptions_to(topic);
        all.filter(move |(_, it)| !decisions.is_some_and(|decided| decided.denies(topic, &it.queue))).filter_map(
            move |(id, it)| {
                let count = (0..messages).filter(|at| it.wants(id, *at, results)).count();
                (count > 0).then_some((&it.queue, count))
            },
        )
    }

    /// The subscriptions of a topic that would not be offered a message, each with the reason. Whether their queues
    /// exist and accept its size is not checked.
    pub fn omissions_of(&self, topic: &TopicKey, content: &Content) -> Vec<(SubscriptionId, Omission)> {
        let view = FilterView::of(content, self.cluster.rules);
        let omission = |id, it: &Subscription| {
            if it.queue.is_outbox() && self.topics.is_pending(topic, id) {
                let is_email = self.topics.subscriber(topic, id).is_some_and(|it| it.is_email());
                return Some(if is_email { Omission::Email } else { Omission::NotConfirmed });
            }
            if let Some(why) = it.filter.as_ref().and_then(|it| view.omission_by(it)) {
                return Some(why);
            }
            let is_raw = it.form == DeliveryFormat::Raw && !it.queue.is_outbox();
            (is_raw && content.attributes.len() > MAX_ATTRIBUTES).then_some(Omission::TooManyAttributes)
        };
        let all = self.topics.subscriptions_to(topic);
        all.filter_map(|(id, it)| Some((id, omission(id, it)?))).collect()
    }

    /// All confirmed subscriptions.
    fn recipients(&self, key: &TopicKey) -> Vec<(SubscriptionId, Arc<Subscription>)> {
        let subscriptions = self.topics.subscriptions_to(key);
        let subscriptions =
            subscriptions.filter(|(id, it)| !(it.queue.is_outbox() && self.topics.is_pending(key, *id)));
        let mut recipients: Vec<_> = subscriptions.map(|(id, it)| (id, Arc::clone(it))).collect();
        if is_injected(Bug::FanOutForgetsOne) && recipients.len() > 1 {
            recipients.pop();
        }
        recipients
    }
}

impl Topic {
    fn check_size(&self, publications: &[Publication]) -> Result<(), TopicError> {
        let sizes = publications.iter().map(|it| match it.part {
            Part::Message | Part::WithSubject(_) => it.message.content.size_bytes(),
            // The attributes are counted with the message.
            Part::TextFor(_) => it.message.content.text_bytes(),
        });
        let size: usize = sizes.sum();
        let limit = self.maximum_message_size();
        if size > limit {
            let limit = limit as u64;
            return Err(TopicError::MessageTooLong { limit });
        }
        Ok(())
    }
}

/// The deduplication id of each message: set by the publisher, or made from the body.
fn deduplication_ids(fifo: FifoAttributes, publications: &[Publication]) -> Result<Vec<String>, TopicError> {
    let messages = publications.iter().filter(|it| it.is_message());
    let contents = messages.map(|it| &it.message.content);
    let ids = contents.map(|content| deduplication::id_of(fifo, content));
    ids.collect::<Option<_>>().ok_or(TopicError::DeduplicationIdMissing)
}
