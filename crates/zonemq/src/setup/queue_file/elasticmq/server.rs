//! Warns of the settings of `ElasticMQ`'s server that ask for something that zonemq does not do.

use crate::setup::queue_file::hocon::{Content, Document, Note, Object, Value};

/// A setting of that server.
struct Setting {
    key: &'static str,
    /// Values that describe what zonemq does anyway.
    harmless: &'static [&'static str],
    /// The text that says what zonemq does instead.
    instead: &'static str,
}

const fn setting(key: &'static str, harmless: &'static [&'static str], instead: &'static str) -> Setting {
    Setting { key, harmless, instead }
}

const ON: &[&str] = &["true", "yes", "on"];
const OFF: &[&str] = &["false", "no", "off"];
const EITHER: &[&str] = &["true", "yes", "on", "false", "no", "off"];
const THIS_MACHINE: &[&str] = &["*", "localhost", "127.0.0.1", "0.0.0.0"];
const QUEUE_URL_NOTE: &str = "queue URLs begin with the address in each request, or with --public-url";
const OWN_FILES: &str = "zonemq keeps queues and messages in files of its own";
/// The sections whose key `enabled` asks to keep queues or messages.
const STORAGES: [&str; 4] = ["messages-storage", "message-persistence", "queues-storage", "persisted-queues-storage"];

const SETTINGS: [Setting; 16] = [
    setting("generate-node-address", EITHER, QUEUE_URL_NOTE),
    setting("node-address.protocol", &["http"], QUEUE_URL_NOTE),
    setting("node-address.host", THIS_MACHINE, QUEUE_URL_NOTE),
    setting("node-address.port", &["9324"], QUEUE_URL_NOTE),
    setting("node-address.context-path", &["", "/"], QUEUE_URL_NOTE),
    setting("rest-sqs.enabled", ON, "SQS is always served"),
    setting("rest-sqs.bind-port", &["9324"], "--port sets the port"),
    setting("rest-sqs.bind-hostname", THIS_MACHINE, "--local or --listen decides who can connect"),
    setting("rest-sqs.sqs-limits", &["strict"], "the limits of SQS always apply"),
    setting("rest-stats.enabled", OFF, "the console is at /console on the port for SQS"),
    setting("queues-storage.enabled", EITHER, OWN_FILES),
    setting("persisted-queues-storage.enabled", EITHER, OWN_FILES),
    setting("messages-storage.enabled", EITHER, OWN_FILES),
    setting("message-persistence.enabled", EITHER, OWN_FILES),
    setting("storage.type", &["in-memory", "database"], OWN_FILES),
    setting("elasticmq.debug", OFF, "ZONEMQ_LOG sets the log level"),
];

/// The first setting that asks to keep queues or messages.
pub(super) fn storage(document: &mut Document<'_>) -> Option<Note> {
    let switches = STORAGES.map(|section| (section, "enabled", OFF));
    let mut all = switches.into_iter().chain([("storage", "type", &["in-memory"][..])]);
    all.find_map(|(section, key, off_values)| {
        let Ok(settings) = document.get(section) else {
            // A section that cannot be read may refer to a property of Java. Whether it is enabled is then unknown, and
            // no message may be lost.
            let (_, location) = document.keys().into_iter().find(|(name, _)| name == section)?;
            return Some(location.note(section));
        };
        let value = settings?.object(section).ok()?.remove(key)?;
        let text = value.text(key).ok()?;
        // A misspelled value counts as a request, so that no message is lost.
        let asks_for_storage = !off_values.iter().any(|it| it.eq_ignore_ascii_case(text));
        asks_for_storage.then(|| value.location.note(format!("{section}.{key} = {text}")))
    })
}

/// Adds a warning for each setting outside of the sections that are `used`.
pub(super) fn warn_of_unused(document: &mut Document<'_>, used: &[&str], warnings: &mut Vec<Note>) {
    let mut unknown = Vec::new();
    for (key, location) in document.keys() {
        if used.contains(&key.as_str()) {
            continue;
        }
        let is_known = |it: &Setting| it.key.split('.').next() == Some(key.as_str());
        if !SETTINGS.iter().any(is_known) {
            unknown.push((key, location));
            continue;
        }
        match document.get(&key) {
            Ok(Some(value)) => check(&key, &value, warnings),
            Ok(None) => {}
            // A value that cannot be read may refer to a default of ElasticMQ, or to a property of Java.
            Err(_) => warnings.push(location.note(format!("{key} is ignored"))),
        }
    }
    for (key, location) in unknown {
        if !document.is_substituted(&key) {
            warnings.push(location.note(match key.as_str() {
                "akka" | "pekko" => format!("{key} is ignored: it configures ElasticMQ's runtime"),
                _ => format!("{key} is ignored: queues belong in the section queues"),
            }));
        }
    }
}

fn check(key: &str, value: &Value, warnings: &mut Vec<Note>) {
    let known = |key: &str| SETTINGS.iter().find(|it| it.key == key);
    match (&value.content, known(key)) {
        (Content::Object(settings), _) if !key.contains('.') => {
            // The other settings of a feature only say how it works.
            let is_feature = key != "rest-sqs" && known(&format!("{key}.enabled")).is_some();
            if is_feature && !settings.contains_key("enabled") && !settings.is_empty() {
                warnings.push(value.location.note(format!("{key} is ignored")));
            }
            for (inner, value) in settings {
                let is_detail = is_feature && matches!(value.content, Content::Text(_));
                if !is_detail || inner == "enabled" {
                    check(&format!("{key}.{inner}"), value, warnings);
                }
            }
        }
        (Content::Text(text), Some(setting)) => {
            if !setting.harmless.iter().any(|it| it.eq_ignore_ascii_case(text)) {
                let what = format!("{key} = \"{text}\" is ignored: {}", setting.instead);
                warnings.push(value.location.note(what));
            }
        }
        _ => warnings.push(unknown(key, value)),
    }
}

/// Adds a warning for each of these settings of a section.
pub(super) fn warn_of_unknown(section: &str, settings: &Object, warnings: &mut Vec<Note>) {
    let note = |(key, value): (&String, &Value)| unknown(&format!("{section}.{key}"), value);
    warnings.extend(settings.iter().map(note));
}

fn unknown(key: &str, value: &Value) -> Note {
    value.location.note(format!("{key} is ignored"))
}
