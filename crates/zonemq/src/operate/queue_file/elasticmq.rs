//! Reads the queues in the configuration file of `ElasticMQ`.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::contents::{Contents, DeadLetters, ElasticMq, Mistake, Queue};

/// The part of the file that is about queues. Everything else configures that server.
#[derive(Debug, Deserialize)]
struct Config {
    #[serde(default)]
    queues: BTreeMap<String, ConfiguredQueue>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ConfiguredQueue {
    default_visibility_timeout: Option<Value>,
    delay: Option<Value>,
    receive_message_wait: Option<Value>,
    dead_letters_queue: Option<ConfiguredDeadLetters>,
    #[serde(default)]
    fifo: bool,
    #[serde(default)]
    content_based_deduplication: bool,
    copy_to: Option<String>,
    move_to: Option<String>,
    #[serde(default)]
    tags: BTreeMap<String, String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ConfiguredDeadLetters {
    name: String,
    max_receive_count: u32,
}

/// Reads the queues of such a file.
pub(super) fn read(text: &str) -> Result<Contents, Mistake> {
    let mistake = |what: String| Mistake { line: None, what };
    // By way of JSON, because that library does not read optional values.
    let config: Value =
        hocon_rs::Config::parse_str(text, None).map_err(|error| mistake(error.to_string()))?;
    let config: Config =
        serde_json::from_value(config).map_err(|error| mistake(error.to_string()))?;
    let is_fifo = |name: &str| config.queues.get(name).is_some_and(|queue| queue.fifo);
    let full_name = |name: &str| match name.strip_suffix(".fifo") {
        None if is_fifo(name) => format!("{name}.fifo"),
        _ => name.to_owned(),
    };
    let mut queues = BTreeMap::new();
    for (name, queue) in &config.queues {
        if queue.copy_to.is_some() || queue.move_to.is_some() {
            return Err(mistake(format!(
                "the queue {name} has copyTo or moveTo, which SQS does not know: use a topic with several subscribers"
            )));
        }
        let mut attributes = BTreeMap::new();
        for (attribute, duration) in [
            ("VisibilityTimeout", &queue.default_visibility_timeout),
            ("DelaySeconds", &queue.delay),
            ("ReceiveMessageWaitTimeSeconds", &queue.receive_message_wait),
        ] {
            if let Some(duration) = duration {
                let seconds = seconds(duration).ok_or_else(|| {
                    mistake(format!(
                        "the queue {name}: {duration} is not a duration such as \"10 seconds\""
                    ))
                })?;
                attributes.insert(attribute.to_owned(), Value::from(seconds));
            }
        }
        if queue.content_based_deduplication {
            attributes.insert("ContentBasedDeduplication".to_owned(), Value::from(true));
        }
        let dead_letters = queue.dead_letters_queue.as_ref();
        let described = Queue {
            attributes,
            tags: queue.tags.clone(),
            dead_letters: dead_letters.map(|letters| DeadLetters {
                queue: full_name(&letters.name),
                after: letters.max_receive_count,
            }),
        };
        queues.insert(full_name(name), described);
    }
    Ok(Contents {
        queues,
        elasticmq: Some(ElasticMq::default()),
        ..Contents::default()
    })
}

/// Converts a duration such as `10 seconds`. A number without a unit is in milliseconds.
fn seconds(duration: &Value) -> Option<u64> {
    let text = match duration {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let text = text.trim();
    let unit_at = text
        .find(|letter: char| !letter.is_ascii_digit())
        .unwrap_or(text.len());
    let (number, unit) = text.split_at(unit_at);
    let number: u64 = number.parse().ok()?;
    match unit.trim() {
        "" | "ms" | "milli" | "millis" | "millisecond" | "milliseconds" => Some(number / 1000),
        "s" | "second" | "seconds" => Some(number),
        "m" | "minute" | "minutes" => number.checked_mul(60),
        "h" | "hour" | "hours" => number.checked_mul(3600),
        "d" | "day" | "days" => number.checked_mul(86_400),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queues_of_a_file_are_read_and_the_rest_is_skipped() {
        let text = r#"
            include classpath("application.conf")
            node-address { port = 9324 }
            rest-sqs.sqs-limits = strict // not for us
            queues {
              orders {
                defaultVisibilityTimeout = 10 seconds
                delay = 5s
                receiveMessageWait = 0 seconds
                deadLettersQueue { name = "failed", maxReceiveCount = 3 }
                tags { team = shop }
              }
              failed { }
              invoices { fifo = true, contentBasedDeduplication = true }
            }
        "#;
        let contents = read(text).expect("well formed");
        let names: Vec<&str> = contents.queues.keys().map(String::as_str).collect();
        assert_eq!(names, ["failed", "invoices.fifo", "orders"]);
        let orders = &contents.queues["orders"];
        let attributes = orders.attributes("orders");
        assert_eq!(attributes["VisibilityTimeout"], "10");
        assert_eq!(attributes["DelaySeconds"], "5");
        assert_eq!(orders.tags["team"], "shop");
        let letters = orders.dead_letters.as_ref().expect("it has one");
        assert_eq!((letters.queue.as_str(), letters.after), ("failed", 3));
        let invoices = contents.queues["invoices.fifo"].attributes("invoices.fifo");
        assert_eq!(invoices["ContentBasedDeduplication"], "true");
    }

    #[test]
    fn what_cannot_be_done_is_refused_with_advice() {
        let copied = read("queues { a { copyTo = b } }").expect_err("SQS has no copies");
        assert!(copied.what.contains("use a topic"), "{copied:?}");
        let wrong = read("queues { a { delay = soon } }").expect_err("no duration");
        assert!(wrong.what.contains("10 seconds"), "{wrong:?}");
    }
}
