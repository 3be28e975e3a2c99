//! Compares the queries between nodes, and their answers, with the samples in `tests/wire`.

use zonemq_admin::messages::Peeked;
use zonemq_admin::responses::{ChangeKind, MemberStanding, ReplicaCopy, Role, WantedRole};
use zonemq_queue::spread::Spreading;
use zonemq_queue::state::State;
use zonemq_wire_samples::{Json, Message, Samples};

use super::*;
use crate::cluster_query::inspection::Inspection;
use crate::cluster_query::queue_query::QueueQuery;
use crate::inspection::backlog::Condition;
use crate::inspection::recording::OwnRecording;
use crate::routing::groups::Groups;
use crate::slow_zones::context::SlowZonesContext;
use crate::statistics::queue_history::Curves;
use crate::statistics::queue_history::copies::Offer;
use crate::status::node_status::status_with_replicas;

/// Values of the types with flattened fields or tags, whose samples cannot be derived.
const FLATTENED: [(&str, &str); 7] = [
    (
        "ElectionStep>::deserialize::__Field, serde_core::private::content::Content<'_>)",
        r#"{"step":"votes","candidate":1}"#,
    ),
    (
        "Objection>::deserialize::__Field, serde_core::private::content::Content<'_>)",
        r#"{"reason":"newer-log","last":1,"last_term":2}"#,
    ),
    (
        "::QueueOverview",
        r#"{"name":"q","account":"a","region":"r","fifo":true,"visible":1,"in_flight":2,"delayed":3,
            "oldest_age_seconds":4,"waiting_receivers":5,"sent":6,"received":7,"deleted":8,"noisy_groups":9,
            "dead_letter_queue":"d","dead_letter_sources":["s"]}"#,
    ),
    (
        "::QueueReport",
        r#"{"name":"q","arn":"n","account":"a","region":"r","fifo":true,"group":1,
            "partitions":[{"group":2,"messages":3,"available":true,"uncounted":true}],"visible":4,"in_flight":5,
            "delayed":6,"oldest_age_seconds":7,"waiting_receivers":8,"sent_per_second":9,"received_per_second":10,
            "deleted_per_second":11,"dead_letter_queue":"d","dead_letter_sources":["s"],"needs_attention":true,
            "condition":"growing","reason":"w"}"#,
    ),
    (
        "::QueueGroupStatus",
        r#"{"group":1,"leader":2,"term":3,"committed_index":4,"voters":[5],"learners":[6],"wanted":[7],"behind":[8],
            "messages":9,"refuses_sends":true,"applied_index":10}"#,
    ),
    (
        "::PeekedMessage",
        r#"{"id":"i","sent_at_millis":1,"receive_count":2,"state":"s","until_millis":3,"message_group":"g",
            "sequence_number":"4","dead_letter_source":"d","topic_arn":"t","log_index":5,"log_offset":6,"log_bytes":7,
            "body":"b","body_bytes":8,"body_is_truncated":true,"body_problem":"p",
            "message_attributes":{"a":{"data_type":"String","value":"v"}},"trace_header":"h"}"#,
    ),
    (
        "::messages::Event",
        r#"{"at_millis":1,"message_id":"m","sent_to":"queue","name":"q","id":"i","source":"s","type":"t",
            "correlationid":"c","causationid":"a","held_by":["h"]}"#,
    ),
];

/// Stands for the arguments of a function that is never called.
fn any<T>() -> T {
    unreachable!("only the type of the call is used")
}

fn add_result_of<T: Message>(samples: &mut Samples<Json>, _: impl AsyncFnOnce() -> T) {
    samples.add::<T>("answer");
}

/// Adds samples of the type that a function returns, so that they change with its signature.
macro_rules! answer {
    (@argument _) => { any() };
    ($samples:ident, $($function:ident)::+($($argument:tt),*) $($awaited:tt)*) => {
        add_result_of($samples, async || $($function)::+($(answer!(@argument $argument)),*) $($awaited)*)
    };
}

fn add_answer_of_groups(to: &mut Samples<Json>, query: &GroupQuery) {
    match query {
        GroupQuery::Overview => answer!(to, overview::queues_in(_)),
        GroupQuery::Queues(_) => answer!(to, queue_list::part_in(_, _, _).await),
        GroupQuery::QueuesNamed(_) => answer!(to, queue_key::named_in(_, _)),
        GroupQuery::Peek(..) => to.add::<Option<Peeked>>("answer"),
        GroupQuery::InChannels(..) => answer!(to, channel_messages::waiting_in(_, _, _, _).await),
        GroupQuery::MessageKeys(..) => answer!(to, chosen_messages::keys_in(_, _, _, _).await),
        GroupQuery::Message(_) => answer!(to, message_trace::message_in(_, _, _).await),
        GroupQuery::Body(_) => answer!(to, message_trace::body_in(_, _, _).await),
        GroupQuery::Topics => answer!(to, topics::topics_in(_)),
        GroupQuery::Recipients(_) => answer!(to, topics::recipients_in(_, _).await),
        GroupQuery::Catalog => answer!(to, endpoints::catalog_in(_)),
        GroupQuery::Correlation(_) => answer!(to, correlation::trace_in(_, _, _).await),
        GroupQuery::Policy(_) => answer!(to, access_keys::explain_in(_, _)),
        GroupQuery::Names => answer!(to, names_in(_, _).await),
        GroupQuery::DeadLetterSources => answer!(to, dead_letter_sources::links_in(_)),
        GroupQuery::Preview(..) => answer!(to, preview::preview_in(_, _, _, _).await),
        GroupQuery::Omissions(_) => answer!(to, topics::omissions_in(_, _).await),
        GroupQuery::Contents => answer!(to, contents_in(_, _)),
        GroupQuery::Report(_) => answer!(to, QueueReport::detailed(_, _).await),
        GroupQuery::Partitions => answer!(to, readings::read_in(_)),
        GroupQuery::SpreadQueues => answer!(to, repair::known_in(_, _).await),
        GroupQuery::Settings(_) => answer!(to, State::settings_of(_, _)),
        GroupQuery::QueuesOfHomes(..) => answer!(to, queue_list::part_for_homes(_, _, _, _).await),
        GroupQuery::PartitionReport(_) => answer!(to, QueueReport::detailed_in(_, _, _).await),
        GroupQuery::DeadLetterTopics => answer!(to, dead_letter_sources::topics_in(_)),
        // A relayed query has the same answer as the query that it wraps.
        GroupQuery::Relayed(_) => {}
    }
}

fn add_answer_of_node(to: &mut Samples<Json>, query: &Inspection) {
    match query {
        Inspection::Status => {
            answer!(to, status_with_replicas(_, _));
            to.add::<crate::space::memory::MemoryReports>("its field memory_reports");
        }
        Inspection::Recording { .. } => to.add::<OwnRecording>("answer"),
        Inspection::Queue(_) => answer!(to, QueueReport::detailed(_, _).await),
        Inspection::QueueHistory(..) => to.add::<Curves>("answer"),
        Inspection::QueuePeriods(..) => answer!(to, Groups::periods_of(_, _, _)),
        Inspection::OfferHistory(..) => to.add::<Offer>("answer"),
        Inspection::LastReadings(_) => answer!(to, readings::read_in(_)),
        // These answers are the responses of `/admin` paths, whose fields are listed in `tests/surface/json.txt`.
        Inspection::Overview { .. }
        | Inspection::Message { .. }
        | Inspection::Topics
        | Inspection::Queues(_)
        | Inspection::Log { .. } => {}
    }
}

#[test]
fn wire_format_of_queries_and_answers_is_stable() {
    let samples = &mut Samples::<Json>::default();
    for (name, value) in FLATTENED {
        samples.give(name, value);
    }
    samples.section("parts of queries and answers");
    samples.add::<QueueQuery>("queues");
    samples.add::<Condition>("condition");
    // Otherwise, each of their variants would repeat a whole status.
    samples.add::<(Role, WantedRole, MemberStanding)>("roles");
    samples.add::<ReplicaCopy>("copy");
    samples.add::<(Spreading, ChangeKind)>("spreading");

    samples.section(&format!("about groups, to group {}", Query::Groups.id().0));
    for query in samples.values::<(Vec<u32>, GroupQuery)>() {
        samples.add_value("query", &query);
        add_answer_of_groups(samples, &query.1);
    }
    samples.section("about a node");
    for query in samples.values::<Inspection>() {
        samples.add_value("query", &query);
        add_answer_of_node(samples, &query);
    }
    samples.section(&format!("about times, to group {}", Query::Times.id().0));
    answer!(samples, SlowZonesContext::own_times(_));
    samples.assert_recorded("queries.txt");
}

#[test]
fn wire_format_of_requests_within_queries_is_stable() {
    let message =
        r#"{"topic":{"account":"a","region":"r","name":"t"},"message":"m","attributes":{"k":["String","v"]}}"#;
    serde_json::from_str::<topics::TestMessage>(message).unwrap();
    let question = r#"{"account":"a","user":"u","address":"127.0.0.1","tls":true,"action":"sqs:SendMessage",
        "queue":"q","queue_account":"b","region":"r"}"#;
    serde_json::from_str::<zonemq_admin::requests::PolicyQuestion>(question).unwrap();
}
