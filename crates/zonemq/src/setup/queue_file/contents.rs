//! Queues and topics as a file describes them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use zonemq_node::{is_http_endpoint, is_near_match};

use super::functions::Functions;

/// The maximum number of pairs of names that are compared to find misspellings. A file with more gets no such warnings.
const MAX_COMPARED_NAMES: usize = 1_000_000;

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub(super) struct Contents {
    #[serde(default)]
    pub(super) queues: BTreeMap<String, Queue>,
    #[serde(default)]
    pub(super) topics: BTreeMap<String, Topic>,
    #[serde(default)]
    pub(super) functions: Functions,
    /// `None` unless the file was written for `ElasticMQ`.
    #[serde(skip)]
    pub(super) elasticmq: Option<ElasticMq>,
    /// One sentence for each part of the file that does not have the effect that it asks for.
    #[serde(skip)]
    pub(super) warnings: Vec<String>,
}

/// The settings in a file of `ElasticMQ`, apart from its queues.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ElasticMq {
    /// From `aws.region`.
    pub(super) region: Option<String>,
    /// From `aws.accountId`: twelve digits.
    pub(super) account: Option<String>,
    /// The template of `auto-create-queues`, if that is enabled.
    pub(super) auto_create: Option<Queue>,
    /// The setting that asks to keep queues or messages, with its file and line.
    pub(super) storage: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub(super) struct Queue {
    /// Attributes with their SQS names.
    #[serde(default)]
    pub(super) attributes: BTreeMap<String, Value>,
    #[serde(default)]
    pub(super) tags: BTreeMap<String, String>,
    pub(super) dead_letters: Option<DeadLetters>,
    /// Content-based deduplication that a standard queue ignores, as in `ElasticMQ`.
    #[serde(skip)]
    pub(super) deduplicates_if_fifo: bool,
}

/// The dead-letter queue of a queue.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub(super) struct DeadLetters {
    /// Its name. If the file does not describe it, it is created with default attributes.
    pub(super) queue: String,
    /// The maximum receive count.
    pub(super) after: u32,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub(super) struct Topic {
    /// Attributes with their SNS names.
    #[serde(default)]
    attributes: BTreeMap<String, Value>,
    /// The names of queues and the URLs of HTTP endpoints that receive its messages. If the file does not describe a
    /// queue, it is created with default attributes.
    #[serde(default, deserialize_with = "table_or_list")]
    pub(super) subscribers: BTreeMap<String, Subscriber>,
}

/// Subscribers with their settings, or a list of those that need none.
fn table_or_list<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, Subscriber>, D::Error> {
    struct Subscribers;

    impl<'de> Visitor<'de> for Subscribers {
        type Value = BTreeMap<String, Subscriber>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str(r#"a list such as ["billing"], or a table such as { billing = { raw = true } }"#)
        }

        fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<Self::Value, A::Error> {
            BTreeMap::deserialize(MapAccessDeserializer::new(table))
        }

        fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Self::Value, A::Error> {
            let names = Vec::<String>::deserialize(SeqAccessDeserializer::new(list))?;
            let subscribers = names.into_iter().map(|it| (it, Subscriber::default()));
            Ok(subscribers.collect())
        }
    }

    deserializer.deserialize_any(Subscribers)
}

/// The subscription of a queue or an HTTP endpoint.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub(super) struct Subscriber {
    /// Whether it gets the message itself instead of an envelope.
    pub(super) raw: Option<bool>,
    pub(super) filter: Option<Value>,
    /// Other attributes of the subscription, with their SNS names.
    #[serde(default)]
    pub(super) attributes: BTreeMap<String, Value>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FileError {
    /// Counted from 1; `None` if it is unknown.
    pub(super) line: Option<usize>,
    pub(super) what: String,
}

const QUOTE_FIFO: &str =
    r#". The name of a FIFO queue or topic ends with .fifo, and needs quotes, as in [queues."orders.fifo"]"#;

impl Contents {
    pub(super) fn from_toml(text: &str) -> Result<Contents, FileError> {
        let contents: Contents = toml::from_str(text).map_err(|error| {
            let start = error.span().map_or(0, |span| span.start);
            let before = text.as_bytes().iter().take(start);
            let is_unquoted = error.message().starts_with("unknown field `fifo`");
            let advice = if is_unquoted { QUOTE_FIFO } else { "" };
            FileError {
                line: Some(before.filter(|byte| **byte == b'\n').count() + 1),
                what: format!("{}{advice}", error.message()),
            }
        })?;
        let completed = contents.with_topics_of_functions();
        completed.map_err(|what| FileError { line: None, what })
    }

    /// Adds queues that are only mentioned.
    pub(super) fn with_mentioned_queues(mut self) -> Contents {
        let template = self.elasticmq.iter().flat_map(|it| &it.auto_create);
        let queues = self.queues.values().chain(template);
        let dead_letter_queues = queues.filter_map(|it| it.dead_letters.as_ref());
        let dead_letter_queues = dead_letter_queues.map(|dead_letter_queues| &dead_letter_queues.queue);
        let subscribers = self.topics.values().flat_map(|it| it.subscribers.keys());
        let subscribers = subscribers.filter(|it| !is_http_endpoint(it));
        let mentioned: BTreeSet<String> = dead_letter_queues.chain(subscribers).cloned().collect();
        let all = mentioned.iter().chain(self.functions.queues());
        self.warnings.extend(self.near_matches(&all.collect()));
        for name in mentioned {
            self.queues.entry(name).or_default();
        }
        self
    }

    /// A warning for each of these names that has no entry of its own, and nearly matches another name.
    fn near_matches(&self, mentioned: &BTreeSet<&String>) -> Vec<String> {
        let mut known: Vec<&String> = self.queues.keys().collect();
        let mut warnings = Vec::new();
        if mentioned.len() * (known.len() + mentioned.len()) > MAX_COMPARED_NAMES {
            return warnings;
        }
        for name in mentioned.iter().filter(|it| !self.queues.contains_key(**it)) {
            let near = known.iter().filter(|it| is_near_match(name, it) && !are_siblings(name, it));
            if let Some(other) = near.min_by_key(|it| !it.eq_ignore_ascii_case(name)) {
                warnings.push(format!(
                    "the queue file names both {name} and {other}, which are two queues. If that is no typo, add \
                     [queues.\"{name}\"]"
                ));
            }
            known.push(name);
        }
        warnings
    }
}

impl Queue {
    pub(super) fn attributes(&self, name: &str) -> BTreeMap<String, String> {
        let mut attributes = to_strings(&self.attributes);
        if is_fifo(name) {
            attributes.insert("FifoQueue".to_owned(), "true".to_owned());
            if self.deduplicates_if_fifo {
                attributes.insert("ContentBasedDeduplication".to_owned(), "true".to_owned());
            }
        }
        attributes
    }
}

impl Topic {
    pub(super) fn attributes(&self, name: &str) -> BTreeMap<String, String> {
        let mut attributes = to_strings(&self.attributes);
        if is_fifo(name) {
            attributes.insert("FifoTopic".to_owned(), "true".to_owned());
        }
        attributes
    }
}

impl Subscriber {
    pub(super) fn attributes(&self) -> BTreeMap<String, String> {
        let mut attributes = to_strings(&self.attributes);
        if let Some(raw) = self.raw {
            attributes.insert("RawMessageDelivery".to_owned(), raw.to_string());
        }
        if let Some(filter) = &self.filter {
            attributes.insert("FilterPolicy".to_owned(), filter.to_string());
        }
        attributes
    }
}

/// Whether only a short last part tells two names apart, as in `mail-eu` and `mail-us`.
fn are_siblings(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|name| {
        let (stem, last) = name.trim_end_matches(".fifo").rsplit_once(['-', '_'])?;
        (last.len() <= 2).then_some(stem)
    });
    one.is_some() && one == other
}

pub(super) fn is_fifo(name: &str) -> bool {
    name.strip_suffix(".fifo").is_some()
}

/// Converts the values of attributes to strings, as AWS requires.
fn to_strings(attributes: &BTreeMap<String, Value>) -> BTreeMap<String, String> {
    let text = |value: &Value| match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let attributes = attributes.iter();
    attributes.map(|(name, value)| (name.clone(), text(value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_file_attributes_are_converted_to_strings() {
        let text = "[queues.orders]\n\
             attributes = { VisibilityTimeout = 30, RedriveAllowPolicy = { redrivePermission = 'denyAll' } }\n\
             dead_letters = { queue = 'failed', after = 3 }\n\
             [queues.'invoices.fifo']\n\
             [topics.events]\n\
             subscribers.billing = { raw = true, filter = { event = ['paid'] } }\n\
             subscribers.orders = {}\n";
        let contents = Contents::from_toml(text).expect("well formed");
        let contents = contents.with_mentioned_queues();
        let names: Vec<&str> = contents.queues.keys().map(String::as_str).collect();
        assert_eq!(names, ["billing", "failed", "invoices.fifo", "orders"]);
        let of = |name: &str| contents.queues[name].attributes(name);
        assert_eq!(of("orders")["VisibilityTimeout"], "30");
        let policy = r#"{"redrivePermission":"denyAll"}"#;
        assert_eq!(of("orders")["RedriveAllowPolicy"], policy);
        assert_eq!(of("invoices.fifo")["FifoQueue"], "true");
        assert!(of("failed").is_empty());
        let billing = contents.topics["events"].subscribers["billing"].attributes();
        assert_eq!(billing["FilterPolicy"], r#"{"event":["paid"]}"#);
        assert_eq!(billing["RawMessageDelivery"], "true");
    }

    #[test]
    fn queue_file_error_names_its_line() {
        let wrong = Contents::from_toml("[queues.orders]\nvisibility = 30\n");
        let mistake = wrong.expect_err("no such word");
        assert_eq!(mistake.line, Some(2));
        assert!(mistake.what.contains("attributes"), "it says what there is: {mistake:?}");
    }

    #[test]
    fn name_without_an_entry_gets_a_warning_if_it_nearly_matches_another() {
        let text = "queues = { billing = {}, orders = {}, order = {}, shard-1 = {} }\n\
             topics.events.subscribers = ['biling', 'order', 'shard-2', 'orders-dlq', 'mail-a', 'mail-b']\n\
             functions.f = { url = 'http://localhost/', queue = 'ORDERS' }";
        let contents = Contents::from_toml(text).unwrap().with_mentioned_queues();
        let pairs: Vec<&str> =
            contents.warnings.iter().filter_map(|it| it.split("both ").nth(1)?.split(',').next()).collect();
        assert_eq!(pairs, ["ORDERS and orders", "biling and billing"]);
    }

    #[test]
    fn list_of_subscribers_means_subscribers_without_settings() {
        let [list, table] = ["['a', 'b']", "{ a = {}, b = {} }"]
            .map(|it| Contents::from_toml(&format!("topics.t.subscribers = {it}")).unwrap());
        assert_eq!(list, table);
    }
}
