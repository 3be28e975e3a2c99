//! Reads a file of queues, and decides by its name and its text in which format it is.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context;
use tempfile::TempDir;

use super::contents::Contents;
use super::elasticmq;
use super::functions::Functions;
use super::hocon::IncludeContext;
use crate::failure::Failure;
use crate::files::text_file;

/// Names that mean another file in each process.
const PER_PROCESS_PATHS: [&str; 3] = ["/dev/stdin", "/dev/fd", "/proc/self"];

/// Reads a file, and the files that it includes.
pub(super) fn read(path: &Path) -> Result<Contents, Failure> {
    parse(path, &bytes(path)?).map_err(Failure::Usage)
}

/// A file without mistakes, for another process to read.
#[derive(Debug)]
pub(crate) struct CheckedFile {
    pub(crate) path: PathBuf,
    pub(crate) functions: Functions,
    /// The setting that asks to keep messages, with its line.
    pub(crate) storage: Option<String>,
    /// Holds the copy of a pipe, which can be read only once.
    _copy: Option<TempDir>,
}

impl CheckedFile {
    /// Fails as [`read`] does. The other process prints the warnings.
    pub(crate) fn of(path: &Path) -> Result<CheckedFile, Failure> {
        let bytes = bytes(path)?;
        let contents = parse(path, &bytes).map_err(Failure::Usage)?;
        let functions = contents.functions;
        let storage = contents.elasticmq.and_then(|it| it.storage);
        if path.is_file() && !PER_PROCESS_PATHS.iter().any(|own| path.starts_with(own)) {
            return Ok(CheckedFile { path: path.to_owned(), functions, storage, _copy: None });
        }
        let folder = tempfile::tempdir().context("cannot create a temporary folder")?;
        let copy = folder.path().join(path.file_name().unwrap_or_default());
        fs::write(&copy, bytes).with_context(|| format!("{} cannot be written", copy.display()))?;
        Ok(CheckedFile { path: copy, functions, storage, _copy: Some(folder) })
    }
}

fn bytes(path: &Path) -> Result<Vec<u8>, Failure> {
    let bytes = text_file::bytes(path, text_file::MAX_BYTES);
    bytes.map_err(|error| Failure::Usage(unreadable(path, &error)))
}

fn unreadable(path: &Path, error: &io::Error) -> String {
    format!("{} cannot be read: {error}", path.display())
}

/// If the bytes are valid in neither format, the error refers to the format that they resemble.
fn parse(path: &Path, bytes: &[u8]) -> Result<Contents, String> {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    // ElasticMQ starts whatever the encoding of a comment is.
    let text = text_file::decode_lossy(bytes);
    let contents = if extension == "conf" || extension == "hocon" {
        hocon(path, &text).or_else(|mistake| toml(path, bytes).map_err(|_| mistake))
    } else {
        toml(path, bytes).or_else(|mistake| if looks_like_hocon(&text) { hocon(path, &text) } else { Err(mistake) })
    };
    match contents {
        Ok(contents) if text.trim().is_empty() => {
            Ok(Contents { warnings: vec![format!("{} is empty", path.display())], ..contents })
        }
        Ok(contents) => Ok(contents.with_mentioned_queues()),
        Err(mistake) => Err(match other_format(&extension.to_string_lossy(), &text) {
            Some((format, advice)) => format!("{} is {format}, which zonemq does not read: {advice}", path.display()),
            None => mistake,
        }),
    }
}

fn toml(path: &Path, bytes: &[u8]) -> Result<Contents, String> {
    let text = text_file::decode(bytes).map_err(|error| unreadable(path, &error))?;
    zonemq_scenario::check_toml_size(&text).map_err(|error| unreadable(path, &error))?;
    Contents::from_toml(&text).map_err(|mistake| {
        let line = mistake.line.map(|line| format!(", line {line}"));
        let line = line.unwrap_or_default();
        format!("{}{line}: {}", path.display(), mistake.what)
    })
}

fn hocon(path: &Path, text: &str) -> Result<Contents, String> {
    let lossy = |value: OsString| value.to_string_lossy().into_owned();
    let context = IncludeContext {
        read: &|file| text_file::read_lossy(file, text_file::MAX_BYTES),
        variable: &|name| std::env::var_os(name).map(lossy),
    };
    elasticmq::read(path, text, context).map_err(|mistake| mistake.to_string())
}

/// Whether a line includes a file or opens a section of `ElasticMQ` as no line of TOML does.
fn looks_like_hocon(text: &str) -> bool {
    text.lines().map(str::trim).any(|line| {
        let after = |word: &str| line.strip_prefix(word).map(str::trim_start);
        let opens = |section| after(section).is_some_and(|rest| rest.starts_with('{'));
        after("include ").is_some_and(|rest| !rest.starts_with('='))
            || ["queues", "queues:", "\"queues\":", "node-address", "rest-sqs"].into_iter().any(opens)
    })
}

/// The format of an invalid file that was written for another tool, and what to do instead.
fn other_format(extension: &str, text: &str) -> Option<(&'static str, &'static str)> {
    const REWRITE: &str = "write its queues and topics as TOML, as in [queues.orders] and [topics.events] with \
                           subscribers.orders = {}";
    let has_line = |start| text.lines().any(|line| line.trim_start().starts_with(start));
    let has_any = |parts: &[&str]| parts.iter().any(|it| text.contains(it));
    Some(match extension {
        "toml" | "conf" | "hocon" if !has_line("- Name:") => return None,
        _ if ["sh", "py"].contains(&extension) || text.starts_with("#!") => {
            ("a script", "run it with --init-scripts instead of --queues")
        }
        _ if extension == "tf" || has_line("resource \"aws_") => (
            "a configuration of Terraform",
            "start without --queues, and run `terraform apply` with the endpoints of sqs and sns set to this server",
        ),
        _ if has_line("service:") && has_line("provider:") => ("a file of the Serverless Framework", REWRITE),
        _ if has_any(&["AWSTemplateFormatVersion", "AWS::SQS::", "AWS::SNS::", "AWS::Serverless"]) => {
            ("a template of CloudFormation or SAM", REWRITE)
        }
        _ if has_line("- Name:") => ("YAML, such as GoAWS uses", REWRITE),
        "yaml" | "yml" => ("YAML", REWRITE),
        "json" if !looks_like_hocon(text) => ("JSON", REWRITE),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(name: &str, bytes: &[u8]) -> Result<Contents, String> {
        parse(Path::new(name), bytes)
    }

    #[test]
    fn elasticmq_config_is_recognized_under_any_file_name() {
        for name in ["a.conf", "X.CONF", "x.hocon", "x.conf.template", "stdin"] {
            let contents = parsed(name, b"# Configura\xe7\xe3o\nqueues {\n orders {}\n}");
            let contents = contents.expect(name);
            assert!(contents.queues.contains_key("orders"), "{name}");
            assert!(contents.elasticmq.is_some(), "{name}");
        }
    }

    #[test]
    fn toml_is_read_under_any_name_and_with_any_line_ends() {
        for name in ["a.toml", "A.TOML", "X.CONF", "a.yaml", "stdin"] {
            let contents = parsed(name, b"# mine\r[queues.orders]\r").expect(name);
            assert!(contents.queues.contains_key("orders"), "{name}");
            assert!(contents.elasticmq.is_none(), "{name}");
        }
    }

    #[test]
    fn an_empty_file_gets_a_warning() {
        let contents = parsed("stdin", b"\n").expect("no queues");
        assert_eq!(contents.warnings, ["stdin is empty"]);
    }

    #[test]
    fn syntax_error_is_reported_for_the_detected_file_format() {
        let goaws = "Local:\n  Host: localhost\n  Queues:\n    - Name: orders\n";
        for (name, text, expected) in [
            ("a.yaml", goaws, "a.yaml is YAML, such as GoAWS uses"),
            ("stdin", goaws, "as TOML"),
            ("stdin", "\nqueues {\n", "stdin, line 2: this { is never"),
            ("a.toml", "\n[queue.a]\n", "a.toml, line 2: unknown field"),
        ] {
            let refused = parsed(name, text.as_bytes()).expect_err(text);
            assert!(refused.contains(expected), "{refused}");
        }
    }

    #[test]
    fn file_of_another_tool_and_unquoted_fifo_name_get_a_way_out() {
        for (name, text, part) in [
            ("template.yaml", "Resources:\n  Q:\n    Type: AWS::SQS::Queue", "CloudFormation"),
            ("t.json", r#"{"Resources": {"Q": {"Type": "AWS::SQS::Queue"}}}"#, "CloudFormation"),
            ("serverless.yml", "service: a\nprovider:\n  name: aws", "Serverless"),
            ("main.tf", "provider \"aws\" {}", "terraform apply"),
            ("init", "#!/bin/sh\nawslocal sqs list-queues", "--init-scripts"),
            ("a.toml", "[queues.orders.fifo]", r#"[queues."orders.fifo"]"#),
        ] {
            let error = parsed(name, text.as_bytes()).expect_err(name);
            assert!(error.contains(part), "{error}");
        }
    }
}
