//! Policies of queues outside of the partition `aws`, before and after an upgrade.

use super::*;

#[test]
fn stored_policy_keeps_its_old_arn_partition_matching_until_it_is_set_again() {
    let queue = QueueKey { region: "us-iso-east-1".to_owned(), ..queue() };
    for (partition, was_allowed) in [("aws", true), ("aws-iso", false)] {
        let policy = format!(
            r#"{{"Statement": {{"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "{}"}}}}"#,
            queue.arn_in(partition)
        );
        let changes = Box::new(AttributeChanges { policy: Some(Change::Set(policy)), ..AttributeChanges::default() });
        let is_allowed = |state: &State| {
            let by = by("222222222222", user());
            let queue = queue.clone();
            let command = Command::GetQueueUrl { queue };
            Authorizer::default().check(state, &by, &command, Millis(1)).is_ok()
        };
        let mut state = state_by(RulesVersion(9), None, None);
        let create = create_queue_with(queue.clone(), (*changes).clone());
        for command in [create, Command::RaiseRules { to: RulesVersion(10) }] {
            apply(&mut state, [command]);
            assert_eq!(is_allowed(&state), was_allowed, "{partition}");
        }
        let queue = queue.clone();
        apply(&mut state, [Command::SetQueueAttributes { queue, changes }]);
        assert!(is_allowed(&state), "{partition}");
    }
}
