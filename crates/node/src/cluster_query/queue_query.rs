//! Parameters of queries that list queues and messages.

use axum::http::Uri;
use serde::{Deserialize, Serialize};
use zonemq_edge::refusal::Refusal;
use zonemq_edge::url_query::{number_in, text_in};
use zonemq_queue::ids::MessageKey;

const DEFAULT_QUEUES: usize = 50;
const MAX_QUEUES: usize = 500;

/// The parameters of a request for a list of queues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct QueueQuery {
    pub(crate) show: Show,
    /// Only queues whose name contains this text are listed. It is in lower case, and the search ignores case.
    pub(crate) search: String,
    pub(crate) offset: usize,
    pub(crate) limit: usize,
}

/// Which messages of a queue a request asks for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PeekQuery {
    pub(crate) limit: usize,
    pub(crate) after: Option<MessageKey>,
    /// The text to search for, in lower case.
    pub(crate) search: Option<String>,
    /// Whether messages of topics are also shown in their envelopes.
    #[serde(default)]
    pub(crate) envelope: bool,
}

/// Which messages a preview has besides the visible ones.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct PreviewQuery {
    pub(crate) in_flight: bool,
    pub(crate) delayed: bool,
}

/// Which queues to list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Show {
    All,
    /// Queues that need an operator's attention.
    Attention,
    /// Queues with recent traffic.
    Busy,
    DeadLetters,
}

const SHOW_NAMES: [(&str, Show); 4] =
    [("all", Show::All), ("attention", Show::Attention), ("busy", Show::Busy), ("dead-letters", Show::DeadLetters)];

impl QueueQuery {
    pub(crate) fn of(uri: &Uri) -> Result<QueueQuery, Refusal> {
        let named = text_in(uri, "show").unwrap_or_else(|| "all".to_owned());
        let show = SHOW_NAMES.iter().find(|(name, _)| *name == named);
        let (_, show) = show.ok_or_else(|| {
            let why = "show is one of all, attention, busy and dead-letters";
            Refusal::bad_request(why)
        })?;
        Ok(QueueQuery {
            show: *show,
            search: text_in(uri, "search").unwrap_or_default().to_lowercase(),
            offset: number_in(uri, "offset", 0)?,
            limit: number_in(uri, "limit", DEFAULT_QUEUES)?.min(MAX_QUEUES),
        })
    }

    pub(crate) fn parameters(&self) -> [(&'static str, String); 4] {
        let named = SHOW_NAMES.iter().find(|(_, show)| *show == self.show);
        [
            ("show", named.map_or("all", |(name, _)| name).to_owned()),
            ("search", self.search.clone()),
            ("offset", self.offset.to_string()),
            ("limit", self.limit.to_string()),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_list_parameters_are_parsed_and_the_limit_is_capped() {
        let query = |uri: &str| QueueQuery::of(&uri.parse().unwrap());
        let found = query("/admin/queues?show=dead-letters&search=Or%20d&limit=9999").unwrap();
        assert_eq!(found.show, Show::DeadLetters);
        assert_eq!((found.search.as_str(), found.limit), ("or d", MAX_QUEUES));
        assert_eq!(query("/admin/queues").unwrap().show, Show::All);
        let sentence = query("/admin/queues?show=some").unwrap_err().why;
        assert!(sentence.contains("attention"), "{sentence}");
    }
}
