//! Encodes replies of the state as XML.

use std::fmt::{self, Write as _};

use zonemq_queue::command::Outcome;
use zonemq_sqs::shared::write_text;

use crate::error::Error;

/// Encodes the outcome of a command. Created with the command, and called with its reply.
pub(crate) struct ResponseEncoder(Box<dyn FnOnce(Outcome) -> Result<ResultXml, Error> + Send + Sync>);

impl ResponseEncoder {
    pub(crate) fn of(
        encode: impl FnOnce(Outcome) -> Result<ResultXml, Error> + Send + Sync + 'static,
    ) -> ResponseEncoder {
        ResponseEncoder(Box::new(encode))
    }

    /// For operations without a result.
    pub(crate) fn done() -> ResponseEncoder {
        ResponseEncoder::of(|outcome| match outcome {
            Outcome::Done => Ok(ResultXml::default()),
            _ => Err(Error::unexpected_reply()),
        })
    }

    /// For operations whose result is empty.
    pub(crate) fn empty() -> ResponseEncoder {
        ResponseEncoder::of(|outcome| match outcome {
            Outcome::Done => Ok(ResultXml::new()),
            _ => Err(Error::unexpected_reply()),
        })
    }

    pub(crate) fn encode(self, outcome: Outcome) -> Result<ResultXml, Error> {
        (self.0)(outcome)
    }
}

impl fmt::Debug for ResponseEncoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ResponseEncoder")
    }
}

/// The result of an operation as XML, if the operation has one.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ResultXml(pub(crate) Option<String>);

impl ResultXml {
    /// An empty result, to which members can be added.
    pub(crate) fn new() -> ResultXml {
        ResultXml(Some(String::new()))
    }

    fn with(self, write: impl FnOnce(&mut String)) -> ResultXml {
        let mut xml = self.0.unwrap_or_default();
        write(&mut xml);
        ResultXml(Some(xml))
    }

    pub(crate) fn text(self, element: &str, text: &str) -> ResultXml {
        self.with(|xml| write_text(xml, element, text))
    }

    pub(crate) fn list(self, element: &str, members: impl IntoIterator<Item = ResultXml>) -> ResultXml {
        self.with(|xml| {
            let members = members.into_iter().filter_map(|member| member.0);
            let members = members.map(|member| format!("<member>{member}</member>"));
            let members: String = members.collect();
            let _ = write!(xml, "<{element}>{members}</{element}>");
        })
    }

    pub(crate) fn map<'m>(self, element: &str, entries: impl IntoIterator<Item = (&'m str, &'m str)>) -> ResultXml {
        self.with(|xml| {
            let _ = write!(xml, "<{element}>");
            for (key, value) in entries {
                xml.push_str("<entry>");
                write_text(xml, "key", key);
                write_text(xml, "value", value);
                xml.push_str("</entry>");
            }
            let _ = write!(xml, "</{element}>");
        })
    }
}
