//! Property tests: every spelling of a value gives that value, and a damaged file gives a value or an error with a line.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::Value as Json;

use super::{as_json, read};

const TOKENS: [&str; 24] = [
    "a",
    "b",
    ".",
    "=",
    ":",
    "+=",
    "{",
    "}",
    "[",
    "]",
    ",",
    "\n",
    " ",
    "\"",
    "\"\"\"",
    "\\",
    "#",
    "ä",
    "null",
    "${a}",
    "${?a.b}",
    "${",
    "1e+",
    "include \"more.conf\"",
];

/// A value, and one of its spellings.
fn spelled() -> impl Strategy<Value = (Json, String)> {
    let text = prop_oneof![
        "[a-m0-9]{1,4}( {1,2}[a-m/-])?".prop_map(|it| (Json::from(&*it), it)),
        "(?s).{0,6}".prop_map(|it| (Json::from(&*it), Json::from(it).to_string())),
        "[a#{\\\\\n]{0,6}\"?".prop_map(|it| (Json::from(&*it), format!("\"\"\"{it}\"\"\""))),
        Just((Json::from("7"), "${TRIES}".to_owned())),
    ];
    text.prop_recursive(4, 24, 4, |inner| {
        let comma = || select(&[",", "\n", " ,\r\n", " # }\n", " // \"\n"][..]);
        let list = (prop::collection::vec(inner.clone(), 0..4), comma());
        let key = "[a-c. ä\"]{1,3}";
        let fields = prop::collection::btree_map(key, (inner, select(&["=", " : "][..])), 0..4);
        prop_oneof![
            list.prop_map(|(items, comma)| {
                let (values, texts): (Vec<_>, Vec<_>) = items.into_iter().unzip();
                (values.into(), format!("[{}]", texts.join(comma)))
            }),
            (fields, comma()).prop_map(|(fields, comma)| {
                let (mut object, mut texts) = (serde_json::Map::new(), Vec::new());
                for (key, ((value, text), sign)) in fields {
                    texts.push(format!("{}{sign}{text}", Json::from(&*key)));
                    object.insert(key, value);
                }
                (object.into(), format!("{{{}}}", texts.join(comma)))
            }),
        ]
    })
}

fn value_of(text: &str) -> Result<Option<Json>, String> {
    read(text).map(|(value, _)| value.as_ref().map(as_json))
}

/// HOCON's rule for a key that is set twice: objects are merged, and any other value replaces the earlier one.
fn merged(earlier: Json, later: Json) -> Json {
    match (earlier, later) {
        (Json::Object(mut fields), Json::Object(more)) => {
            for (key, value) in more {
                let old = fields.remove(&key).unwrap_or_default();
                fields.insert(key, merged(old, value));
            }
            fields.into()
        }
        (_, later) => later,
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 1000,
        rng_seed: prop::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn hocon_value_is_the_same_in_every_spelling((value, text) in spelled()) {
        for file in [
            format!("a = {text}"),
            format!("{{\"a\": {value}}}"),
            format!("a = ${{b.c}}\nb.c = {text}"),
            format!("b {{ c: {text} }}, a = ${{b.c}}, a = ${{?missing}}"),
        ] {
            prop_assert_eq!(value_of(&file), Ok(Some(value.clone())), "{}", file);
        }
    }

    #[test]
    fn hocon_key_that_is_set_twice_is_merged_or_replaced(first in spelled(), second in spelled()) {
        let file = format!("a = {}\na = {}", first.1, second.1);
        prop_assert_eq!(value_of(&file), Ok(Some(merged(first.0, second.0))));
    }

    #[test]
    fn damaged_hocon_gives_a_value_or_an_error_with_one_of_its_lines(
        (_, text) in spelled(),
        edits in prop::collection::vec((any::<Index>(), 0..3_usize, select(&TOKENS[..])), 1..8),
    ) {
        let mut file: Vec<char> = format!("a = {text}\n").chars().collect();
        for (at, removed, token) in edits {
            let at = at.index(file.len());
            file.splice(at..file.len().min(at + removed), token.chars());
        }
        let file: String = file.into_iter().collect();
        if let Err(error) = value_of(&file) {
            let line = error.split(|it: char| !it.is_ascii_digit()).find_map(|it| it.parse().ok());
            let lines = 1..=file.split(['\r', '\n']).count();
            prop_assert!(error.starts_with("etc/"), "{error}");
            prop_assert!(line.is_some_and(|it| lines.contains(&it)), "{error}");
        }
    }
}
