//! The actions that a command requires, as named in policies.

use zonemq_queue::cluster::legacy_policies::PolicyOf;
use zonemq_queue::cluster::requester::{Requester, VerifiedIdentity};
use zonemq_queue::command::Command;
use zonemq_queue::ids::{QueueKey, SubscriptionId, TopicKey, partition_of};
use zonemq_queue::state::State;
use zonemq_queue::topics::command::{SubscriptionsOf, TopicCommand};

/// An action on a resource, which policies allow or deny.
pub(super) struct RequestedAction<'r> {
    pub(super) action: String,
    pub(super) resource: String,
    pub(super) owner: &'r str,
    pub(super) policy: Option<&'r str>,
    /// The queue or topic whose policy and tags apply; `None` for an action that concerns only the caller's account.
    pub(super) of: Option<PolicyOf<'r>>,
    /// The action that covered this one in earlier releases. It is still sufficient for an access key with a [policy from
    /// that time](zonemq_queue::cluster::legacy_policies).
    pub(super) legacy_action: Option<&'static str>,
    /// Set if the action is the permission of this topic to send to this queue. The queue's policy may grant it
    /// either to the topic or to the caller.
    pub(super) delivery: Option<(&'r TopicKey, &'r QueueKey)>,
}

/// All actions that a command requires. An internal command requires none. Most actions on a queue or topic that does not
/// exist are left out, because any caller may learn that it is missing.
pub(super) fn requested_actions<'r>(
    state: &'r State,
    by: &'r Requester,
    command: &'r Command,
) -> impl Iterator<Item = RequestedAction<'r>> {
    let first = main_action(state, by, command);
    let others = match command {
        Command::CreateQueue { queue, tags, .. } if !tags.is_empty() => vec![RequestedAction {
            legacy_action: Some("sqs:CreateQueue"),
            ..RequestedAction::in_account(by, "sqs:TagQueue", queue.arn())
        }],
        // Moving messages requires the permissions to receive, delete and send them.
        Command::StartMessageMoveTask { source, destination, .. } => {
            let source_actions = ["ReceiveMessage", "DeleteMessage", "GetQueueAttributes"];
            let source_actions = source_actions.map(|action| (source, action));
            let others = destination.as_deref().map(|queue| (queue, "SendMessage"));
            let all_actions = source_actions.into_iter().chain(others);
            all_actions.filter_map(|(queue, action)| RequestedAction::of_queue(state, queue, action)).collect()
        }
        Command::Topic(topic_command) => match &**topic_command {
            TopicCommand::Create { topic, tags, .. } if !tags.is_empty() => vec![RequestedAction {
                legacy_action: Some("sns:CreateTopic"),
                ..RequestedAction::in_account(by, "sns:TagResource", topic.arn())
            }],
            // Only queues of this Raft group are checked here. Every other queue is checked by its own group.
            topic_command => {
                let queues = command.referenced_queues().into_iter();
                let queues = queues.filter(|queue| state.is_home_of(queue));
                let to_deliver = |queue| Some(RequestedAction::to_deliver(state, topic_command.topic()?, queue));
                queues.filter_map(to_deliver).collect()
            }
        },
        _ => Vec::new(),
    };
    first.into_iter().chain(others)
}

fn main_action<'r>(state: &'r State, by: &'r Requester, command: &'r Command) -> Option<RequestedAction<'r>> {
    let action = match command {
        Command::SendMessages { .. } => "SendMessage",
        Command::ReceiveMessages { .. } => "ReceiveMessage",
        Command::DeleteMessages { .. } | Command::DeleteMessagesById { .. } => "DeleteMessage",
        Command::ChangeMessageVisibilities { .. } => "ChangeMessageVisibility",
        Command::DeleteQueue { .. }
        | Command::GetQueueUrl { .. }
        | Command::GetQueueAttributes { .. }
        | Command::SetQueueAttributes { .. }
        | Command::PurgeQueue { .. }
        | Command::TagQueue { .. }
        | Command::UntagQueue { .. }
        | Command::ListQueueTags { .. }
        | Command::AddPermission { .. }
        | Command::RemovePermission { .. }
        | Command::ListDeadLetterSourceQueues { .. }
        | Command::StartMessageMoveTask { .. }
        | Command::ListMessageMoveTasks { .. }
        | Command::CancelMessageMoveTask { .. } => command.name(),
        Command::ReturnDeadLetters { .. } => "StartMessageMoveTask",

        Command::CreateQueue { queue, .. } => {
            return Some(RequestedAction::in_account(by, "sqs:CreateQueue", queue.arn()));
        }
        Command::ListQueues { account, region, .. } => {
            let all_queues_arn = format!("arn:{}:sqs:{region}:{account}:", partition_of(region));
            return Some(RequestedAction::in_account(by, "sqs:ListQueues", all_queues_arn));
        }
        Command::Topic(topic) => return RequestedAction::of_topics(state, by, topic),
        Command::Publish { topic, .. } => {
            return RequestedAction::of_topic(state, topic, "sns:Publish".to_owned());
        }
        Command::AdvanceClock { .. }
        | Command::SkipTime { .. }
        | Command::MoveMessages { .. }
        | Command::RegisterNode { .. }
        | Command::RaiseRules { .. }
        | Command::AccessKey(_)
        | Command::Group(_)
        | Command::Deliver(_)
        | Command::Member(_) => return None,
    };
    RequestedAction::of_queue(state, command.queue()?, action)
}

impl<'r> RequestedAction<'r> {
    pub(super) fn of_queue(state: &'r State, queue: &'r QueueKey, action: &str) -> Option<RequestedAction<'r>> {
        Some(RequestedAction {
            action: format!("sqs:{action}"),
            resource: queue.arn(),
            owner: &queue.account,
            policy: state.queue_policy(queue)?,
            of: Some(PolicyOf::Queue(queue)),
            legacy_action: None,
            delivery: None,
        })
    }

    /// The action that a topic needs to send to a queue, which need not exist yet.
    pub(super) fn to_deliver(state: &'r State, topic: &'r TopicKey, queue: &'r QueueKey) -> RequestedAction<'r> {
        RequestedAction {
            action: "sqs:SendMessage".to_owned(),
            resource: queue.arn(),
            owner: &queue.account,
            policy: state.queue_policy(queue).flatten(),
            of: Some(PolicyOf::Queue(queue)),
            legacy_action: None,
            delivery: Some((topic, queue)),
        }
    }

    /// An action to which no policy of a queue or topic applies, such as a creation or a list. Its owner is the caller's
    /// account.
    fn in_account(by: &'r Requester, action: &str, resource: String) -> RequestedAction<'r> {
        RequestedAction {
            action: action.to_owned(),
            resource,
            owner: &by.account,
            policy: None,
            of: None,
            legacy_action: None,
            delivery: None,
        }
    }

    fn of_topics(state: &'r State, by: &'r Requester, command: &'r TopicCommand) -> Option<RequestedAction<'r>> {
        let action = format!("sns:{}", command.name());
        match command {
            // An HTTP endpoint confirms by the link that it received. The token in the link is the proof.
            TopicCommand::ConfirmWith { authenticated_by: None, .. } if is_anonymous(by) => None,
            // Any caller with the token may confirm, if the policy of the access key allows it for the token's topic.
            TopicCommand::ConfirmWith { topic, token, .. } => {
                let topic = state.topics().topic_of_token(*token).unwrap_or(topic);
                Some(RequestedAction {
                    legacy_action: Some("sns:Subscribe"),
                    ..RequestedAction::in_account(by, &action, topic.arn())
                })
            }
            // Only old logs have this command.
            TopicCommand::Confirm { .. } => None,
            TopicCommand::Unsubscribe { topic, subscription } => {
                if is_anonymous(by) && can_unsubscribe_by_link(state, topic, *subscription) {
                    return None;
                }
                Some(RequestedAction {
                    legacy_action: Some("sns:Subscribe"),
                    ..RequestedAction::of_subscription(state, by, topic, *subscription, action)?
                })
            }
            TopicCommand::DescribeSubscription { topic, subscription }
            | TopicCommand::SetSubscription { topic, subscription, .. } => {
                RequestedAction::of_subscription(state, by, topic, *subscription, action)
            }
            TopicCommand::List { account, region, .. }
            | TopicCommand::ListSubscriptions { of: SubscriptionsOf::Account { account, region }, .. } => {
                let all_topics_arn = format!("arn:{}:sns:{region}:{account}:*", partition_of(region));
                Some(RequestedAction::in_account(by, &action, all_topics_arn))
            }
            TopicCommand::ListSubscriptions { of: SubscriptionsOf::Topic(topic), .. } => {
                RequestedAction::of_topic(state, topic, "sns:ListSubscriptionsByTopic".to_owned())
            }
            TopicCommand::Create { topic, .. } if state.topics().get(topic).is_none() => {
                Some(RequestedAction::in_account(by, &action, topic.arn()))
            }
            command => RequestedAction::of_topic(state, command.topic()?, action),
        }
    }

    /// A subscription can be managed by the topic's account, and by the account that owns the subscribed queue.
    fn of_subscription(
        state: &'r State,
        by: &'r Requester,
        topic: &'r TopicKey,
        id: SubscriptionId,
        action: String,
    ) -> Option<RequestedAction<'r>> {
        let subscriber = state.topics().subscriber(topic, id);
        let is_own = subscriber.is_some_and(|it| it.owner() == by.account);
        if is_own && by.account != topic.account && !is_anonymous(by) {
            return Some(RequestedAction::in_account(by, &action, topic.arn()));
        }
        RequestedAction::of_topic(state, topic, action)
    }

    fn of_topic(state: &'r State, topic: &'r TopicKey, action: String) -> Option<RequestedAction<'r>> {
        Some(RequestedAction {
            action,
            resource: topic.arn(),
            owner: &topic.account,
            policy: state.topics().get(topic)?.policy(),
            of: Some(PolicyOf::Topic(topic)),
            legacy_action: None,
            delivery: None,
        })
    }
}

fn is_anonymous(by: &Requester) -> bool {
    by.verified == Some(VerifiedIdentity::Anonymous)
}

/// Whether a subscription can be ended by its link alone, which is in each message. Queues are subscribed by signed
/// requests, and so can be unsubscribed by signed requests only.
fn can_unsubscribe_by_link(state: &State, topic: &TopicKey, id: SubscriptionId) -> bool {
    let subscriber = state.topics().subscriber(topic, id);
    subscriber.is_none_or(|it| !it.was_authenticated())
}
