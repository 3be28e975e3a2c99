//! A parsed file, whose values are merged and substituted when they are asked for. So a substitution that only
//! `ElasticMQ` can replace does no harm in a section that zonemq does not use.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::rc::Rc;

use super::parser;
use super::tree::{Fields, Form, Layers, Location, MAX_DEPTH, Node, Note, Substitution, extend};
use super::value::{Content, Object, Value};

/// Substitutions can double the size of a file with each line. This limits the bytes that are copied and visited.
const MAX_WORK: usize = 256 << 20;
/// The work for a value, besides its text.
const WORK_PER_VALUE: usize = 128;
/// Limit for substitutions and concatenations that wait for each other.
const MAX_WAITING: usize = 200;

/// Access to the files and environment variables that a file can refer to.
#[derive(Clone, Copy)]
pub(crate) struct IncludeContext<'s> {
    /// Reads an included file.
    pub(crate) read: &'s dyn Fn(&Path) -> io::Result<String>,
    /// The value of an environment variable.
    pub(crate) variable: &'s dyn Fn(&str) -> Option<String>,
}

/// A file with its includes.
pub(crate) struct Document<'s> {
    root: Rc<Fields>,
    variable: &'s dyn Fn(&str) -> Option<String>,
    /// Values that are being replaced. If one of them refers to its own key, it sees only the values before it.
    waiting: Vec<Rc<Node>>,
    /// The first keys of all substitutions that were found in the file.
    substituted: BTreeSet<String>,
    work: usize,
}

impl<'s> Document<'s> {
    /// Parses the text of a file, and returns it with warnings.
    pub(crate) fn parse(
        file: &Path,
        text: &str,
        context: IncludeContext<'s>,
    ) -> Result<(Document<'s>, Vec<Note>), Note> {
        let (root, warnings) = parser::parse(file, text, context.read)?;
        let document = Document {
            root: Rc::new(root),
            variable: context.variable,
            waiting: Vec::new(),
            substituted: BTreeSet::new(),
            work: 0,
        };
        Ok((document, warnings))
    }

    /// The keys at the top level, each with its first line.
    pub(crate) fn keys(&self) -> Vec<(String, Location)> {
        let with_location = |(key, layers): (&String, &Layers)| Some((key.clone(), layers.first()?.location.clone()));
        self.root.iter().filter_map(with_location).collect()
    }

    /// Whether a value that was asked for has used this key of the top level in a substitution.
    pub(crate) fn is_substituted(&self, key: &str) -> bool {
        self.substituted.contains(key)
    }

    /// The value of a key at the top level; `None` if it is not set, or `null`.
    pub(crate) fn get(&mut self, key: &str) -> Result<Option<Value>, Note> {
        let layers = self.root.get(key).cloned().unwrap_or_default();
        self.value(&layers, 0)
    }

    fn value(&mut self, layers: &[Rc<Node>], depth: usize) -> Result<Option<Value>, Note> {
        let literals = self.in_effect(layers)?;
        let (Some(first), Some(literal)) = (layers.first(), literals.first()) else {
            return Ok(None);
        };
        if depth > MAX_DEPTH {
            return Err(first
                .location
                .note(format!("a substitution contains itself, or is nested more than {MAX_DEPTH} levels deep")));
        }
        let (location, content) = match &literal.form {
            Form::Text(text) => {
                self.spend(text.len(), &literal.location)?;
                (&literal.location, Content::Text(text.clone()))
            }
            Form::List(items) => {
                let mut values = Vec::new();
                for item in items {
                    values.extend(self.value(std::slice::from_ref(item), depth + 1)?);
                }
                (&literal.location, Content::List(values))
            }
            Form::Object(_) => (&first.location, Content::Object(self.object(&literals, depth)?)),
            _ => return Ok(None),
        };
        let location = location.clone();
        Ok(Some(Value { location, content }))
    }

    fn object(&mut self, literals: &[Rc<Node>], depth: usize) -> Result<Object, Note> {
        let mut merged = Fields::new();
        for literal in literals {
            if let Form::Object(fields) = &literal.form {
                let work =
                    |(key, layers): (&String, &Layers)| key.len() + WORK_PER_VALUE + size_of_val(layers.as_slice());
                self.spend(fields.iter().map(work).sum(), &literal.location)?;
                extend(&mut merged, fields);
            }
        }
        let mut object = Object::new();
        for (key, layers) in merged {
            object.extend(self.value(&layers, depth + 1)?.map(|value| (key, value)));
        }
        Ok(object)
    }

    /// The values of a key that are not overridden, without substitutions: none, a single one, or objects to merge.
    fn in_effect(&mut self, layers: &[Rc<Node>]) -> Result<Layers, Note> {
        if let Some(first) = layers.first() {
            self.spend(size_of_val(layers), &first.location)?;
        }
        let is_waiting = |layer: &Rc<Node>| self.waiting.iter().any(|it| Rc::ptr_eq(it, layer));
        let visible = layers.iter().position(is_waiting).unwrap_or(layers.len());
        let mut objects = Layers::new();
        for layer in layers[..visible].iter().rev() {
            let literals = self.replaced(layer)?;
            match literals.first().map(|literal| &literal.form) {
                None => {}
                Some(Form::Object(_)) => objects.extend(literals.into_iter().rev()),
                Some(_) if objects.is_empty() => return Ok(literals),
                Some(_) => break,
            }
        }
        objects.reverse();
        Ok(objects)
    }

    /// Resolves the substitutions of a single value. The result is as for [`Self::in_effect`].
    fn replaced(&mut self, node: &Rc<Node>) -> Result<Layers, Note> {
        let location = &node.location;
        self.spend(WORK_PER_VALUE, location)?;
        if self.waiting.len() > MAX_WAITING {
            return Err(location.note("too many substitutions depend on each other"));
        }
        self.waiting.push(node.clone());
        let literals = match &node.form {
            Form::Substitution(substitution) => self.substitute(substitution, location),
            Form::Concatenation(parts) => self.concatenate(parts, location),
            _ => Ok(vec![node.clone()]),
        };
        self.waiting.pop();
        literals
    }

    fn substitute(&mut self, substitution: &Substitution, location: &Location) -> Result<Layers, Note> {
        let Substitution { path, included_at, .. } = substitution;
        let mut found = Layers::new();
        if !included_at.is_empty() {
            found = self.look_up(included_at.iter().chain(path))?;
        }
        if found.is_empty() {
            found = self.look_up(path.iter())?;
        }
        if !found.is_empty() {
            self.substituted.extend(path.first().cloned());
            return Ok(found);
        }
        let name = path.join(".");
        match (self.variable)(&name) {
            Some(text) => Ok(vec![Node::new(location, Form::Text(text))]),
            None if substitution.is_optional => Ok(Layers::new()),
            None => Err(location.note(format!(
                "${{{name}}} has no value: set the environment variable {name}, or define it in the file"
            ))),
        }
    }

    fn look_up<'p>(&mut self, mut path: impl Iterator<Item = &'p String>) -> Result<Layers, Note> {
        let top = path.next().and_then(|key| self.root.get(key));
        let top = top.cloned().unwrap_or_default();
        let mut found = self.in_effect(&top)?;
        for key in path {
            let inner = found.iter().filter_map(|literal| match &literal.form {
                Form::Object(fields) => fields.get(key),
                _ => None,
            });
            let inner: Layers = inner.flatten().cloned().collect();
            found = self.in_effect(&inner)?;
        }
        Ok(found)
    }

    fn concatenate(&mut self, parts: &[Rc<Node>], location: &Location) -> Result<Layers, Note> {
        let mut literals = Layers::new();
        for part in parts {
            literals.extend(self.replaced(part)?);
        }
        let mut text = String::new();
        let mut items = Vec::new();
        let mut objects = Layers::new();
        let mut has_text = false;
        let mut has_list = false;
        for literal in &literals {
            match &literal.form {
                Form::Object(_) => objects.push(literal.clone()),
                Form::List(more) => {
                    self.spend(size_of_val(more.as_slice()), location)?;
                    items.extend(more.iter().cloned());
                    has_list = true;
                }
                Form::Text(more) | Form::Space(more) => {
                    self.spend(more.len(), location)?;
                    text.push_str(more);
                    has_text |= matches!(literal.form, Form::Text(_));
                }
                _ => {
                    text.push_str("null");
                    has_text = true;
                }
            }
        }
        match (has_text, has_list, !objects.is_empty()) {
            (true, false, false) => Ok(vec![Node::new(location, Form::Text(text))]),
            (false, true, false) => Ok(vec![Node::new(location, Form::List(items))]),
            (false, false, _) => Ok(objects),
            _ => Err(location.note(
                "a value cannot join a text, a list and braces: separate two settings with a comma or a new line",
            )),
        }
    }

    fn spend(&mut self, work: usize, location: &Location) -> Result<(), Note> {
        self.work += work;
        if self.work > MAX_WORK {
            let max_mebibytes = MAX_WORK >> 20;
            return Err(location.note(format!("substitutions expand to more than {max_mebibytes} MiB")));
        }
        Ok(())
    }
}
