//! Reads HOCON, the format of `ElasticMQ`'s configuration, with the line of every value.
//!
//! The libraries for this format forget the lines of values, and read includes themselves, without limits. Here,
//! [`parser`] turns the text and its includes into a [`tree`], in which a key keeps all values that were assigned to it.
//! [`Document`] merges them and replaces substitutions when a section is asked for.

mod document;
mod include;
mod parser;
mod scanner;
#[cfg(test)]
mod tests;
mod tree;
mod value;

pub(super) use document::{Document, IncludeContext};
pub(super) use tree::{Location, Note};
pub(super) use value::{Content, Object, Value};
