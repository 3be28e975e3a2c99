//! The queues, topics and init scripts that a server must have processed before it is ready.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use zonemq_queue::topics::endpoint::Scheme;
use zonemq_sqs::QueueNames;

/// Attributes or tags, with the names and the values of SQS and SNS.
pub type Attributes = BTreeMap<String, String>;

/// The setup of a server for tests or development. By default there is none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct Setup {
    /// Whether the node also accepts requests that AWS rejects, but ElasticMQ, LocalStack and moto accept.
    pub is_for_tests: bool,
    /// Whether the node belongs to a server for development or tests, which accepts settings that have no effect.
    #[serde(default)]
    pub is_for_development: bool,
    /// Whether the node runs in the image `zonemq-localstack`.
    #[serde(default)]
    pub replaces_localstack: bool,
    /// Whether the node logs requests for queues and topics that do not exist. Dropped messages are logged in either case,
    /// within a rate limit.
    #[serde(skip)]
    pub gives_hints: bool,
    /// The contents of the file of `--queues`.
    pub file: Option<Definitions>,
    /// The progress of the setup when the node starts. The program that started the node reports later progress.
    pub progress: SetupProgress,
}

/// The queues and topics of a file, in the default account and region.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Definitions {
    /// The queues by name, including all that are only referred to, such as dead-letter queues.
    pub queues: BTreeMap<String, QueueDefinition>,
    /// The topics by name.
    pub topics: BTreeMap<String, TopicDefinition>,
    /// Whether the file is a configuration of ElasticMQ, whose queues are found by name in any account and region.
    pub is_of_elasticmq: bool,
    /// The settings of a standard queue and of a FIFO queue that is created on demand, by the first request for it.
    pub templates: Option<(QueueDefinition, QueueDefinition)>,
}

/// A queue in a file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QueueDefinition {
    /// The attributes of the queue.
    pub attributes: Attributes,
    /// The tags of the queue.
    pub tags: Attributes,
    /// The name of the queue's dead-letter queue, and the maximum receive count.
    pub dead_letters: Option<(String, u32)>,
}

/// A topic in a file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TopicDefinition {
    /// The attributes of the topic.
    pub attributes: Attributes,
    /// The attributes of each subscription, by the name of the queue or the URL of the HTTP endpoint.
    pub subscribers: BTreeMap<String, Attributes>,
}

/// The progress of a setup.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SetupProgress {
    /// The current stage.
    pub stage: SetupStage,
    /// The init scripts in the order in which they run, by their file names.
    pub scripts: Vec<(String, ScriptState)>,
}

/// The stages of a setup, in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SetupStage {
    /// The file is being applied. The node is not healthy, and requests wait.
    File,
    /// Init scripts are running. Health checks and requests do not wait for them.
    Scripts,
    /// Nothing is left to do.
    #[default]
    Done,
}

/// The state of an init script, in the words of LocalStack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum ScriptState {
    /// The script has not started.
    Unknown,
    /// The script is running.
    Running,
    /// The script ended with exit code 0.
    Successful,
    /// The script failed.
    Error,
}

impl Setup {
    /// The names of the queues that are found by name alone, because a configuration file of ElasticMQ defines them.
    pub(crate) fn found_by_name(&self) -> QueueNames {
        match self.file.as_ref().filter(|file| file.is_of_elasticmq) {
            None => QueueNames::None,
            Some(file) if file.templates.is_some() => QueueNames::All,
            Some(file) => QueueNames::Only(Arc::new(file.queues.keys().cloned().collect())),
        }
    }
}

impl Definitions {
    /// The settings of a queue that is created on demand.
    pub(crate) fn template(&self, name: &str) -> Option<&QueueDefinition> {
        let (standard, fifo) = self.templates.as_ref()?;
        let template = if is_fifo(name) { fifo } else { standard };
        Some(self.queues.get(name).unwrap_or(template))
    }
}

/// Whether a subscriber in a file is the URL of an HTTP endpoint, and not the name of a queue.
pub fn is_http_endpoint(subscriber: &str) -> bool {
    Scheme::of(subscriber).is_some()
}

pub(crate) fn is_fifo(name: &str) -> bool {
    name.strip_suffix(".fifo").is_some()
}
