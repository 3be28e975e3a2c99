//! Tests of the conversion of `ElasticMQ` settings to SQS attributes.

use std::assert_matches;
use std::io::ErrorKind;

use super::*;

fn parsed(text: &str) -> Result<Contents, String> {
    let surroundings = IncludeContext {
        read: &|_| Err(ErrorKind::NotFound.into()),
        variable: &|name| (name == "TRIES").then(|| "7".to_owned()),
    };
    read(Path::new("e.conf"), text, surroundings).map_err(|note| note.to_string())
}

/// The only queue in a file with these settings, as its name and all that is set, and the warnings.
fn queue_with(settings: &str) -> (String, String) {
    let contents = parsed(&format!("queues.a {{ {settings} }}")).expect(settings);
    let (name, queue) = contents.queues.first_key_value().expect("a queue");
    let pairs = queue.attributes(name).into_iter().chain(queue.tags.clone());
    let mut words = vec![name.clone()];
    words.extend(pairs.map(|(key, value)| format!("{key}={value}")));
    let letters = queue.dead_letters.iter();
    words.extend(letters.map(|it| format!("{}*{}", it.queue, it.after)));
    (words.join(" "), contents.warnings.join("\n"))
}

#[test]
fn elasticmq_settings_become_sqs_attributes_in_every_spelling() {
    for (settings, expected) in [
        ("defaultVisibilityTimeout = 2 hours", "a VisibilityTimeout=7200"),
        ("default-visibility-timeout = 0.25d", "a VisibilityTimeout=21600"),
        ("delay = \"1.5 minutes\"", "a DelaySeconds=90"),
        ("delay = 5000", "a DelaySeconds=5"),
        ("delay = 3000000 micros", "a DelaySeconds=3"),
        ("delay = ${TRIES} seconds", "a DelaySeconds=7"),
        ("receive-message-wait = 1 second", "a ReceiveMessageWaitTimeSeconds=1"),
        ("message-retention-period = 1 day", "a MessageRetentionPeriod=86400"),
        ("maximum-message-size = 256K", "a MaximumMessageSize=262144"),
        ("fifo = \"true\"", "a.fifo FifoQueue=true"),
        ("fifo = yes, content-based-deduplication = on", "a.fifo ContentBasedDeduplication=true FifoQueue=true"),
        ("fifo = off, contentBasedDeduplication = no", "a"),
        ("tags { version = 1, \"a.b\" = true }", "a a.b=true version=1"),
        ("tags.in = ${aws.region}", "a in=elasticmq"),
        ("copyTo = \"\", moveTo = \"\", delay = null", "a"),
        ("deadLettersQueue { name = b, maxReceiveCount = \"3\" }", "a b*3"),
        ("dead-letters-queue { name = a, max-receive-count = ${TRIES} }", "a a*7"),
    ] {
        let expected = (expected.to_owned(), String::new());
        assert_eq!(queue_with(settings), expected, "{settings}");
    }
}

#[test]
fn elasticmq_settings_that_sqs_rejects_are_adjusted_with_a_warning() {
    for (settings, expected, warning) in [
        (
            "receiveMessageWait = 30 s",
            "a ReceiveMessageWaitTimeSeconds=20",
            "e.conf, line 1: the queue a: receiveMessageWait = 30 s becomes 20 seconds",
        ),
        ("delay = -1s", "a DelaySeconds=0", "SQS allows 0 to 900 seconds"),
        ("delay = 1500ms", "a DelaySeconds=1", "fractions are cut off"),
        ("delay = 30", "a DelaySeconds=0", "in milliseconds"),
        ("contentBasedDeduplication = true", "a", "only FIFO queues"),
        ("tags { a = \"x,y\", b = z }", "a b=z", "the tag a is left out"),
        ("tags { \"AWS:a\" = x }", "a", "the tag AWS:a is left out"),
        (
            "fifo = true, deadLettersQueue { name = b, maxReceiveCount = 1 }",
            "a.fifo FifoQueue=true b*1",
            "AWS would refuse",
        ),
        ("deadLettersQueue { name = b.fifo, maxReceiveCount = 1 }", "a b.fifo*1", "AWS would refuse"),
        ("visibilityTimeout = 5s", "a", "the setting is defaultVisibilityTimeout"),
        ("b {}", "a", "b is ignored"),
        ("maximum-message-size = big", "a", "is ignored: maximum-message-size must be"),
        (
            "receiveMessageWait = 1s, receive-message-wait = 2s",
            "a ReceiveMessageWaitTimeSeconds=1",
            "receive-message-wait is ignored",
        ),
        ("deadLettersQueue { name = b, maxReceiveCount = 0 }", "a b*1", "SQS allows 1 to 1000"),
    ] {
        let (queue, warnings) = queue_with(settings);
        assert_eq!(queue, expected, "{settings}");
        assert!(warnings.contains(warning), "{settings}: {warnings}");
        assert_eq!(warnings.lines().count(), 1, "{warnings}");
    }
}

#[test]
fn settings_that_would_send_messages_elsewhere_are_refused_with_their_line() {
    for (settings, why) in [
        ("copyTo = audit", "copyTo = \"audit\" cannot be obeyed"),
        ("move-to = b", "move-to = \"b\" cannot be obeyed"),
        ("deadLettersQueue { name = \"\", maxReceiveCount = 1 }", "no such name"),
    ] {
        let error = parsed(&format!("\nqueues.a {{ {settings} }}")).expect_err(settings);
        assert!(error.starts_with("e.conf, line 2: ") && error.contains(why), "{error}");
    }
    let template = "auto-create-queues { enabled = true, template.copyTo = audit }";
    assert!(parsed(template).is_err_and(|it| it.contains("cannot be obeyed")));
}

#[test]
fn enabled_storage_is_found_with_its_line_and_without_a_warning() {
    for (text, found) in [
        ("messages-storage { enabled = on, uri = x }", Some("messages-storage.enabled = on")),
        ("queues-storage.enabled = true", Some("queues-storage.enabled = true")),
        ("storage.type = database", Some("storage.type = database")),
        ("messages-storage.enabled = false", None),
    ] {
        let contents = parsed(text).expect(text);
        assert_eq!(contents.warnings, [""; 0]);
        let storage = contents.elasticmq.and_then(|it| it.storage);
        assert_eq!(storage, found.map(|it| format!("e.conf, line 1: {it}")));
    }
}

#[test]
fn dead_letter_queue_is_found_with_and_without_the_fifo_suffix() {
    for name in ["b", "\"b.fifo\""] {
        let letters = format!("deadLettersQueue {{ name = {name}, maxReceiveCount = 1 }}");
        let text = format!("queues {{ a {{ fifo = true, {letters} }}, b {{ fifo = true }} }}");
        let contents = parsed(&text).expect(name);
        let letters = contents.queues["a.fifo"].dead_letters.as_ref();
        assert_eq!(letters.expect(name).queue, "b.fifo");
    }
}

#[test]
fn elasticmq_queues_can_be_given_as_a_list() {
    let contents = parsed("queues = [a, { name = b, fifo = true }]").expect("a list");
    let names: Vec<&String> = contents.queues.keys().collect();
    assert_eq!(names, ["a", "b.fifo"]);
}

#[test]
fn elasticmq_region_account_and_queue_template_are_read() {
    let text = "aws { region = eu-west-1, accountId = 000000000012 }\n\
        auto-create-queues { enabled = true, template { delay = 1s, contentBasedDeduplication = true } }";
    let found = parsed(text).expect(text).elasticmq.expect("of ElasticMQ");
    assert_eq!(found.region.as_deref(), Some("eu-west-1"));
    assert_eq!(found.account.as_deref(), Some("000000000012"));
    let template = found.auto_create.expect("enabled");
    let keys = |name| template.attributes(name).into_keys().collect::<Vec<_>>();
    assert_eq!(keys("a"), ["DelaySeconds"]);
    let of_fifo = ["ContentBasedDeduplication", "DelaySeconds", "FifoQueue"];
    assert_eq!(keys("a.fifo"), of_fifo);
    let disabled = parsed("auto-create-queues.enabled = false").expect("a file");
    assert_eq!(disabled.elasticmq, Some(ElasticMq::default()));
}

#[test]
fn unsupported_elasticmq_server_settings_cause_a_warning() {
    let usual = "include classpath(\"application.conf\")\n\
        node-address { protocol = http, host = \"*\", port = 9324, context-path = \"\" }\n\
        rest-sqs { enabled = true, bind-hostname = \"0.0.0.0\", sqs-limits = strict }\n\
        messages-storage { enabled = false, uri = x }\n\
        common { delay = 1s }\n\
        queues.a = ${common}";
    assert_eq!(parsed(usual).expect(usual).warnings, [""; 0]);
    for (text, expected) in [
        ("node-address.context-path = sqs", "--public-url"),
        ("rest-sqs.bind-port = 4000", "--port"),
        ("rest-sqs.sqs-limits = relaxed", "limits of SQS"),
        ("rest-sqs { queues { a {} } }", "rest-sqs.queues is ignored"),
        ("rest-stats { enabled = true, bind-port = 9325 }", "/console"),
        ("queues-storage.path = ${user.home}", "queues-storage is ignored"),
        ("queue { a {} }", "queue is ignored"),
        ("auto-create-queues = true", "must be a section"),
        ("aws.region = ${UNSET}", "aws is ignored: ${UNSET} has no value"),
        ("aws.accountId = queue", "12 digits"),
        ("queues { \"a.b\" {} }", "a.b: it is not created"),
        ("queues { \"a.fifo\" {} }", "add fifo = true"),
        ("queues = [a, a]", "defines a twice"),
    ] {
        let warnings = parsed(text).expect(text).warnings;
        assert_matches!(&warnings[..], [only] if only.contains(expected),
            "{text}: {warnings:?}"
        );
    }
}

#[test]
fn invalid_value_is_rejected_with_its_line_and_a_suggested_fix() {
    for (queue, expected) in [
        ("a { delay = soon }", "delay must be a duration such as \"10 seconds\""),
        ("a { fifo = 1 }", "fifo must be true or false, not \"1\""),
        ("a.fifo { fifo = true }", "a name with a dot needs quotes"),
        ("a { tags { b.c = d } }", "a key with a dot needs quotes"),
        ("a { deadLettersQueue { name = b } }", "needs both name and maxReceiveCount"),
        ("a { deadLettersQueue = b }", "must be a section in braces"),
        ("a = 1", "the queue a must be a section in braces"),
        ("'a' {}", "a name can only have letters"),
    ] {
        let refused = parsed(&format!("queues {{\n{queue}\n}}")).expect_err(queue);
        assert!(refused.starts_with("e.conf, line 2: "), "{refused}");
        assert!(refused.contains(expected), "{refused}");
    }
}
