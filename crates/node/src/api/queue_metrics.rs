//! Answers the calls of CloudWatch from the histories that all nodes keep of their queues.

use std::collections::BTreeMap;
use std::net::IpAddr;

use axum::http::Response;
use bytes::Bytes;
use futures_util::future::join_all;
use zonemq_cloudwatch::{Call, QUEUES_PER_PAGE, Question, Sample};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Outcome};
use zonemq_queue::ids::QueueKey;

use super::context::ApiContext;
use crate::cluster_query::inspection::Inspection;
use crate::config::Member;
use crate::leader::queue_samples::{ReplicaPeriods, combine};

/// Why a call fails as a whole.
enum Refusal {
    Denied(Box<str>),
    Unavailable(String),
}

/// A caller may see the metrics of the queues whose attributes it may read, and list them if it may list queues.
pub(super) async fn answer(
    node: &ApiContext,
    caller: IpAddr,
    call: Call,
    by: Option<Box<Requester>>,
    request_id: &str,
) -> Response<Bytes> {
    let by = by.map(|by| Requester {
        address: Some(caller),
        ..*by
    });
    let asking = Asking {
        node,
        call: &call,
        by,
    };
    let answered = match &call.question {
        Question::List { queue, after, .. } => {
            let listed = asking.list(queue.as_deref(), after.clone()).await;
            listed.map(|(names, has_more)| call.list(&names, has_more, request_id))
        }
        Question::Statistics { .. } | Question::Data { .. } => asking
            .samples()
            .await
            .map(|samples| call.data(&samples, request_id)),
    };
    answered.unwrap_or_else(|refusal| match refusal {
        Refusal::Denied(why) => call.denied(&why, request_id),
        Refusal::Unavailable(why) => call.unavailable(&why, request_id),
    })
}

struct Asking<'a> {
    node: &'a ApiContext,
    call: &'a Call,
    by: Option<Requester>,
}

impl Asking<'_> {
    /// `None` if the queue does not exist.
    async fn execute(&self, command: Command) -> Result<Option<Outcome>, Refusal> {
        match self
            .node
            .router
            .describe_settings(&command, self.by.as_ref())
            .await
        {
            Ok(Ok(outcome)) => Ok(Some(outcome)),
            Ok(Err(CommandError::AccessDenied(why))) => Err(Refusal::Denied(why)),
            Ok(Err(_)) => Ok(None),
            Err(why) => Err(Refusal::Unavailable(why.to_string())),
        }
    }

    async fn may_read(&self, name: &str) -> Result<Option<QueueKey>, Refusal> {
        let queue = self.call.queue(name);
        let described = self
            .execute(Command::GetQueueAttributes {
                queue: queue.clone(),
            })
            .await?;
        Ok(described.map(|_| queue))
    }

    /// A page of names, and whether there are more.
    async fn list(
        &self,
        only: Option<&str>,
        after: Option<String>,
    ) -> Result<(Vec<String>, bool), Refusal> {
        if let Some(name) = only {
            return Ok((
                self.may_read(name)
                    .await?
                    .into_iter()
                    .map(|it| it.name)
                    .collect(),
                false,
            ));
        }
        let QueueKey {
            account,
            region,
            name: prefix,
        } = self.call.queue("");
        let command = Command::ListQueues {
            account,
            region,
            prefix,
            after,
            limit: QUEUES_PER_PAGE,
        };
        match self
            .node
            .router
            .execute_borrowed(&command, self.by.as_ref())
            .await
        {
            Ok(Ok(Outcome::Queues { names, more })) => Ok((names, more)),
            Ok(Err(CommandError::AccessDenied(why))) => Err(Refusal::Denied(why)),
            Ok(_) => Ok((Vec::new(), false)),
            Err(why) => Err(Refusal::Unavailable(why.to_string())),
        }
    }

    /// By the name of the queue, and the seconds between its samples.
    async fn samples(&self) -> Result<BTreeMap<(String, u64), Vec<Sample>>, Refusal> {
        let mut members: Vec<Member> = self.node.member_list.including_leaving();
        members.retain(|member| member.id != self.node.config.id);
        let mut all = BTreeMap::new();
        for (name, seconds) in self.call.wanted_samples() {
            if let Some(queue) = self.may_read(&name).await? {
                let groups = &self.node.groups;
                let mut replicas = groups.periods_of(&queue, seconds);
                let query = Inspection::QueuePeriods(queue.clone(), seconds);
                let answers = members
                    .iter()
                    .map(|it| self.node.peer_client.query_peer(it, &query));
                let mut answers = join_all(answers).await.into_iter();
                // A silent node would delay each further queue as well.
                members.retain(|_| {
                    let answer = answers.next().and_then(Result::ok);
                    let parsed = answer
                        .and_then(|json| serde_json::from_str::<Vec<ReplicaPeriods>>(&json).ok());
                    parsed.map(|parsed| replicas.extend(parsed)).is_some()
                });
                let partitions: Vec<u32> = groups
                    .routes_to_partitions(&queue)
                    .iter()
                    .map(|it| it.id.0)
                    .collect();
                let home = groups.route_to_queue(&queue).id.0;
                all.insert((name, seconds), combine(&replicas, home, &partitions));
            }
        }
        Ok(all)
    }
}
