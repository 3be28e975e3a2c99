//! The queues that a request for `/metrics` names, for example with `?queue=orders&queue=billing-*`.

/// The maximum number of names in a request. Each queue is compared with all of them.
const MAX_NAMES: usize = 100;

/// The queues that a scrape asks for. They get their own series even if others are busier.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct NamedQueues(Vec<Name>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Name {
    Whole(String),
    /// A prefix of names, written with a trailing `*`. No queue has this character in its name.
    Prefix(String),
}

/// Why the queues in a request are invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NamedQueuesError {
    #[error(
        "queue must be the name of a queue, or the beginning of several names and a *, as in \
         /metrics?queue=orders&queue=billing-*"
    )]
    NoName,
    #[error(
        "a request can name at most {MAX_NAMES} queues: use the beginning of their names, as in \
         /metrics?queue=billing-*"
    )]
    TooMany,
}

impl NamedQueues {
    /// Every queue, as with `?queue=*`.
    pub(super) fn all() -> NamedQueues {
        NamedQueues(vec![Name::Prefix(String::new())])
    }

    /// Reads all parameters named `queue` from a query string.
    pub(super) fn in_query(query: &str) -> Result<NamedQueues, NamedQueuesError> {
        let parameters = form_urlencoded::parse(query.as_bytes());
        let values = parameters.filter(|(parameter, _)| parameter == "queue");
        let names = values.map(|(_, name)| match name.strip_suffix('*') {
            Some(prefix) if !prefix.contains('*') => Ok(Name::Prefix(prefix.to_owned())),
            None if !name.is_empty() && !name.contains('*') => Ok(Name::Whole(name.into_owned())),
            _ => Err(NamedQueuesError::NoName),
        });
        let names: Vec<Name> = names.take(MAX_NAMES + 1).collect::<Result<_, _>>()?;
        if names.len() > MAX_NAMES {
            return Err(NamedQueuesError::TooMany);
        }
        Ok(NamedQueues(names))
    }

    /// Whether a queue matches any of the names or prefixes.
    pub(super) fn contain(&self, queue: &str) -> bool {
        self.0.iter().any(|name| match name {
            Name::Whole(name) => name == queue,
            Name::Prefix(prefix) => queue.starts_with(prefix),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_select_queues_by_name_or_prefix() {
        // Prometheus encodes the `*`.
        let query = "queue=orders&format=text&queue=billing-%2A&queue=b*";
        let named = NamedQueues::in_query(query).expect("valid");
        for (queue, is_named) in [
            ("orders", true),
            ("orders.fifo", false),
            ("order", false),
            ("billing-1", true),
            ("b", true),
            ("text", false),
        ] {
            assert_eq!(named.contain(queue), is_named, "{queue}");
        }
        assert!(!NamedQueues::in_query("").expect("valid").contain("orders"));
    }

    #[test]
    fn invalid_or_too_many_queue_names_in_a_scrape_are_rejected_with_an_example() {
        for query in ["queue=", "queue", "queue=*-failed", "queue=a*b"] {
            let error = NamedQueues::in_query(query);
            assert_eq!(error, Err(NamedQueuesError::NoName), "{query}");
        }
        let most = "queue=a&".repeat(MAX_NAMES);
        assert!(NamedQueues::in_query(&most).is_ok());
        let error = NamedQueues::in_query(&format!("{most}queue=a"));
        let error = error.expect_err("one too many").to_string();
        assert!(error.contains("queue=billing-*"), "{error}");
    }
}
