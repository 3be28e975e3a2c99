//! Converts the contents of a queue file to the definitions that nodes apply.

use std::path::Path;

use zonemq_node::{Definitions, QueueDefinition, TopicDefinition};

use super::contents::{Queue, Topic};
use super::{Functions, QueueFile};

impl QueueFile {
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn functions(&self) -> &Functions {
        &self.contents.functions
    }

    pub(crate) fn storage(&self) -> Option<&str> {
        self.contents.elasticmq.as_ref()?.storage.as_deref()
    }

    /// The region and the account, if the file names them.
    pub(crate) fn region_and_account(&self) -> [Option<&String>; 2] {
        let settings = self.contents.elasticmq.as_ref();
        settings.map_or([None; 2], |it| [it.region.as_ref(), it.account.as_ref()])
    }

    pub(crate) fn definitions(&self) -> Definitions {
        let contents = &self.contents;
        let settings = contents.elasticmq.as_ref();
        let template = settings.and_then(|it| it.auto_create.as_ref());
        let queues = contents.queues.iter();
        let topics = contents.topics.iter();
        Definitions {
            queues: queues.map(|(name, it)| (name.clone(), queue(name, it))).collect(),
            topics: topics.map(|(name, it)| (name.clone(), topic(name, it))).collect(),
            is_of_elasticmq: settings.is_some(),
            templates: template.map(|it| (queue("standard", it), queue("any.fifo", it))),
        }
    }
}

fn queue(name: &str, queue: &Queue) -> QueueDefinition {
    let dead_letters = queue.dead_letters.as_ref();
    QueueDefinition {
        attributes: queue.attributes(name),
        tags: queue.tags.clone(),
        dead_letters: dead_letters.map(|it| (it.queue.clone(), it.after)),
    }
}

fn topic(name: &str, topic: &Topic) -> TopicDefinition {
    let subscribers = topic.subscribers.iter();
    TopicDefinition {
        attributes: topic.attributes(name),
        subscribers: subscribers.map(|(queue, it)| (queue.clone(), it.attributes())).collect(),
    }
}
