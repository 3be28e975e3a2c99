//! A queue with policies, and callers with different permissions.

use std::collections::BTreeMap;

use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::cluster::requester::Transport;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Cooldown};
use zonemq_queue::ids::{MoveTaskId, TopicKey};
use zonemq_queue::queues::attributes::{AttributeChanges, Change};
use zonemq_queue::testing::{self, create_queue_with};
use zonemq_queue::topics::command::TopicCommand;

use super::*;

mod deliveries;
mod every_operation;
mod examples;
mod partitions;

const OWNER: &str = "111111111111";

fn queue() -> QueueKey {
    QueueKey { account: OWNER.to_owned(), region: "eu-west-1".to_owned(), name: "orders".to_owned() }
}

fn topic() -> TopicKey {
    TopicKey { account: OWNER.to_owned(), region: "eu-west-1".to_owned(), name: "events".to_owned() }
}

fn send() -> Command {
    Command::SendMessages { queue: queue(), messages: Vec::new() }
}

/// A queue with this policy, and a user whose access key has all permissions.
fn state(policy: Option<&str>) -> State {
    state_with(policy, None)
}

/// The same, with a policy for the access key.
fn state_with(policy: Option<&str>, own: Option<&str>) -> State {
    state_by(RulesVersion::NEWEST, policy, own)
}

/// The same, with policies that were set under other rules.
fn state_by(rules: RulesVersion, policy: Option<&str>, own: Option<&str>) -> State {
    let attributes =
        AttributeChanges { policy: policy.map(|policy| Change::Set(policy.to_owned())), ..AttributeChanges::default() };
    let create = create_queue_with(queue(), attributes);
    let id = "key".to_owned();
    let user = "somebody".to_owned();
    let account = OWNER.to_owned();
    let key = match own {
        None => AccessKeyCommand::Create { id, user, account, sealed_secret: Vec::new() },
        Some(policy) => AccessKeyCommand::CreateWithPolicy {
            id,
            user,
            account,
            sealed_secret: Vec::new(),
            policy: policy.to_owned(),
        },
    };
    let mut state = State::default();
    let raised = (2..=rules.0).map(|to| Command::RaiseRules { to: RulesVersion(to) });
    apply(&mut state, raised);
    apply(&mut state, [create, Command::AccessKey(Box::new(key))]);
    state
}

fn apply(state: &mut State, commands: impl IntoIterator<Item = Command>) {
    // A new id each time: a repeated one would get the first reply.
    let session = state.hash();
    let requests = (1..).zip(commands).map(|(sequence, command)| testing::request(session, sequence, 0, command));
    let batch = Batch { stamp: Millis(1), nonce: 1, requests: requests.collect() };
    let replies = state.apply(&batch, &[]).replies;
    assert!(replies.iter().all(Result::is_ok), "{replies:?}");
}

fn by(account: &str, verified: VerifiedIdentity) -> Requester {
    Requester {
        account: account.to_owned(),
        principal: Some("key".to_owned()),
        verified: Some(verified),
        ..Requester::default()
    }
}

fn user() -> VerifiedIdentity {
    VerifiedIdentity::User("somebody".to_owned())
}

/// One command for each action that can be allowed to another account.
fn shared() -> Vec<Command> {
    let queue = queue();
    vec![
        send(),
        testing::receive(queue.clone(), 1),
        Command::DeleteMessages { queue: queue.clone(), handles: Vec::new() },
        Command::ChangeMessageVisibilities { queue: queue.clone(), changes: Vec::new() },
        Command::GetQueueUrl { queue: queue.clone() },
        Command::GetQueueAttributes { queue: queue.clone() },
        Command::PurgeQueue { queue: queue.clone(), cooldown: Cooldown::Off },
        Command::ListDeadLetterSourceQueues { queue, after: None, limit: 1 },
    ]
}

/// One command for each action that is reserved for the queue's own account.
fn for_owners() -> Vec<Command> {
    let queue = queue();
    vec![
        Command::DeleteQueue { queue: queue.clone() },
        Command::SetQueueAttributes { queue: queue.clone(), changes: Box::default() },
        Command::TagQueue { queue: queue.clone(), tags: BTreeMap::new() },
        Command::UntagQueue { queue: queue.clone(), keys: Vec::new() },
        Command::ListQueueTags { queue: queue.clone() },
        Command::AddPermission {
            queue: queue.clone(),
            label: String::new(),
            accounts: Vec::new(),
            actions: Vec::new(),
        },
        Command::RemovePermission { queue: queue.clone(), label: String::new() },
        Command::StartMessageMoveTask { source: queue.clone(), destination: None, max_per_second: None },
        Command::ListMessageMoveTasks { source: queue.clone(), limit: 1 },
        Command::CancelMessageMoveTask { source: queue, task: MoveTaskId(1) },
    ]
}

#[test]
fn each_operation_is_reserved_for_owners_or_can_be_allowed_to_other_accounts() {
    let authorizer = Authorizer::default();
    let everybody = r#"{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "sqs:*"}}"#;
    let closed = state(None);
    let open = state(Some(everybody));
    let shared = shared().into_iter().map(|command| (command, true));
    let for_owners = for_owners().into_iter().map(|command| (command, false));
    for (command, is_shared) in shared.chain(for_owners) {
        let may = |state: &State, by: Requester| authorizer.check(state, &by, &command, Millis(1)).is_ok();
        for state in [&closed, &open] {
            assert!(may(state, by(OWNER, user())), "{command:?}");
        }
        for stranger in [by("222222222222", user()), by(OWNER, VerifiedIdentity::Anonymous)] {
            assert!(!may(&closed, stranger.clone()), "{command:?}");
            assert_eq!(may(&open, stranger), is_shared, "{command:?}");
        }
    }
}

#[test]
fn the_operator_can_repair_a_policy_that_is_invalid_or_denies_everything() {
    let authorizer = Authorizer::default();
    let shut = r#"{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "sqs:*"}}"#;
    for policy in [shut, r#"{"Statement": {"Effect": "Perhaps"}}"#] {
        let state = state(Some(policy));
        for command in shared().into_iter().chain(for_owners()) {
            let may = |who| authorizer.check(&state, &by(OWNER, who), &command, Millis(1)).is_ok();
            assert!(!may(user()), "{command:?}");
            let is_root_repair =
                matches!(command, Command::SetQueueAttributes { .. } | Command::GetQueueAttributes { .. });
            assert_eq!(may(VerifiedIdentity::Root), is_root_repair, "{command:?}");
        }
    }
}

#[test]
fn a_policy_can_deny_requests_over_plain_http() {
    let policy = r#"{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "sqs:*",
        "Condition": {"Bool": {"aws:SecureTransport": "false"}}}}"#;
    let authorizer = Authorizer::default();
    let state = state(Some(policy));
    for (transport, may) in [(Transport::Plain, false), (Transport::Tls, true)] {
        // As reported by another node.
        let by = Requester::from(Vec::from(Requester { transport, ..by(OWNER, user()) }));
        for command in shared() {
            let checked = authorizer.check(&state, &by, &command, Millis(1));
            assert_eq!(checked.is_ok(), may, "{command:?}");
        }
    }
}

#[test]
fn policy_explanation_names_the_deciding_statement() {
    let authorizer = Authorizer::default();
    let explanation = |policy: Option<&str>, account: &str, action: &str| {
        let state = state(policy);
        let by = by(account, user());
        let explanation = authorizer.explain(&state, &by, action, &queue(), Millis(1));
        explanation.expect("the queue is there")
    };
    let open = r#"{"Statement": [
        {"Sid": "all", "Effect": "Allow", "Principal": "*", "Action": "*"},
        {"Sid": "no", "Effect": "Deny", "Principal": "*", "Action": "sqs:PurgeQueue"}
    ]}"#;
    let own = OWNER;
    let other = "222222222222";
    for (policy, account, action, part) in [
        (None, own, "sqs:SendMessage", "allowed: the queue is of the same account"),
        (None, other, "sqs:SendMessage", "denied: no statement allows it"),
        (Some(open), other, "sqs:SendMessage", "allowed: the statement \"all\""),
        (Some(open), own, "sqs:PurgeQueue", "denied: the statement \"no\""),
        (Some(open), other, "sqs:DeleteQueue", "denied: this is for the queue's own account"),
        (Some("{}"), own, "sqs:SendMessage", "the element Statement is missing"),
    ] {
        let explanation = explanation(policy, account, action);
        assert!(explanation.contains(part), "{explanation}");
    }
}

#[test]
fn policy_explanation_covers_each_access_key_of_a_user() {
    let no = r#"{"Statement": {"Sid": "no", "Effect": "Deny", "Action": "*", "Resource": "*"}}"#;
    let mut state = state(None);
    let second = AccessKeyCommand::CreateWithPolicy {
        id: "second".to_owned(),
        user: "somebody".to_owned(),
        account: OWNER.to_owned(),
        sealed_secret: Vec::new(),
        policy: no.to_owned(),
    };
    apply(&mut state, [Command::AccessKey(Box::new(second))]);
    let by = by(OWNER, user());
    let action = "sqs:SendMessage";
    let explanation = Authorizer::default().explain(&state, &by, action, &queue(), Millis(1));
    let wanted = "key: allowed: the queue is of the same account, and no statement denies it\n\
                  second: denied: the statement \"no\" of the access key's policy denies it";
    assert_eq!(explanation.as_deref(), Some(wanted));
}

const ALLOW: &str = r#"{"Effect": "Allow", "Action": "sqs:SendMessage", "Resource": "arn:aws:sqs:*:*:orders"}"#;
const DENY: &str = r#"{"Effect": "Deny", "Action": "sqs:*", "Resource": "*"}"#;
const SILENT: &str = r#"{"Effect": "Allow", "Action": "sqs:ReceiveMessage", "Resource": "*"}"#;

/// IAM's evaluation table: the queue's policy, the caller's policy, and the decisions in the queue's account and in
/// another one. For a rejection, the policy that it names.
#[test]
fn within_an_account_either_policy_is_sufficient_and_across_accounts_both_are_needed() {
    let authorizer = Authorizer::default();
    let open = Some(r#""Effect": "Allow", "Principal": "*""#);
    let to_account = Some(r#""Effect": "Allow", "Principal": {"AWS": ["111111111111", "222222222222"]}"#);
    let shut = Some(r#""Effect": "Deny", "Principal": "*""#);
    let allowed = "";
    let by_own = "no identity-based";
    let by_queue = "no resource-based";
    let own_denies = "with an explicit deny in an identity-based policy";
    let queue_denies = "with an explicit deny in a resource-based policy";
    for (of_queue, own, in_account, in_other) in [
        (None, None, allowed, by_queue),
        (None, Some(ALLOW), allowed, by_queue),
        (None, Some(SILENT), by_own, by_queue),
        (None, Some(DENY), own_denies, own_denies),
        (open, None, allowed, allowed),
        (open, Some(ALLOW), allowed, allowed),
        (open, Some(SILENT), allowed, by_own),
        (open, Some(DENY), own_denies, own_denies),
        (to_account, Some(ALLOW), allowed, allowed),
        (to_account, Some(SILENT), by_own, by_own),
        (shut, None, queue_denies, queue_denies),
        (shut, Some(ALLOW), queue_denies, queue_denies),
    ] {
        let of_queue = of_queue.map(|who| format!(r#"{{"Statement": {{{who}, "Action": "*"}}}}"#));
        let own = own.map(|own| format!(r#"{{"Statement": {own}}}"#));
        let state = state_with(of_queue.as_deref(), own.as_deref());

        for (account, wanted) in [(OWNER, in_account), ("222222222222", in_other)] {
            let checked = authorizer.check(&state, &by(account, user()), &send(), Millis(1));
            let what = format!("{of_queue:?} {own:?} {account}: {checked:?}");
            match checked {
                Ok(()) => assert_eq!(wanted, allowed, "{what}"),
                Err(why) => assert!(wanted != allowed && why.to_string().contains(wanted), "{what}"),
            }
        }
    }
}

#[test]
fn the_leader_rejects_disabled_and_deleted_keys_at_once() {
    let authorizer = Authorizer::default();
    let mut state = state(None);
    let get = Command::GetQueueUrl { queue: queue() };
    let mut may = |change: Option<AccessKeyCommand>| {
        apply(&mut state, change.map(|change| Command::AccessKey(Box::new(change))));
        let checked = authorizer.check(&state, &by(OWNER, user()), &get, Millis(1));
        checked.is_ok()
    };
    let id = || "key".to_owned();
    let status = |status| Some(AccessKeyCommand::SetStatus { id: id(), status });
    assert!(may(None));
    assert!(!may(status(KeyStatus::Inactive)));
    assert!(may(status(KeyStatus::Active)));
    assert!(!may(Some(AccessKeyCommand::Delete { id: id() })));
}

#[test]
fn move_task_requires_permission_to_send_to_the_destination() {
    let authorizer = Authorizer::default();
    let move_only = r#"{"Statement": {"Effect": "Allow", "Resource": "*",
        "Action": ["sqs:StartMessageMoveTask", "sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:Get*"]}}"#;
    let state = state_with(None, Some(move_only));
    let may = |destination| {
        let start = Command::StartMessageMoveTask { source: queue(), destination, max_per_second: None };
        authorizer.check(&state, &by(OWNER, user()), &start, Millis(1))
    };
    assert_eq!(may(None), Ok(()));
    let refused = may(Some(queue().into())).expect_err("it sends").to_string();
    assert!(refused.contains("sqs:sendmessage"), "{refused}");
}

#[test]
fn subscribing_a_queue_requires_permission_for_the_caller_or_the_topic() {
    let authorizer = Authorizer::default();
    let topic = |account: &str| TopicKey { account: account.to_owned(), ..topic() };
    let of_console = r#"{"Statement": {"Effect": "Allow", "Principal": {"Service": "sns.amazonaws.com"},
        "Action": "sqs:SendMessage", "Resource": "arn:aws:sqs:eu-west-1:111111111111:orders",
        "Condition": {"ArnEquals": {"aws:SourceArn": "arn:aws:sns:eu-west-1:222222222222:events"}}}}"#;
    let of_sdk = r#"{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage",
        "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:sns:*:222222222222:*"}}}}"#;
    let of_other_topic = of_console.replace(":events", ":news");
    let other = "222222222222";
    let subscribe_only = r#"{"Statement": {"Effect": "Allow", "Action": "sns:*", "Resource": "*"}}"#;
    for (of_queue, own, account, may) in [
        (None, None, OWNER, true),
        (None, Some(subscribe_only), OWNER, false),
        (None, None, other, false),
        (Some(of_console), None, other, true),
        (Some(of_sdk), None, other, true),
        (Some(of_sdk), Some(subscribe_only), other, true),
        (Some(&*of_other_topic), None, other, false),
    ] {
        let mut state = state_with(of_queue, own);
        let create = TopicCommand::Create { topic: topic(account), attributes: BTreeMap::new(), tags: BTreeMap::new() };
        apply(&mut state, [Command::Topic(Box::new(create))]);
        let subscribe = Command::Topic(Box::new(TopicCommand::Subscribe {
            topic: topic(account),
            queue: queue(),
            wanted: Box::default(),
        }));
        let checked = authorizer.check(&state, &by(account, user()), &subscribe, Millis(1));
        assert_eq!(checked.is_ok(), may, "{of_queue:?} {own:?} {account}: {checked:?}");
    }
}
