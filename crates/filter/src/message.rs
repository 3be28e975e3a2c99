//! The part of a message that filter policies inspect, indexed by path.
//!
//! A topic can have a thousand policies, and a message a list of a hundred thousand values. So the JSON is traversed only
//! once, and a policy looks up the values of its keys. Paths are stored as a trie of their names, because spelling each
//! one out would take quadratic memory. A dot within a name counts as a level, as it does in a policy.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Number, Value};

use crate::number::Decimal;

/// The number of the empty path, and of the place that is in no list.
pub(crate) const TOP: usize = 0;

/// The body or the attributes of a message, for [`crate::FilterPolicy::matches`].
#[derive(Debug, Default)]
pub struct Message {
    /// A number for each name in a path.
    names: BTreeMap<String, usize>,
    /// The number of each path, by the path above it and its last name.
    paths: BTreeMap<(usize, usize), usize>,
    /// The paths of the attributes, or of the members of the body.
    top_level: BTreeSet<usize>,
    /// Sorted by path, and then by [`Rank`].
    leaves: Vec<Leaf>,
    /// Each place has a higher number than the one that contains it.
    pub(crate) places: Vec<Place>,
    /// Set for messages without any attributes, to which SNS does not apply `exists: false`.
    pub(crate) is_bare: bool,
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
    fn new(members: Map<String, Value>, is_bare: bool) -> Message {
        let mut message = Message {
            places: vec![Place::Top],
            is_bare,
            ..Message::default()
        };
        for (name, value) in members {
            let path = message.add_path(TOP, &name);
            message.top_level.insert(path);
            message.add(value, path, TOP);
        }
        message.leaves.sort_unstable_by(|one, other| {
            let by_rank = || Rank::of(&one.value).cmp(&Rank::of(&other.value));
            one.path.cmp(&other.path).then_with(by_rank)
        });
        message
    }

    /// Adds a value with all that it contains. The JSON parser limits the depth of this recursion to 128.
    fn add(&mut self, value: Value, path: usize, place: usize) {
        match value {
            Value::Object(members) => {
                for (name, value) in members {
                    let path = self.add_path(path, &name);
                    self.add(value, path, place);
                }
            }
            Value::Array(elements) => {
                let list = self.add_place(Place::List(place));
                for element in elements {
                    let place = if element.is_object() || element.is_array() {
                        self.add_place(Place::Element(list))
                    } else {
                        place
                    };
                    self.add(element, path, place);
                }
            }
            value => self.leaves.push(Leaf { path, place, value }),
        }
    }

    fn add_place(&mut self, place: Place) -> usize {
        self.places.push(place);
        self.places.len() - 1
    }

    fn add_path(&mut self, above: usize, name: &str) -> usize {
        name.split('.').fold(above, |above, name| {
            let name = self.names.get(name).copied().unwrap_or_else(|| {
                let number = self.names.len();
                self.names.insert(name.to_owned(), number);
                number
            });
            let next = self.paths.len() + 1;
            *self.paths.entry((above, name)).or_insert(next)
        })
    }

    fn below(&self, above: usize, name: &str) -> Option<usize> {
        self.paths.get(&(above, *self.names.get(name)?)).copied()
    }

    /// The values at this path, in the order of their [`Rank`].
    pub(crate) fn leaves_at(&self, path: &str) -> &[Leaf] {
        let mut names = path.split('.');
        let Some(path) = names.try_fold(TOP, |above, name| self.below(above, name)) else {
            return &[];
        };
        let rest = &self.leaves[self.leaves.partition_point(|it| it.path < path)..];
        &rest[..rest.partition_point(|it| it.path == path)]
    }

    /// Whether the message has the top level of this path.
    pub(crate) fn has(&self, path: &str) -> bool {
        let mut levels = path.split('.').scan(TOP, |above, name| {
            *above = self.below(*above, name)?;
            Some(*above)
        });
        levels.any(|path| self.top_level.contains(&path))
    }
}

/// The body, if it is a JSON object. Other bodies never match a policy.
pub fn of_body(body: &str) -> Option<Message> {
    match serde_json::from_str(body) {
        Ok(Value::Object(values)) => Some(Message::new(values, false)),
        Ok(_) | Err(_) => None,
    }
}

/// Message attributes, each with name, data type and text. Lists (`String.Array`) have several values. Binary values
/// cannot be matched.
pub fn of_attributes<'a>(
    attributes: impl IntoIterator<Item = (&'a str, &'a str, &'a str)>,
) -> Message {
    let mut attributes = attributes.into_iter().peekable();
    let is_bare = attributes.peek().is_none();
    let values = attributes.filter_map(|(name, data_type, text)| {
        let value = match data_type.split_once('.').unwrap_or((data_type, "")) {
            ("String", "Array") => match serde_json::from_str(text).ok()? {
                Value::Array(elements) => Value::Array(elements),
                _ => return None,
            },
            ("String", _) => Value::from(text),
            ("Number", _) => Value::Number(number(text)?),
            _ => return None,
        };
        Some((name.to_owned(), value))
    });
    Message::new(values.collect(), is_bare)
}

fn number(text: &str) -> Option<Number> {
    let whole = text.parse::<i64>().map(Number::from);
    whole.ok().or_else(|| Number::from_f64(text.parse().ok()?))
}
