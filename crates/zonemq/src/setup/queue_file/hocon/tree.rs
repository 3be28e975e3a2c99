//! A file as it was written: keys with all of their values, and substitutions that are not replaced yet.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::rc::Rc;

/// Limit for objects, lists and parts of keys within each other.
pub(super) const MAX_DEPTH: usize = 64;

/// A line of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Location {
    pub(super) file: Rc<Path>,
    /// Counted from 1.
    pub(super) line: usize,
}

impl Location {
    pub(crate) fn note(&self, what: impl Into<String>) -> Note {
        Note { location: self.clone(), what: what.into() }
    }
}

/// A mistake or a warning.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Note {
    location: Location,
    what: String,
}

impl Note {
    /// Turns a mistake in this setting into a warning.
    pub(crate) fn ignoring(self, key: &str) -> Note {
        self.location.note(format!("{key} is ignored: {}", self.what))
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Location { file, line } = &self.location;
        write!(f, "{}, line {line}: {}", file.display(), self.what)
    }
}

/// The values that were assigned to a key, in the order of the file.
pub(super) type Layers = Vec<Rc<Node>>;
pub(super) type Fields = BTreeMap<String, Layers>;

#[derive(Debug)]
pub(super) struct Node {
    pub(super) location: Location,
    pub(super) form: Form,
}

#[derive(Debug)]
pub(super) enum Form {
    Null,
    /// A string, a number or a boolean, because HOCON converts between these.
    Text(String),
    /// White space between two parts of a concatenation. It counts only between texts.
    Space(String),
    List(Vec<Rc<Node>>),
    Object(Fields),
    Substitution(Substitution),
    /// Values that follow each other on a line.
    Concatenation(Vec<Rc<Node>>),
}

/// `${path}` or `${?path}`.
#[derive(Debug)]
pub(super) struct Substitution {
    pub(super) path: Vec<String>,
    pub(super) is_optional: bool,
    /// The key in which its file was included. The path is looked up there first.
    pub(super) included_at: Rc<[String]>,
}

impl Node {
    pub(super) fn new(location: &Location, form: Form) -> Rc<Node> {
        let location = location.clone();
        Rc::new(Node { location, form })
    }
}

/// Assigns another value to a key. Objects that follow each other are joined, so that many dotted keys with the same
/// beginning do not slow down each lookup.
pub(super) fn assign(fields: &mut Fields, key: String, node: Rc<Node>) {
    let layers = fields.entry(key).or_default();
    if let Form::Object(new) = &node.form
        && let Some(top) = layers.last_mut().and_then(Rc::get_mut)
        && let Form::Object(old) = &mut top.form
    {
        extend(old, new);
    } else {
        layers.push(node);
    }
}

/// Adds the values of `later` on top of those in `fields`.
pub(super) fn extend(fields: &mut Fields, later: &Fields) {
    for (key, layers) in later {
        let existing = fields.entry(key.clone()).or_default();
        existing.extend(layers.iter().cloned());
    }
}
