//! Reads the configuration file of `ElasticMQ`. Whatever SQS cannot do is left out or adjusted, with a warning.
//! If that would change where messages go, it is an error.

mod queue;
mod server;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;

use self::queue::{Definition, take};
use super::contents::{Contents, ElasticMq, Queue};
use super::hocon::{Content, Document, IncludeContext, Note, Object, Value};
use crate::options;

const QUEUES: &str = "queues";
const AWS: &str = "aws";
const AUTO_CREATE: &str = "auto-create-queues";
const MAX_NAME_BYTES: usize = 80;
/// Defaults of `ElasticMQ` that a queue can use in a substitution.
const DEFAULTS: [(&str, &str); 3] =
    [("aws.region", "elasticmq"), ("aws.accountId", "000000000000"), ("aws.account-id", "000000000000")];

/// Reads the text of such a file.
pub(super) fn read(file: &Path, text: &str, context: IncludeContext<'_>) -> Result<Contents, Note> {
    let with_defaults = |name: &str| {
        let default = DEFAULTS.iter().find(|(key, _)| *key == name);
        let default = default.map(|(_, value)| (*value).to_owned());
        default.or_else(|| (context.variable)(name))
    };
    let context = IncludeContext { read: context.read, variable: &with_defaults };
    let (mut document, mut warnings) = Document::parse(file, text, context)?;
    let mut definitions = Vec::new();
    for (name, value) in entries(document.get(QUEUES)?)? {
        let subject = format!("the queue {name}");
        queue::refuse_forwards(&subject, &value)?;
        definitions.push((name, Definition::read(&subject, &value, &mut warnings)?));
    }
    let mut template = section(&mut document, AUTO_CREATE, template, &mut warnings);
    if template.is_some()
        && let Some(value) = document.get(AUTO_CREATE)?
        && let Some(value) = value.object(AUTO_CREATE)?.get("template")
    {
        queue::refuse_forwards("the template", value)?;
    }
    let mut elasticmq = section(&mut document, AWS, region_and_account, &mut warnings);
    elasticmq.storage = server::storage(&mut document).map(|it| it.to_string());
    server::warn_of_unused(&mut document, &[QUEUES, AWS, AUTO_CREATE], &mut warnings);

    let full_names: BTreeMap<String, String> =
        definitions.iter().map(|(name, definition)| (name.clone(), definition.full_name(name))).collect();
    let mut queues = BTreeMap::new();
    for (written, mut definition) in definitions {
        let name = definition.full_name(&written);
        if let Some(why) = reason_to_skip(&name, &definition, &queues)? {
            warnings.push(definition.note(&format!("it is not created, because {why}")));
            continue;
        }
        definition.connect_dead_letters(Some(&name), &full_names, &mut warnings)?;
        queues.insert(name.clone(), definition.into_queue(&name, &mut warnings));
    }
    if let Some(template) = &mut template {
        template.connect_dead_letters(None, &full_names, &mut warnings)?;
    }
    elasticmq.auto_create = template.map(|template| template.into_template(&mut warnings));
    warnings.sort();
    Ok(Contents {
        queues,
        elasticmq: Some(elasticmq),
        warnings: warnings.iter().map(Note::to_string).collect(),
        ..Contents::default()
    })
}

/// The names of the queues with their settings. A list can hold names, or sections with a `name`.
fn entries(queues: Option<Value>) -> Result<Vec<(String, Value)>, Note> {
    let Some(queues) = queues else {
        return Ok(Vec::new());
    };
    let Content::List(items) = &queues.content else {
        return Ok(queues.object(QUEUES)?.into_iter().collect());
    };
    let entry = |item: &Value| {
        let location = item.location.clone();
        let (name, settings) = if let Content::Text(name) = &item.content {
            (name.clone(), Object::new())
        } else {
            let mut settings = item.object("a queue")?;
            let name = settings.remove("name");
            let name = name.ok_or_else(|| location.note("a queue in a list needs a name"))?;
            (name.text("name")?.to_owned(), settings)
        };
        let content = Content::Object(settings);
        Ok((name, Value { location, content }))
    };
    items.iter().map(entry).collect()
}

/// Why a queue that some version of `ElasticMQ` creates cannot be created here. Fails for a name that none accepts.
fn reason_to_skip(
    name: &str,
    definition: &Definition,
    queues: &BTreeMap<String, Queue>,
) -> Result<Option<String>, Note> {
    if name.is_empty() || !name.bytes().all(|it| it == b'.' || is_name_byte(it)) {
        let what = "a name can only have letters, digits, hyphens and underscores";
        return Err(definition.note(what));
    }
    Ok(if !is_queue_name(name) {
        Some(format!("SQS allows at most {MAX_NAME_BYTES} characters in a name, and a dot only in .fifo: rename it"))
    } else if queues.contains_key(name) {
        Some(format!("the file defines {name} twice"))
    } else {
        None
    })
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_'
}

fn is_queue_name(name: &str) -> bool {
    let stem = name.trim_suffix(".fifo");
    !stem.is_empty() && stem.bytes().all(is_name_byte) && name.len() <= MAX_NAME_BYTES
}

/// Reads a section that older versions of `ElasticMQ` do not know. Those versions start despite a mistake in the
/// section, so a mistake is only a warning.
fn section<T: Default>(
    document: &mut Document<'_>,
    key: &str,
    read: fn(&Value, &mut Vec<Note>) -> Result<T, Note>,
    warnings: &mut Vec<Note>,
) -> T {
    let Some(value) = document.get(key).transpose() else {
        return T::default();
    };
    let found = value.and_then(|value| read(&value, warnings));
    found.unwrap_or_else(|mistake| {
        warnings.push(mistake.ignoring(key));
        T::default()
    })
}

/// The template of `auto-create-queues`, if that is enabled.
fn template(section: &Value, warnings: &mut Vec<Note>) -> Result<Option<Definition>, Note> {
    let mut settings = section.object(AUTO_CREATE)?;
    let enabled = settings.remove("enabled");
    let template = settings.remove("template");
    server::warn_of_unknown(AUTO_CREATE, &settings, warnings);
    let Some(enabled) = enabled else {
        let what = "auto-create-queues has no effect without enabled = true";
        warnings.push(section.location.note(what));
        return Ok(None);
    };
    if !enabled.boolean("auto-create-queues.enabled")? {
        return Ok(None);
    }
    let template =
        template.unwrap_or(Value { location: section.location.clone(), content: Content::Object(Object::new()) });
    let subject = format!("the template of {AUTO_CREATE}");
    Definition::read(&subject, &template, warnings).map(Some)
}

fn region_and_account(section: &Value, warnings: &mut Vec<Note>) -> Result<ElasticMq, Note> {
    let mut aws = section.object(AWS)?;
    let mut found = ElasticMq::default();
    if let Some(value) = aws.remove("region") {
        let region = value.text("aws.region")?;
        if !region.is_empty() && region.bytes().all(is_name_byte) {
            found.region = Some(region.to_owned());
        } else {
            let what = format!("aws.region is ignored, because \"{region}\" cannot be in an ARN");
            warnings.push(value.location.note(what));
        }
    }
    if let Some((key, value)) = take(&mut aws, ["accountId", "account-id"], warnings) {
        let account = value.text(key)?;
        match options::account(account) {
            Ok(account) => found.account = Some(account),
            Err(why) => {
                let what = format!("aws.{key} = \"{account}\" is ignored, because {why}");
                warnings.push(value.location.note(what));
            }
        }
    }
    server::warn_of_unknown(AWS, &aws, warnings);
    Ok(found)
}
