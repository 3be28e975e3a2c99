//! The part of a message that filter policies inspect, indexed by path.
//!
//! A topic can have a thousand policies, and a message a list of a hundred thousand values. So the JSON is read only
//! once, and a policy looks up the values of its keys. No tree of JSON values is built, which could take a hundred
//! times the size of the text. Paths are stored as a trie of their names, because spelling each
//! one out would take quadratic memory. A dot within a name counts as a level, as it does in a policy.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Number, Value};

use crate::number::Decimal;

/// The number of the empty path. It is also the number of the top-level [`Place`], which is in no list.
pub(crate) const TOP: usize = 0;

/// The body or the attributes of a message, for [`crate::FilterPolicy::matches`].
#[derive(Debug, Default)]
pub struct Message {
    /// A number for each name in a path.
    names: BTreeMap<String, usize>,
    /// The number of each path, by the number of its parent path and of its last name.
    paths: BTreeMap<(usize, usize), usize>,
    /// The paths of the attributes, or of the members of the body.
    top_level: BTreeSet<usize>,
    /// Sorted by path, and then by [`Rank`].
    leaves: Vec<Leaf>,
    /// The lists of the message and their nested elements. Each has a higher number than the place that contains it.
    pub(crate) places: Vec<Place>,
    /// Set for messages without any attributes, to which SNS does not apply `exists: false`.
    pub(crate) has_no_attributes: bool,
}

/// A value that is neither a list nor an object.
#[derive(Debug)]
pub(crate) struct Leaf {
    path: usize,
    /// The innermost [`Place::Element`] that contains the value, or [`TOP`].
    pub(crate) place: usize,
    pub(crate) value: Value,
}

/// A node in the tree of a message's lists, with the number of its parent.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Place {
    Top,
    List(usize),
    /// An object or a list within a list.
    Element(usize),
}

/// The order of the values at one path, in which a rule can find its values by binary search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank<'v> {
    Other,
    Number(Decimal),
    Text(&'v str),
}

impl Rank<'_> {
    pub(crate) fn of(value: &Value) -> Rank<'_> {
        match value {
            Value::String(text) => Rank::Text(text),
            Value::Number(number) => Decimal::of(number).map_or(Rank::Other, Rank::Number),
            _ => Rank::Other,
        }
    }
}

impl Message {
    fn new() -> Message {
        Message { places: vec![Place::Top], ..Message::default() }
    }

    /// Adds a JSON text at a path. Returns `false`, and adds no value, if the text is invalid.
    fn add_json(&mut self, path: usize, text: &str) -> bool {
        let leaf_count = self.leaves.len();
        let mut parser = serde_json::Deserializer::from_str(text);
        let result = Part::at(self, path, TOP).deserialize(&mut parser);
        let is_valid = result.and_then(|()| parser.end()).is_ok();
        if !is_valid {
            self.leaves.truncate(leaf_count);
        }
        is_valid
    }

    fn sorted(mut self) -> Message {
        self.leaves.sort_unstable_by(|one, other| {
            let by_rank = || Rank::of(&one.value).cmp(&Rank::of(&other.value));
            one.path.cmp(&other.path).then_with(by_rank)
        });
        self
    }

    fn add_place(&mut self, place: Place) -> usize {
        self.places.push(place);
        self.places.len() - 1
    }

    fn add_path(&mut self, parent: usize, name: &str) -> usize {
        name.split('.').fold(parent, |parent, name| {
            let name = self.names.get(name).copied().unwrap_or_else(|| {
                let number = self.names.len();
                self.names.insert(name.to_owned(), number);
                number
            });
            let next = self.paths.len() + 1;
            *self.paths.entry((parent, name)).or_insert(next)
        })
    }

    fn child_path(&self, parent: usize, name: &str) -> Option<usize> {
        self.paths.get(&(parent, *self.names.get(name)?)).copied()
    }

    /// The values at this path, in the order of their [`Rank`].
    pub(crate) fn leaves_at(&self, path: &str) -> &[Leaf] {
        let mut names = path.split('.');
        let Some(path) = names.try_fold(TOP, |parent, name| self.child_path(parent, name)) else {
            return &[];
        };
        let rest = &self.leaves[self.leaves.partition_point(|it| it.path < path)..];
        &rest[..rest.partition_point(|it| it.path == path)]
    }

    /// Whether the message has the first name of this path at its top level.
    pub(crate) fn has_top_level_name(&self, path: &str) -> bool {
        let mut levels = path.split('.').scan(TOP, |parent, name| {
            *parent = self.child_path(*parent, name)?;
            Some(*parent)
        });
        levels.any(|path| self.top_level.contains(&path))
    }
}

/// The position of the next JSON value in a message. As a visitor, it adds that value with all that it contains.
struct Part<'m> {
    message: &'m mut Message,
    path: usize,
    place: usize,
    /// The list of which the value is an element, if any.
    list: Option<usize>,
}

impl Part<'_> {
    fn at(message: &mut Message, path: usize, place: usize) -> Part<'_> {
        Part { message, path, place, list: None }
    }

    #[expect(clippy::unnecessary_wraps, reason = "it is the result of a visit")]
    fn add_leaf<E>(self, value: impl Into<Value>) -> Result<(), E> {
        let path = self.path;
        let place = self.place;
        let value = value.into();
        self.message.leaves.push(Leaf { path, place, value });
        Ok(())
    }

    /// The place of the values that this object or list contains.
    fn inner_place(&mut self) -> usize {
        let element = self.list.map(Place::Element);
        element.map_or(self.place, |it| self.message.add_place(it))
    }
}

impl<'de> DeserializeSeed<'de> for Part<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Part<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        self.add_leaf(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<(), E> {
        self.add_leaf(value)
    }

    fn visit_i64<E>(self, value: i64) -> Result<(), E> {
        self.add_leaf(value)
    }

    fn visit_u64<E>(self, value: u64) -> Result<(), E> {
        self.add_leaf(value)
    }

    fn visit_f64<E>(self, value: f64) -> Result<(), E> {
        self.add_leaf(value)
    }

    fn visit_str<E>(self, value: &str) -> Result<(), E> {
        self.add_leaf(value)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut elements: A) -> Result<(), A::Error> {
        let place = self.inner_place();
        let list = Some(self.message.add_place(Place::List(place)));
        loop {
            let element = Part::at(self.message, self.path, place);
            if elements.next_element_seed(Part { list, ..element })?.is_none() {
                return Ok(());
            }
        }
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<(), A::Error> {
        let place = self.inner_place();
        let message = self.message;
        let mut leaves_by_path = BTreeMap::new();
        while let Some(name) = members.next_key::<String>()? {
            let path = message.add_path(self.path, &name);
            let first = message.leaves.len();
            if self.path == TOP {
                message.top_level.insert(path);
            }
            members.next_value_seed(Part::at(message, path, place))?;
            // Of two members with the same name, the last counts. No key of a policy has the empty path.
            if let Some(earlier) = leaves_by_path.insert(path, first..message.leaves.len()) {
                message.leaves[earlier].iter_mut().for_each(|it| it.path = TOP);
            }
        }
        Ok(())
    }
}

/// The body, if it is a JSON object. Other bodies never match a policy.
pub fn of_body(body: &str) -> Option<Message> {
    let mut message = Message::new();
    (body.trim_start().starts_with('{') && message.add_json(TOP, body)).then(|| message.sorted())
}

/// Message attributes, each with name, data type and text. Lists (`String.Array`) have several values. Binary values
/// cannot be matched.
pub fn of_attributes<'a>(attributes: impl IntoIterator<Item = (&'a str, &'a str, &'a str)>) -> Message {
    let mut attributes = attributes.into_iter().peekable();
    let mut message = Message::new();
    message.has_no_attributes = attributes.peek().is_none();
    for (name, data_type, text) in attributes {
        let path = message.add_path(TOP, name);
        let place = TOP;
        let mut add = |value| message.leaves.push(Leaf { path, place, value });
        let is_added = match data_type.split_once('.').unwrap_or((data_type, "")) {
            ("String", "Array") => text.trim_start().starts_with('[') && message.add_json(path, text),
            ("String", _) => {
                add(text.into());
                true
            }
            ("Number", _) => number(text).map(Value::Number).map(add).is_some(),
            _ => false,
        };
        if is_added {
            message.top_level.insert(path);
        }
    }
    message.sorted()
}

fn number(text: &str) -> Option<Number> {
    let whole = text.parse::<i64>().map(Number::from);
    whole.ok().or_else(|| Number::from_f64(text.parse().ok()?))
}
