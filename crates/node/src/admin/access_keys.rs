//! `/admin/keys`: creates, disables, enables and deletes access keys. `/admin/policy`: explains access decisions.
//! Both require the operator's signature. Secrets are never sent in clear: clients encrypt the secret of a new key
//! first.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{any, post};
use axum::{Json, Router};
use bytes::Bytes;
use http::Method;
use tokio::time::{Instant, timeout_at};
use zonemq_admin::requests::{KeyChange, PolicyQuestion};
use zonemq_admin::responses::KeyInfo;
use zonemq_edge::refusal::Refusal;
use zonemq_policy::{Kind, Policy};
use zonemq_queue::cluster::access_keys::{AccessKeyCommand, KeyStatus};
use zonemq_queue::cluster::requester::{Requester, Transport, VerifiedIdentity};
use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;
use zonemq_world::World;

use super::context::AdminContext;
use crate::access::operator_request::OperatorRequest;
use crate::cluster_query::group_queries::GroupQuery;
use crate::leader::service::LeaderService;
use crate::secrets::cluster_secrets::ensure_key;

const KEYS_PATH: &str = "/admin/keys";
const POLICY_PATH: &str = "/admin/policy";
/// The maximum length of a key's id, user name, account or encrypted secret.
const MAX_FIELD_BYTES: usize = 512;
/// The maximum length of an access key's policy, as in IAM.
const MAX_POLICY_BYTES: usize = 6_144;

/// How long a request that creates or enables a key waits for the queue groups to learn of it. That is long enough for a
/// detour around a cut link and a transfer of leadership, and shorter than the timeout of `zonemq keys`.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(13);

fn queue_of(question: &PolicyQuestion) -> QueueKey {
    QueueKey { account: question.queue_account.clone(), region: question.region.clone(), name: question.queue.clone() }
}

pub(crate) fn routes(node: &Arc<AdminContext>) -> Router {
    Router::new().route(KEYS_PATH, any(answer)).route(POLICY_PATH, post(explain)).with_state(node.clone())
}

/// `POST /admin/policy`: whether a caller may perform an action on a queue, and which statement decides it.
async fn explain(
    State(node): State<Arc<AdminContext>>,
    OperatorRequest(request): OperatorRequest,
) -> Result<String, Refusal> {
    let question: PolicyQuestion = serde_json::from_slice(request.body()).map_err(Refusal::bad_request)?;
    let route = node.groups.route_to_queue(&queue_of(&question));
    let query = GroupQuery::Policy(serde_json::json!(question));
    let explain_locally = |it: Arc<LeaderService>| ready(explain_in(&it, question.clone()));
    let explanation = query.ask(&node.dispatcher, route, explain_locally).await?;
    Ok(explanation.ok_or_else(|| Refusal::not_found("there is no such queue"))? + "\n")
}

/// Explains an access decision from the state of a local replica. Returns `None` if the queue does not exist.
pub(crate) fn explain_in(replica: &LeaderService, question: PolicyQuestion) -> Option<String> {
    let queue = queue_of(&question);
    let by = Requester {
        account: question.account,
        principal: None,
        address: question.address,
        verified: Some(match question.user {
            Some(user) => VerifiedIdentity::User(user),
            None => VerifiedIdentity::Anonymous,
        }),
        transport: if question.tls { Transport::Tls } else { Transport::Plain },
        ..Requester::default()
    };
    let now = replica.group.time().now();
    replica.read_with_keys(|states| {
        let authorizer = &replica.authorizer;
        authorizer.explain(states, &by, &question.action, &queue, now)
    })
}

async fn answer(State(node): State<Arc<AdminContext>>, OperatorRequest(request): OperatorRequest) -> Response {
    match *request.method() {
        Method::GET => Json(list(&node)).into_response(),
        Method::POST => change(&node, request.body()).await.into_response(),
        _ => Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "GET lists keys, and POST changes one").into_response(),
    }
}

fn list(node: &AdminContext) -> Vec<KeyInfo> {
    node.groups.cluster().read(|state| {
        let keys = state.access_keys().iter().map(|(id, key)| KeyInfo {
            id: id.to_owned(),
            user: key.user.clone(),
            account: key.account.clone(),
            status: match key.status {
                KeyStatus::Active => "Active".to_owned(),
                KeyStatus::Inactive => "Inactive".to_owned(),
            },
            created_at_millis: key.created_at.0,
            policy: state.access_keys().policy(id).map(str::to_owned),
        });
        keys.collect()
    })
}

async fn change(node: &AdminContext, body: &Bytes) -> Result<StatusCode, Refusal> {
    let change_request: KeyChange = serde_json::from_slice(body).map_err(Refusal::bad_request)?;
    let command = match change_request {
        KeyChange::Create { id, user, account, sealed_secret, policy } => {
            let lengths = [id.len(), user.len(), account.len(), sealed_secret.len()];
            let is_valid_length = |length: &usize| (1..=MAX_FIELD_BYTES).contains(length);
            if !lengths.iter().all(is_valid_length) {
                return Err(Refusal::bad_request("a field is empty or too long"));
            }
            if !id.bytes().all(|byte| byte.is_ascii_graphic() && byte != b',') {
                let why = "an access key id consists of letters and digits: signatures cannot contain this one";
                return Err(Refusal::bad_request(why));
            }
            if node.authenticator.is_root(&id) {
                return Err(Refusal::conflict("this is the operator's own key"));
            }
            if let Some(policy) = &policy {
                check_policy(policy)?;
            }
            let random = node.world.random();
            ensure_key(&node.secrets).await;
            let Some(sealed_secret) = node.secrets.keyring.reencrypt(&id, &sealed_secret, random) else {
                return Err(Refusal::bad_request("its secret is not encrypted with the cluster key"));
            };
            match policy {
                None => AccessKeyCommand::Create { id, user, account, sealed_secret },
                Some(policy) => AccessKeyCommand::CreateWithPolicy { id, user, account, sealed_secret, policy },
            }
        }
        KeyChange::Disable { id } => AccessKeyCommand::SetStatus { id, status: KeyStatus::Inactive },
        KeyChange::Enable { id } => AccessKeyCommand::SetStatus { id, status: KeyStatus::Active },
        KeyChange::Delete { id } => AccessKeyCommand::Delete { id },
    };
    execute(node, command).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Stores a change, and waits for the queue groups to learn of it. A deletion or disabling fails if they do not confirm it.
/// Any other change succeeds anyway, after at most [`PROPAGATION_TIMEOUT`] of waiting.
async fn execute(node: &AdminContext, command: AccessKeyCommand) -> Result<(), Refusal> {
    let revokes = matches!(
        command,
        AccessKeyCommand::Delete { .. } | AccessKeyCommand::SetStatus { status: KeyStatus::Inactive, .. }
    );
    let deadline = Instant::now() + PROPAGATION_TIMEOUT;
    let command = Command::AccessKey(Box::new(command));
    node.dispatcher.execute(command, None).await??;
    let propagation = node.dispatcher.spread_cluster_changes();
    if !revokes {
        // A timeout is no error here: the new key exists even if a group is down, and the client must show its secret.
        let _ = timeout_at(deadline, propagation).await;
        return Ok(());
    }
    propagation.await.map_err(|why| {
        Refusal::unavailable(format!(
            "the change is stored, but not all groups have confirmed that they know it: {why}"
        ))
    })
}

/// Rejects a policy that is invalid, too long, or not yet supported by all nodes.
fn check_policy(policy: &str) -> Result<(), Refusal> {
    if policy.len() > MAX_POLICY_BYTES {
        let why = format!("the policy is longer than {MAX_POLICY_BYTES} bytes");
        return Err(Refusal::bad_request(why));
    }
    let read = Policy::read_new(Kind::Identity, policy);
    read.map(drop).map_err(|error| Refusal::bad_request(format!("the policy: {error}")))
}
