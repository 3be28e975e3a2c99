//! The settings of one queue in a file of `ElasticMQ`, as attributes that SQS accepts.

use std::collections::BTreeMap;

use zonemq_sqs::shared::has_reserved_prefix;

use super::is_queue_name;
use crate::setup::queue_file::contents::{DeadLetters, Queue, is_fifo};
use crate::setup::queue_file::hocon::{Content, Location, Note, Object, Value};

/// The names of a setting: up to version 1 of `ElasticMQ`, and since version 2. If a file has both, the first is used.
type Keys = [&'static str; 2];

/// A numeric setting, with its range in SQS.
struct Amount {
    keys: Keys,
    attribute: &'static str,
    unit: Unit,
    min: u32,
    max: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Unit {
    Seconds,
    Bytes,
    Receives,
}

const AMOUNTS: [Amount; 5] = [
    Amount {
        keys: ["defaultVisibilityTimeout", "default-visibility-timeout"],
        attribute: "VisibilityTimeout",
        unit: Unit::Seconds,
        min: 0,
        max: 43_200,
    },
    Amount { keys: ["delay", "delay"], attribute: "DelaySeconds", unit: Unit::Seconds, min: 0, max: 900 },
    Amount {
        keys: ["receiveMessageWait", "receive-message-wait"],
        attribute: "ReceiveMessageWaitTimeSeconds",
        unit: Unit::Seconds,
        min: 0,
        max: 20,
    },
    Amount {
        keys: ["message-retention-period", "message-retention-period"],
        attribute: "MessageRetentionPeriod",
        unit: Unit::Seconds,
        min: 60,
        max: 1_209_600,
    },
    Amount {
        keys: ["maximum-message-size", "maximum-message-size"],
        attribute: "MaximumMessageSize",
        unit: Unit::Bytes,
        min: 1_024,
        max: 1_048_576,
    },
];
const RECEIVES: Amount = Amount {
    keys: ["maxReceiveCount", "max-receive-count"],
    attribute: "maxReceiveCount",
    unit: Unit::Receives,
    min: 1,
    max: 1_000,
};
const DEAD_LETTERS: Keys = ["deadLettersQueue", "dead-letters-queue"];
const DEDUPLICATION: Keys = ["contentBasedDeduplication", "content-based-deduplication"];
const FORWARDS: [(Keys, &str); 2] = [
    (["copyTo", "copy-to"], "SQS cannot copy messages: use a topic with several subscribers"),
    (["moveTo", "move-to"], "SQS cannot redirect messages: send them to that queue"),
];
/// Words in keys that `ElasticMQ` does not know, with the setting that is probably meant.
const SUGGESTIONS: [(&str, &str); 9] = [
    ("visibility", "defaultVisibilityTimeout"),
    ("delay", "delay"),
    ("wait", "receiveMessageWait"),
    ("dead", "deadLettersQueue"),
    ("redrive", "deadLettersQueue"),
    ("receivecount", "maxReceiveCount in deadLettersQueue"),
    ("dedup", "contentBasedDeduplication"),
    ("retention", "message-retention-period"),
    ("size", "maximum-message-size"),
];
const MAX_TAGS: usize = 50;
const MAX_TAG_KEY_CHARS: usize = 128;
const MAX_TAG_VALUE_CHARS: usize = 256;

/// A queue or a template, as the file defines it.
pub(super) struct Definition {
    /// The words with which its warnings and errors begin.
    subject: String,
    location: Location,
    queue: Queue,
    /// The lines of these settings, if they are on.
    fifo: Option<Location>,
    deduplication: Option<Location>,
    dead_letters: Option<Location>,
}

/// Removes a setting, and returns it with the name under which it was found.
pub(super) fn take(
    settings: &mut Object,
    [first, second]: Keys,
    warnings: &mut Vec<Note>,
) -> Option<(&'static str, Value)> {
    match (settings.remove(first), settings.remove(second)) {
        (Some(value), overridden) => {
            let what = format!("{second} is ignored, because {first} is set as well");
            warnings.extend(overridden.map(|overridden| overridden.location.note(what)));
            Some((first, value))
        }
        (None, value) => Some((second, value?)),
    }
}

/// Fails if a queue or a template copies or moves its messages to another queue, where they would never arrive.
pub(super) fn refuse_forwards(subject: &str, value: &Value) -> Result<(), Note> {
    let settings = value.object(subject).unwrap_or_default();
    let forwards = FORWARDS.iter().flat_map(|(keys, why)| keys.map(|it| (it, why)));
    for (key, why) in forwards {
        if let Some(value) = settings.get(key)
            && let target = value.text(key)?
            && !target.is_empty()
        {
            let what = format!("{subject}: {key} = \"{target}\" cannot be obeyed, because {why}");
            return Err(value.location.note(what));
        }
    }
    Ok(())
}

impl Definition {
    pub(super) fn read(subject: &str, value: &Value, warnings: &mut Vec<Note>) -> Result<Definition, Note> {
        let mut settings = value.object(subject)?;
        // Version 1 does not know the keys with hyphens, and so starts with any value in them.
        settings.retain(|key, setting| {
            let single_setting = Object::from([(key.clone(), setting.clone())]);
            let read = || Definition::of(subject, &value.location, single_setting, &mut Vec::new());
            let Some(Err(mistake)) = key.contains('-').then(read) else {
                return true;
            };
            warnings.push(mistake.ignoring(key));
            false
        });
        Definition::of(subject, &value.location, settings, warnings)
    }

    fn of(
        subject: &str,
        location: &Location,
        mut settings: Object,
        warnings: &mut Vec<Note>,
    ) -> Result<Definition, Note> {
        let mut definition = Definition {
            subject: subject.to_owned(),
            location: location.clone(),
            queue: Queue::default(),
            fifo: None,
            deduplication: None,
            dead_letters: None,
        };
        definition.read_type(&mut settings, warnings)?;
        for amount in &AMOUNTS {
            if let Some(number) = definition.amount(amount, &mut settings, warnings)? {
                let attributes = &mut definition.queue.attributes;
                attributes.insert(amount.attribute.to_owned(), number.into());
            }
        }
        if let Some((key, value)) = take(&mut settings, DEAD_LETTERS, warnings) {
            definition.read_dead_letters(key, &value, warnings)?;
        }
        settings.retain(|key, _| !FORWARDS.iter().any(|(keys, _)| keys.contains(&key.as_str())));
        if let Some(tags) = settings.remove("tags") {
            definition.read_tags(&tags, warnings)?;
        }
        definition.warn_of_unknown("", &settings, warnings);
        Ok(definition)
    }

    pub(super) fn note(&self, what: &str) -> Note {
        self.note_at(&self.location, what)
    }

    fn note_at(&self, location: &Location, what: &str) -> Note {
        location.note(format!("{}: {what}", self.subject))
    }

    fn read_type(&mut self, settings: &mut Object, warnings: &mut Vec<Note>) -> Result<(), Note> {
        if let Some(fifo) = settings.remove("fifo") {
            if let Content::Object(_) = fifo.content {
                let what = "a name with a dot needs quotes, as in \"orders.fifo\" { fifo = true }";
                return Err(self.note_at(&fifo.location, what));
            }
            self.fifo = fifo.boolean("fifo")?.then_some(fifo.location);
        }
        if let Some((key, value)) = take(settings, DEDUPLICATION, warnings) {
            self.deduplication = value.boolean(key)?.then_some(value.location);
        }
        Ok(())
    }

    /// Takes a number from the settings, and moves it to the nearest whole number that SQS accepts.
    fn amount(&self, amount: &Amount, settings: &mut Object, warnings: &mut Vec<Note>) -> Result<Option<u32>, Note> {
        let Some((key, value)) = take(settings, amount.keys, warnings) else {
            return Ok(None);
        };
        let (wanted, unit) = match amount.unit {
            Unit::Seconds => (value.seconds(key)?, " seconds"),
            Unit::Bytes => (value.bytes(key)?, " bytes"),
            Unit::Receives => (value.number(key)?, ""),
        };
        let Amount { min, max, .. } = *amount;
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "it is within the range, and ElasticMQ cuts off fractions as well"
        )]
        let used = wanted.clamp(min.into(), max.into()) as u32;
        let written = value.text(key)?;
        let why = if !(f64::from(min)..=f64::from(max)).contains(&wanted) {
            format!("SQS allows {min} to {max}{unit}")
        } else if wanted <= f64::from(used) {
            return Ok(Some(used));
        } else if amount.unit == Unit::Seconds && !written.ends_with(char::is_alphabetic) {
            "a number without a unit is in milliseconds".to_owned()
        } else {
            "fractions are cut off".to_owned()
        };
        let what = format!("{key} = {written} becomes {used}{unit}, because {why}");
        warnings.push(self.note_at(&value.location, &what));
        Ok(Some(used))
    }

    fn read_dead_letters(&mut self, key: &str, value: &Value, warnings: &mut Vec<Note>) -> Result<(), Note> {
        let mut settings = value.object(key)?;
        let after = self.amount(&RECEIVES, &mut settings, warnings)?;
        let (Some(name), Some(after)) = (settings.remove("name"), after) else {
            let what = format!("{key} needs both name and maxReceiveCount");
            return Err(self.note_at(&value.location, &what));
        };
        let queue = name.text("name")?.to_owned();
        self.queue.dead_letters = Some(DeadLetters { queue, after });
        self.dead_letters = Some(name.location);
        self.warn_of_unknown(&format!("{key}."), &settings, warnings);
        Ok(())
    }

    fn read_tags(&mut self, tags: &Value, warnings: &mut Vec<Note>) -> Result<(), Note> {
        let fits = |text: &str, max_chars: usize| {
            let is_allowed = |it: char| it.is_alphanumeric() || it.is_whitespace() || "_.:/=+-@".contains(it);
            let is_short = text.chars().count() <= max_chars;
            is_short && !has_reserved_prefix(text) && text.chars().all(is_allowed)
        };
        for (key, value) in tags.object("tags")? {
            if let Content::Object(_) = value.content {
                let what = format!("the tag {key} must be a text: a key with a dot needs quotes");
                return Err(self.note_at(&value.location, &what));
            }
            let text = value.text(&format!("the tag {key}"))?;
            let why = if self.queue.tags.len() == MAX_TAGS {
                format!("SQS allows {MAX_TAGS} tags")
            } else if key.is_empty() || !fits(&key, MAX_TAG_KEY_CHARS) || !fits(text, MAX_TAG_VALUE_CHARS) {
                format!(
                    "SQS allows only letters, digits, spaces and _.:/=+-@, {MAX_TAG_KEY_CHARS} of them in a key and \
                     {MAX_TAG_VALUE_CHARS} in a value, and no prefix aws:"
                )
            } else {
                self.queue.tags.insert(key, text.to_owned());
                continue;
            };
            let what = format!("the tag {key} is left out, because {why}");
            warnings.push(self.note_at(&value.location, &what));
        }
        Ok(())
    }

    fn warn_of_unknown(&self, prefix: &str, settings: &Object, warnings: &mut Vec<Note>) {
        for (key, value) in settings {
            let plain = key.to_lowercase().replace(['-', '_'], "");
            let suggestion = SUGGESTIONS.iter().find(|(word, _)| plain.contains(word));
            let advice = match (suggestion, &value.content) {
                _ if !prefix.is_empty() => String::new(),
                (Some((_, suggestion)), _) => format!(": the setting is {suggestion}"),
                (None, Content::Object(_)) => {
                    ": if it is a queue or a part of a name, check the braces and quotes".to_owned()
                }
                (None, _) => String::new(),
            };
            let what = format!("{prefix}{key} is ignored, as in ElasticMQ{advice}");
            warnings.push(self.note_at(&value.location, &what));
        }
    }

    /// `ElasticMQ` adds the suffix to the name of a FIFO queue.
    pub(super) fn full_name(&self, written: &str) -> String {
        if self.fifo.is_some() && !is_fifo(written) { format!("{written}.fifo") } else { written.to_owned() }
    }

    /// Gives the dead-letter queue its full name. A template has no `own_name`.
    pub(super) fn connect_dead_letters(
        &mut self,
        own_name: Option<&str>,
        full_names: &BTreeMap<String, String>,
        warnings: &mut Vec<Note>,
    ) -> Result<(), Note> {
        let (Some(dead_letters), Some(location)) = (self.queue.dead_letters.take(), &self.dead_letters) else {
            return Ok(());
        };
        let target = full_names.get(&dead_letters.queue).unwrap_or(&dead_letters.queue);
        if !is_queue_name(target) {
            let what = format!("the dead-letter queue \"{target}\" cannot be used, because SQS allows no such name");
            return Err(self.note_at(location, &what));
        }
        if own_name.is_some_and(|name| is_fifo(name) != is_fifo(target)) {
            let what = format!(
                "AWS would refuse the dead-letter queue \"{target}\", because only one of the two is a FIFO queue. It \
                 works here as in ElasticMQ"
            );
            warnings.push(self.note_at(location, &what));
        }
        self.queue.dead_letters = Some(DeadLetters { queue: target.clone(), after: dead_letters.after });
        Ok(())
    }

    pub(super) fn into_queue(self, name: &str, warnings: &mut Vec<Note>) -> Queue {
        if is_fifo(name) && self.fifo.is_none() {
            warnings.push(self.note("it is a FIFO queue because of its name: add fifo = true"));
        }
        if let Some(location) = &self.deduplication
            && !is_fifo(name)
        {
            let what = "contentBasedDeduplication is ignored, because only FIFO queues have it";
            warnings.push(self.note_at(location, what));
        }
        self.finished()
    }

    pub(super) fn into_template(self, warnings: &mut Vec<Note>) -> Queue {
        if let Some(location) = &self.fifo {
            let what = "fifo is ignored, because only a name that ends in .fifo makes a FIFO queue";
            warnings.push(self.note_at(location, what));
        }
        self.finished()
    }

    fn finished(mut self) -> Queue {
        self.queue.deduplicates_if_fifo = self.deduplication.is_some();
        self.queue
    }
}
