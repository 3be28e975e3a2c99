//! The functions of a queue file, and the queues that they need.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use zonemq_trigger::{Batching, Mapping, Source, TOPIC_TIMEOUT};

use super::contents::{Contents, Queue, Subscriber, is_fifo};

/// The prefix of the name of the queue between a topic and a function.
const QUEUE_PREFIX: &str = "function-";
/// The longest name of a function, as in Lambda. With the prefix, it fits into the name of a queue.
const MAX_NAME_BYTES: usize = 64;
/// The messages of a topic stay hidden for this many seconds after the timeout, in which their retry is scheduled.
const VISIBILITY_MARGIN: u64 = 30;

/// The functions by their names.
#[derive(Clone, Debug, Default, Serialize, Deserialize, PartialEq, Eq)]
pub(crate) struct Functions(BTreeMap<String, Function>);

/// The keys are the options of `zonemq trigger`. Times are in seconds.
#[derive(Clone, Debug, Serialize, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
struct Function {
    url: Option<String>,
    queue: Option<String>,
    topic: Option<String>,
    /// The filter policy of the subscription to the topic.
    filter: Option<Value>,
    /// Other attributes of that subscription, with their SNS names.
    #[serde(default)]
    attributes: BTreeMap<String, Value>,
    batch_size: Option<usize>,
    window: Option<u64>,
    partial_failures: Option<bool>,
    concurrency: Option<usize>,
    timeout: Option<u64>,
    returns_nothing: Option<bool>,
}

impl Functions {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The queues that functions name.
    pub(super) fn queues(&self) -> impl Iterator<Item = &String> {
        self.0.values().filter_map(|it| it.queue.as_ref())
    }

    /// The mapping of each function, with its name. Reading the file has checked all of them.
    pub(crate) fn mappings(&self) -> Vec<(Option<String>, Mapping)> {
        let functions = self.0.iter();
        functions.filter_map(|(name, it)| Some((Some(name.clone()), it.mapping(name).ok()?))).collect()
    }
}

impl Function {
    fn mapping(&self, name: &str) -> Result<Mapping, String> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.bytes().all(is_allowed) {
            return Err(format!("a name has 1 to {MAX_NAME_BYTES} letters, digits, hyphens and underscores"));
        }
        let url = self.url.as_deref().ok_or("the key url is missing")?;
        let url = url.parse().map_err(|why| format!("url: {why}"))?;
        let has_batching = self.batch_size.is_some() || self.window.is_some() || self.partial_failures.is_some();
        let (queue, source) = match (&self.queue, &self.topic) {
            (Some(_), None) if self.filter.is_some() || !self.attributes.is_empty() => {
                return Err("filter and attributes are only for a function behind a topic".to_owned());
            }
            (Some(queue), None) => {
                let batching = Batching {
                    size: self.batch_size.unwrap_or(Batching::default().size),
                    window: Duration::from_secs(self.window.unwrap_or(0)),
                    partial_failures: self.partial_failures.unwrap_or(false),
                };
                (queue.clone(), Source::Queue(batching))
            }
            (None, Some(topic)) if is_fifo(topic) => {
                return Err(
                    "a FIFO topic cannot call a function: subscribe a FIFO queue, and name that queue".to_owned()
                );
            }
            (None, Some(_)) if has_batching => {
                return Err(
                    "a topic sends one message in each call: remove batch_size, window and partial_failures".to_owned()
                );
            }
            (None, Some(_)) if self.attributes.contains_key("RawMessageDelivery") => {
                return Err("a function has no raw delivery: remove RawMessageDelivery".to_owned());
            }
            (None, Some(_)) => (format!("{QUEUE_PREFIX}{name}"), Source::Topic),
            _ => return Err("it needs either the key queue or the key topic".to_owned()),
        };
        let mapping = Mapping {
            queue,
            owner: None,
            url,
            source,
            concurrency: self.concurrency.unwrap_or(1),
            timeout: self.timeout.map(Duration::from_secs),
            returns_nothing: self.returns_nothing.unwrap_or(false),
        };
        mapping.check().map_err(|why| why.to_string())?;
        Ok(mapping)
    }
}

impl Contents {
    /// Adds the queues that only functions name, with default attributes.
    pub(super) fn add_queues_of_functions(&mut self) {
        for queue in self.functions.queues().cloned() {
            self.queues.entry(queue).or_default();
        }
    }

    /// Checks the functions, and adds what those behind topics need: the topic, a queue, and its subscription.
    pub(super) fn with_topics_of_functions(mut self) -> Result<Contents, String> {
        for (name, function) in &self.functions.0 {
            let with_function_name = |why: String| format!("the function {name}: {why}");
            let Mapping { queue, timeout, .. } = function.mapping(name).map_err(with_function_name)?;
            let Some(topic) = &function.topic else {
                continue;
            };
            let visibility = timeout.unwrap_or(TOPIC_TIMEOUT).as_secs() + VISIBILITY_MARGIN;
            let function_queue =
                Queue { attributes: [("VisibilityTimeout".to_owned(), visibility.into())].into(), ..Queue::default() };
            let subscriber =
                Subscriber { raw: None, filter: function.filter.clone(), attributes: function.attributes.clone() };
            if self.queues.insert(queue.clone(), function_queue).is_some() {
                return Err(with_function_name(format!(
                    "it needs the queue {queue} for itself: rename the function or that queue"
                )));
            }
            let subscribers = &mut self.topics.entry(topic.clone()).or_default().subscribers;
            subscribers.insert(queue, subscriber);
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(keys: &str) -> Result<Contents, String> {
        let text = format!("queues.function-taken = {{}}\n[functions]\n{keys}");
        let text = text.replace("URL", "url = 'http://localhost:3002/'");
        Contents::from_toml(&text).map_err(|mistake| mistake.what)
    }

    #[test]
    fn function_behind_a_topic_gets_a_subscribed_queue_that_outlasts_its_timeout() {
        let file = read("mail = { URL, topic = 'events', timeout = 90, filter = { kind = ['paid'] } }").unwrap();
        let queue = "function-mail";
        assert_eq!(file.queues[queue].attributes(queue)["VisibilityTimeout"], "120");
        let subscription = file.topics["events"].subscribers[queue].attributes();
        assert_eq!(subscription["FilterPolicy"], r#"{"kind":["paid"]}"#);
        let (_, mapping) = &file.functions.mappings()[0];
        assert_eq!((mapping.queue.as_str(), mapping.source), (queue, Source::Topic));
    }

    #[test]
    fn function_with_a_mistake_is_refused_by_its_name() {
        for (keys, why) in [
            ("f = { queue = 'q' }", "f: the key url is missing"),
            ("f = { url = 'localhost:3002', queue = 'q' }", "f: url: expected a URL"),
            ("f = { URL }", "f: it needs either"),
            ("f = { URL, queue = 'q', topic = 't' }", "f: it needs either"),
            ("f = { URL, queue = 'q', filter = {} }", "f: filter and attributes"),
            ("f = { URL, queue = 'q.fifo', window = 1 }", "f: a FIFO queue allows"),
            ("f = { URL, topic = 't.fifo' }", "f: a FIFO topic"),
            ("f = { URL, topic = 't', batch_size = 1 }", "f: a topic sends one"),
            ("'a b' = { URL, queue = 'q' }", "a b: a name has"),
            ("taken = { URL, topic = 't' }", "taken: it needs the queue function-taken"),
        ] {
            let error = read(keys).expect_err(keys);
            assert!(error.starts_with(&format!("the function {why}")), "{error}");
        }
    }
}
