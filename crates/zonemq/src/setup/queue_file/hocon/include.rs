//! `include`: its forms, and the files that they mean. Nothing is ever fetched from the network.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use percent_encoding::percent_decode_str;

use super::scanner::Scanner;
use super::tree::{Location, Note};

/// Files that are part of `ElasticMQ`. They contain its defaults, and no queues.
const BUILT_IN: [&str; 4] = ["application", "application.conf", "reference", "reference.conf"];
const SOURCES: [(&str, Source); 3] = [("file", Source::File), ("classpath", Source::Classpath), ("url", Source::Url)];

#[derive(Debug)]
pub(super) struct Include {
    pub(super) location: Location,
    pub(super) is_required: bool,
    source: Source,
    name: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    Any,
    File,
    Classpath,
    Url,
}

/// The result of reading an include.
#[derive(Debug)]
pub(super) enum Included {
    /// Paths with their texts.
    Files(Vec<(PathBuf, String)>),
    /// Nothing, for this reason.
    Skipped(String),
}

impl Include {
    /// Takes an include, if one comes next.
    pub(super) fn take(scanner: &mut Scanner<'_>) -> Result<Option<Include>, Note> {
        let location = scanner.location.clone();
        let mut ahead = scanner.clone();
        if ahead.unquoted() != "include" {
            return Ok(None);
        }
        ahead.skip_blank();
        if matches!(ahead.peek(), Some('{' | '=' | ':' | '+')) {
            return Ok(None);
        }
        let is_required = eat_call_start(&mut ahead, "required");
        let source = SOURCES.iter().find(|(word, _)| eat_call_start(&mut ahead, word));
        let name = ahead.quoted()?;
        let name = name.ok_or_else(|| ahead.unexpected("a name in double quotes after include"))?;
        for _ in 0..usize::from(is_required) + usize::from(source.is_some()) {
            ahead.skip_blank();
            if !ahead.eat(")") {
                return Err(location.note("this include lacks a closing parenthesis"));
            }
        }
        *scanner = ahead;
        Ok(Some(Include { location, is_required, source: source.map_or(Source::Any, |(_, source)| *source), name }))
    }

    /// Finds and reads the files.
    pub(super) fn read(&self, read: &dyn Fn(&Path) -> io::Result<String>) -> Result<Included, Note> {
        let name = &self.name;
        let is_built_in = BUILT_IN.contains(&name.trim_start_matches('/'));
        if is_built_in && self.source == Source::Classpath {
            return Ok(Included::Files(Vec::new()));
        }
        let Some(candidates) = self.candidates() else {
            return Ok(Included::Skipped(format!(
                "{name} is not included, because zonemq does not fetch URLs: download it, and include the file"
            )));
        };
        for path in &candidates {
            let mut files = Vec::new();
            for path in with_extensions(path) {
                if has_extension(&path, "properties") {
                    return Ok(Included::Skipped(format!(
                        "{name} is not included, because zonemq does not read properties: write them as HOCON"
                    )));
                }
                match read(&path) {
                    Ok(text) => files.push((path, text)),
                    Err(error) if is_absent(&error) => {}
                    Err(error) => {
                        let what = format!("{} cannot be included: {error}", path.display());
                        return Err(self.location.note(what));
                    }
                }
            }
            if !files.is_empty() {
                return Ok(Included::Files(files));
            }
        }
        if is_built_in && self.source == Source::Any {
            return Ok(Included::Files(Vec::new()));
        }
        let first = candidates.first().map_or(Path::new(name), PathBuf::as_path);
        Ok(Included::Skipped(format!("{name} is not included, because there is no file {}", first.display())))
    }

    /// The paths to try, in order; `None` for a URL on the network.
    fn candidates(&self) -> Option<Vec<PathBuf>> {
        let name = &self.name;
        if self.source == Source::Url || name.contains("://") || name.starts_with("file:") {
            return Some(vec![file_url_path(name)?]);
        }
        let folder = self.location.file.parent().unwrap_or(Path::new(""));
        Some(match self.source {
            Source::Classpath => vec![folder.join(name.trim_start_matches('/')), name.into()],
            // HOCON defines this form as relative to the working directory.
            Source::File => vec![name.into(), folder.join(name)],
            Source::Any | Source::Url => vec![folder.join(name), name.into()],
        })
    }
}

/// The path in a `file:` URL, unless the URL names another host.
fn file_url_path(url: &str) -> Option<PathBuf> {
    let (scheme, rest) = url.split(['?', '#']).next()?.split_once(':')?;
    let (host, path) = rest.strip_prefix("//").map_or(Some(("", rest)), |it| it.split_once('/'))?;
    let is_local = scheme.eq_ignore_ascii_case("file") && (host.is_empty() || host.eq_ignore_ascii_case("localhost"));
    is_local.then(|| Path::new("/").join(OsString::from_vec(percent_decode_str(path).collect())))
}

/// Takes `word(`, if that comes next.
fn eat_call_start(scanner: &mut Scanner<'_>, word: &str) -> bool {
    let mut ahead = scanner.clone();
    let is_word = ahead.eat(word);
    ahead.spaces();
    let is_open = is_word && ahead.eat("(");
    if is_open {
        ahead.skip_blank();
        *scanner = ahead;
    }
    is_open
}

/// A name without a known extension also means the files that have one. Later files win.
fn with_extensions(path: &Path) -> Vec<PathBuf> {
    let known = ["conf", "json", "properties"];
    if known.iter().any(|end| has_extension(path, end)) {
        return vec![path.to_owned()];
    }
    let longer = ["json", "conf"].map(|end| path.with_added_extension(end));
    longer.into_iter().chain([path.to_owned()]).collect()
}

fn has_extension(path: &Path, wanted: &str) -> bool {
    let extension = path.extension();
    extension.is_some_and(|end| end.eq_ignore_ascii_case(wanted))
}

/// Whether a file is missing. A directory counts too, because Docker creates one in place of a file that it cannot
/// mount.
fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory | ErrorKind::NotADirectory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_url_names_a_path_only_on_this_machine() {
        for url in ["file:///a%20b/c", "file:/a b/c#d", "FILE://localhost/a b/c"] {
            assert_eq!(file_url_path(url), Some("/a b/c".into()), "{url}");
        }
        assert_eq!(file_url_path("file://other/c"), None);
        assert_eq!(file_url_path("http://localhost/c"), None);
    }
}
