//! Which changes of a queue's policy stop the deliveries of a topic.

use serde_json::{Value, json};

use super::*;
use crate::policies::authorizer::deliveries::Delivery;

const STRANGER: &str = "222222222222";

fn topic_of(account: &str) -> TopicKey {
    TopicKey { account: account.to_owned(), ..topic() }
}

fn statement(effect: &str, principal: &Value, condition: &Value) -> Value {
    json!({"Effect": effect, "Principal": principal, "Action": "sqs:SendMessage", "Resource": "*", "Condition": condition})
}

fn for_topic(effect: &str, arn: &str) -> Value {
    let condition = json!({"ArnLike": {"aws:SourceArn": arn}});
    statement(effect, &json!({"Service": "sns.amazonaws.com"}), &condition)
}

/// Whether the topics of the owner and of a stranger are stopped, after the queue has had policies with these statements.
fn are_stopped(policies: &[Vec<&Value>]) -> [bool; 2] {
    let mut state = state(None);
    for statements in policies {
        let policy = json!({"Version": "2012-10-17", "Statement": statements});
        let changes =
            Box::new(AttributeChanges { policy: Some(Change::Set(policy.to_string())), ..AttributeChanges::default() });
        let queue = queue();
        apply(&mut state, [Command::SetQueueAttributes { queue, changes }]);
    }
    let authorizer = Authorizer::default();
    [OWNER, STRANGER].map(|account| {
        authorizer.denies_delivery(&Delivery {
            state: &state,
            topic: &topic_of(account),
            queue: &queue(),
            now: Millis(1),
        })
    })
}

#[test]
fn topic_is_stopped_by_a_deny_or_a_withdrawn_allow_and_by_nothing_else() {
    let [own, other] = &[OWNER, STRANGER].map(|it| for_topic("Allow", &topic_of(it).arn()));
    let all = &for_topic("Allow", "arn:aws:sns:*:*:*");
    let deny = &for_topic("Deny", &topic_of(STRANGER).arn());
    let account = &statement("Allow", &json!({"AWS": STRANGER}), &json!({}));
    let in_clear = json!({"Bool": {"aws:SecureTransport": "false"}});
    let only_tls = &statement("Deny", &json!("*"), &in_clear);
    for (policies, expected) in [
        (vec![], [false, false]),
        (vec![vec![own]], [false, false]),
        (vec![vec![only_tls]], [false, false]),
        (vec![vec![all, deny]], [false, true]),
        (vec![vec![deny], vec![only_tls]], [false, false]),
        (vec![vec![own, other], vec![own]], [false, true]),
        (vec![vec![own], vec![other], vec![only_tls]], [true, true]),
        (vec![vec![other], vec![own], vec![all]], [false, false]),
        (vec![vec![all], vec![other]], [true, false]),
        (vec![vec![account], vec![only_tls]], [false, true]),
        (vec![vec![account, own], vec![account]], [true, false]),
    ] {
        assert_eq!(are_stopped(&policies), expected, "{policies:?}");
    }
}

#[test]
fn topic_is_stopped_when_its_account_loses_any_kind_of_permission_to_send() {
    let user = format!("arn:aws:iam::{STRANGER}:user/b");
    let no_condition = &json!({});
    let account = &json!({"AWS": STRANGER});
    let anybody = &json!("*");
    let from_office = json!({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}});
    let of_account = json!({"StringEquals": {"aws:PrincipalAccount": STRANGER}});
    let deny = &statement("Deny", account, no_condition);
    let of_own_topic = json!({"ArnEquals": {"aws:SourceArn": topic().arn()}});
    let other = &statement("Allow", anybody, &of_own_topic);
    for grant in &[
        statement("Allow", &json!({"AWS": user}), no_condition),
        statement("Allow", account, &from_office),
        statement("Allow", anybody, &of_account),
    ] {
        for (policies, expected) in [
            (vec![vec![grant], vec![other]], [false, true]),
            (vec![vec![grant], vec![grant, deny]], [false, true]),
            (vec![vec![grant], vec![other], vec![grant]], [true, false]),
        ] {
            assert_eq!(are_stopped(&policies), expected, "{policies:?}");
        }
    }
    let unrelated = &statement("Allow", &json!({"AWS": "333333333333"}), no_condition);
    assert_eq!(are_stopped(&[vec![other], vec![unrelated]]), [true, false]);
}

#[test]
fn topic_of_another_account_stays_stopped_when_its_withdrawal_is_forgotten() {
    let first = topic_of(STRANGER).arn();
    let later = (0..100).map(|number| format!("arn:aws:sns:*:*:{number:0250}"));
    let grants = [first].into_iter().chain(later);
    let grants: Vec<_> = grants.map(|arn| for_topic("Allow", &arn)).collect();
    let policies: Vec<_> = grants.iter().map(|it| vec![it]).collect();
    assert_eq!(are_stopped(&policies), [false, true]);
}
