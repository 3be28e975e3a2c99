//! Tests of the syntax, errors and limits of HOCON.

mod properties;

use std::assert_matches;
use std::fmt::Write;
use std::io::{self, ErrorKind};
use std::path::Path;

use serde_json::json;

use super::*;

const FILES: [(&str, &str); 6] = [
    ("etc/more.conf", "b = 2"),
    ("etc/sub/first.conf", "include \"second.conf\""),
    ("etc/sub/second.conf", "c = 3, d = ${c}"),
    ("etc/broken.conf", "\n\nb {"),
    ("etc/loop.conf", "include \"loop.conf\""),
    ("here.json", "{\"e\": 5}"),
];

/// The value of the key `a` in `etc/main.conf`, and the warnings.
fn read(text: &str) -> Result<(Option<Value>, Vec<String>), String> {
    let read = |path: &Path| {
        let file = FILES.iter().find(|(name, _)| Path::new(name) == path);
        let text = file.map(|(_, text)| (*text).to_owned());
        text.ok_or(io::Error::from(ErrorKind::NotFound))
    };
    let surroundings = IncludeContext { read: &read, variable: &|name| (name == "TRIES").then(|| "7".to_owned()) };
    let parsed = Document::parse(Path::new("etc/main.conf"), text, surroundings);
    let (mut document, warnings) = parsed.map_err(|note| note.to_string())?;
    let value = document.get("a").map_err(|note| note.to_string())?;
    Ok((value, warnings.iter().map(Note::to_string).collect()))
}

fn as_json(value: &Value) -> serde_json::Value {
    match &value.content {
        Content::Text(text) => text.as_str().into(),
        Content::List(items) => items.iter().map(as_json).collect(),
        Content::Object(fields) => {
            let field = |(key, value): (&String, &Value)| (key.clone(), as_json(value));
            fields.iter().map(field).collect()
        }
    }
}

fn assert_values(cases: &[(&str, serde_json::Value)]) {
    for (text, expected) in cases {
        let (value, warnings) = read(text).expect(text);
        let value = value.as_ref().map_or_default(as_json);
        assert_eq!((&value, warnings), (expected, vec![]), "{text}");
    }
}

fn assert_refused(text: &str, expected: &str) {
    let refused = read(text).expect_err(expected);
    assert!(refused.contains(expected), "{refused}");
}

#[test]
fn every_hocon_syntax_for_keys_and_values_is_parsed() {
    assert_values(&[
        ("a = 10  seconds // why", json!("10  seconds")),
        ("{ \"a\" : \"x\\u0041\\\"#\", }", json!("xA\"#")),
        ("a = \"\"\"x\n\"y\"\"\"\"", json!("x\n\"y\"")),
        ("a = 000000000012", json!("000000000012")),
        ("a = 1e+3", json!("1e+3")),
        ("a\n{\n b\n = /x/y\n , c: 2 }", json!({"b": "/x/y", "c": "2"})),
        ("a.\"b.c\".d = 1", json!({"b.c": {"d": "1"}})),
        ("a = [1\n2, [3],] [4]", json!(["1", "2", ["3"], "4"])),
        ("\u{feff}# x\ra {\r# y\rb\u{a0}= 1\r}", json!({"b": "1"})),
        ("a { include = 1 }", json!({"include": "1"})),
    ]);
}

#[test]
fn later_values_replace_earlier_ones_and_objects_are_merged() {
    assert_values(&[
        ("a = 1\na = 2", json!("2")),
        ("a.b.c = 1\na { b.d = 2 }", json!({"b": {"c": "1", "d": "2"}})),
        ("a { b = 1 }\na = 5\na { c = 2 }", json!({"c": "2"})),
        ("a { b = 1, c = 2 } { b = null }", json!({"c": "2"})),
        ("a += 1\na += 2", json!(["1", "2"])),
    ]);
}

#[test]
fn substitutions_use_the_file_and_then_the_environment() {
    assert_values(&[
        ("a = ${b.c} s\nb.c = 1\nb.c = 2", json!("2 s")),
        ("a = x${TRIES}\"-y\"", json!("x7-y")),
        ("a = ${TRIES}\nTRIES = 1", json!("1")),
        ("a = 1\na = ${?TRIES}", json!("7")),
        ("a = 1\na = ${?UNSET}", json!("1")),
        ("a = ${?UNSET}", json!(null)),
        ("a = \"${TRIES}\"", json!("${TRIES}")),
        ("a = 1\na = ${a}2\na = ${a}3", json!("123")),
        ("b { x = 1, y = 1 }\na = ${b} { y = 2 }", json!({"x": "1", "y": "2"})),
        ("a { b { x = 1 }, c = ${a.b} }", json!({"b": {"x": "1"}, "c": {"x": "1"}})),
        ("a = 1\nunused = ${user.home}", json!("1")),
    ]);
}

#[test]
fn includes_are_found_beside_the_including_file_and_in_the_working_directory() {
    for form in [
        "\"more.conf\"",
        "\"more\"",
        "file(\"more.conf\")",
        "classpath(\"more.conf\")",
        "required( file(\"etc/more.conf\") )",
    ] {
        assert_values(&[(&format!("a {{ include {form} }}"), json!({"b": "2"}))]);
    }
    assert_values(&[
        ("a { include \"sub/first\" }", json!({"c": "3", "d": "3"})),
        ("a { include \"here.json\" }", json!({"e": "5"})),
        ("include required(classpath(\"application.conf\"))", json!(null)),
    ]);
}

#[test]
fn skipped_hocon_input_causes_a_warning() {
    for (text, expected) in [
        ("include \"absent.conf\"", "there is no file etc/absent.conf"),
        ("include url(\"http://127.0.0.1:1/\")", "does not fetch URLs"),
        ("include \"https://127.0.0.1:1/\"", "does not fetch URLs"),
        ("include \"x.properties\"", "does not read properties"),
        ("a {};", "`;` is ignored"),
        ("a {} more", "`more` after the closing bracket is ignored"),
        ("b {} a {}", "`a` is read as a setting of its own"),
    ] {
        let (_, warnings) = read(text).expect(text);
        assert_matches!(&warnings[..], [only] if only.contains(expected),
            "{warnings:?}"
        );
    }
}

#[test]
fn hocon_error_names_file_line_and_cause() {
    for (text, expected) in [
        ("\na {\n b {}\n", "main.conf, line 2: this { is never closed"),
        ("a {\n}\n}\nb {}", "line 3: this } closes nothing"),
        ("a = [1,\n2", "line 1: this [ is never closed"),
        ("\r\na = \"x\r\nb = \"y\"", "line 2: a quote is not closed"),
        ("a = \"C:\\queues\"", "write a backslash as"),
        ("a = http://x", "found `:`: a text with this character needs"),
        ("a { b = 1 c = 2 }", "separate two settings with a comma"),
        ("a { b = 1,, }", "expected a key, but found `,`"),
        ("a {\n orders\n}", "line 2: `orders` has no value"),
        ("a..b = 1", "a dot in a key"),
        ("a =", "expected a value"),
        ("\na = ${UNSET}", "line 2: ${UNSET} has no value"),
        ("a = ${UNSET:-3}", "no default value"),
        ("a = ${b}\nb = ${a}", "${a} has no value"),
        ("a = x { b = 1 }", "cannot join"),
        ("include more.conf", "double quotes"),
        ("include required(\"absent.conf\")", "there is no file"),
        ("include \"broken.conf\"", "etc/broken.conf, line 3: "),
        ("include \"loop.conf\"", "etc/loop.conf includes itself"),
    ] {
        assert_refused(text, expected);
    }
}

#[test]
fn nesting_and_expansion_are_limited() {
    for level in ["a{", "a.", "a=[{"] {
        assert_refused(&level.repeat(100_000), "more than 64 levels");
    }
    assert_refused("a { b = ${a} }", "contains itself");
    assert_refused(&"a += 1\n".repeat(1_000), "too many substitutions");
    assert_refused(&"a = 1\n".repeat(500_001), "at most 500000 values");
    assert_refused(&"include \"more\"\n".repeat(1_001), "at most 1000 files");
    let mut doubled = format!("a = ${{k40}}\nk0 = {}\n", "x".repeat(1_000));
    for level in 1..=40 {
        let below = level - 1;
        writeln!(doubled, "k{level} = ${{k{below}}}${{k{below}}}").expect("a string");
    }
    assert_refused(&doubled, "expand to more than 256 MiB");
}
