//! Tests how the home of a spread queue reports changes that other queue groups have not acknowledged.

use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::Command;
use zonemq_queue::spread::ChangeKind;
use zonemq_queue::testing::{create_queue, queue_key};
use zonemq_queue::time::Millis;

use crate::groups::Groups;

#[test]
fn change_is_pending_from_its_time_until_all_queue_groups_have_acknowledged_it() {
    let mut groups = Groups::new(RulesVersion::NEWEST, 3);
    let queue = queue_key("orders");
    let home = groups.directory.group_of_queue(&queue);
    let others: Vec<_> = groups.directory.partitions_of(&queue).skip(1).collect();
    let pending = |groups: &Groups, before| -> Vec<_> {
        let all = groups.by_number[&home].state.changes_pending_since(Millis(before));
        let all = all.into_iter();
        all.map(|((_, kind), to)| (kind, Vec::from_iter(to))).collect()
    };
    let create = create_queue(queue.clone());
    groups.apply(home, Millis(0), (1, 0), create).0.unwrap();
    let spread = Command::Group(Box::new(GroupCommand::Spread(queue.clone())));
    let delete = Command::DeleteQueue { queue };
    for (now, command, kind) in [(10, spread, ChangeKind::Spreading), (20, delete, ChangeKind::Deletion)] {
        groups.apply(home, Millis(now), (now, 0), command).0.unwrap();
        assert_eq!(pending(&groups, now), []);
        assert_eq!(pending(&groups, now + 1), [(kind, others.clone())]);
        // The cluster's own group, which has no partition, still has not acknowledged it.
        groups.flush(Millis(now));
        assert_eq!(pending(&groups, now + 1), []);
    }
}
