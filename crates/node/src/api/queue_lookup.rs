//! Finds the intended queue of a request whose named queue does not exist. A request normally goes to the named queue
//! first, so only requests for missing queues pay for the search. The request is then repeated for another queue in three
//! cases:
//!
//! - If a configuration file of ElasticMQ defines a queue of that name, the request means that queue, in the default
//!   account and region.
//! - If the URL names another region than the caller's, the request means the queue in the caller's region. Queue URLs
//!   begin with the address that the client has called, whose host may have any region in it.
//! - If the request has no signature and no region in the path of its URL, it means the account's only queue of that name,
//!   in whichever region.

use std::collections::BTreeSet;
use std::future::ready;
use std::net::IpAddr;
use std::time::Duration;

use axum::http::{Request, Response};
use bytes::Bytes;
use futures_util::future::try_join_all;
use tokio::time::timeout;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_requests::RequestIdentity;
use zonemq_sqs::Identity;

use super::context::ApiContext;
use super::execution::{self, Missed, Mode};
use super::service_call::Call;
use super::{arn_lookup, queue_file};
use crate::cluster_query::group_queries::{GroupQuery, Unanswered, complete};
use crate::cluster_query::queue_key::named_in;
use crate::config::setup::Definitions;
use crate::routing::dispatcher::Unavailable;

/// How long an error response may be delayed by the search for queues of the same name, which it mentions as advice.
const ADVICE_TIMEOUT: Duration = Duration::from_millis(100);

/// A raw request and its caller, kept so that the request can be decoded again for another queue.
pub(super) struct KeptRequest {
    pub(super) request: Request<Bytes>,
    pub(super) identity: Identity,
}

impl KeptRequest {
    fn decode_for(&self, node: &ApiContext, queue: &QueueKey) -> Result<Call, zonemq_sqs::Failure> {
        let call = zonemq_sqs::decode_for(&self.request, &node.defaults, &self.identity, Some(queue));
        call.map(|call| Call::Queues(Box::new(call)))
    }
}

/// Whether a call may mean another queue than the one that it names.
pub(super) fn may_be_needed(node: &ApiContext, call: &Call) -> bool {
    let Call::Queues(call) = call else {
        return false;
    };
    let is_unknown = |queue| {
        let replica = node.groups.route_to_queue(queue).local_service();
        let has_queue = |state: &State| state.visibility_timeout(queue).is_some();
        !replica.is_some_and(|it| it.group.read(has_queue))
    };
    let may_be_elsewhere = !call.names_region() || call.queue_in_callers_region().is_some();
    elasticmq_file(node).is_some()
        || (may_be_elsewhere && call.command().and_then(Command::queue).is_some_and(is_unknown))
}

/// Executes a call, and repeats it for the intended queue if the named queue does not exist. The request id from a
/// regional router applies to the second execution only if the call is a receive.
pub(super) async fn answer(
    mode: Mode<'_>,
    node: &ApiContext,
    caller: IpAddr,
    mut call: Call,
    by: Option<Box<Requester>>,
    kept: &KeptRequest,
    request_id: &str,
) -> Response<Bytes> {
    let defaults = &node.defaults;
    match (elasticmq_file(node), call.command()) {
        // The default account creates the file's queue. Another account gets a queue of its own, which parallel tests rely
        // on.
        (Some(_), Some(Command::CreateQueue { queue, .. }))
            if queue.account == defaults.account && defaults.found_by_name.contains(&queue.name) =>
        {
            let file_call = kept.decode_for(node, &node.default_queue(&queue.name));
            call = file_call.unwrap_or(call);
        }
        (Some(_), Some(list @ Command::ListQueues { account, region, .. }))
            if *account == defaults.account && *region != defaults.region =>
        {
            return match list_with_file(node, list).await {
                Ok(reply) => call.answer(Some(reply), request_id),
                Err(unavailable) => call.unavailable(&unavailable.to_string(), request_id),
            };
        }
        _ => {}
    }
    let missed = match execution::answer_in(mode, node, caller, call, by.clone(), request_id).await {
        Ok(response) => return response,
        Err(missed) => *missed,
    };
    let names_no_region = zonemq_sqs::leaves_region_open(&kept.request, defaults);
    let in_callers_region = match &missed.call {
        Call::Queues(call) if call.names_region() || names_no_region => call.queue_in_callers_region().cloned(),
        _ => None,
    };
    let call = match intended_queue(node, &missed.queue, names_no_region).await.map(|it| it.or(in_callers_region)) {
        Ok(Some(queue)) => kept.decode_for(node, &queue),
        Ok(None) => return explain(node, missed, request_id).await,
        Err(why) => return missed.call.unavailable(&why, request_id),
    };
    let call = match call {
        Ok(call) => call,
        Err(failure) => return failure.into_response(request_id),
    };
    let mode = Mode { client: mode.client, ..Mode::of(node, mode.identity.and_then(RequestIdentity::if_receive)) };
    let mut answered = execution::answer_in(mode, node, caller, call, by.clone(), request_id).await;
    if let Err(missed) = &answered
        && let Some(template) = elasticmq_file(node).and_then(|it| it.template(&missed.queue.name))
    {
        if let Err(why) = queue_file::create_on_demand(node, &missed.queue.name, template).await {
            tracing::warn!(queue = missed.queue.name, %why, "a queue cannot be created on demand");
        } else if let Ok(call) = kept.decode_for(node, &missed.queue) {
            answered = execution::answer_in(mode, node, caller, call, by, request_id).await;
        }
    }
    match answered {
        Ok(response) => response,
        Err(missed) => explain(node, *missed, request_id).await,
    }
}

/// Returns the queue to try instead of `named`, which was not found. `names_no_region` says that the request names no
/// region. The error says why the search is not possible at the moment.
pub(crate) async fn intended_queue(
    node: &ApiContext,
    named: &QueueKey,
    names_no_region: bool,
) -> Result<Option<QueueKey>, String> {
    if arn_lookup::is_found_by_name(node, named) {
        return Ok(Some(node.default_queue(&named.name)));
    }
    if !names_no_region {
        return Ok(None);
    }
    // Catch up with the leaders first, since the queue may just have been created through another node.
    let replicas = node.groups.with_queues();
    let current = try_join_all(replicas.iter().map(|it| node.dispatcher.until_current(it)));
    current.await.map_err(|why| why.to_string())?;
    let found = complete(queues_named(node, &named.name).await);
    let mut found = found.map_err(|why| why.to_string())?.concat();
    found.retain(|queue| queue.account == named.account);
    Ok(found.pop().filter(|only| found.is_empty() && only != named))
}

/// Builds the error response for a missing queue. It mentions other accounts and regions that have a queue of that name,
/// unless the cluster requires signatures.
pub(super) async fn explain(node: &ApiContext, missed: Missed, request_id: &str) -> Response<Bytes> {
    missed.note(node);
    if node.authenticator.requires_signatures() {
        return missed.into_response(request_id);
    }
    let parts = timeout(ADVICE_TIMEOUT, queues_named(node, &missed.queue.name)).await;
    let others = parts.into_iter().flatten().flatten().flatten();
    let mut others: Vec<QueueKey> = others.filter(|other| *other != missed.queue).collect();
    others.sort_by_key(|other| (other.account != missed.queue.account, other.clone()));
    match missed.call {
        Call::Queues(call) if !others.is_empty() => call.queue_is_elsewhere(&others, request_id),
        _ => missed.into_response(request_id),
    }
}

/// The node's queue file, if it is a configuration file of ElasticMQ. `None` if callers must sign their requests: names are
/// then as strict as in AWS.
fn elasticmq_file(node: &ApiContext) -> Option<&Definitions> {
    let file = node.config.setup.file.as_ref()?;
    (file.is_of_elasticmq && !node.authenticator.requires_signatures()).then_some(file)
}

async fn queues_named(node: &ApiContext, name: &str) -> Vec<Result<Vec<QueueKey>, Unanswered>> {
    let query = GroupQuery::QueuesNamed(name.to_owned());
    let asked = query.ask_all(&node.dispatcher, |replicas| ready(named_in(&replicas, name)));
    asked.await
}

/// Lists one page of the queues in the caller's region, merged with the ElasticMQ file's queues in the default region.
async fn list_with_file(node: &ApiContext, list: &Command) -> Result<Reply, Unavailable> {
    let mut file_listing = list.clone();
    let mut page_size = 0;
    if let Command::ListQueues { region, limit, .. } = &mut file_listing {
        region.clone_from(&node.defaults.region);
        page_size = usize::from(std::mem::replace(limit, u16::MAX));
    }
    let own_listing = node.dispatcher.execute_borrowed(list, None).await?;
    let file_listing = node.dispatcher.execute(file_listing, None).await?;
    let (Ok(Outcome::Queues { names, more }), Ok(Outcome::Queues { names: file_names, .. })) =
        (&own_listing, &file_listing)
    else {
        return Ok(own_listing);
    };
    let file_names = file_names.iter().filter(|name| node.defaults.found_by_name.contains(name));
    let all: BTreeSet<&String> = names.iter().chain(file_names).collect();
    Ok(Ok(Outcome::Queues {
        more: *more || all.len() > page_size,
        names: all.into_iter().take(page_size).cloned().collect(),
    }))
}
