//! The action that each operation of both services requires. A new operation needs a new line here, or this does not
//! compile.

use axum::http::Request as HttpRequest;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use zonemq_queue::ids::{MessageId, MessageKey, QueueId, SubscriptionId};
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::topics::endpoint::{Endpoint, NewSubscriber, Token};
use zonemq_queue::topics::subscription::SubscriptionOptions;
use zonemq_sns::Operation;
use zonemq_sqs::{Defaults, Identity, OperationName};

use super::*;
use crate::api::service_call::{Call, decode};

const QUEUE: &str = "QueueUrl=http://localhost/111111111111/orders";
const TOPIC: &str = "arn:aws:sns:eu-west-1:111111111111:events";
const NOTHING: &str = r#"{"Statement": []}"#;
const HTTP_ENDPOINT: &str = "http://shop.example/in";

fn of_queues(operation: OperationName) -> String {
    let handle = ReceiptHandle { queue: QueueId(1), message: MessageKey(1), receive_count: 1, token: 1 };
    let arn = queue().arn();
    let batch = |fields: &[&str]| {
        let entry = format!("&{operation:?}RequestEntry.1.");
        let fields = fields.iter().map(|field| format!("{entry}{field}"));
        format!("{QUEUE}{entry}Id=1{}", fields.collect::<String>())
    };
    let of_handle = format!("ReceiptHandle={handle}");
    match operation {
        OperationName::AddPermission => {
            format!("{QUEUE}&Label=l&AWSAccountId.1=222222222222&ActionName.1=SendMessage")
        }
        OperationName::CancelMessageMoveTask => {
            let task = format!(r#"{{"taskId":"{}","sourceArn":"{arn}"}}"#, MessageId(1));
            format!("TaskHandle={}", BASE64.encode(task).replace('=', "%3D"))
        }
        OperationName::ChangeMessageVisibility => {
            format!("{QUEUE}&{of_handle}&VisibilityTimeout=1")
        }
        OperationName::ChangeMessageVisibilityBatch => batch(&[&of_handle, "VisibilityTimeout=1"]),
        OperationName::CreateQueue => "QueueName=new".to_owned(),
        OperationName::DeleteMessage => format!("{QUEUE}&{of_handle}"),
        OperationName::DeleteMessageBatch => batch(&[&of_handle]),
        OperationName::GetQueueUrl => "QueueName=orders&QueueOwnerAWSAccountId=111111111111".to_owned(),
        OperationName::ListMessageMoveTasks | OperationName::StartMessageMoveTask => {
            format!("SourceArn={arn}")
        }
        OperationName::ListQueues => String::new(),
        OperationName::RemovePermission => format!("{QUEUE}&Label=l"),
        OperationName::SendMessage => format!("{QUEUE}&MessageBody=m"),
        OperationName::SendMessageBatch => batch(&["MessageBody=m"]),
        OperationName::SetQueueAttributes => {
            format!("{QUEUE}&Attribute.1.Name=DelaySeconds&Attribute.1.Value=1")
        }
        OperationName::TagQueue => format!("{QUEUE}&Tag.1.Key=k&Tag.1.Value=v"),
        OperationName::UntagQueue => format!("{QUEUE}&TagKey.1=k"),
        OperationName::DeleteQueue
        | OperationName::GetQueueAttributes
        | OperationName::ListDeadLetterSourceQueues
        | OperationName::ListQueueTags
        | OperationName::PurgeQueue
        | OperationName::ReceiveMessage => QUEUE.to_owned(),
    }
}

/// Operations on subscriptions use this one.
fn of_topics(operation: Operation, id: SubscriptionId) -> String {
    let topic = format!("TopicArn={TOPIC}");
    let resource = format!("ResourceArn={TOPIC}");
    let subscription = format!("SubscriptionArn={TOPIC}:{id}");
    match operation {
        Operation::AddPermission => {
            format!("{topic}&Label=l&AWSAccountId.member.1=222222222222&ActionName.member.1=Publish")
        }
        Operation::ConfirmSubscription => format!("{topic}&Token={}", Token(1)),
        Operation::CreateTopic => "Name=new".to_owned(),
        Operation::GetSubscriptionAttributes | Operation::Unsubscribe => subscription,
        Operation::ListSubscriptions | Operation::ListTopics => String::new(),
        Operation::ListTagsForResource => resource,
        Operation::Publish => format!("{topic}&Message=m"),
        Operation::PublishBatch => {
            let entry = "PublishBatchRequestEntries.member.1";
            format!("{topic}&{entry}.Id=1&{entry}.Message=m")
        }
        Operation::RemovePermission => format!("{topic}&Label=l"),
        Operation::SetSubscriptionAttributes => {
            format!("{subscription}&AttributeName=RawMessageDelivery&AttributeValue=true")
        }
        Operation::SetTopicAttributes => {
            format!("{topic}&AttributeName=DisplayName&AttributeValue=d")
        }
        Operation::Subscribe => format!("{topic}&Protocol=http&Endpoint={HTTP_ENDPOINT}"),
        Operation::TagResource => format!("{resource}&Tags.member.1.Key=k&Tags.member.1.Value=v"),
        Operation::UntagResource => format!("{resource}&TagKeys.member.1=k"),
        Operation::DeleteTopic | Operation::GetTopicAttributes | Operation::ListSubscriptionsByTopic => topic,
    }
}

fn subscribe(state: &mut State, endpoint: Endpoint) -> SubscriptionId {
    let create = TopicCommand::Create { topic: topic(), attributes: BTreeMap::new(), tags: BTreeMap::new() };
    let wanted = endpoint.clone();
    let subscribe = TopicCommand::SubscribeWith {
        topic: topic(),
        subscriber: Box::new(NewSubscriber {
            endpoint,
            wanted: SubscriptionOptions::default(),
            dead_letter_queue: None,
            delivery_policy: None,
        }),
    };
    let commands = [create, subscribe].map(|command| Command::Topic(Box::new(command)));
    apply(state, commands);
    let subscribers = state.topics().details().flat_map(|topic| topic.subscribers);
    let found = subscribers.into_iter().find(|it| match &wanted {
        Endpoint::Queue(queue) => *it.subscription.queue == *queue,
        Endpoint::Http(url) | Endpoint::Email(_, url) => it.http_endpoint.as_ref().is_some_and(|it| it.url == *url),
    });
    found.expect("it is subscribed").id
}

/// Whether the owner of a key, or an anonymous caller, may make a request.
fn may(state: &State, verified: VerifiedIdentity, operation: &str, input: &str, is_of_topics: bool) -> bool {
    let version = if is_of_topics { "&Version=2010-03-31" } else { "" };
    let form = format!("Action={operation}{version}&{input}");
    let request = HttpRequest::post("/").header("content-type", "application/x-www-form-urlencoded");
    let request = request.body(Bytes::from(form.clone())).expect("a request");
    let identity = match verified {
        VerifiedIdentity::Anonymous => Identity::Anonymous,
        _ => Identity::Signed {
            account: OWNER.to_owned(),
            access_key: "key".to_owned(),
            region: "eu-west-1".to_owned(),
            who: user(),
        },
    };
    let defaults = Defaults { region: queue().region, ..Defaults::default() };
    let mut call = decode(&request, &defaults, &identity)
        .unwrap_or_else(|failure| panic!("{form}: {:?}", failure.into_response("1")));
    assert_eq!(call.operation(), operation);
    assert_eq!(matches!(call, Call::Topics(_)), is_of_topics);
    let command = call.take_command().expect("it asks for something");
    let checked = Authorizer::default().check(state, &by(OWNER, verified), &command, Millis(1));
    checked.is_ok()
}

#[test]
fn a_key_with_an_empty_policy_may_perform_no_operation() {
    let mut state = state_with(None, Some(NOTHING));
    let subscription = subscribe(&mut state, Endpoint::Http(HTTP_ENDPOINT.into()));
    for operation in OperationName::ALL {
        let input = of_queues(*operation);
        let may = may(&state, user(), operation.as_str(), &input, false);
        assert!(!may, "{operation:?}");
    }
    for operation in Operation::ALL {
        let input = of_topics(*operation, subscription);
        let may = may(&state, user(), operation.as_str(), &input, true);
        assert!(!may, "{operation}");
    }
}

#[test]
fn anonymous_callers_can_only_confirm_and_end_http_subscriptions() {
    let mut state = state(None);
    let http_endpoint = subscribe(&mut state, Endpoint::Http(HTTP_ENDPOINT.into()));
    let of_queue = subscribe(&mut state, Endpoint::Queue(queue()));
    for operation in OperationName::ALL {
        let name = operation.as_str();
        let input = of_queues(*operation);
        // Of the default account, which does not own the queue.
        assert!(!may(&state, VerifiedIdentity::Anonymous, name, &input, false), "{name}");
    }
    for operation in Operation::ALL {
        for subscription in [http_endpoint, of_queue] {
            let input = of_topics(*operation, subscription);
            let is_allowed = match operation {
                Operation::ConfirmSubscription => true,
                Operation::Unsubscribe => subscription == http_endpoint,
                _ => false,
            };
            let may = may(&state, VerifiedIdentity::Anonymous, operation.as_str(), &input, true);
            assert_eq!(may, is_allowed, "{operation}");
        }
    }
}

#[test]
fn no_topic_policy_lets_anonymous_callers_repeat_its_creation() {
    let policy = r#"{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "sns:*", "Resource": "*"}}"#;
    // A request without a signature names topics of the default account.
    let topic = TopicKey { account: Defaults::default().account, ..topic() };
    let publish = format!("TopicArn={}&Message=m", topic.arn());
    let create = TopicCommand::Create {
        topic,
        attributes: BTreeMap::from([("Policy".to_owned(), policy.to_owned())]),
        tags: BTreeMap::new(),
    };
    let mut state = state(None);
    apply(&mut state, [Command::Topic(Box::new(create))]);
    let may = |name, input| may(&state, VerifiedIdentity::Anonymous, name, input, true);
    assert!(may("Publish", &publish));
    assert!(!may("CreateTopic", "Name=events"));
}

#[test]
fn key_policy_from_an_earlier_release_allows_unsubscribe_if_it_allows_subscribe() {
    let policy = r#"{"Statement": {"Effect": "Allow", "Resource": "*",
        "Action": ["sns:Subscribe", "sqs:CreateQueue"]}}"#;
    for (rules, is_allowed) in [(RulesVersion(7), true), (RulesVersion::NEWEST, false)] {
        let mut state = state_by(rules, None, Some(policy));
        let raised = (rules.0 + 1..=RulesVersion::NEWEST.0).map(|to| Command::RaiseRules { to: RulesVersion(to) });
        apply(&mut state, raised);
        let subscription = subscribe(&mut state, Endpoint::Queue(queue()));
        let unsubscribe = of_topics(Operation::Unsubscribe, subscription);
        let create = "QueueName=new&Tag.1.Key=k&Tag.1.Value=v";
        for (operation, input, is_of_topics) in [("Unsubscribe", &*unsubscribe, true), ("CreateQueue", create, false)] {
            let may = may(&state, user(), operation, input, is_of_topics);
            assert_eq!(may, is_allowed, "{operation}");
        }
        let tag = of_queues(OperationName::TagQueue);
        assert!(!may(&state, user(), "TagQueue", &tag, false));
    }
}

#[test]
fn confirm_subscription_requires_permission_for_the_topic_in_its_token() {
    let other = TOPIC.replace("events", "other");
    for (allowed, is_allowed) in [(TOPIC, true), (other.as_str(), false)] {
        let policy = format!(r#"{{"Statement": {{"Effect": "Allow", "Action": "sns:*", "Resource": "{allowed}"}}}}"#);
        let mut state = state_with(None, Some(&policy));
        subscribe(&mut state, Endpoint::Http(HTTP_ENDPOINT.into()));
        let server = state.topics().webhooks().find_map(|it| it.http_endpoint);
        let input = format!("TopicArn={other}&Token={}", server.expect("subscribed").token);
        assert_eq!(may(&state, user(), "ConfirmSubscription", &input, true), is_allowed);
    }
}
