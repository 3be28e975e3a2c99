//! Evaluates the filter policies of a topic for the messages of a publish.
//!
//! The leader does this before it encrypts the bodies, and logs only the results. Another entry may change a policy
//! before the publish is applied. So the results include a digest of the policies that were evaluated, and are valid
//! only while that digest matches (optimistic concurrency control).
//!
//! The [glossary](crate#glossary) explains *rules*.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use zonemq_filter::{Message, of_attributes, of_body};

use crate::cluster::rules::RulesVersion;
use crate::ids::SubscriptionId;
use crate::message::{AttributeContent, Content};
use crate::topics::command::Publication;
use crate::topics::omission::Omission;
use crate::topics::subscription::{Filter, FilterScope, Subscription};

/// The subscriptions of a topic that have a filter policy, at one moment.
#[derive(Clone, Debug)]
pub struct TopicFilters {
    rules: RulesVersion,
    subscriptions: Vec<(SubscriptionId, Arc<Subscription>)>,
}

/// Which filter policies match the messages of a publish.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilterResults {
    /// The [digest](TopicFilters::digest) of the policies that were evaluated.
    tried: u128,
    /// For each message, the subscriptions whose policies match.
    matched: Vec<BTreeSet<SubscriptionId>>,
}

/// Why filter policies have rejected one message, by subscription.
pub type Omissions = BTreeMap<SubscriptionId, Omission>;

impl TopicFilters {
    /// The subscriptions among these that have a filter policy. `None` if there are none.
    pub(super) fn among<'s>(
        all: impl Iterator<Item = (SubscriptionId, &'s Arc<Subscription>)>,
        rules: RulesVersion,
    ) -> Option<TopicFilters> {
        let filtered = all.filter(|(_, it)| it.filter.is_some());
        let subscriptions: Vec<_> = filtered.map(|(id, it)| (id, Arc::clone(it))).collect();
        (!subscriptions.is_empty()).then_some(TopicFilters { rules, subscriptions })
    }

    fn iter(&self) -> impl Iterator<Item = (SubscriptionId, &Filter)> {
        let all = self.subscriptions.iter();
        all.filter_map(|(id, it)| Some((*id, it.filter.as_ref()?)))
    }

    /// The most comparisons that all policies together make with one value of a message.
    pub fn comparisons(&self) -> usize {
        self.iter().map(|(_, it)| it.comparisons()).sum()
    }

    /// Evaluates each policy for each message. Returns `None` if `is_cancelled` holds before one of these steps.
    pub fn evaluate(
        &self,
        publications: &[Publication],
        is_cancelled: impl Fn() -> bool,
    ) -> Option<(FilterResults, Vec<Omissions>)> {
        let evaluate_message = |publication: &Publication| {
            let view = FilterView::of(&publication.message.content, self.rules);
            let mut matched = BTreeSet::new();
            let mut omissions = Omissions::new();
            for (id, filter) in self.iter() {
                if is_cancelled() {
                    return None;
                } else if let Some(why) = view.omission_by(filter) {
                    omissions.insert(id, why);
                } else {
                    matched.insert(id);
                }
            }
            Some((matched, omissions))
        };
        let messages = publications.iter().filter(|it| it.is_message());
        let (matched, omissions) = messages.map(evaluate_message).collect::<Option<_>>()?;
        let tried = self.digest();
        Some((FilterResults { tried, matched }, omissions))
    }

    /// Whether these are the policies from which the results were made.
    pub(super) fn were_evaluated_for(&self, results: &FilterResults) -> bool {
        self.digest() == results.tried
    }

    /// The first half of the SHA-256 of all subscription ids and policies. Subscribers choose their policies, so a hash
    /// that is not cryptographic could be made to collide.
    fn digest(&self) -> u128 {
        let mut hasher = Context::new(&SHA256);
        for (id, filter) in self.iter() {
            hasher.update(&id.0.to_le_bytes());
            hasher.update(&[u8::from(filter.scope() == FilterScope::MessageBody)]);
            hasher.update(filter.digest());
        }
        let mut half = [0; 16];
        half.copy_from_slice(&hasher.finish().as_ref()[..16]);
        u128::from_le_bytes(half)
    }
}

impl Subscription {
    /// Whether this subscription, with the id `id`, takes the message at the position `message` of a publish.
    pub(super) fn wants(&self, id: SubscriptionId, message: usize, results: Option<&FilterResults>) -> bool {
        let matched = || results?.matched.get(message);
        self.filter.is_none() || matched().is_some_and(|it| it.contains(&id))
    }
}

/// A message as seen by filter policies. Each part is parsed at most once, and only if a policy reads it.
pub(super) struct FilterView<'m> {
    content: &'m Content,
    rules: RulesVersion,
    attributes: OnceCell<Message>,
    body: OnceCell<Option<Message>>,
}

impl FilterView<'_> {
    pub(super) fn of(content: &Content, rules: RulesVersion) -> FilterView<'_> {
        FilterView { content, rules, attributes: OnceCell::new(), body: OnceCell::new() }
    }

    /// Why the policy rejects the message. `None` if it matches.
    pub(super) fn omission_by(&self, filter: &Filter) -> Option<Omission> {
        let Some(message) = self.message(filter.scope()) else {
            return Some(Omission::NoJson);
        };
        (!filter.matches(message, self.rules)).then(|| Omission::Filtered(filter.scope(), filter.mismatches(message)))
    }

    /// The part of the message that a filter with this scope reads. `None` for a body that is not a JSON object.
    fn message(&self, scope: FilterScope) -> Option<&Message> {
        match scope {
            FilterScope::MessageAttributes => {
                let attributes = self.content.attributes.iter().map(|(name, attribute)| {
                    let text = match &attribute.value {
                        AttributeContent::Text(text) => text.as_str(),
                        // Filters ignore binary attributes.
                        AttributeContent::Binary(_) => "",
                    };
                    (name.as_str(), attribute.data_type.as_str(), text)
                });
                Some(self.attributes.get_or_init(|| of_attributes(attributes)))
            }
            FilterScope::MessageBody => {
                let text = || std::str::from_utf8(&self.content.body).ok();
                self.body.get_or_init(|| of_body(text()?)).as_ref()
            }
        }
    }
}
