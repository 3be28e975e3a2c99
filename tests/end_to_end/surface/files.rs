//! Lists the keys of configuration and scenario files, from the error for an unknown key, which names all known ones.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use zonemq_scenario::Kind;
use zonemq_tests::binary;

/// No file has this key or word.
const UNKNOWN: &str = "our-key";
/// The last key of each file, also in the order of the alphabet: it is refused after all others were accepted. So no file
/// is valid, and nothing is started.
const END: &str = "zz-end = 0";
/// Ways to put a key into another one: into a table, into each table of a list, and into tables with any names.
const NESTED: [(&str, &str, &str); 3] = [(".", "{ ", " }"), ("[].", "[{ ", " }]"), (".*.", "{ our-name = { ", " } }")];
/// The keys of a queue in a file for `ElasticMQ`. There, unknown keys are ignored, so each is tried with a value that it
/// cannot have.
const ELASTICMQ_KEYS: [&str; 10] = [
    "contentBasedDeduplication",
    "copyTo",
    "deadLettersQueue.maxReceiveCount",
    "deadLettersQueue.name",
    "defaultVisibilityTimeout",
    "delay",
    "fifo",
    "moveTo",
    "receiveMessageWait",
    "tags",
];

/// One line for each key, and for each word that is the value of a key.
pub(super) fn keys() -> BTreeSet<String> {
    let folder = tempfile::tempdir().expect("a folder");
    let mut lines = BTreeSet::new();
    let of_scenario = |text: &str| {
        let read = zonemq_scenario::parse("file.toml", &format!("{text}\n{END}"));
        read.expect_err("the end is refused").to_string()
    };
    describe("scenario: ", &of_scenario, &mut lines);
    // The error for an unknown kind of fault names only similar ones.
    for name in Kind::ALL.into_iter().flat_map(Kind::names) {
        let fault = format!("fault = [{{ kind = '{name}', target = 'n1', at = 1 }}]");
        if zonemq_scenario::parse("file.toml", &fault).is_ok() {
            lines.insert(format!("scenario: fault[].kind = {name}"));
        }
    }
    let of_queues = |text: &str| {
        let text = format!("{text}\n{END}");
        refusal_of_queues(folder.path(), "queues.toml", &text)
    };
    describe("queue file: ", &of_queues, &mut lines);
    for key in ELASTICMQ_KEYS {
        let letters = "deadLettersQueue { name = x, maxReceiveCount = 1 }";
        // The second queue is always refused, but only after all values of the first were read.
        let text = format!("queues {{ a {{ {letters}, {key} = [] }}, {UNKNOWN} = [] }}");
        let why = refusal_of_queues(folder.path(), "queues.conf", &text);
        if !why.contains(UNKNOWN) {
            lines.insert(format!("ElasticMQ: queues.*.{key}"));
        }
    }
    lines
}

/// Why `zonemq up --queues` refuses a file with this text.
fn refusal_of_queues(folder: &Path, file: &str, text: &str) -> String {
    let path = folder.join(file);
    fs::write(&path, text).expect("a file");
    let path = path.display();
    let data = folder.join("data");
    let words = format!("up --port 0 --queues {path} --data {}", data.display());
    let output = binary::run(&words.split(' ').collect::<Vec<_>>());
    assert!(!output.status.success(), "{text} is accepted");
    String::from_utf8(output.stderr).expect("text")
}

/// Adds the keys of a table. `at` is the beginning of their lines, and `refusal` tells why a file with this text in the
/// table is refused.
fn describe(at: &str, refusal: &dyn Fn(&str) -> String, lines: &mut BTreeSet<String>) {
    let unknown_key = format!("{UNKNOWN} = 0");
    for key in expected(&refusal(&unknown_key), "field") {
        lines.insert(format!("{at}{key}"));
        for value in [format!("'{UNKNOWN}'"), format!("['{UNKNOWN}']")] {
            let words = expected(&refusal(&format!("{key} = {value}")), "variant");
            lines.extend(words.iter().map(|word| format!("{at}{key} = {word}")));
        }
        for (sign, open, close) in NESTED {
            let inside = |text: &str| refusal(&format!("{key} = {open}{text}{close}"));
            if !expected(&inside(&unknown_key), "field").is_empty() {
                describe(&format!("{at}{key}{sign}"), &inside, lines);
                break;
            }
        }
    }
}

/// What an error expects instead of the unknown word: `` unknown field `our-key`, expected one of `a`, `b` ``.
fn expected(error: &str, kind: &str) -> Vec<String> {
    let actual = error.split_once(&format!("unknown {kind} `{UNKNOWN}`, expected "));
    let words = actual.map_or("", |(_, actual)| actual).split('`').skip(1).step_by(2);
    words.map(str::to_owned).collect()
}
