//! Policies of the kinds that the guides of SQS, SNS and IAM explain, with requests that they allow and deny.

use std::net::IpAddr;

use zonemq_queue::topics::endpoint::{Endpoint, NewSubscriber};
use zonemq_queue::topics::subscription::SubscriptionOptions;

use super::*;

mod of_callers;
mod of_topics;

const OTHER: &str = "222222222222";
const THIRD: &str = "333333333333";
/// 2026-07-01, at noon.
const NOW: Millis = Millis(1_782_907_200_000);

/// What a policy is attached to.
#[derive(Clone, Copy, Debug)]
enum Of {
    Queue,
    Topic,
    /// The access key of the caller.
    Caller,
}

/// A request, and whether it is allowed.
struct Sent {
    by: Requester,
    command: Command,
    now: Millis,
    is_allowed: bool,
}

fn allows(command: Command) -> Sent {
    Sent {
        // A caller whose own account allows everything, unless the policy is about the caller.
        by: by(OTHER, VerifiedIdentity::User("mia".to_owned())),
        command,
        now: NOW,
        is_allowed: true,
    }
}

fn denies(command: Command) -> Sent {
    Sent { is_allowed: false, ..allows(command) }
}

impl Sent {
    fn of(mut self, account: &str, name: &str) -> Sent {
        self.by.account = account.to_owned();
        self.by.verified = Some(VerifiedIdentity::User(name.to_owned()));
        self
    }

    fn of_owner(self) -> Sent {
        self.of(OWNER, "ben")
    }

    /// A user in the owner's account without permissions of its own.
    fn of_newcomer(mut self) -> Sent {
        self = self.of(OWNER, "newcomer");
        self.by.principal = Some("newcomer".to_owned());
        self
    }

    fn unsigned(mut self) -> Sent {
        self.by.verified = Some(VerifiedIdentity::Anonymous);
        self.by.principal = None;
        self
    }

    fn from(mut self, address: &str) -> Sent {
        let address: IpAddr = address.parse().expect(address);
        self.by.address = Some(address);
        self
    }

    fn over_tls(mut self) -> Sent {
        self.by.transport = Transport::Tls;
        self
    }

    fn with_program(mut self, name: &str) -> Sent {
        self.by.user_agent = Some(name.to_owned());
        self
    }

    fn a_year_later(mut self) -> Sent {
        self.now = Millis(NOW.0 + 365 * 86_400_000);
        self
    }
}

fn receive() -> Command {
    testing::receive(queue(), 1)
}

fn delete_queue() -> Command {
    Command::DeleteQueue { queue: queue() }
}

fn sizes() -> Command {
    Command::GetQueueAttributes { queue: queue() }
}

fn create_queue(name: &str, tags: &[(&str, &str)]) -> Command {
    let tags = tags.iter();
    Command::CreateQueue {
        queue: QueueKey { name: name.to_owned(), ..queue() },
        attributes: Box::default(),
        tags: tags.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
        cooldown: Cooldown::Off,
    }
}

fn about_topics(command: TopicCommand) -> Command {
    Command::Topic(Box::new(command))
}

fn publish() -> Command {
    Command::Publish { topic: Box::new(topic()), messages: Vec::new() }
}

fn delete_topic() -> Command {
    about_topics(TopicCommand::Delete { topic: topic() })
}

fn subscribe(endpoint: Endpoint) -> Command {
    let topic = topic();
    let is_queue = matches!(endpoint, Endpoint::Queue(_));
    let subscriber = Box::new(NewSubscriber {
        endpoint,
        wanted: SubscriptionOptions::default(),
        dead_letter_queue: None,
        delivery_policy: None,
    });
    about_topics(if is_queue {
        TopicCommand::SubscribeWith { topic, subscriber }
    } else {
        TopicCommand::SubscribeHttpEndpoint { topic, subscriber, called_at: "http://localhost".to_owned() }
    })
}

fn subscribe_url(url: &str) -> Command {
    subscribe(Endpoint::Http(url.into()))
}

/// A queue, a topic, and two users of their account: one with all permissions, and one without any.
fn state_of(of: Of, policy: &str) -> State {
    let on = |wanted: fn(&Of) -> bool| wanted(&of).then_some(policy);
    let mut state = state_with(on(|of| matches!(of, Of::Queue)), on(|of| matches!(of, Of::Caller)));
    let tag = Command::TagQueue { queue: queue(), tags: BTreeMap::from([("stage".to_owned(), "test".to_owned())]) };
    let newcomer = AccessKeyCommand::CreateWithPolicy {
        id: "newcomer".to_owned(),
        user: "newcomer".to_owned(),
        account: OWNER.to_owned(),
        sealed_secret: Vec::new(),
        policy: r#"{"Statement": []}"#.to_owned(),
    };
    let attributes = on(|of| matches!(of, Of::Topic));
    let attributes = attributes.map(|policy| ("Policy".to_owned(), policy.to_owned()));
    let create =
        TopicCommand::Create { topic: topic(), attributes: attributes.into_iter().collect(), tags: BTreeMap::new() };
    apply(&mut state, [tag, Command::AccessKey(Box::new(newcomer)), about_topics(create)]);
    state
}

/// Checks one policy: its decisions, and the condition key for which it is rejected, if it is.
fn check(of: Of, statement: &str, refused_for: Option<&str>, requests: Vec<Sent>) {
    let policy = format!(r#"{{"Version": "2012-10-17", "Statement": {statement}}}"#);
    let kind = match of {
        Of::Queue | Of::Topic => Kind::Resource,
        Of::Caller => Kind::Identity,
    };
    match (Policy::read_new(kind, &policy), refused_for) {
        (Ok(_), None) => {}
        (Err(error), Some(key)) => assert!(error.to_string().ends_with(key), "{error}"),
        (read, _) => panic!("{statement}: {read:?}"),
    }
    let state = state_of(of, &policy);
    for sent in requests {
        let decided = Authorizer::default().check(&state, &sent.by, &sent.command, sent.now);
        let by = &sent.by;
        let command = &sent.command;
        assert_eq!(decided.is_ok(), sent.is_allowed, "{statement}\n{by}\n{command:?}\n{decided:?}");
    }
}

#[test]
fn queue_policy_can_grant_access_to_other_accounts() {
    for (principal, requests) in [
        // One account, two accounts, everybody.
        (
            r#"{"AWS": "222222222222"}"#,
            vec![allows(send()), denies(receive()), denies(send()).of(THIRD, "eva"), denies(send()).unsigned()],
        ),
        (
            r#"{"AWS": ["222222222222", "arn:aws:iam::333333333333:root"]}"#,
            vec![allows(send()), allows(send()).of(THIRD, "eva")],
        ),
        (r#""*""#, vec![allows(send()).unsigned(), denies(receive()).unsigned()]),
        // A user and a role.
        (
            r#"{"AWS": ["arn:aws:iam::222222222222:role/worker", "arn:aws:iam::222222222222:user/mia"]}"#,
            vec![allows(send()), denies(send()).of(OTHER, "tom")],
        ),
        // Within the owner's account, either policy is sufficient if it names the user.
        (
            r#"{"AWS": "arn:aws:iam::111111111111:user/newcomer"}"#,
            vec![allows(send()).of_newcomer(), denies(receive()).of_newcomer()],
        ),
    ] {
        let statement = format!(
            r#"[{{"Sid": "share", "Effect": "Allow", "Principal": {principal}, "Action": "sqs:SendMessage",
                "Resource": "arn:aws:sqs:eu-west-1:111111111111:orders"}}]"#
        );
        check(Of::Queue, &statement, None, requests);
    }
    // All actions that can be shared, which is less than `sqs:*`.
    check(
        Of::Queue,
        r#"{"Effect": "Allow", "Principal": {"AWS": "222222222222"}, "Action": "sqs:*", "Resource": "*"}"#,
        None,
        vec![allows(send()), allows(receive()), denies(delete_queue())],
    );
    check(
        Of::Queue,
        r#"{"Effect": "Deny", "Principal": {"AWS": "222222222222"}, "Action": "sqs:*", "Resource": "*"}"#,
        None,
        vec![denies(send()), allows(send()).of_owner()],
    );
}

#[test]
fn queue_policy_conditions_can_test_time_source_ip_and_tls() {
    for (condition, requests) in [
        (
            r#"{"DateLessThan": {"aws:CurrentTime": "2026-09-30T12:00Z"}}"#,
            vec![allows(send()), denies(send()).a_year_later()],
        ),
        (
            r#"{"DateGreaterThan": {"aws:CurrentTime": "2026-07-01T09:00Z"},
                "DateLessThan": {"aws:CurrentTime": "2026-07-01T15:00Z"}}"#,
            vec![allows(send()).unsigned(), denies(send()).a_year_later()],
        ),
        (
            r#"{"IpAddress": {"aws:SourceIp": "198.51.100.0/24"},
                "NotIpAddress": {"aws:SourceIp": "198.51.100.9/32"}}"#,
            vec![
                allows(send()).from("198.51.100.7").unsigned(),
                denies(send()).from("198.51.100.9"),
                denies(send()).from("203.0.113.7"),
            ],
        ),
        (
            r#"{"StringLike": {"aws:UserAgent": "shop/*"}}"#,
            vec![allows(send()).with_program("shop/2.1"), denies(send()).with_program("curl/8")],
        ),
        (
            r#"{"ArnLike": {"aws:PrincipalArn": "arn:aws:iam::222222222222:user/m*"}}"#,
            vec![allows(send()), denies(send()).of(OTHER, "tom")],
        ),
        (
            r#"{"StringEquals": {"aws:PrincipalAccount": ["222222222222"]}}"#,
            vec![allows(send()), denies(send()).unsigned()],
        ),
    ] {
        let statement = format!(
            r#"{{"Effect": "Allow", "Principal": "*", "Action": "sqs:*", "Resource": "*", "Condition": {condition}}}"#
        );
        check(Of::Queue, &statement, None, requests);
    }
    for (condition, requests) in [
        (
            r#"{"Bool": {"aws:SecureTransport": "false"}}"#,
            vec![denies(send()).of_owner(), allows(send()).of_owner().over_tls()],
        ),
        (
            r#"{"IpAddress": {"aws:SourceIp": "203.0.113.0/25"}}"#,
            vec![denies(send()).of_owner().from("203.0.113.7"), allows(send()).of_owner().from("203.0.113.200")],
        ),
        // Everybody except one user, unless an AWS service calls.
        (
            r#"{"StringNotEquals": {"aws:PrincipalArn": "arn:aws:iam::111111111111:user/ben"},
                "BoolIfExists": {"aws:PrincipalIsAWSService": "false"}}"#,
            vec![allows(send()).of_owner(), denies(send()).of(OWNER, "tom"), denies(send()).unsigned()],
        ),
    ] {
        let statement = format!(
            r#"{{"Effect": "Deny", "Principal": "*", "Action": "sqs:*", "Resource": "*", "Condition": {condition}}}"#
        );
        check(Of::Queue, &statement, None, requests);
    }
    check(
        Of::Queue,
        r#"{"Effect": "Deny", "Action": "*", "Resource": "*", "NotPrincipal": {"AWS": [
            "arn:aws:iam::111111111111:root", "arn:aws:iam::111111111111:user/ben"]}}"#,
        None,
        vec![allows(send()).of_owner(), denies(send()).of(OWNER, "tom")],
    );
}

/// These refer to organisations, private networks and sessions, which do not exist here. AWS decides the same for
/// requests from outside of them.
#[test]
fn unsupported_condition_keys_count_as_absent_and_are_explained() {
    let from_outside = || vec![denies(send()), denies(send()).of_newcomer()];
    for (effect, condition, key, requests) in [
        ("Allow", r#"{"StringEquals": {"aws:PrincipalOrgID": "o-1234567890"}}"#, "aws:PrincipalOrgID", from_outside()),
        (
            "Deny",
            r#"{"StringNotEquals": {"aws:sourceVpce": "vpce-0a1b2c3d"}}"#,
            "aws:sourceVpce",
            vec![denies(send()).of_owner()],
        ),
        (
            "Deny",
            r#"{"Bool": {"aws:MultiFactorAuthPresent": "false"}}"#,
            "aws:MultiFactorAuthPresent",
            vec![allows(send()).of_owner()],
        ),
        ("Allow", r#"{"StringEquals": {"aws:PrincipalTag/team": "shop"}}"#, "aws:PrincipalTag/team", from_outside()),
    ] {
        let statement = format!(
            r#"{{"Effect": "{effect}", "Principal": "*", "Action": "sqs:*", "Resource": "*", "Condition": {condition}}}"#
        );
        check(Of::Queue, &statement, None, requests);
        let state = state(Some(&format!(r#"{{"Statement": {statement}}}"#)));
        let by = by(OWNER, user());
        let action = "sqs:SendMessage";
        let explained = Authorizer::default().explain(&state, &by, action, &queue(), Millis(1));
        let explained = explained.expect("the queue exists");
        assert!(explained.ends_with(&format!("; the condition key {key} is never present")), "{explained}");
    }
}
