//! Answers the calls of CloudWatch from the histories that all nodes keep of their queues.

use std::collections::BTreeMap;
use std::net::IpAddr;

use axum::http::Response;
use bytes::Bytes;
use futures_util::future::join_all;
use zonemq_cloudwatch::{Call, METRICS_PER_PAGE, Question, Sample, Samples};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Outcome};
use zonemq_queue::ids::QueueKey;

use super::context::ApiContext;
use crate::cluster_query::inspection::Inspection;
use crate::config::Member;
use crate::statistics::queue_samples::{ReplicaPeriods, combine};

/// The number of queues whose permissions are checked concurrently. Each check is a command in the log, and concurrent
/// commands share an entry.
const CONCURRENT_CHECKS: usize = 64;
/// The number of queues whose samples are requested concurrently. It is small because a peer answers queries one after the
/// other, and the last must not time out.
const CONCURRENT_QUERIES: usize = 8;

/// Why a call fails as a whole.
enum Refusal {
    Denied(Box<str>),
    Unavailable(String),
}

/// Answers a CloudWatch call. A caller may see the metrics of the queues whose attributes it may read, and may list metrics
/// if it may list queues.
pub(super) async fn answer(
    node: &ApiContext,
    caller: IpAddr,
    call: Call,
    by: Option<Box<Requester>>,
    request_id: &str,
) -> Response<Bytes> {
    let by = by.map(|by| Requester { address: Some(caller), ..*by });
    let request = MetricsRequest { node, call: &call, by };
    let answered = match &call.question {
        Question::List { queue, after, .. } => {
            let listed = request.list(queue.as_deref(), after.clone()).await;
            listed.map(|(names, has_more)| call.list(&names, has_more, request_id))
        }
        Question::ListOtherNamespace => Ok(call.list(&[], false, request_id)),
        Question::Statistics { .. } | Question::Data { .. } => {
            request.samples().await.map(|samples| call.data(&samples, request_id))
        }
    };
    answered.unwrap_or_else(|refusal| match refusal {
        Refusal::Denied(why) => call.denied(&why, request_id),
        Refusal::Unavailable(why) => call.unavailable(&why, request_id),
    })
}

/// One CloudWatch call that is being answered, with its caller.
struct MetricsRequest<'a> {
    node: &'a ApiContext,
    call: &'a Call,
    by: Option<Requester>,
}

impl MetricsRequest<'_> {
    /// Executes a `GetQueueAttributes` as the caller. Returns `None` if the queue does not exist.
    async fn execute(&self, command: Command) -> Result<Option<Outcome>, Refusal> {
        match self.node.dispatcher.describe_settings(&command, self.by.as_ref()).await {
            Ok(Ok(outcome)) => Ok(Some(outcome)),
            Ok(Err(CommandError::AccessDenied(why))) => Err(Refusal::Denied(why)),
            Ok(Err(_)) => Ok(None),
            Err(why) => Err(Refusal::Unavailable(why.to_string())),
        }
    }

    async fn may_read(&self, name: &str) -> Result<Option<QueueKey>, Refusal> {
        let queue = self.call.queue(name);
        let described = self.execute(Command::GetQueueAttributes { queue: queue.clone() }).await?;
        Ok(described.map(|_| queue))
    }

    /// Returns a page of queue names, and whether there are more. With `only`, lists just that queue.
    async fn list(&self, only: Option<&str>, after: Option<String>) -> Result<(Vec<String>, bool), Refusal> {
        if let Some(name) = only {
            return Ok((self.may_read(name).await?.into_iter().map(|it| it.name).collect(), false));
        }
        let QueueKey { account, region, name: prefix } = self.call.queue("");
        let command = Command::ListQueues { account, region, prefix, after, limit: METRICS_PER_PAGE };
        match self.node.dispatcher.execute_borrowed(&command, self.by.as_ref()).await {
            Ok(Ok(Outcome::Queues { names, more })) => Ok((names, more)),
            Ok(Err(CommandError::AccessDenied(why))) => Err(Refusal::Denied(why)),
            Ok(_) => Ok((Vec::new(), false)),
            Err(why) => Err(Refusal::Unavailable(why.to_string())),
        }
    }

    async fn samples(&self) -> Result<Samples, Refusal> {
        let mut readable = Vec::new();
        for wanted in Vec::from_iter(self.call.wanted_samples()).chunks(CONCURRENT_CHECKS) {
            let checked = join_all(wanted.iter().map(|(name, _)| self.may_read(name))).await;
            for (queue, wanted) in checked.into_iter().zip(wanted) {
                readable.extend(queue?.map(|queue| (queue, wanted.clone())));
            }
        }
        let mut members: Vec<Member> = self.node.member_list.including_leaving();
        members.retain(|member| member.id != self.node.config.id);
        let mut samples_by_queue = BTreeMap::new();
        for queues in readable.chunks(CONCURRENT_QUERIES) {
            let queries = queues.iter().map(|(queue, (_, seconds))| self.samples_of(queue, *seconds, &members));
            let answers = join_all(queries).await;
            for ((_, wanted), (samples, silent)) in queues.iter().zip(answers) {
                // Stop asking peers that did not answer, since they would delay the remaining queues as well.
                members.retain(|member| !silent.contains(&member.id));
                samples_by_queue.insert(wanted.clone(), samples);
            }
        }
        Ok(samples_by_queue)
    }

    /// Returns the samples of one queue in periods of `seconds`, and the ids of the peers that have not answered.
    async fn samples_of(&self, queue: &QueueKey, seconds: u64, peers: &[Member]) -> (Vec<Sample>, Vec<u64>) {
        let groups = &self.node.groups;
        let now = groups.cluster().time().now();
        let mut replicas = groups.periods_of(queue, seconds);
        let mut silent = Vec::new();
        let query = Inspection::QueuePeriods(queue.clone(), seconds);
        let answers = peers.iter().map(|it| self.node.peer_client.query_peer(it, &query));
        for (peer, answer) in peers.iter().zip(join_all(answers).await) {
            match answer.map(|json| serde_json::from_str::<Vec<ReplicaPeriods>>(&json)) {
                Ok(Ok(periods)) => replicas.extend(periods),
                _ => silent.push(peer.id),
            }
        }
        let partitions = groups.routes_to_partitions(queue);
        let partitions: Vec<u32> = partitions.iter().map(|it| it.id.0).collect();
        let home = groups.route_to_queue(queue).id.0;
        (combine(&replicas, home, &partitions, seconds, now), silent)
    }
}
