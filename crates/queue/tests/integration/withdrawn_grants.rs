//! Tests which changes of a policy make a queue guarded, and which withdrawn statements the queue keeps.

use serde_json::{Value, json};
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::Command;
use zonemq_queue::queues::attributes::{AttributeChanges, Change};
use zonemq_queue::testing::{LoggedState, create_queue, queue_key};
use zonemq_queue::time::Millis;

use crate::groups::Groups;

fn with_queue(rules: RulesVersion) -> LoggedState {
    let mut logged = LoggedState::new(rules);
    logged.execute(create_queue(queue_key("q"))).unwrap();
    logged
}

fn set(logged: &mut LoggedState, statements: &[(&str, &str)]) {
    logged.execute(set_policy(statements)).unwrap();
}

/// Sets a policy with these statements, each with its effect and its `Sid`.
fn set_policy(statements: &[(&str, &str)]) -> Command {
    let statements = statements.iter();
    let statements = statements.map(|(effect, sid)| json!({"Effect": effect, "Sid": sid}));
    let policy = json!({"Statement": statements.collect::<Vec<_>>()});
    let changes =
        Box::new(AttributeChanges { policy: Some(Change::Set(policy.to_string())), ..AttributeChanges::default() });
    let queue = queue_key("q");
    Command::SetQueueAttributes { queue, changes }
}

/// The `Sid` of each withdrawn statement. `None` if the queue is not guarded.
fn withdrawn(logged: &LoggedState) -> Option<String> {
    let policies = &logged.state.withdrawn_grants(&queue_key("q"))?.policies;
    let policies = policies.iter().map(|it| serde_json::from_str(it).unwrap());
    let statements = policies.flat_map(|it: Value| it["Statement"].as_array().unwrap().clone());
    let sids = statements.map(|it| it["Sid"].as_str().unwrap().to_owned());
    Some(sids.collect())
}

#[test]
fn withdrawn_statements_outlast_later_changes_and_snapshots_but_not_their_queue() {
    let mut logged = with_queue(RulesVersion::NEWEST);
    set(&mut logged, &[("Allow", "a")]);
    set(&mut logged, &[("Allow", "a"), ("Allow", "b")]);
    assert_eq!(withdrawn(&logged), None);
    set(&mut logged, &[("Allow", "b"), ("Deny", "c")]);
    set(&mut logged, &[("Allow", "b")]);
    assert_eq!(withdrawn(&logged).as_deref(), Some("a"));
    let queue = queue_key("q");
    let label = "b".to_owned();
    logged.execute(Command::RemovePermission { queue, label }).unwrap();
    logged.restore_from_snapshot();
    assert_eq!(withdrawn(&logged).as_deref(), Some("ab"));
    let queue = queue_key("q");
    logged.execute(Command::DeleteQueue { queue }).unwrap();
    assert_eq!(withdrawn(&logged), None);
}

#[test]
fn upgrade_to_rules_17_guards_no_queue() {
    let mut logged = with_queue(RulesVersion(16));
    set(&mut logged, &[("Allow", "a")]);
    set(&mut logged, &[("Deny", "b")]);
    let to = RulesVersion(17);
    logged.execute(Command::RaiseRules { to }).unwrap();
    assert_eq!(withdrawn(&logged), None);
    set(&mut logged, &[("Deny", "b")]);
    assert_eq!(withdrawn(&logged).as_deref(), Some(""));
}

#[test]
fn rules_18_guard_a_stored_deny_in_every_partition_even_if_its_copy_arrives_later() {
    for (effect, is_copied_before) in [("Deny", true), ("Deny", false), ("Allow", true)] {
        let mut groups = Groups::new(RulesVersion(16), 3);
        let home = groups.directory.group_of_queue(&queue_key("q"));
        let mut sequence = 0;
        let mut apply = |groups: &mut Groups, group, command| {
            sequence += 1;
            let (reply, _) = groups.apply(group, Millis(0), (sequence, 0), command);
            reply.unwrap();
        };
        let spread = Command::Group(Box::new(GroupCommand::Spread(queue_key("q"))));
        for command in [create_queue(queue_key("q")), set_policy(&[(effect, "a")]), spread] {
            apply(&mut groups, home, command);
        }
        if is_copied_before {
            groups.flush(Millis(0));
        }
        for group in groups.directory.clone().groups() {
            for to in [17, 18].map(RulesVersion) {
                assert_eq!(withdrawn(&groups.by_number[&group]), None);
                apply(&mut groups, group, Command::RaiseRules { to });
            }
        }
        groups.flush(Millis(0));
        for logged in groups.by_number.values() {
            assert_eq!(withdrawn(logged).is_some(), effect == "Deny");
        }
    }
}

#[test]
fn oldest_withdrawals_are_forgotten_and_the_queue_says_so() {
    let mut logged = with_queue(RulesVersion::NEWEST);
    for number in 0..100 {
        set(&mut logged, &[("Allow", &format!("{number:01000}"))]);
    }
    let grants = logged.state.withdrawn_grants(&queue_key("q")).unwrap();
    assert!(grants.is_incomplete);
    assert!((20..32).contains(&grants.policies.len()));
    assert!(withdrawn(&logged).unwrap().ends_with("098"));
}
