//! Makes samples of the messages between nodes, and compares their bytes with the files in `tests/wire`.
//!
//! The samples follow from the types, with one for each variant of each enum at any depth. A variant or field that is
//! added, moved, renamed or retyped therefore changes a line. `REWRITE=1` records the files.

mod generator;

use std::any::type_name;
use std::collections::BTreeSet;
use std::fmt::{Debug, Write};
use std::fs;
use std::marker::PhantomData;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use generator::Generator;

const HEADER: &str = "# Samples of what nodes send to each other. See \"Message samples\" in crates/formats.md.\n";

/// A type that nodes send and receive.
pub trait Message: Serialize + DeserializeOwned {}

impl<T: Serialize + DeserializeOwned> Message for T {}

/// An encoding of messages.
pub trait Format {
    /// Encodes a value.
    fn encode<T: Message>(value: &T) -> Vec<u8>;

    /// Decodes a value, or panics.
    fn decode<T: Message>(bytes: &[u8]) -> T;

    /// The line of a sample in its file.
    fn line(description: &str, bytes: &[u8]) -> String {
        let mut line = format!("{description} = 0x");
        for byte in bytes {
            write!(line, "{byte:02x}").expect("written");
        }
        line
    }
}

/// JSON, which needs no description.
pub struct Json;

impl Format for Json {
    fn encode<T: Message>(value: &T) -> Vec<u8> {
        serde_json::to_vec(value).expect("encodable")
    }

    fn decode<T: Message>(bytes: &[u8]) -> T {
        serde_json::from_slice(bytes).expect("decodable")
    }

    fn line(_: &str, bytes: &[u8]) -> String {
        String::from_utf8_lossy(bytes).into_owned()
    }
}

/// The samples of one file.
pub struct Samples<F> {
    given: Vec<(&'static str, Value)>,
    /// The enums whose variants have samples already.
    covered: BTreeSet<&'static str>,
    text: String,
    format: PhantomData<F>,
}

impl<F> Default for Samples<F> {
    fn default() -> Self {
        let filter = json!({"text": r#"{"a":["b"]}"#, "scope": "MessageBody"});
        Samples {
            given: vec![
                ("::WrittenFilter", filter),
                // The encoded form of a `Requester`.
                (type_name::<Vec<(u8, String)>>(), json!([[0, "account"]])),
                (type_name::<Value>(), json!("any JSON")),
            ],
            covered: BTreeSet::new(),
            text: HEADER.to_owned(),
            format: PhantomData,
        }
    }
}

impl<F: Format> Samples<F> {
    /// Sets the value of the type whose path ends with `name`. A type needs this if it validates or flattens its fields.
    pub fn give(&mut self, name: &'static str, json: &str) {
        self.given.push((name, Json::decode(json.as_bytes())));
    }

    /// Begins a section of the file.
    pub fn section(&mut self, title: &str) {
        writeln!(self.text, "\n[{title}]").expect("written");
    }

    /// Adds a sample of `T`, and one for each variant within it that has none yet.
    pub fn add<T: Message>(&mut self, label: &str) {
        for (value, description) in self.explore::<T>(&[]) {
            self.add_described(label, &description, &value);
        }
    }

    /// Adds a particular value.
    pub fn add_value<T: Message + Debug>(&mut self, label: &str, value: &T) {
        self.add_described(label, &format!("{value:?}"), value);
    }

    /// Adds a message that has an encoding of its own.
    pub fn add_bytes(&mut self, label: &str, description: &str, bytes: &[u8]) {
        writeln!(self.text, "{label}: {}", F::line(description, bytes)).expect("written");
    }

    /// Returns the values that [`Samples::add`] would add. Their variants count as covered from now on.
    pub fn values<T: Message>(&mut self) -> Vec<T> {
        self.explore(&[]).into_iter().map(|it| it.0).collect()
    }

    /// Panics unless the samples are those in the file `name`.
    pub fn assert_recorded(&self, name: &str) {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(name);
        if std::env::var_os("REWRITE").is_some() {
            fs::write(&file, &self.text).expect("writable");
        }
        let recorded = fs::read_to_string(file).expect("readable");
        assert!(
            recorded == self.text,
            "the messages differ from tests/wire/{name}: see \"Message samples\" in crates/formats.md\n\
             only in the file:\n{}\nonly in this build:\n{}",
            lines_only_in(&recorded, &self.text),
            lines_only_in(&self.text, &recorded),
        );
    }

    fn add_described<T: Message>(&mut self, label: &str, description: &str, value: &T) {
        let bytes = F::encode(value);
        assert_eq!(F::encode(&F::decode::<T>(&bytes)), bytes, "{description}");
        self.add_bytes(label, description, &bytes);
    }

    /// The value with these choices of variants, followed by its alternatives for each enum that is not covered yet.
    fn explore<T: Message>(&mut self, choices: &[u32]) -> Vec<(T, String)> {
        let mut generator = Generator { given: &self.given, choices, ..Generator::default() };
        let value = T::deserialize(&mut generator);
        let Generator { enums, description, .. } = generator;
        let value =
            value.unwrap_or_else(|error| panic!("no sample of {}: {error}, after {description}", type_name::<T>()));
        let mut found = vec![(value, description)];
        let enums = enums.into_iter().enumerate();
        let new: Vec<_> = enums.filter(|(_, (name, _))| self.covered.insert(name)).collect();
        for (position, (_, variants)) in new.into_iter().rev() {
            for (variant, _) in (0..).zip(variants).skip(1) {
                let mut choices = choices.to_vec();
                choices.resize(position, 0);
                choices.push(variant);
                found.extend(self.explore(&choices));
            }
        }
        found
    }
}

fn lines_only_in(text: &str, other: &str) -> String {
    let other: BTreeSet<&str> = other.lines().collect();
    let lines: Vec<&str> = text.lines().filter(|it| !other.contains(it)).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Serialize, Deserialize)]
    enum Tree {
        Leaf,
        Pair { left: Box<Tree>, size: Option<u16> },
        List(Vec<Result<bool, String>>),
    }

    #[test]
    fn every_variant_of_nested_and_recursive_enums_gets_a_sample() {
        let found = Samples::<Json>::default().explore::<Tree>(&[]);
        let descriptions: Vec<String> = found.into_iter().map(|it| it.1).collect();
        let expected = ["Leaf", "Pair{left: Leaf, size: ?1u16}", "List([Ok(true)])", r#"List([Err("1")])"#];
        assert_eq!(descriptions, expected);
    }
}
