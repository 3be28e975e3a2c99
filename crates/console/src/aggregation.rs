//! Aggregates the view of the cluster from all nodes, once for all viewers, and only while there are any.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};
use zonemq_admin::diagnosis::diagnose;
use zonemq_admin::memory::MemoryUse;
use zonemq_admin::responses::Status;
use zonemq_admin::stopped_nodes::Record;
use zonemq_node::{Answer, Inspector, Member};

use crate::stopped_nodes::StoppedNodes;
use crate::viewers::{ClusterViews, Detail, PublishedView};

/// Pause between two rounds of queries. Each round may produce a view.
const PAUSE: Duration = Duration::from_millis(80);
/// Later responses of a round are included in the next view.
const ROUND_TIMEOUT: Duration = Duration::from_millis(60);
/// The longest time without an event, so that viewers know that the node is alive.
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// The rate limiter's budget, which builds up while no views are sent. Views are not delayed until their costs
/// ([`Detail::cost`]) have used it up.
const BURST: Duration = Duration::from_secs(2);

/// The latest response of each node, and its round.
#[derive(Debug, Default)]
struct Responses {
    nodes: Mutex<BTreeMap<u64, (u64, Answer)>>,
    changed: Notify,
}

impl Responses {
    fn record(&self, node: u64, round: u64, answer: Answer) {
        let mut nodes = self.nodes.lock();
        nodes.insert(node, (round, answer));
        self.changed.notify_one();
    }

    /// Resolves when every node has responded in this round.
    async fn all_responded(&self, round: u64, members: &[Member]) {
        let has_responded = |member: &Member| {
            let nodes = self.nodes.lock();
            nodes.get(&member.id).is_some_and(|(last, _)| *last >= round)
        };
        while !members.iter().all(has_responded) {
            self.changed.notified().await;
        }
    }

    /// The nodes of a view as a JSON array, or `None` until every node has been queried.
    fn nodes(&self, members: &[Member]) -> Option<String> {
        let nodes = self.nodes.lock();
        let answers = members.iter().map(|member| Some((member, &nodes.get(&member.id)?.1)));
        Some(nodes_json(answers.collect::<Option<Vec<_>>>()?))
    }

    /// The view with these nodes and faults, and the diagnosis that follows from the responses.
    fn view(&self, from: u64, nodes: &str, record: &Record) -> Bytes {
        let answers = self.nodes.lock();
        let statuses = answers.values().filter_map(|(_, answer)| serde_json::from_str(answer.as_ref().ok()?).ok());
        let statuses: Vec<Status> = statuses.collect();
        let memory = statuses.iter().filter_map(|it| Some((it.id, it.memory.as_ref()?)));
        let diagnosis = diagnose(&statuses);
        let memory = json!(MemoryUse::warnings(memory));
        let description = json!(diagnosis.describe());
        let diagnosis = json!(diagnosis);
        let (stopped, copies) = (json!(record.stopped), json!(record.copies));
        format!("data: {{\"from\":{from},\"nodes\":{nodes},\"stopped\":{stopped},\"copies\":{copies},\"diagnosis\":{diagnosis},\"description\":{description},\"memory_warnings\":{memory}}}\n\n").into()
    }
}

/// Members with their responses, which are not parsed, as a JSON array.
pub(crate) fn nodes_json<'a>(answers: impl IntoIterator<Item = (&'a Member, &'a Answer)>) -> String {
    let nodes = answers.into_iter().map(|(member, answer)| {
        let seen = answer.as_deref().unwrap_or("null");
        let why = json!(answer.as_ref().err());
        let id = member.id;
        let zone = json!(member.zone);
        let api = &member.api;
        format!("{{\"id\":{id},\"zone\":{zone},\"api\":\"{api}\",\"why\":{why},\"seen\":{seen}}}")
    });
    format!("[{}]", nodes.collect::<Vec<_>>().join(","))
}

/// Aggregates a view while it has viewers. Runs until it is dropped.
pub(crate) async fn run(node: Inspector, views: Arc<ClusterViews>, detail: Detail, stopped: Arc<dyn StoppedNodes>) {
    let view = views.of(detail);
    let mut viewers = view.viewers.subscribe();
    // Waiting cannot fail, because `view` owns the sender of this channel.
    while viewers.wait_for(|viewers| *viewers > 0).await.is_ok() {
        let responses = Arc::new(Responses::default());
        let rounds = watch::Sender::new(0);
        let mut queries = JoinSet::new();
        let members = node.members();
        for member in members.iter().cloned() {
            let node = node.clone();
            let responses = responses.clone();
            let rounds = rounds.subscribe();
            queries.spawn(query_each_round(node, member, detail, responses, rounds));
        }
        tokio::select! {
            () = publish(&node, view, detail, &members, &responses, &rounds, &*stopped) => {}
            () = node.members_changed_from(&members) => continue,
            _ = viewers.wait_for(|viewers| *viewers == 0) => {}
        }
        view.publish(Bytes::new());
    }
}

/// Queries one node in each round. A slow node skips rounds without delaying the others.
async fn query_each_round(
    node: Inspector,
    member: Member,
    detail: Detail,
    responses: Arc<Responses>,
    mut rounds: watch::Receiver<u64>,
) {
    while rounds.changed().await.is_ok() {
        let round = *rounds.borrow_and_update();
        let answer = node.overview(&member, detail.entries(), detail != Detail::Queues).await;
        responses.record(member.id, round, answer);
    }
}

async fn publish(
    node: &Inspector,
    to: &PublishedView,
    detail: Detail,
    members: &[Member],
    responses: &Responses,
    rounds: &watch::Sender<u64>,
    stopped: &dyn StoppedNodes,
) {
    let mut published = (String::new(), Record::default());
    let mut published_at = Instant::now();
    let mut throttled_until = published_at;
    for round in 1..=u64::MAX {
        let at = Instant::now();
        rounds.send_replace(round);
        let _ = timeout_at(at + ROUND_TIMEOUT, responses.all_responded(round, members)).await;
        if let Some(nodes) = responses.nodes(members)
            && let latest = (nodes, stopped.read())
            && (latest != published || published_at.elapsed() >= MAX_PAUSE)
        {
            let view = responses.view(node.config().id, &latest.0, &latest.1);
            published = latest;
            published_at = Instant::now();
            let earliest = at.checked_sub(BURST).unwrap_or(at);
            throttled_until = throttled_until.max(earliest) + detail.cost(view.len()).min(MAX_PAUSE);
            to.publish(view);
        }
        sleep_until(throttled_until.max(at + PAUSE)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64, zone: &str) -> Member {
        Member { id, zone: zone.to_owned(), api: "127.0.0.1:1".parse().unwrap(), peer: "127.0.0.1:2".parse().unwrap() }
    }

    #[test]
    fn cluster_view_contains_the_response_or_the_error_of_each_node() {
        let responses = Responses::default();
        let members = [member(1, "a"), member(2, "b\"\n")];
        responses.record(1, 1, Ok(r#"{"term":3}"#.to_owned()));
        assert_eq!(responses.nodes(&members), None, "not before all were asked");
        responses.record(2, 1, Err("it is \"gone\"\n".to_owned()));
        let view = responses.view(1, &responses.nodes(&members).unwrap(), &Record::default());
        let text = std::str::from_utf8(&view).unwrap();
        let json = text.strip_prefix("data: ").unwrap();
        let json = json.strip_suffix("\n\n").unwrap();
        assert!(!json.contains('\n'), "one event is one line");
        let view: serde_json::Value = serde_json::from_str(json).unwrap();
        assert_eq!(view["nodes"][0]["seen"]["term"], 3);
        assert_eq!(view["nodes"][1]["why"], "it is \"gone\"\n");
        assert_eq!(view["nodes"][1]["seen"], serde_json::Value::Null);
    }

    #[tokio::test(start_paused = true)]
    async fn polling_round_ends_when_all_nodes_have_responded() {
        let responses = Responses::default();
        let members = [member(1, "a"), member(2, "b")];
        responses.record(1, 7, Ok(String::new()));
        responses.record(2, 6, Ok(String::new()));
        let soon = || Instant::now() + PAUSE;
        let late = timeout_at(soon(), responses.all_responded(7, &members)).await;
        assert!(late.is_err(), "the second has not answered in this round");
        responses.record(2, 7, Err("it does not answer".to_owned()));
        let all = timeout_at(soon(), responses.all_responded(7, &members)).await;
        assert!(all.is_ok(), "that it does not answer is an answer");
    }
}
