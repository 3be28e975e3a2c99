//! Turns the text of a file and of its includes into a tree.

use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::include::{Include, Included};
use super::scanner::Scanner;
use super::tree::{Fields, Form, Location, MAX_DEPTH, Node, Note, Substitution, assign, extend};

/// The maximum number of values in a file: enough for 20,000 queues with all settings.
const MAX_VALUES: usize = 500_000;
const MAX_INCLUDES: usize = 1_000;
const MAX_INCLUDE_DEPTH: usize = 16;
const MAX_INCLUDED_BYTES: usize = 16 << 20;

/// Parses a file. `read` reads the files that it includes. Returns its root, and warnings.
pub(super) fn parse(
    file: &Path,
    text: &str,
    read: &dyn Fn(&Path) -> io::Result<String>,
) -> Result<(Fields, Vec<Note>), Note> {
    let mut shared = Shared {
        read,
        warnings: Vec::new(),
        open_files: Vec::new(),
        path: Vec::new(),
        values: 0,
        includes: 0,
        included_bytes: 0,
    };
    let root = shared.file(file, text)?;
    Ok((root, shared.warnings))
}

/// The state that the parsers of a file and its includes share.
struct Shared<'r> {
    read: &'r dyn Fn(&Path) -> io::Result<String>,
    warnings: Vec<Note>,
    open_files: Vec<PathBuf>,
    /// The keys around the current position. A list counts as an empty key.
    path: Vec<String>,
    values: usize,
    includes: usize,
    included_bytes: usize,
}

impl Shared<'_> {
    fn file(&mut self, file: &Path, text: &str) -> Result<Fields, Note> {
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        self.open_files.push(file.to_owned());
        let mut parser =
            Parser { scanner: Scanner::new(file, &text), included_at: self.path.as_slice().into(), shared: self };
        let root = parser.root()?;
        self.open_files.pop();
        Ok(root)
    }

    fn include(&mut self, include: &Include, fields: &mut Fields) -> Result<(), Note> {
        let location = &include.location;
        self.includes += 1;
        if self.includes > MAX_INCLUDES || self.open_files.len() > MAX_INCLUDE_DEPTH {
            return Err(location.note(format!(
                "at most {MAX_INCLUDES} files can be included, and {MAX_INCLUDE_DEPTH} within each other"
            )));
        }
        let files = match include.read(self.read)? {
            Included::Files(files) => files,
            Included::Skipped(why) if include.is_required => return Err(location.note(why)),
            Included::Skipped(why) => {
                self.warnings.push(location.note(why));
                return Ok(());
            }
        };
        for (file, text) in files {
            if self.open_files.contains(&file) {
                return Err(location.note(format!("{} includes itself", file.display())));
            }
            self.included_bytes += text.len();
            if self.included_bytes > MAX_INCLUDED_BYTES {
                let max_mebibytes = MAX_INCLUDED_BYTES >> 20;
                let what = format!("the included files are longer than {max_mebibytes} MiB in all");
                return Err(location.note(what));
            }
            extend(fields, &self.file(&file, &text)?);
        }
        Ok(())
    }

    fn node(&mut self, location: &Location, form: Form) -> Result<Rc<Node>, Note> {
        self.values += 1;
        if self.values > MAX_VALUES {
            return Err(location.note(format!("a file has at most {MAX_VALUES} values")));
        }
        Ok(Node::new(location, form))
    }
}

struct Parser<'t, 's, 'r> {
    scanner: Scanner<'t>,
    included_at: Rc<[String]>,
    shared: &'s mut Shared<'r>,
}

impl Parser<'_, '_, '_> {
    fn root(&mut self) -> Result<Fields, Note> {
        self.scanner.skip_blank();
        let start = self.scanner.location.clone();
        let has_braces = self.scanner.eat("{");
        let root = self.fields(has_braces.then_some(&start))?;
        self.scanner.skip_blank();
        match self.scanner.peek() {
            None => Ok(root),
            Some('}') => {
                let what = "this } closes nothing: remove it, or add the { that is missing above";
                Err(self.scanner.location.note(what))
            }
            Some(_) => Err(self.scanner.unexpected("the end of the file")),
        }
    }

    /// The fields of an object whose brace was `opened` there, or of a file without braces.
    fn fields(&mut self, opened: Option<&Location>) -> Result<Fields, Note> {
        let mut fields = Fields::new();
        loop {
            self.scanner.skip_blank();
            match (self.scanner.peek(), opened) {
                (None | Some('}'), None) => return Ok(fields),
                (None, Some(opened)) => {
                    let what = "this { is never closed: add the } that is missing below";
                    return Err(opened.note(what));
                }
                (Some('}'), Some(_)) => {
                    self.scanner.eat("}");
                    return Ok(fields);
                }
                (Some(_), _) => {}
            }
            if let Some(include) = Include::take(&mut self.scanner)? {
                self.shared.include(&include, &mut fields)?;
            } else if self.field(&mut fields)? && self.skip_stray_text() {
                continue;
            }
            self.separator('}')?;
        }
    }

    /// Takes a key and its value. Returns whether the value ends with a bracket.
    fn field(&mut self, fields: &mut Fields) -> Result<bool, Note> {
        let location = self.scanner.location.clone();
        let mut key = self.scanner.key()?;
        self.scanner.skip_blank();
        let appends = self.scanner.eat("+=");
        let is_assigned = appends || self.scanner.eat("=") || self.scanner.eat(":");
        if !is_assigned && self.scanner.peek() != Some('{') {
            let key = key.join(".");
            if self.scanner.location.line == location.line && !self.scanner.is_at_line_end() {
                return Err(self.scanner.unexpected(&format!("= or {{ after `{key}`")));
            }
            return Err(location
                .note(format!("`{key}` has no value: add = and a value, or {{}}. A comment begins with # or //")));
        }
        self.scanner.skip_blank();
        let outer_depth = self.enter(&key)?;
        let (mut node, ends_with_bracket) = self.value()?;
        if appends {
            let earlier = Form::Substitution(Substitution {
                path: self.shared.path.clone(),
                is_optional: true,
                included_at: Rc::default(),
            });
            let earlier = self.shared.node(&location, earlier)?;
            let added = self.shared.node(&location, Form::List(vec![node]))?;
            node = Node::new(&location, Form::Concatenation(vec![earlier, added]));
        }
        self.shared.path.truncate(outer_depth);
        while let Some(part) = key.pop() {
            if key.is_empty() {
                assign(fields, part, node);
                break;
            }
            let inner = Fields::from([(part, vec![node])]);
            node = self.shared.node(&location, Form::Object(inner))?;
        }
        Ok(ends_with_bracket)
    }

    /// Adds keys to the path, and returns its length before.
    fn enter(&mut self, keys: &[String]) -> Result<usize, Note> {
        let outer_depth = self.shared.path.len();
        self.shared.path.extend_from_slice(keys);
        if self.shared.path.len() > MAX_DEPTH {
            return Err(self.scanner.too_deep());
        }
        Ok(outer_depth)
    }

    /// `ElasticMQ` ignores words after a closing bracket, even the name of the next queue. Returns whether another field
    /// follows on this line.
    fn skip_stray_text(&mut self) -> bool {
        let location = self.scanner.location.clone();
        let mut warn = |what: String| self.shared.warnings.push(location.note(what));
        if self.scanner.eat(";") {
            warn("`;` is ignored: a comma or a new line separates settings".to_owned());
            self.scanner.spaces();
        }
        let mut ahead = self.scanner.clone();
        let Ok(key) = ahead.key() else {
            return false;
        };
        let key = key.join(".");
        if matches!(ahead.peek(), Some('{' | '=' | ':')) {
            warn(format!(
                "`{key}` is read as a setting of its own, which ElasticMQ does only after a comma or on a new line"
            ));
            return true;
        }
        warn(format!("`{key}` after the closing bracket is ignored"));
        self.scanner = ahead;
        false
    }

    /// Takes what follows a field or an item of a list.
    fn separator(&mut self, closing: char) -> Result<(), Note> {
        self.scanner.spaces();
        let may_end = self.scanner.is_at_line_end() || self.scanner.peek() == Some(closing);
        self.scanner.skip_blank();
        if self.scanner.eat(",") || may_end {
            return Ok(());
        }
        Err(match self.scanner.peek() {
            Some('=') => {
                let what = "found a second =: separate two settings with a comma, or put a text with = in quotes";
                self.scanner.location.note(what)
            }
            _ => self.scanner.unexpected("a comma or a new line"),
        })
    }

    /// Takes all parts of a value. Also returns whether the last one ends with a bracket.
    fn value(&mut self) -> Result<(Rc<Node>, bool), Note> {
        let start = self.scanner.location.clone();
        let mut parts = Vec::new();
        let mut space = "";
        let mut ends_with_bracket = false;
        loop {
            if ends_with_bracket && !matches!(self.scanner.peek(), Some('{' | '[' | '$')) {
                break;
            }
            let location = self.scanner.location.clone();
            let Some(form) = self.part(&location)? else {
                break;
            };
            ends_with_bracket = matches!(form, Form::Object(_) | Form::List(_));
            if !space.is_empty() {
                parts.push(Node::new(&location, Form::Space(space.to_owned())));
            }
            parts.push(self.shared.node(&location, form)?);
            space = self.scanner.spaces();
        }
        let node = match parts.as_slice() {
            [] => return Err(self.scanner.unexpected("a value")),
            [only] => only.clone(),
            _ => Node::new(&start, Form::Concatenation(parts)),
        };
        Ok((node, ends_with_bracket))
    }

    fn part(&mut self, location: &Location) -> Result<Option<Form>, Note> {
        Ok(Some(if self.scanner.eat("{") {
            Form::Object(self.fields(Some(location))?)
        } else if self.scanner.eat("[") {
            Form::List(self.items(location)?)
        } else if self.scanner.eat("${") {
            Form::Substitution(self.substitution(location)?)
        } else if let Some(text) = self.scanner.quoted()? {
            Form::Text(text)
        } else {
            match self.scanner.unquoted() {
                "" => return Ok(None),
                "null" => Form::Null,
                word => Form::Text(word.to_owned()),
            }
        }))
    }

    fn items(&mut self, opened: &Location) -> Result<Vec<Rc<Node>>, Note> {
        let outer_depth = self.enter(&[String::new()])?;
        let mut items = Vec::new();
        loop {
            self.scanner.skip_blank();
            if self.scanner.eat("]") {
                self.shared.path.truncate(outer_depth);
                return Ok(items);
            }
            if matches!(self.scanner.peek(), None | Some('}')) {
                let what = "this [ is never closed: add the ] that is missing below";
                return Err(opened.note(what));
            }
            items.push(self.value()?.0);
            self.separator(']')?;
        }
    }

    fn substitution(&mut self, location: &Location) -> Result<Substitution, Note> {
        let is_optional = self.scanner.eat("?");
        self.scanner.spaces();
        let path = self.scanner.key()?;
        if self.scanner.peek() == Some(':') {
            let name = path.join(".");
            return Err(location.note(format!(
                "a substitution has no default value: set the key to the default, and in the next line to ${{?{name}}}"
            )));
        }
        if !self.scanner.eat("}") {
            return Err(self.scanner.unexpected("the } of a substitution"));
        }
        Ok(Substitution { path, is_optional, included_at: self.included_at.clone() })
    }
}
