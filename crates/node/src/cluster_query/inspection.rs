//! Queries that nodes send to each other about their state.

use serde::{Deserialize, Serialize};
use zonemq_edge::url_query::with_query;
use zonemq_queue::ids::QueueKey;

use super::queue_query::QueueQuery;
use crate::statistics::queue_history::Window;
use crate::statistics::queue_history::copies::Offer;

/// Query parameter that asks for the answer of this node only.
pub(crate) const NODE_PARAMETER: &str = "of";
const THIS_NODE: (&str, &str) = (NODE_PARAMETER, "this-node");

/// A query about a node's state, sent as JSON over the link between peers. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Inspection {
    /// The whole state of a node, with this many log entries.
    Overview {
        /// The number of log entries to include, at most 200.
        entries: u64,
        /// Whether the queues are omitted.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        without_queues: bool,
    },
    /// The state of one message.
    Message {
        /// The message id in its printed form.
        id: String,
    },
    /// The topics, and violations of their contracts.
    Topics,
    /// The content of `/admin/status`. Nodes poll each other for it.
    Status,
    /// The node's recording of its recent events.
    Recording {
        /// How many milliseconds back the recording reaches.
        millis: u64,
        /// The Raft group.
        #[serde(default)]
        group: u32,
    },
    Queues(QueueQuery),
    Queue(QueueKey),
    /// The statistics of a queue over a window of time.
    QueueHistory(QueueKey, Window),
    /// The last entries in the log of a group.
    Log {
        group: u32,
        entries: u64,
    },
    /// The history of a queue in each group, in periods of this many seconds.
    QueuePeriods(QueueKey, u64),
    /// An offer of history records for the group with this number. The answer is the other replica's next offer.
    OfferHistory(u32, Offer),
    /// The node's latest message counts for the partitions of spread queues in these groups.
    LastReadings(Vec<u32>),
}

impl Inspection {
    /// The state of a node, without log entries and queues.
    pub(crate) const NODE_STATE: Inspection = Inspection::Overview { entries: 0, without_queues: true };

    /// The HTTP path with the same response, if there is one.
    pub(crate) fn path(&self) -> Option<String> {
        Some(match self {
            Inspection::QueuePeriods(..) | Inspection::OfferHistory(..) | Inspection::LastReadings(_) => return None,
            Inspection::Overview { entries, without_queues: true } => {
                format!("/admin/overview?log={entries}&queues=none")
            }
            Inspection::Overview { entries, .. } => format!("/admin/overview?log={entries}"),
            Inspection::Message { id } => format!("/admin/messages/{id}"),
            Inspection::Topics => with_query("/admin/topics", &[THIS_NODE]),
            Inspection::Status => "/admin/status".to_owned(),
            Inspection::Recording { millis, group } => {
                format!("/admin/recording?millis={millis}&group={group}")
            }
            Inspection::Log { group, entries } => {
                format!("/admin/log?last={entries}&group={group}")
            }
            Inspection::Queues(query) => {
                let mut parameters = vec![THIS_NODE];
                let query_parameters = query.parameters();
                parameters.extend(query_parameters.iter().map(|(name, value)| (*name, value.as_str())));
                with_query("/admin/queues", &parameters)
            }
            Inspection::Queue(queue) => path_of(queue, "", &[]),
            Inspection::QueueHistory(queue, window) => {
                let numbers = [
                    ("from_millis", window.from_millis.to_string()),
                    ("interval_millis", window.interval_millis.to_string()),
                    ("intervals", window.intervals.to_string()),
                ];
                let numbers = numbers.each_ref().map(|(name, value)| (*name, value.as_str()));
                path_of(queue, "/history", &numbers)
            }
        })
    }
}

/// The path `/admin/queues/{name}` followed by `part`, for this node only. Queue names need no escaping in a path.
fn path_of(queue: &QueueKey, part: &str, parameters: &[(&str, &str)]) -> String {
    let location = [THIS_NODE, ("account", queue.account.as_str()), ("region", queue.region.as_str())];
    let path = format!("/admin/queues/{}{part}", queue.name);
    with_query(&path, &[&location, parameters].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoding_of_queries_between_nodes_is_stable() {
        let overview = Inspection::Overview { entries: 24, without_queues: false };
        let message = Inspection::Message { id: "i".to_owned() };
        for (inspection, json, path) in [
            (overview, r#"{"Overview":{"entries":24}}"#, "/admin/overview?log=24"),
            (message, r#"{"Message":{"id":"i"}}"#, "/admin/messages/i"),
            (Inspection::Topics, r#""Topics""#, "/admin/topics?of=this-node"),
            (Inspection::Status, r#""Status""#, "/admin/status"),
            (
                Inspection::Recording { millis: 5, group: 2 },
                r#"{"Recording":{"millis":5,"group":2}}"#,
                "/admin/recording?millis=5&group=2",
            ),
        ] {
            assert_eq!(serde_json::to_string(&inspection).unwrap(), json);
            assert_eq!(serde_json::from_str::<Inspection>(json).unwrap(), inspection);
            assert_eq!(inspection.path().as_deref(), Some(path));
        }
    }
}
